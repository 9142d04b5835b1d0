#pragma once
// Helpers for the commands that change the data directory of a stopped node (`narad fsck --repair`,
// `narad recover`): running as the directory's owner, asking for confirmation, and the audit log.
// All calls block.
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "cmd/narad/common/terminal.h"
#include "cmd/narad/spec.h"
#include "pkg/env/fs.h"

namespace narad::cli {

inline constexpr FlagSpec kAuditFileFlag = {
    "audit-file", 0,      FlagKind::text,
    "",           "FILE", "also write the audit line to this file (default: $NARAD_AUDIT_FILE)"};

// If the process runs as root and `data_dir` belongs to another user, switches permanently to that
// user and group, so that the node can use every file that the command creates. Call it before
// anything is opened. Fails with forbidden if the process is neither root nor the owner.
Result<void> run_as_owner_of(const std::string& data_dir);

// Asks `question` on standard error, and succeeds if the user confirms. Otherwise, or if standard
// input is not a terminal, returns an error that says that nothing was changed and names --yes.
Result<void> ask_to_proceed(Terminal& terminal, std::string_view question);

// The audit log of an offline command. Lines have the format of the node's audit log
// (internal/security/audit.h) and go to <data_dir>/audit/offline.log, and to `audit.file` if the
// operator names it.
class OfflineAudit {
 public:
  // Opens the files, so that a bad path stops the command before it changes anything. Call it after
  // the user has confirmed. An empty `audit_file` means $NARAD_AUDIT_FILE.
  static Result<OfflineAudit> open(FileSystem& fs, const std::string& data_dir,
                                   std::string audit_file);

  // Appends and syncs one line. The change has already been made, so a line that cannot be written
  // is printed to standard error instead.
  void record(Terminal& terminal, std::string action, std::string target,
              const Result<void>& outcome);

 private:
  std::vector<std::unique_ptr<File>> files_;
};

// Returns the time of the system clock.
UnixMillis wall_clock_now();

}  // namespace narad::cli
