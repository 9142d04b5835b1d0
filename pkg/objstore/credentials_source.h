#pragma once
// CredentialsSource provides the current credentials of an S3 store: the keys in its settings,
// those in its credentials file, or those of the machine's role. It is used on a single loop.
#include <optional>
#include <string>

#include "pkg/async/event.h"
#include "pkg/objstore/credentials.h"
#include "pkg/objstore/job_queue.h"
#include "pkg/objstore/location.h"

namespace narad::objstore {

class CredentialsSource {
 public:
  // `env` must not use TLS. REQUIRES: validate(settings) succeeds.
  CredentialsSource(Env& env, const Settings& settings);

  // Returns the credentials, after rereading the file if the last read is older than a second. If
  // the file has become unusable, for example while it is rewritten, the previous ones stay in use.
  // A role's credentials are fetched again after a minute, which is well before they expire.
  // Returns unavailable if there are none.
  Task<Result<Credentials>> current();
  // Makes the next call of current() reread the file.
  void invalidate() { read_at_.reset(); }
  // Returns why the last read of the file failed, or nothing if it succeeded.
  const std::optional<Error>& problem() const { return problem_; }

 private:
  Task<void> renew_role();

  Env& env_;
  const std::string file_;
  const std::string profile_;
  std::optional<HostAndPort> metadata_service_;
  Mutex fetching_;
  std::optional<Nanos> fetched_at_;
  JobQueue reads_;
  std::optional<Credentials> credentials_;
  std::optional<Error> problem_;
  std::optional<Nanos> read_at_;
};

}  // namespace narad::objstore
