#pragma once
// What `narad cluster backup` and `narad cluster restore` share: the connection of the library to
// the client and the terminal, and the reading of a file.
#include <memory>
#include <string>

#include "cmd/narad/common/server_client.h"
#include "cmd/narad/common/session.h"
#include "internal/operations/backup/backup_file.h"
#include "internal/operations/backup/server.h"
#include "pkg/async/event.h"
#include "pkg/env/fs.h"

namespace narad::cli {

inline constexpr FlagSpec kBackupRetryFor = {
    "retry-for", 0,          FlagKind::duration,
    "1m",        "DURATION", "how long to wait for a node or a partition that is unavailable"};
// An export, or the positions of a topic, can be that large.
inline constexpr SessionOptions kBackupSession{.response_bytes_max = std::uint64_t{1} << 30U};

// Shows the progress on one line of a terminal's standard error, and nothing elsewhere. From its
// construction on, a first SIGINT or SIGTERM only stops the work at its next step.
class BackupSession {
 public:
  explicit BackupSession(Session& session);
  ~BackupSession() { clear_line(); }
  BackupSession(const BackupSession&) = delete;

  backup::Context& context() { return context_; }
  // Call before printing anything else.
  void clear_line();

 private:
  // Sends the request once. If its node has failed, later requests go to another one.
  Task<Result<std::string>> send(backup::Request request);
  Task<void> choose_node_again();
  void show(const backup::Progress& progress);

  Session& session_;
  Connection connection_;
  std::shared_ptr<ServerClient> other_node_;  // null while the session's own client is used
  bool is_choosing_ = false;
  Event has_chosen_;
  backup::Context context_;
  std::string_view step_;
  Nanos shown_at_{0};
  bool has_line_ = false;
};

// `file` must outlive the result.
backup::Input input_of(File& file);
// Prints the error, and returns the exit status.
int report_backup_error(Session& s, const Error& error);
// Prints the first of the texts to standard error, each after `prefix`.
void print_some(Session& s, std::string_view prefix, const std::vector<std::string>& texts);

}  // namespace narad::cli
