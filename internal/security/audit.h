#pragma once
// Audit is the log of administrative writes: one JSON object per line, appended to `audit.file`.
// Security owns it, and it runs on the node's event loop.
//
// A line is synced to disk before the response to its request is sent; concurrent lines share one
// sync. It records the user, the client address, the action and the outcome, and never a password.
// If a line cannot be written, it is logged in full as an error and the response is still sent,
// because the request has already taken effect.
//
// To rotate the log, rename the file and then call reopen() (SIGHUP).
#include <memory>
#include <string>
#include <vector>

#include "pkg/async/event.h"
#include "pkg/async/task_group.h"

namespace narad::security {

struct AuditEvent {
  UnixMillis time{0};
  std::string user;      // empty if security is disabled
  std::string remote;    // host:port
  std::string action;    // such as "create_topic"
  std::string target;    // object of the action; empty if the request failed before naming it
  int status = 0;        // HTTP status
  std::string error;     // error text sent to the client; empty on success
  bool unknown = false;  // the write may or may not have been applied
  std::vector<std::string> details = {};  // what it changes or selects
};

// Returns {"time":…,"user":…,"remote":…,"action":…,"target":…,"outcome":…,"status":…[,"error":…]
// [,"details":[…]]} without a newline. `outcome` is done (2xx), refused (4xx), failed (5xx; the
// write may still have been applied) or unknown (5xx, and the client was told that it may have been
// applied). `target`, `error` and each of up to 100 details are truncated to 1 KiB. Pure.
std::string audit_line(const AuditEvent& event);

class Audit {
 public:
  // An empty path disables the audit log.
  Audit(Env& env, std::string path);
  ~Audit();

  bool enabled() const { return !path_.empty(); }
  // Opens the file, so that a bad path is detected at startup. Errors: those of the file system.
  Task<Result<void>> open();
  // Returns once the line is on disk, or has been logged as an error instead. The line is written
  // even if the caller is cancelled.
  Task<void> record(AuditEvent event);
  // Opens the path again and writes later lines to that file. If that fails, returns the error and
  // keeps using the previous file.
  Task<Result<void>> reopen() { return open(); }
  // Writes the queued lines and closes the file.
  Task<void> stop();

 private:
  struct Line;
  Task<void> write_loop();
  Task<void> write_batch(std::vector<std::shared_ptr<Line>> batch);

  Env& env_;
  const std::string path_;
  std::shared_ptr<File> file_;
  std::vector<std::shared_ptr<Line>> waiting_;
  bool stopping_ = false;
  bool ended_ = true;  // write_loop() is not running
  Event work_;
  Event idle_;
  TaskGroup tasks_;
};

}  // namespace narad::security
