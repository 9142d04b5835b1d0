// `narad cluster backup`.
#include <utility>

#include "cmd/narad/backup/backup_session.h"
#include "cmd/narad/backup/commands.h"
#include "cmd/narad/backup/new_file.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "cmd/narad/moves/moves_view.h"
#include "internal/operations/backup/backup.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

constexpr std::uint64_t kBackupRateMin = 1000;

Task<Result<backup::BackupReport>> back_up_to_file(Session& s, backup::BackupOptions options) {
  BackupSession session(s);
  NewFile file(s.env, s.args.operand(0));
  NARAD_CO_TRY(file.create());
  const auto append = [&file](std::string_view text) { return file.append(text); };
  NARAD_CO_TRY(backup::BackupReport report,
               co_await backup::take_backup(session.context(), std::move(options), append));
  if (!report.is_finished) co_return report;
  NARAD_CO_TRY(file.sync());
  const auto read_back = [&](std::span<std::byte> buffer, std::uint64_t at) -> Result<std::size_t> {
    NARAD_TRY(backup::check_interruption(session.context()));
    session.context().show({"verifying", at, report.catalog.bytes, "bytes"});
    return file.file().pread(buffer, at);
  };
  const Result<backup::Catalog> read = backup::FileReader(read_back).skim();
  if (!read) co_return read.error().with_context("reading the file back");
  NARAD_CO_TRY(file.publish());
  co_return report;
}

Task<Result<backup::BackupReport>> back_up_to_output(Session& s, backup::BackupOptions options) {
  BackupSession session(s);
  const auto print = [&s](std::string_view text) -> Result<void> {
    s.terminal.out(text);
    return s.terminal.out_failed() ? Result<void>(refuse("standard output takes no more")) : ok();
  };
  co_return co_await backup::take_backup(session.context(), std::move(options), print);
}

void print_backup_report(Session& s, const backup::BackupReport& report) {
  const backup::Catalog& catalog = report.catalog;
  const std::string& path = s.args.operand(0);
  std::string text;
  if (wants_text(s) || (path == "-" && !s.args.given("output"))) {
    if (!report.is_finished) return;
    text = cat("Saved ", counted_with_commas(catalog.records, "record"), " of ",
               counted_with_commas(catalog.definitions.topics.size(), "topic"), ", and ",
               counted(catalog.definitions.users.size(), "user"), path == "-" ? "" : ", in " + path,
               " (", short_bytes(catalog.bytes), ").",
               catalog.missing.empty() ? "" : " The backup is incomplete.", '\n');
  } else {
    json::Writer w;
    w.begin_object().member("file", path).member("complete", catalog.missing.empty());
    w.member("written", report.is_finished).member("topics", catalog.definitions.topics.size());
    w.member("users", catalog.definitions.users.size()).member("records", catalog.records);
    w.member("secrets", report.has_secrets);
    w.member("bytes", catalog.bytes)
        .member("sha256", catalog.sha256)
        .member("rounds", report.rounds);
    write_texts(w, "missing", catalog.missing);
    write_texts(w, "deleted_topics", catalog.deleted);
    text = w.end_object().take() + '\n';
    if (path != "-") return print_json(s.terminal, text);
  }
  path == "-" ? print_err(s.terminal, text) : print_out(s.terminal, text);
}

// Says what a backup without secrets lacks.
std::string lack_of(const backup::BackupOptions& options) {
  if (!options.patterns.empty()) return "a backup with --topic has no users";
  return cat("the backup has no password hashes or access keys",
             options.secrets == backup::Secrets::if_root ? ", because only root can save them" : "",
             ": after a restore, each user needs a new password and new keys");
}

Task<Result<int>> back_up(Session& s) {
  const std::string& path = s.args.operand(0);
  if (refuses_empty(s, {"max-rate"})) co_return kUsage;
  if (path.empty() || path.ends_with('/')) co_return usage(s, "FILE must name a file, or be -");
  if (path == "-" && s.terminal.out_is_terminal())
    co_return usage(s, "standard output is a terminal: pipe it to a program, or name a file");
  backup::BackupOptions options{.patterns = s.args.list("topic"),
                                .partial = s.args.flag("partial")};
  const bool with_secrets = s.args.flag("with-secrets");
  if (with_secrets) options.secrets = backup::Secrets::required;
  if (s.args.flag("without-secrets")) options.secrets = backup::Secrets::left_out;
  if (with_secrets && s.args.flag("without-secrets"))
    co_return usage(s, "--with-secrets and --without-secrets cannot be combined");
  if (with_secrets && !options.patterns.empty())
    co_return usage(s, "--with-secrets concerns the users, which a backup with --topic omits");
  if (s.args.given("max-rate")) {
    const Result<std::uint64_t> rate = parse_rate(s.args.text("max-rate"));
    if (!rate) co_return usage(s, rate.error().text());
    if (rate.value() > 0 && rate.value() < kBackupRateMin)
      co_return usage(s, "--max-rate must be at least 1KB/s: add a unit, as in 20MB/s");
    options.bytes_per_second = rate.value();
  }
  const auto report = co_await (path == "-" ? back_up_to_output : back_up_to_file)(s, options);
  if (!report) {
    co_return report_backup_error(
        s, report.error().with_text(report.error().text() + "; no backup was written"));
  }
  const backup::Catalog& catalog = report.value().catalog;
  print_some(s, "notice: deleted during the backup, and so omitted: topic ", catalog.deleted);
  const backup::Names& notes = report.value().notes;
  print_some(s, "notice: ", {notes.begin(), notes.end()});
  if (report.value().is_finished && !report.value().has_secrets)
    complain(s.terminal, "notice: " + lack_of(options));
  // A file that the command creates is private.
  if (report.value().has_secrets && path == "-") {
    complain(s.terminal,
             "notice: the backup has the password hashes and access keys: keep it private, or "
             "use --without-secrets");
  }
  print_some(s, "missing: ", catalog.missing);
  print_backup_report(s, report.value());
  if (!report.value().is_finished) {
    complain(s.terminal,
             "no backup was written, because it would be incomplete: repeat it when the cluster is "
             "whole (see narad cluster doctor), or add --partial to keep the rest");
  }
  co_return catalog.missing.empty() ? 0 : kRefused;
}

int cluster_backup(const Arguments& a, Terminal& t) {
  return run_session(a, t, back_up, kBackupSession);
}

}  // namespace

CommandSpec backup_command() {
  using enum FlagKind;
  return {
      .name = "backup",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Save the topics, the users and all unsettled messages while clients work",
      .details =
          "After exit status 0, the file has every message that was confirmed before the start and "
          "is still unsettled. A job that moves between topics during the backup is in the file "
          "too, perhaps twice. The command needs an admin. The root user's backup also has the "
          "password hashes and the seeds of access keys.\n\n"
          "FILE must not exist. It gets its name only when it is complete and has been read back, "
          "and only its owner can read it. With - as FILE, the backup goes to standard output and "
          "the summary to standard error. In that case, check the exit status, for example with "
          "set -o pipefail.\n\n"
          "If something cannot be read, the command names it, writes no file, and exits with 1. "
          "narad cluster restore reads the file.",
      .flags = {{"topic", 0, list, "", "PATTERN",
                 "only these topics, by name or as PREFIX*, with their children, parents and "
                 "dead-letter topics, and without users; may be repeated"},
                {"with-secrets", 0, boolean, "false", "",
                 "fail if the password hashes and access keys cannot be saved, which needs root"},
                {"without-secrets", 0, boolean, "false", "",
                 "leave out the password hashes and access keys"},
                {"partial", 0, boolean, "false", "",
                 "keep an incomplete backup, marked as such; the exit status is still 1"},
                {"max-rate", 0, text, "", "RATE",
                 "maximum rate at which the file is written, such as 5MB/s"},
                kBackupRetryFor,
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_backup};
}

}  // namespace narad::cli
