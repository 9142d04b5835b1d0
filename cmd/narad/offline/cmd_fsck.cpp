// `narad fsck`: runs a check with one thread per disk, shows its progress, and stores the state
// with which a check that was stopped continues.
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <future>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/offline/commands.h"
#include "cmd/narad/offline/fsck_progress.h"
#include "cmd/narad/offline/fsck_remote.h"
#include "cmd/narad/offline/fsck_repair.h"
#include "cmd/narad/offline/offline.h"
#include "internal/offline/fsck/job.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/env/real/real_fs.h"

namespace narad::cli {
namespace {

namespace stdfs = std::filesystem;
using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kRedrawInterval{250};
constexpr std::string_view kEraseLine = "\r\x1b[K";

// Shared with the signal handler.
std::atomic<bool> has_state_to_save{false};
std::atomic<bool> interrupted{false};
std::atomic<bool> bar_shown{false};

// A check writes nothing to the data, so it can exit immediately. If it has state to save, the
// first signal only asks it to stop.
void handle_interrupts() {
  struct sigaction action{};
  action.sa_flags = SA_RESTART;
  action.sa_handler = [](int) {
    if (has_state_to_save && !interrupted.exchange(true)) return;
    if (bar_shown) (void)!::write(STDERR_FILENO, kEraseLine.data(), kEraseLine.size());
    ::_exit(fsck::kInterrupted);
  };
  for (int number : {SIGINT, SIGTERM}) ::sigaction(number, &action, nullptr);
}

stdfs::path resolved(const std::string& path) {
  std::error_code ec;
  const stdfs::path absolute = stdfs::absolute(path, ec);
  const stdfs::path real = stdfs::weakly_canonical(absolute, ec);
  const stdfs::path& best = ec ? absolute : real;
  return best.has_filename() ? best : best.parent_path();
}

// The file in which a check with --max-duration or --resume stores its state.
class StateFile {
 public:
  static Result<StateFile> open(FileSystem& fs, const Arguments& args, Terminal& terminal) {
    NARAD_TRY(std::string path, locate(args));
    StateFile file(fs, std::move(path));
    file.state_.payloads = !args.flag("quick");
    file.state_.started_at = wall_clock_now();
    auto bytes = read_file(fs, file.path_, fsck::kResumeStateBytesMax);
    if (!bytes && bytes.error().code() == Errc::not_found) {
      if (args.flag("resume")) complain(terminal, "no check is saved; starting from the beginning");
      return file;
    }
    // Also without --resume, so that another file is never overwritten.
    auto saved = bytes ? fsck::decode_resume_state(bytes.value()) : bytes.error();
    if (!saved) return file.unusable(saved.error().text());
    if (!args.flag("resume")) return file;
    if (saved.value().payloads != file.state_.payloads) {
      return Error(Errc::invalid_argument,
                   cat("the saved check ran ", saved.value().payloads ? "without" : "with",
                       " --quick. Resume it in the same way, or start again without --resume"));
    }
    file.state_ = std::move(saved).value();
    complain(terminal,
             cat("resuming the check that began at ", format_rfc3339(file.state_.started_at)));
    return file;
  }

  const fsck::IntactSegments& segments() const { return state_.segments; }

  // Makes sure, before any data is read, that the state can be stored outside the data.
  Result<void> prepare(const std::vector<std::string>& roots) {
    for (stdfs::path at = resolved(path_); at.has_relative_path();) {
      at = at.parent_path();
      const bool checked =
          std::ranges::any_of(roots, [&](const std::string& root) { return resolved(root) == at; });
      if (checked || fs_->stat(join_path(at.string(), datadir::kDiskIdName))) {
        return unusable(cat("it lies inside ", at.string(), ", which a check must not change"));
      }
    }
    std::error_code ec;
    stdfs::create_directories(parent_path(path_), ec);  // save() reports a failure
    return save(state_.segments);
  }

  Result<void> save(fsck::IntactSegments segments) {
    state_.segments = std::move(segments);
    const auto saved = replace_file(*fs_, path_, fsck::encode_resume_state(state_));
    return saved ? saved : unusable(saved.error().text());
  }

  // Proof: prepare() wrote the file, and the check that it belongs to is complete.
  Result<void> remove() { return fs_->remove(path_); }

 private:
  StateFile(FileSystem& fs, std::string path) : fs_(&fs), path_(std::move(path)) {}

  // Each set of directories has its own file, whatever their order and spelling.
  static Result<std::string> locate(const Arguments& args) {
    if (!args.text("state-file").empty()) return args.text("state-file");
    std::string base = environment("XDG_STATE_HOME");
    if (base.empty() && !environment("HOME").empty()) base = environment("HOME") + "/.local/state";
    if (base.empty()) {
      return Error(Errc::invalid_argument,
                   "there is no place for the state of the check: set HOME, or pass --state-file");
    }
    std::uint64_t key = 0;
    for (const std::string& path : args.operands())
      key += xxh3(as_bytes(resolved(path).string()), 0);
    return cat(base, "/narad/fsck-", to_hex16(key));
  }

  Error unusable(std::string_view why) const {
    return Error(Errc::invalid_argument, cat("cannot keep the state of the check in ", path_, ": ",
                                             why, ". Name another file with --state-file"));
  }

  FileSystem* fs_;
  std::string path_;
  fsck::ResumeState state_;
};

// Runs one thread per disk, and draws the progress bar until all have ended.
void run_disks(fsck::Job& job, Clock::time_point start, Nanos limit, Terminal& terminal) {
  std::atomic<std::uint64_t> bytes_done{0}, bytes_read{0};
  fsck::Monitor monitor;
  monitor.advance = [&](std::uint64_t bytes, bool read) {
    bytes_done += bytes;
    if (read) bytes_read += bytes;
  };
  monitor.should_stop = [&] {
    return interrupted || (limit > Nanos(0) && Clock::now() - start >= limit);
  };
  const std::uint64_t total = job.bytes();
  std::vector<std::future<void>> workers;
  for (std::size_t disk = 0; disk < job.disks(); ++disk) {
    workers.push_back(std::async(std::launch::async, [&, disk] { job.run(disk, monitor); }));
  }
  for (std::future<void>& worker : workers) {
    while (terminal.err_is_terminal() &&
           worker.wait_for(kRedrawInterval) == std::future_status::timeout) {
      bar_shown = true;
      terminal.err(
          cat(kEraseLine, progress_line({total, bytes_done, bytes_read, Clock::now() - start})));
    }
    worker.get();
  }
  if (bar_shown.exchange(false)) terminal.err(kEraseLine);
}

fsck::CheckOptions check_options(const Arguments& args) {
  fsck::CheckOptions options;
  options.payloads = !args.flag("quick");
  options.allow_live = args.flag("allow-live");
  options.now = wall_clock_now();
  // A repair may leave a directory that starts as a new node.
  options.require_data = !(args.given("repair") && args.flag("repair"));  // `wal` has no such flag
  return options;
}

Result<fsck::Report> check_paths(const Arguments& args, Terminal& terminal, RemoteCheck* remote) {
  const Clock::time_point start = Clock::now();
  const Nanos limit = args.duration("max-duration");
  RealFs fs;
  std::optional<StateFile> state;
  if (limit > Nanos(0) || args.flag("resume") || args.given("state-file")) {
    NARAD_TRY(state, StateFile::open(fs, args, terminal));
  }
  std::vector<fsck::Target> targets;
  for (const std::string& path : args.operands()) targets.push_back({&fs, path});
  fsck::Job job(targets, check_options(args),
                state ? std::optional(state->segments()) : std::nullopt);
  if (state) {
    NARAD_TRY(state->prepare(job.roots()));
    has_state_to_save = true;
  }
  run_disks(job, start, limit, terminal);
  // Saved even if all segments were read, because the comparisons may be interrupted too.
  if (state) {
    if (const auto saved = state->save(job.intact()); !saved)
      complain(terminal, saved.error().text());
  }
  has_state_to_save = false;
  fsck::Report report = job.finish();
  if (remote != nullptr) report.merge(remote->run(job.remote_plan()));
  report.interrupted = interrupted && job.stopped();
  // A run that could read nothing, for example because the node was running, keeps the state.
  if (state && !job.stopped() && job.disks() > 0) {
    if (const auto removed = state->remove(); !removed) complain(terminal, removed.error().text());
  }
  return report;
}

int print_report(const fsck::Report& report, const Arguments& args, Terminal& terminal) {
  print_out(terminal, args.text("output") == "json" ? cat(report.json(), "\n") : report.text());
  return report.result();
}

int fsck(const Arguments& args, Terminal& terminal) {
  handle_interrupts();
  const auto remote = RemoteCheck::open(args);
  if (!remote) {
    complain(terminal, remote.error().text());
    return fsck::kUsage;
  }
  const RepairOutcome repair = repair_or_undo(args, terminal);
  if (repair.exit) return *repair.exit;
  auto report = check_paths(args, terminal, remote.value().get());
  if (!report) {
    complain(terminal, report.error().text());
    return fsck::kUsage;
  }
  report.value().repaired = repair.repaired;
  // The check does not see everything for which a node refuses a disk.
  if (report.value().result() <= fsck::kRepaired) report.value().merge(repair.obstacles);
  return print_report(report.value(), args, terminal);
}

int fsck_wal(const Arguments& args, Terminal& terminal) {
  handle_interrupts();
  RealFs fs;
  fsck::Report report;
  fsck::check_wal(fs, args.operand(0), report, check_options(args));
  return print_report(report, args, terminal);
}

constexpr std::string_view kFsckDetails =
    "Each PATH is recognised by its content: a data directory, a further disk of a node, a topic "
    "directory, a partition, a staging directory, a quarantined copy, a metastore, an ingress "
    "WAL or a mirror directory. "
    "The data directories of several nodes are also compared with each other. To see which records "
    "of a copy are stranded, give the owner's copy or data directory as another PATH.\n\n"
    "With --remote, the objects of the given nodes' tiered partitions are checked too. The store "
    "is that of the node's settings, which are read from --config and the environment.\n\n"
    "Without --repair or --undo, the check only reads. With either flag, the PATHs must be the "
    "data directory of one stopped node and its further disks. A repair prints its plan, asks for "
    "confirmation, and saves every file that it replaces.\n\n"
    "The exit status is the sum of the values that apply:\n\n"
    "- 0: no problems were found.\n"
    "- 1: something was repaired.\n"
    "- 4: problems were found: damage, or a copy that may hold stranded records.\n"
    "- 8: some data could not be checked, or --max-duration ended the check.\n"
    "- 16: usage error.\n"
    "- 32: the check was interrupted.";

}  // namespace

CommandSpec fsck_group() {
  using enum FlagKind;
  FlagSpec live = {
      "allow-live",
      0,
      boolean,
      "false",
      "",
      "check even if a running node has the data open; writes in progress may look like damage"};
  FlagSpec quick = {"quick", 0,  boolean,
                    "false", "", "check only the headers in partition segments, not the payloads"};
  FlagSpec wal_quick = quick;
  wal_quick.help = "no effect; a WAL is always checked in full";
  CommandSpec group = {
      .name = "fsck",
      .operands = "PATH...",
      .operands_min = 1,
      .operands_max = kAny,
      .summary = "Check the data of a stopped node, or a quarantined copy",
      .details = kFsckDetails,
      .flags = {quick,
                live,
                {"remote", 0, boolean, "false", "",
                 "also check the objects in the object store; with --quick, only their sizes and "
                 "indexes"},
                {"config", 0, text, "", "FILE",
                 "with --remote, the node's JSON configuration file"},
                {"max-duration", 0, duration, "0", "DURATION",
                 "stop after this time, and save the state for --resume (0: no limit)"},
                {"resume", 0, boolean, "false", "",
                 "continue the saved check of the same PATHs, if there is one"},
                {"state-file", 0, text, "", "FILE",
                 "where the state for --resume is kept (default: a file in $XDG_STATE_HOME/narad "
                 "or ~/.local/state/narad)"},
                {"repair", 0, boolean, "false", "",
                 "repair what can be repaired, after showing the plan, and then check"},
                {"undo", 0, boolean, "false", "", "take back the latest repair"},
                {"yes", 'y', boolean, "false", "",
                 "with --repair or --undo, do not ask for confirmation"},
                kAuditFileFlag,
                kTextOutput},
      .exit_style = ExitCodeStyle::fsck,
      .run = fsck};
  group.children = {
      {.name = "wal",
       .operands = "DIR",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Check every record of an ingress WAL",
       .details = "The ingress WAL is the log in which a node stores accepted messages until they "
                  "reach their partitions. The exit status is the same as for narad fsck.",
       .flags = {wal_quick, live, kTextOutput},
       .exit_style = ExitCodeStyle::fsck,
       .run = fsck_wal},
      fsck_dump_command(),
      fsck_diff_command(),
      fsck_salvage_command()};
  return group;
}

}  // namespace narad::cli
