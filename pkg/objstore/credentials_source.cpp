#include "pkg/objstore/credentials_source.h"

#include "pkg/base/text.h"
#include "pkg/objstore/store.h"

namespace narad::objstore {

CredentialsSource::CredentialsSource(Env& env, const Settings& settings)
    : env_(env),
      file_(settings.credentials_file),
      profile_(settings.profile.empty() ? "default" : settings.profile),
      reads_(env, 1) {
  if (file_.empty())
    credentials_ = {settings.access_key_id, settings.secret_access_key, settings.session_token};
}

Task<Result<Credentials>> CredentialsSource::current() {
  constexpr std::uint64_t kFileBytesMax = 1u << 20;
  const bool fresh =
      credentials_ && read_at_ && env_.clock.mono() - *read_at_ < std::chrono::seconds(1);
  if (!file_.empty() && !fresh) {
    read_at_ = env_.clock.mono();
    auto job = [&fs = env_.fs, file = file_, profile = profile_]() -> Result<Credentials> {
      NARAD_TRY(const Bytes text, read_file(fs, file, kFileBytesMax));
      return parse_credentials(as_chars(text), profile);
    };
    auto read = co_await reads_.run("read credentials", time_allowed(0), std::move(job));
    if (read) {
      credentials_ = std::move(read.value());
      problem_.reset();
    } else {
      problem_ = Error(Errc::unavailable,
                       cat("cannot use the credentials file ", file_, ": ", read.error().text()));
    }
  }
  if (!credentials_) co_return *problem_;
  co_return *credentials_;
}

}  // namespace narad::objstore
