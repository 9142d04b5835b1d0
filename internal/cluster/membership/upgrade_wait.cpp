#include "internal/cluster/membership/upgrade_wait.h"

#include <utility>

#include "internal/cluster/metastore/rules/features.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/server.h"
#include "internal/cluster/peer/shared_calls.h"
#include "internal/core/wire/move_messages.h"
#include "pkg/base/text.h"

namespace narad::cluster {
namespace {

constexpr Nanos kUpgradeRound = std::chrono::milliseconds(500);
constexpr Nanos kReleaseDeadline = std::chrono::seconds(2);

Task<Result<ReleaseReport>> ask_for_release(peer::Caller& caller, std::string node,
                                            Nanos deadline) {
  NARAD_CO_TRY(const http::Response response,
               co_await peer::send(caller, std::move(node), peer::kNodeReport, {}, deadline));
  if (response.status != 200)
    co_return Error(Errc::unavailable, wire::decode_refusal(response.status, response.body).error);
  NARAD_CO_TRY(const wire::MoveReports report, peer::kNodeReport.response.decode(response.body));
  co_return ReleaseReport{report.release, report.host && !report.lacks_metadata};
}

}  // namespace

UpgradeWait::UpgradeWait(Env& env, Membership& membership, Consensus& consensus,
                         peer::Caller& caller, wire::MemberInfo self,
                         std::vector<std::string> without)
    : env_(env),
      membership_(membership),
      consensus_(consensus),
      self_(std::move(self)),
      without_(std::move(without)),
      asking_(env, [&caller](std::string node, Nanos deadline) {
        return ask_for_release(caller, std::move(node), deadline);
      }) {}

void UpgradeWait::add_routes(peer::Server& server) {
  membership_.add_identity_route(server);
  peer::serve(server, peer::kNodeReport, [this](peer::Empty) {
    wire::MoveReports report;
    report.release = self_.release;
    return report;
  });
}

Task<Result<>> UpgradeWait::run() {
  const auto is_over = [this] { return !metastore::awaits_raise(*consensus_.view()); };
  while (!is_over()) {
    if (is_abandoned_)
      co_return Error(Errc::cancelled, "the node was stopped before the feature level was raised");
    co_await membership_.find_members();
    // A member that registers after this is not among those that are asked, and fails the raise.
    const metastore::ViewPtr view = consensus_.view();
    const ReleaseReports reports = co_await ask_members();
    if (is_over()) break;
    NARAD_CO_TRY(UpgradeStep step,
                 next_upgrade_step(*view, consensus_.raft().configuration, reports, without_));
    co_await take(std::move(step), view->versions.members);
    (void)co_await consensus_.changed().wait_until(Deadline::after(env_, kUpgradeRound), is_over);
  }
  may_run_raft_ = true;
  NARAD_LOG_INFO(env_.log, "feature level raised", {"level", consensus_.view()->feature_level});
  co_return ok();
}

Task<ReleaseReports> UpgradeWait::ask_members() {
  ReleaseReports reports = co_await asking_.ask(membership_.others(), kReleaseDeadline);
  reports.insert_or_assign(self_.id, ReleaseReport{self_.release});
  co_return reports;
}

Task<void> UpgradeWait::take(UpgradeStep step, RaftIndex members) {
  if (step.waits_for != std::exchange(waits_for_, step.waits_for) && step.raise_to == 0) {
    // Operator: The node serves nothing meanwhile. Do what `why` says, and see [Upgrade with all
    // nodes stopped](operate/upgrade.md#upgrade-with-all-nodes-stopped).
    NARAD_LOG_WARN(env_.log, "waiting for the raise of the feature level", {"why", waits_for_});
  }
  const bool ran_raft = std::exchange(may_run_raft_, may_run_raft_ || step.may_run_raft);
  if (step.is_raised_elsewhere && ran_raft && consensus_.leader_node().empty()) {
    // No leader calls a node that was removed or replaced, and only this request tells it so.
    (void)co_await membership_.rejoin();
  } else if (step.raise_to != 0 && consensus_.caught_up()) {
    // Release 0.1.0 refuses a log that has held this entry, so a stale view must not propose it.
    metastore::Command raise = metastore::RaiseFeatureLevel{step.raise_to, members};
    const auto raised = metastore::require_done(co_await consensus_.propose(std::move(raise)));
    if (!raised) NARAD_LOG_INFO(env_.log, "feature level not raised now", {"why", raised.error()});
  } else if (!step.serving_voter.empty() && consensus_.raft().leads) {
    // This node runs no controller, and takes no heartbeats.
    (void)co_await consensus_.transfer_leadership(step.serving_voter, kReleaseDeadline);
  }
}

}  // namespace narad::cluster
