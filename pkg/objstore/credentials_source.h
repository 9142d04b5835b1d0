#pragma once
// CredentialsSource provides the current credentials of an S3 store: the keys in its settings, or
// those in its credentials file. There is no other source. It is used on a single loop.
#include <optional>
#include <string>

#include "pkg/objstore/credentials.h"
#include "pkg/objstore/job_queue.h"
#include "pkg/objstore/location.h"

namespace narad::objstore {

class CredentialsSource {
 public:
  CredentialsSource(Env& env, const Settings& settings);

  // Returns the credentials, after rereading the file if the last read is older than a second. If
  // the file has become unusable, for example while it is rewritten, the previous ones stay in use.
  // Returns unavailable if there are none.
  Task<Result<Credentials>> current();
  // Makes the next call of current() reread the file.
  void invalidate() { read_at_.reset(); }
  // Returns why the last read of the file failed, or nothing if it succeeded.
  const std::optional<Error>& problem() const { return problem_; }

 private:
  Env& env_;
  const std::string file_;
  const std::string profile_;
  JobQueue reads_;
  std::optional<Credentials> credentials_;
  std::optional<Error> problem_;
  std::optional<Nanos> read_at_;
};

}  // namespace narad::objstore
