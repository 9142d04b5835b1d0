#include "pkg/objstore/credentials_source.h"

#include "pkg/base/text.h"
#include "pkg/objstore/instance_role.h"
#include "pkg/objstore/store.h"

namespace narad::objstore {

CredentialsSource::CredentialsSource(Env& env, const Settings& settings)
    : env_(env),
      file_(settings.credentials_file),
      profile_(settings.profile.empty() ? "default" : settings.profile),
      fetching_(env),
      reads_(env, 1) {
  if (!settings.metadata_service.empty()) {
    metadata_service_ = parse_metadata_service(settings.metadata_service).value();
  } else if (file_.empty()) {
    credentials_ = {settings.access_key_id, settings.secret_access_key, settings.session_token};
  }
}

// The service limits the rate of requests, so it is asked at most once a second.
Task<void> CredentialsSource::renew_role() {
  const auto guard = co_await fetching_.lock();
  const Nanos now = env_.clock.mono();
  const Nanos valid = credentials_ && read_at_ ? std::chrono::seconds(60) : std::chrono::seconds(1);
  if (fetched_at_ && now - *fetched_at_ < valid) co_return;
  auto fetched = co_await fetch_instance_role(env_, *metadata_service_);
  read_at_ = fetched_at_ = env_.clock.mono();
  problem_ = fetched ? std::nullopt : std::optional(fetched.error());
  if (fetched) credentials_ = std::move(fetched).value();
}

Task<Result<Credentials>> CredentialsSource::current() {
  constexpr std::uint64_t kFileBytesMax = 1u << 20;
  const bool fresh =
      credentials_ && read_at_ && env_.clock.mono() - *read_at_ < std::chrono::seconds(1);
  if (metadata_service_) {
    co_await renew_role();
  } else if (!file_.empty() && !fresh) {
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
