// `narad cluster export` and `narad cluster import`.
#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/common/file.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/loss_consent.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

constexpr std::size_t kDefinitionsFileBytesMax = 64u << 20;

Task<Result<int>> export_definitions(Session& s) {
  return print_response(
      s, client::kOk, http::Method::post,
      s.args.flag("with-secrets") ? "/v1/cluster/export?secrets=true" : "/v1/cluster/export");
}

void print_import(Session& s, const std::vector<std::string>& changes,
                  const std::vector<std::string>& notes) {
  const bool dry_run = s.args.flag("dry-run");
  if (wants_text(s)) {
    print_out(s.terminal, cat(together(changes), counted(changes.size(), "change"),
                              dry_run ? " would be made.\n" : " made.\n"));
    for (const std::string& note : notes) complain(s.terminal, cat("notice: ", note));
    return;
  }
  json::Writer w;
  w.begin_object().member("dry_run", dry_run);
  for (const auto& [name, texts] : {std::pair("changes", &changes), std::pair("notes", &notes)}) {
    w.key(name).begin_array();
    for (const std::string& text : *texts) w.value(text);
    w.end_array();
  }
  print_json(s.terminal, w.end_object().take());
}

// The arguments outlive the task.
Task<Result<json::Document>> send_import(Session& s, LossConsent& consent, const std::string& file,
                                         bool dry_run) {
  auto request = dry_run
                     ? s.client.call(client::kOk, http::Method::post,
                                     "/v1/cluster/import?dry_run=true", file, "application/json")
                     : consent.call(client::kOk, http::Method::post, "/v1/cluster/import", file);
  auto answer = co_await std::move(request);
  if (!answer) co_return answer.error().with_context(s.args.operand(0));
  const Error unreadable(Errc::data_loss, "the server's response is not the report of an import");
  co_return read_object(std::move(answer.value().body), unreadable);
}

std::string import_warnings(const Fields& report) {
  std::string lines;
  for (const std::string& warning : report.texts("warnings"))
    lines += cat("warning: ", warning, "\n");
  return lines;
}

Task<Result<int>> import_definitions(Session& s) {
  const std::string& path = s.args.operand(0);
  const auto file = path == "-" ? s.terminal.read_all(kDefinitionsFileBytesMax)
                                : read_whole(path, kDefinitionsFileBytesMax);
  if (!file) co_return refuse(file.error().text());
  const bool dry_run = s.args.flag("dry-run");
  LossConsent consent(s, cat("import ", path), s.args.flag("yes"));
  if (!dry_run && !consent.is_given()) {
    NARAD_CO_TRY(const json::Document preview,
                 co_await send_import(s, consent, file.value(), true));
    if (const std::string warnings = import_warnings(Fields(preview.root())); !warnings.empty()) {
      NARAD_CO_TRY(consent.ask(warnings));
    }
  }
  std::vector<std::string> changes, notes;
  for (bool complete = false; !complete;) {
    const Result<json::Document> answer = co_await send_import(s, consent, file.value(), dry_run);
    if (!answer) {
      if (!changes.empty()) print_import(s, changes, notes);
      co_return answer.error();
    }
    const Fields report(answer.value().root());
    print_err(s.terminal, import_warnings(report));
    const std::vector<std::string> made = report.texts("changes");
    changes.insert(changes.end(), made.begin(), made.end());
    for (std::string& note : report.texts("notes")) notes.push_back(std::move(note));
    complete = report.flag("complete") || made.empty();
  }
  print_import(s, changes, notes);
  co_return 0;
}

int cluster_export(const Arguments& a, Terminal& t) {
  return run_session(a, t, export_definitions, {.response_bytes_max = std::uint64_t{1} << 30});
}
int cluster_import(const Arguments& a, Terminal& t) {
  return run_session(a, t, import_definitions, {.response_bytes_max = kDefinitionsFileBytesMax});
}

}  // namespace

CommandSpec export_command() {
  return {.name = "export",
          .summary = "Print the definitions of all topics and users as JSON",
          .details =
              "It prints each topic with its settings, schemas, links and SQS attributes, and each "
              "user with its grants. "
              "The output is sorted and has no ids or times of topics, so it suits version "
              "control. It has no messages.",
          .flags = {{"with-secrets", 0, FlagKind::boolean, "false", "",
                     "include password hashes and the seeds of access keys; needs root"},
                    kJsonOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_export};
}

CommandSpec import_command() {
  return {
      .name = "import",
      .operands = "FILE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Make the cluster match a file of definitions",
      .details =
          "FILE is the output of narad cluster export, or - for standard input. It may have "
          "comments and trailing commas, and up to 64 MiB.\n\n"
          "The import creates and changes topics and users. It deletes nothing, and changes no "
          "setting that the file does not name. The whole file is checked first, so a file "
          "that is refused changes nothing. It is safe to repeat.\n\n"
          "A shorter retention and fanout_only can give up unsettled messages. If they would, or "
          "if that is unknown, the command shows the count, and asks on a terminal. Otherwise it "
          "fails unless you give --yes.",
      .flags = {{"dry-run", 0, FlagKind::boolean, "false", "",
                 "list the changes without making them"},
                kYes,
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_import};
}

}  // namespace narad::cli
