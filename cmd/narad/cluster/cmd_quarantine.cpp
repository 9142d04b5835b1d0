// `narad cluster quarantine` and its subcommands `salvage` and `rm`.
#include "cmd/narad/cluster/cluster_view.h"
#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/cluster/quarantine_view.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

constexpr client::Success kDoneOrContinuing{200, 202};
constexpr Nanos kRetryPause = std::chrono::seconds(1);

struct Finished {
  std::string body;  // of the last response
  CopyReportBody report;
  std::uint64_t sent = 0;  // by all requests
};

std::string target_of(const Session& s, std::string_view verb, std::string_view options) {
  return cat("/v1/cluster/members/", http::encode_component(s.args.operand(0)), "/quarantine/",
             verb, "?path=", http::encode_component(s.args.operand(1)), options);
}

// Repeats the request until its report is complete. Once the work has begun, errors that a retry
// may fix are tolerated for a while, because a long salvage can meet a move's freeze or a restart.
Task<Result<Finished>> repeat(Session& s, std::string target) {
  Finished out;
  std::optional<Nanos> last_response;
  Nanos progress_due = s.env.clock.mono() + kProgressEvery;
  for (;;) {
    auto answer = co_await s.client.call(kDoneOrContinuing, http::Method::post, target);
    const Nanos now = s.env.clock.mono();
    if (!answer) {
      if (!last_response || now - *last_response > kRetryTimeout || !is_retryable(answer.error())) {
        co_return answer.error();
      }
      complain(s.terminal, cat(answer.error().text(), "; trying again"));
      co_await sleep_for(s.env, kRetryPause);
      continue;
    }
    last_response = now;
    out.body = std::move(answer.value().body);
    NARAD_CO_TRY(out.report, read_copy_report(out.body));
    const CopyReportBody& report = out.report;
    out.sent += report.sent;
    if (report.complete) co_return out;
    if (now < progress_due) continue;
    progress_due = now + kProgressEvery;
    print_err(s.terminal, cat("so far: ", total_of(report, &PartReport::at_owner),
                              " at the owner, ", total_of(report, &PartReport::acked), " acked, ",
                              total_of(report, &PartReport::stranded), " stranded\n"));
  }
}

Task<Result<int>> salvage_copy(Session& s) {
  std::string target = target_of(s, "salvage", s.args.flag("dry-run") ? "&dry_run=1" : "");
  NARAD_CO_TRY(const Finished done, co_await repeat(s, std::move(target)));
  if (wants_text(s)) {
    print_out(s.terminal, salvage_page(done.report, done.sent));
  } else {
    print_json(s.terminal, done.body);
  }
  const std::string why = why_partial(done.report);
  if (why.empty()) co_return 0;
  complain(s.terminal, why);
  co_return kRefused;
}

// A dry run comes first, so that the loss is printed before anything is removed.
Task<Result<int>> remove_copy(Session& s) {
  const bool accept_loss = s.args.flag("accept-loss");
  const bool text = wants_text(s);
  std::string target = target_of(s, "remove", "&dry_run=1");
  NARAD_CO_TRY(Finished check, co_await repeat(s, std::move(target)));
  check.report.dry_run = s.args.flag("dry-run");
  if (text) print_out(s.terminal, loss_page(check.report));
  if (!text && !check.report.removable) print_err(s.terminal, loss_page(check.report));
  const bool allowed = check.report.removable || accept_loss;
  if (!allowed || check.report.dry_run) {
    if (!text) print_json(s.terminal, check.body);
    if (allowed) co_return 0;
    complain(s.terminal, removal_refusal(check.report));
    co_return kRefused;
  }
  target = target_of(s, "remove", accept_loss ? "&accept_loss=1" : "");
  NARAD_CO_TRY(const Finished done, co_await repeat(s, std::move(target)));
  if (text) {
    print_out(s.terminal, cat("removed ", done.report.path, " from ", done.report.node, "\n"));
  } else {
    print_json(s.terminal, done.body);
  }
  co_return 0;
}

Task<Result<int>> until_interrupted(Session& s, Task<Result<int>> work, std::string_view advice) {
  auto interrupted = interruption(s);
  const auto ended = co_await result_before(std::move(work), std::move(interrupted));
  if (ended) co_return *ended;
  complain(s.terminal, cat("interrupted; ", advice));
  co_return kInterrupted;
}

Task<Result<int>> salvage_session(Session& s) {
  return until_interrupted(s, salvage_copy(s), "to continue, run the same command again");
}

Task<Result<int>> remove_session(Session& s) {
  return until_interrupted(s, remove_copy(s),
                           "narad cluster quarantine shows whether the copy is still there");
}

Task<Result<int>> list_quarantine(Session& s) {
  std::string target = "/v1/cluster/quarantine";
  if (const std::string node = s.args.text("node"); !node.empty()) {
    target += cat("?node=", http::encode_component(node));
  }
  auto answer = co_await s.client.call(client::kOk, http::Method::get, std::move(target));
  if (!answer) co_return with_member_hint(answer.error(), "");
  NARAD_CO_TRY(const QuarantineBody seen, read_quarantine(answer.value().body));
  NARAD_CO_TRY(show_response(s, std::move(answer.value().body), read_quarantine, quarantine_page));
  if (seen.unanswered.empty()) co_return 0;
  complain(s.terminal,
           "the list is incomplete: some nodes did not report their quarantined copies");
  co_return kUnknown;
}

int cluster_quarantine(const Arguments& a, Terminal& t) {
  return run_session(a, t, list_quarantine);
}

int cluster_quarantine_salvage(const Arguments& a, Terminal& t) {
  return run_session(a, t, salvage_session, {.signals = true});
}
int cluster_quarantine_rm(const Arguments& a, Terminal& t) {
  return run_session(a, t, remove_session, {.signals = true});
}

CommandSpec quarantine_salvage_command() {
  using enum FlagKind;
  return {
      .name = "salvage",
      .operands = "NODE PATH",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Return the stranded records of a quarantined copy to their topic",
      .details =
          "NODE and PATH must be given as narad cluster quarantine lists them. The node compares "
          "the copy with the partition's current owner, and appends the records that the owner "
          "lacks to the partition, in order and with their keys. It leaves out records that the "
          "copy shows as acked. The copy stays in place.\n\n"
          "The progress is stored in the copy. After an interruption, run the command again to "
          "continue. A second run of a completed salvage sends nothing.\n\n"
          "Exits 1 if a part of the copy cannot be read. Needs an admin.",
      .flags = {{"dry-run", 0, boolean, "", "", "show what would be returned, and send nothing"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_quarantine_salvage};
}

CommandSpec quarantine_rm_command() {
  using enum FlagKind;
  return {
      .name = "rm",
      .operands = "NODE PATH",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Remove a quarantined copy",
      .details =
          "NODE and PATH must be given as narad cluster quarantine lists them. The command first "
          "prints what the removal would lose. It removes the copy if a completed salvage is on "
          "record, or if the partition's owner shows that it holds every record. In any other "
          "case it refuses and exits 1, unless you pass --accept-loss.\n\n"
          "Needs an admin.",
      .flags = {{"accept-loss", 0, boolean, "", "",
                 "remove the copy even if it holds records found nowhere else"},
                {"dry-run", 0, boolean, "", "", "show what would be lost, and remove nothing"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_quarantine_rm};
}

}  // namespace

CommandSpec quarantine_command() {
  using enum FlagKind;
  return {
      .name = "quarantine",
      .summary = "List the quarantined copies of data on each node",
      .details =
          "A node quarantines a copy of a partition or topic, instead of deleting it, when the "
          "copy may hold data that exists nowhere else. Narad does not remove such a copy unless "
          "you delete its topic. The list shows whether each copy has been salvaged, and the "
          "command to run next.\n\n"
          "Exits 3 if a node did not report its copies, because the list may then be incomplete.",
      .flags = {{"node", 0, text, "", "NODE", "list only the copies on this node"}, kOutput},
      .children = {quarantine_salvage_command(), quarantine_rm_command()},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_quarantine};
}

}  // namespace narad::cli
