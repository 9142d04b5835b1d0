// `narad fsck --repair` and `narad fsck --undo`.
#include <signal.h>
#include <unistd.h>

#include "cmd/narad/common/session.h"
#include "cmd/narad/offline/fsck_repair.h"
#include "cmd/narad/offline/offline.h"
#include "internal/offline/fsck/report.h"
#include "internal/offline/repair/repair.h"
#include "pkg/base/text.h"
#include "pkg/env/real/real_fs.h"
#include "pkg/env/real/system.h"

namespace narad::cli {
namespace {

class TerminalOperator final : public repair::Operator {
 public:
  TerminalOperator(const Arguments& args, Terminal& terminal, FileSystem& fs, std::string data_dir)
      : args_(args), terminal_(terminal), fs_(fs), data_dir_(std::move(data_dir)) {}

  bool declined() const { return declined_; }
  fsck::Report take_obstacles() { return std::move(obstacles_); }

  void cannot_repair(const std::string& problem, const std::string& advice) override {
    obstacles_.problem(fsck::Code::not_repaired, data_dir_, cat("is not repaired: ", problem))
        .remedy = advice;
  }

  // With JSON output, standard output carries only the report of the check.
  void show(const std::string& text) override {
    (args_.text("output") == "json" ? print_err : print_out)(terminal_, text);
  }

  Result<void> confirm(const std::string& question) override {
    Result<void> answer = args_.flag("yes") ? ok() : ask_to_proceed(terminal_, question);
    declined_ = !answer;
    if (declined_ || audit_) return answer;
    NARAD_TRY(audit_, OfflineAudit::open(fs_, data_dir_, args_.text("audit-file")));
    return ok();
  }

  void record(const std::string& action, const std::string& target,
              const Result<void>& outcome) override {
    audit_->record(terminal_, action, target, outcome);
  }

 private:
  const Arguments& args_;
  Terminal& terminal_;
  FileSystem& fs_;
  const std::string data_dir_;
  std::optional<OfflineAudit> audit_;
  bool declined_ = false;
  fsck::Report obstacles_;
};

// Returns why the flags do not fit together, or an empty string.
std::string flag_conflict(const Arguments& args) {
  if (args.flag("repair") && args.flag("undo")) return "--repair and --undo exclude each other";
  if (!args.flag("repair") && !args.flag("undo")) {
    for (const char* flag : {"yes", "audit-file"}) {
      if (args.given(flag)) return cat("--", flag, " needs --repair or --undo");
    }
    return {};
  }
  for (const char* flag : {"allow-live", "resume", "max-duration"}) {
    if (args.given(flag)) return cat("--", flag, " cannot be used with --repair or --undo");
  }
  return {};
}

// A repair is safe to kill at any point, and the next one says if it was interrupted.
void exit_when_interrupted() {
  struct sigaction action{};
  action.sa_handler = [](int) { ::_exit(fsck::kInterrupted); };
  for (const int number : {SIGINT, SIGTERM}) ::sigaction(number, &action, nullptr);
}

}  // namespace

RepairOutcome repair_or_undo(const Arguments& args, Terminal& terminal) {
  const auto fail = [&terminal](std::string_view text, int status) {
    complain(terminal, text);
    return RepairOutcome{status};
  };
  if (const std::string conflict = flag_conflict(args); !conflict.empty()) {
    return fail(cat(conflict, "; see narad help fsck"), fsck::kUsage);
  }
  for (const char* flag : {"quick", "state-file"}) {
    if (!args.flag("undo") || !args.given(flag)) continue;
    complain(terminal, cat("notice: --", flag, " has no effect with --undo, which runs no check"));
  }
  if (!args.flag("repair") && !args.flag("undo")) return {};
  exit_when_interrupted();
  RealFs fs;
  auto disks = repair::order_disks(fs, args.operands());
  if (!disks) {
    return fail(disks.error().text(),
                disks.error().os_errno() == 0 ? fsck::kUsage : fsck::kUnchecked);
  }
  const repair::Request request{std::move(disks).value(), cat("a repair (pid ", ::getpid(), ")"),
                                wall_clock_now()};
  if (auto owner = run_as_owner_of(request.disks.front()); !owner) {
    return fail(owner.error().text(), fsck::kUnchecked);
  }
  TerminalOperator user(args, terminal, fs, request.disks.front());
  if (args.flag("undo")) {
    const auto undone = repair::undo(fs, request, user);
    return undone ? RepairOutcome{fsck::kClean} : fail(undone.error().text(), fsck::kUnchecked);
  }
  RealRandom random;
  const auto repaired = repair::repair(fs, random, request, user);
  if (!repaired) {
    return fail(repaired.error().text(), user.declined() ? fsck::kProblems : fsck::kUnchecked);
  }
  return {std::nullopt, repaired.value(), user.take_obstacles()};
}

}  // namespace narad::cli
