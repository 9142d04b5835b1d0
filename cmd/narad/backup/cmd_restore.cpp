// `narad cluster restore`.
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "cmd/narad/backup/backup_session.h"
#include "cmd/narad/backup/commands.h"
#include "cmd/narad/common/file.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "internal/core/model/topics/topic.h"
#include "internal/operations/backup/restore.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

constexpr std::size_t kRestoreProgressBytesMax = 256U << 20U;

// A restore reads the file several times, which a pipe does not allow.
Result<std::unique_ptr<File>> open_backup(Session& s) {
  const std::string& path = s.args.operand(0);
  struct stat status{};
  if (path != "-" && ::stat(path.c_str(), &status) != 0)
    return Error::system(errno, "read " + path);
  if (!S_ISREG(status.st_mode)) {
    return refuse(cat(path, " is not a regular file; a restore verifies the whole backup before ",
                      "it begins, so write it to a file first"));
  }
  return s.env.fs.open(path, OpenMode::read);
}

// Lists the whole file, as if for an empty cluster.
Result<backup::Plan> listing_of(const backup::Contents& contents, const Session& s) {
  const backup::Definitions& saved = contents.catalog.definitions;
  const std::vector<std::string> patterns = s.args.list("topic");
  NARAD_TRY(backup::Names names, backup::matching(saved, patterns));
  backup::Plan all;
  for (const std::string& name : with_linked(saved, std::move(names), backup::Parents::left_out))
    all.targets[name].tally = contents.tallies.at(name);
  for (const auto& [name, user] : saved.users) {
    if (patterns.empty()) all.users.insert(name);
  }
  return all;
}

std::string plan_text(Session& s, const backup::Catalog& catalog, const backup::Plan& plan) {
  const bool only_lists = s.args.flag("check");
  const std::chrono::milliseconds age(s.env.clock.wall_millis().value() - catalog.started.value());
  std::size_t width = 5;
  for (const auto& [name, target] : plan.targets) width = std::max(width, name.size());
  const auto row = [&](std::string_view name, std::string_view messages, std::string_view delayed,
                       std::string_view action) {
    return cat(left(name, width), right(messages, 13), right(delayed, 13),
               only_lists ? "" : cat("  ", action), '\n');
  };
  std::string text = cat(catalog.missing.empty() ? "Complete" : "INCOMPLETE", " backup of ",
                         format_rfc3339(catalog.started), ", ",
                         readable_duration(std::chrono::floor<std::chrono::seconds>(
                             std::max(age, std::chrono::milliseconds(0)))),
                         " old.\n\n", row("TOPIC", "MESSAGES", "DELAYED", "ACTION"));
  for (const auto& [name, target] : plan.targets) {
    text += row(name, with_commas(target.tally.messages), with_commas(target.tally.delayed),
                to_string(target.action));
  }
  if (!plan.users.empty())
    text += cat(only_lists ? "\nUsers: " : "\nNew users: ", joined(plan.users), '\n');
  return text;
}

std::string plan_json(Session& s, const backup::Catalog& catalog, const backup::Plan& plan,
                      const backup::RestoreReport* done) {
  json::Writer w;
  w.begin_object().member("started_at_ms", catalog.started).member("sha256", catalog.sha256);
  w.member("complete", catalog.missing.empty());
  write_texts(w, "missing", catalog.missing);
  w.key("topics").begin_array();
  for (const auto& [name, target] : plan.targets) {
    w.begin_object().member("name", name).member("messages", target.tally.messages);
    w.member("delayed", target.tally.delayed);
    if (!s.args.flag("check")) w.member("action", to_string(target.action));
    w.end_object();
  }
  w.end_array();
  write_texts(w, "users", {plan.users.begin(), plan.users.end()});
  std::vector<std::string> notes = plan.notes;
  w.member("restored", done != nullptr);
  if (done != nullptr) {
    w.member("messages", done->messages).member("possibly_repeated", done->possibly_repeated);
    notes.insert(notes.end(), done->notes.begin(), done->notes.end());
  }
  write_texts(w, "notes", notes);
  return w.end_object().take();
}

// Shows the plan before anything is changed. Standard output has JSON only if the command ends
// here.
void show_plan(Session& s, const backup::Catalog& catalog, const backup::Plan& plan, bool asks) {
  if (wants_text(s)) {
    print_out(s.terminal, plan_text(s, catalog, plan));
  } else if (asks) {
    print_err(s.terminal, plan_text(s, catalog, plan));
  } else if (s.args.flag("check") || s.args.flag("dry-run")) {
    print_json(s.terminal, plan_json(s, catalog, plan, nullptr));
  }
  print_some(s, "warning: the backup may lack messages: ", catalog.missing);
  print_some(s, "notice: ", plan.notes);
}

void show_restored(Session& s, const backup::Catalog& catalog, const backup::Restore& restore,
                   const backup::RestoreReport& done) {
  print_some(s, "notice: ", done.notes);
  if (!wants_text(s)) return print_json(s.terminal, plan_json(s, catalog, restore.plan(), &done));
  const std::size_t created = restore.progress().new_topics.size();
  std::string text = cat("\nRestored ", counted_with_commas(done.messages, "message"),
                         ", and created ", counted_with_commas(created, "topic"), ".\n");
  if (done.possibly_repeated > 0) {
    text += cat("Up to ", counted_with_commas(done.possibly_repeated, "message"),
                " may be stored twice, because a request had to be repeated.\n");
  }
  if (s.args.flag("paused") && created > 0) {
    std::vector<std::string> held;
    for (const auto& [name, target] : restore.plan().targets) {
      if (target.action == backup::Action::create && target.topic.paused) held.push_back(name);
    }
    text += cat("The new topics are paused. Start each with narad topic resume",
                held.empty() ? "" : ", except those that were paused in the backup: ", joined(held),
                ".\n");
  }
  print_out(s.terminal, text);
}

Result<std::optional<backup::RestoreProgress>> read_restore_progress(const std::string& path) {
  const Result<std::string> text = read_whole(path, kRestoreProgressBytesMax);
  if (!text && text.error().os_errno() == ENOENT) return std::optional<backup::RestoreProgress>();
  NARAD_TRY(text);
  Result<backup::RestoreProgress> progress = backup::decode_progress(text.value());
  if (!progress) return progress.error().with_code(Errc::exists);
  return std::optional(std::move(progress).value());
}

// Keeps a second restore from using the same progress file, for as long as it exists.
class ProgressLock {
 public:
  ProgressLock(FileSystem& fs, const std::string& progress) : fs_(fs), path_(progress + ".lock") {}
  ProgressLock(const ProgressLock&) = delete;
  ~ProgressLock() {
    if (file_) (void)fs_.remove(path_);  // Proof: it is empty.
  }

  // Returns false if another process has the lock. Where it cannot be created, nor can the
  // progress.
  bool take() {
    auto file = fs_.open(path_, OpenMode::create);
    if (!file) return true;
    if (const Result<bool> locked = file.value()->try_lock(); locked && !locked.value())
      return false;
    file_ = std::move(file).value();
    return true;
  }

 private:
  FileSystem& fs_;
  const std::string path_;
  std::unique_ptr<File> file_;
};

Task<Result<int>> restore_contents(Session& s, BackupSession& session,
                                   const backup::Contents& contents, backup::Input input) {
  const std::string path =
      s.args.given("progress") ? s.args.text("progress") : s.args.operand(0) + ".progress";
  const auto explained = [&](const Error& error) {
    if (error.code() != Errc::exists) return error;
    return refuse(cat("cannot continue the restore in ", path, ": ", error.text(),
                      "; to begin anew, delete the topics that it has created, and remove that "
                      "file. Any other restore needs its own --progress"));
  };
  backup::RestoreOptions options{s.args.list("topic"), s.args.flag("append"), s.args.flag("paused"),
                                 static_cast<std::uint32_t>(s.args.integer("replication-factor")),
                                 s.args.flag("allow-repeats")};
  backup::Restore restore(session.context(), contents, std::move(input), std::move(options));
  ProgressLock lock(s.env.fs, path);
  if (!s.args.flag("dry-run") && !lock.take())
    co_return refuse(cat("another restore is running with ", path, ": wait for it, or stop it"));
  const auto earlier = read_restore_progress(path);
  if (!earlier) co_return explained(earlier.error());
  const Result<void> prepared = co_await restore.prepare(earlier.value());
  if (!prepared) co_return explained(prepared.error());
  session.clear_line();
  const bool asks = !s.args.flag("dry-run") && !s.args.flag("yes") && s.terminal.is_interactive();
  show_plan(s, contents.catalog, restore.plan(), asks);
  if (earlier.value()) {
    complain(s.terminal, cat("notice: this continues the restore in ", path, ", which has sent ",
                             counted_with_commas(restore.progress().sent, "message")));
  }
  if (s.args.flag("dry-run")) co_return 0;
  if (asks && !confirmed(s, cat("Jobs that have finished since the backup will run again. Restore ",
                                "it on ", s.login.server, "?")))
    co_return refuse("aborted");
  NARAD_CO_TRY(backup::check_interruption(session.context()));

  bool has_progress = false;
  const auto save = [&](const backup::RestoreProgress& progress) -> Result<void> {
    const Result<void> saved = write_private_file(path, backup::encode_progress(progress));
    has_progress |= saved.has_value();
    if (saved) return ok();
    return refuse(cat("cannot store the progress: ", saved.error().text(),
                      has_progress ? "" : "; name a writable file with --progress"));
  };
  const Result<backup::RestoreReport> done = co_await restore.run(save);
  session.clear_line();
  if (!done && (done.error().code() == Errc::exists || !has_progress))
    co_return explained(done.error());
  if (!done) {
    co_return done.error().with_text(
        cat(done.error().text(), "; the restore has sent ",
            counted_with_commas(restore.progress().sent, "message"),
            ", and the same command continues it. Its new topics stay paused until then"));
  }
  // Proof: the restore is complete, and a later one must get new deduplication ids.
  if (const Result<void> removed = s.env.fs.remove(path); !removed)
    complain(s.terminal, cat("warning: ", removed.error().text(), "; remove the file yourself"));
  show_restored(s, contents.catalog, restore, done.value());
  co_return 0;
}

Task<Result<int>> restore_file(Session& s, BackupSession& session) {
  NARAD_CO_TRY(const std::unique_ptr<File> file, open_backup(s));
  NARAD_CO_TRY(const std::uint64_t bytes, file->size());
  const backup::Input input = input_of(*file);
  const Result<backup::Contents> contents = backup::read_contents(session.context(), input, bytes);
  session.clear_line();
  if (!contents && contents.error().code() == Errc::cancelled) co_return contents.error();
  if (!contents) co_return refuse(cat(s.args.operand(0), ": ", contents.error().text()));
  if (!s.args.flag("check"))
    co_return co_await restore_contents(s, session, contents.value(), input);
  NARAD_CO_TRY(const backup::Plan all, listing_of(contents.value(), s));
  show_plan(s, contents.value().catalog, all, false);
  co_return contents.value().catalog.missing.empty() ? 0 : kRefused;
}

Task<Result<int>> restore_backup(Session& s) {
  if (refuses_empty(s, {"progress"})) co_return kUsage;
  for (const char* flag :
       {"append", "paused", "replication-factor", "dry-run", "progress", "allow-repeats"}) {
    if (s.args.flag("check") && s.args.given(flag))
      co_return usage(s, cat("--check only reads the file, and takes no --", flag));
  }
  BackupSession session(s);
  const Result<int> status = co_await restore_file(s, session);
  session.clear_line();
  co_return status ? status.value() : report_backup_error(s, status.error());
}

int cluster_restore(const Arguments& a, Terminal& t) {
  SessionOptions options = kBackupSession;
  options.produces = true;
  return run_session(a, t, restore_backup, options);
}

}  // namespace

CommandSpec restore_command() {
  using enum FlagKind;
  return {
      .name = "restore",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Create the topics and users of a backup, and send its messages",
      .details =
          "FILE comes from narad cluster backup. The cluster may be another one, of any size. Jobs "
          "that have finished since the backup run again. The command needs an admin. "
          "Only the root user can restore admins.\n\n"
          "The command verifies the whole file and shows its plan. If standard input and output "
          "are terminals, it then asks for confirmation. It creates the missing users and topics, "
          "and resumes the new topics once they have all their messages. It changes no existing "
          "definition.\n\n"
          "After an interruption, run the same command again. It continues where it stopped, and "
          "sends at most one batch of 5,000 messages twice.\n\n"
          "With --check, the exit status is 1 if the file is damaged or the backup is incomplete.",
      .flags = {{"topic", 0, list, "", "PATTERN",
                 "only these topics, by name or as PREFIX*, with their children and dead-letter "
                 "topics, and without users; may be repeated"},
                {"append", 0, boolean, "false", "",
                 "add the messages to the topics that --topic names, even if they already exist"},
                {"paused", 0, boolean, "false", "", "leave the new topics paused"},
                {"replication-factor", 0, integer, "0", "N",
                 "give the new topics this many copies; 0: as in the backup", 0,
                 kReplicationFactorMax},
                {"dry-run", 0, boolean, "false", "", "show the plan, and change nothing"},
                {"check", 0, boolean, "false", "", "verify and list the file, without a server"},
                {"progress", 0, text, "", "FILE",
                 "where to keep the progress (default: FILE.progress, beside the backup)"},
                {"allow-repeats", 0, boolean, "false", "",
                 "continue although an ordered topic may get one batch twice"},
                kBackupRetryFor,
                kYes,
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_restore};
}

}  // namespace narad::cli
