// `narad cluster quarantine salvage` and `narad cluster quarantine rm`.
#include "cmd/narad/cluster/quarantine_view.h"
#include "cmd/narad/commands.h"
#include "cmd/narad/common/operator.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

constexpr client::Success kDoneOrContinuing{200, 202};
constexpr Nanos kProgressEvery = std::chrono::seconds(5);
constexpr Nanos kRetryPause = std::chrono::seconds(1);
constexpr Nanos kRetryTimeout = std::chrono::minutes(1);

struct Finished {
  std::string body;  // of the last response
  CopyReportView report;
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
    const CopyReportView& report = out.report;
    out.sent += report.sent;
    if (report.complete) co_return out;
    if (now < progress_due) continue;
    progress_due = now + kProgressEvery;
    print_err(s.terminal, cat("so far: ", report.total(&CopyPartView::at_owner), " at the owner, ",
                              report.total(&CopyPartView::acked), " acked, ",
                              report.total(&CopyPartView::stranded), " stranded\n"));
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
  if (!done.report.has_unreadable()) co_return 0;
  complain(s.terminal,
           "a part of the copy cannot be read, so its records cannot be returned. Removing the "
           "copy needs --accept-loss");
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

}  // namespace

int cluster_quarantine_salvage(const Arguments& a, Terminal& t) {
  return run_session(a, t, salvage_session, {.signals = true});
}
int cluster_quarantine_rm(const Arguments& a, Terminal& t) {
  return run_session(a, t, remove_session, {.signals = true});
}

}  // namespace narad::cli
