#include "cmd/narad/offline/offline.h"

#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "cmd/narad/common/session.h"
#include "internal/security/audit.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/text.h"
#include "pkg/env/real/system.h"

namespace narad::cli {
namespace {

// Returns the name of the person who runs the command, as far as the environment tells.
std::string invoking_user() {
  for (const char* name : {"SUDO_USER", "USER", "LOGNAME"}) {
    if (std::string user = environment(name); !user.empty()) return user;
  }
  return cat("uid ", ::getuid());
}

Result<std::string> own_audit_path(FileSystem& fs, const std::string& data_dir) {
  const std::string path = join_path(data_dir, datadir::kAuditName);
  // `audit.file` may name this very path.
  if (const auto stat = fs.stat(path); stat && !stat.value().is_directory) return path;
  NARAD_TRY(make_directories(fs, path));
  return join_path(path, "offline.log");
}

Result<void> append(File& file, const std::string& line) {
  NARAD_TRY(const std::uint64_t end, file.size());
  NARAD_TRY(write_all(file, as_bytes(line), end));
  return file.datasync();
}

}  // namespace

Result<void> run_as_owner_of(const std::string& data_dir) {
  struct stat owner{};
  if (::stat(data_dir.c_str(), &owner) != 0) return Error::system(errno, cat("stat ", data_dir));
  // The top of a mounted volume often belongs to root. The node itself created the lock file.
  if (struct stat lock{};
      owner.st_uid == 0 && ::lstat(join_path(data_dir, datadir::kLockName).c_str(), &lock) == 0) {
    owner = lock;
  }
  if (::geteuid() == owner.st_uid) return ok();
  if (::geteuid() != 0) {
    return Error(Errc::forbidden,
                 cat(data_dir, " belongs to the user with id ", owner.st_uid,
                     ", who could not use the files that this command creates. Run it as that user "
                     "or as root. Nothing was changed"));
  }
  if (::setgroups(1, &owner.st_gid) != 0 || ::setgid(owner.st_gid) != 0 ||
      ::setuid(owner.st_uid) != 0) {
    return Error::system(errno, cat("switch to user ", owner.st_uid, ", who owns ", data_dir));
  }
  return ok();
}

Result<void> ask_to_proceed(Terminal& terminal, std::string_view question) {
  if (::isatty(STDIN_FILENO) == 0) {
    return Error(Errc::invalid_argument,
                 "nothing was changed, because there is no terminal to ask for confirmation. To "
                 "go ahead, run the command again with --yes");
  }
  print_err(terminal, cat(question, " [y/N] "));
  const std::string answer = terminal.read_line();
  if (answer == "y" || answer == "Y" || answer == "yes") return ok();
  return Error(Errc::invalid_argument, "not confirmed; nothing was changed");
}

Result<OfflineAudit> OfflineAudit::open(FileSystem& fs, const std::string& data_dir,
                                        std::string audit_file) {
  if (audit_file.empty()) audit_file = environment("NARAD_AUDIT_FILE");
  OfflineAudit audit;
  const auto add = [&](const std::string& path) -> Result<void> {
    NARAD_TRY(auto file, fs.open(path, OpenMode::create));
    audit.files_.push_back(std::move(file));
    return fs.sync_dir(parent_path(path));
  };
  const auto open_all = [&]() -> Result<void> {
    NARAD_TRY(const std::string own, own_audit_path(fs, data_dir));
    if (!audit_file.empty() && audit_file != own) {
      NARAD_TRY(add(audit_file));
    }
    return add(own);
  };
  if (auto opened = open_all(); !opened) {
    return opened.error().with_context(
        "nothing was changed, because the audit log cannot be opened");
  }
  return audit;
}

void OfflineAudit::record(Terminal& terminal, std::string action, std::string target,
                          const Result<void>& outcome) {
  security::AuditEvent event;
  event.time = wall_clock_now();
  event.user = invoking_user();
  event.remote = "offline";
  event.action = std::move(action);
  event.target = std::move(target);
  event.status = outcome ? 200 : 500;
  if (!outcome) event.error = outcome.error().text();
  const std::string line = security::audit_line(event);
  for (const auto& file : files_) {
    if (auto written = append(*file, line + "\n"); !written) {
      complain(terminal,
               cat("an audit line could not be written (", written.error().text(), "): ", line));
    }
  }
}

UnixMillis wall_clock_now() { return RealClock().wall_millis(); }

}  // namespace narad::cli
