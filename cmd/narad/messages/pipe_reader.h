#pragma once
// Observes whoever reads the standard output of `narad sub`, on the session's loop. A write to a
// pipe succeeds even if its reader exits without reading, so only the pipe's content shows whether
// a message was taken. Nothing shows what the reader did with it.
#include <string>

#include "cmd/narad/common/session.h"

namespace narad::cli {

// Completes when nobody can read standard output any more.
Task<void> output_closed(Session& s);

class PipeReader {
 public:
  explicit PipeReader(Session& s) : s_(s) {}

  // Must be called before each message is written.
  void before_write();
  // Waits until the reader has taken all that was written, and meanwhile extends the lease `handle`
  // of the session's topic. Returns false if the reader has gone without it. Returns true at once
  // if standard output is not a pipe.
  //
  // A program may read the pipe only after the command has exited, so the wait has a limit. After
  // that, the call returns true without waiting until the reader has caught up.
  Task<bool> takes(std::string handle);

 private:
  Session& s_;
  bool behind_ = false;
};

}  // namespace narad::cli
