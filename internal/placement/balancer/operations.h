#pragma once
// The operator commands on members and plans: decommission, forget, safe-to-stop, rebalance and
// explain. They work on any node and run on the node's loop. Requests to move a single partition
// are in internal/cluster/metastore/move_requests.h.
//
// Checks read the metastore after a read barrier. Writes are metastore entries whose preconditions
// apply() checks again. Heartbeat ages and drain statuses are known only to the leader, so other
// nodes fetch them from it (wire::LeaderFacts).
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/membership/consensus.h"
#include "internal/cluster/membership/leadership.h"
#include "internal/cluster/peer/peers.h"
#include "internal/core/model/operations/operations.h"
#include "internal/core/wire/operation_messages.h"
#include "internal/placement/balancer/balancer.h"
#include "internal/placement/planner/outlook.h"

namespace narad::peer {
class Server;
}

namespace narad::placement {

struct OperationsOptions {
  Nanos barrier_deadline = std::chrono::seconds(5);
  Nanos ask_deadline = std::chrono::milliseconds(1500);  // for fetching the leader's facts
  Nanos voter_deadline = std::chrono::seconds(1);  // for asking one voter whether it is running
  Nanos pass_deadline = std::chrono::seconds(15);  // for a pass or a removal on the leader
  // How long to wait for a held member to report an empty ingress WAL, and how often to poll.
  Nanos empty_deadline = std::chrono::seconds(8);
  Nanos poll_interval = std::chrono::milliseconds(100);
  Nanos hold_aborted = kHoldAborted;  // same as in BalancerOptions
  TargetRules targets;
  PlannerLimits planner;
};

class Operations {
 public:
  // All references outlive this. `balancer` is never null. `caller` is null on a node without
  // peers.
  using RelayCheck =
      std::function<std::string(const std::string& node, const std::set<std::string>& absent)>;
  struct Parts {
    cluster::Consensus& consensus;
    cluster::Leadership& leadership;
    std::string node;
    Balancer* balancer = nullptr;
    peer::Caller* caller = nullptr;
    // Returns this node's drain status on a node that sends no heartbeats; otherwise unset.
    std::function<wire::DrainStatus()> own_status = {};
    // See links::LinkTable. Unset on a node without peers.
    RelayCheck why_needed_as_relay = {};
  };
  // Sets the function that fetches partition sizes. Until then, plans are made without sizes.
  void ask_sizes(AskSize ask) { ask_size_ = std::move(ask); }
  // Sets the function that fetches all sizes at once, also for the balancer.
  void survey_with(SizeSurvey::Ask ask) { balancer_.survey().set_source(std::move(ask)); }
  Operations(Env& env, Parts parts, OperationsOptions options = {});

  void add_routes(peer::Server& server);

  // ---- status, from the local replica
  // Returns what each draining member is waiting for, sorted by node id.
  Task<std::vector<DrainVerdict>> drains();
  // Returns cluster::Leadership::lacks_of_room, or nothing without a leader.
  Task<std::map<std::string, std::string>> lacks_of_room();

  // ---- members. Errors: not_found (no such member), unavailable.
  // Returns whether the member could be decommissioned, or what its drain is waiting for. Changes
  // nothing.
  Task<Result<DrainVerdict>> verdict(std::string node, bool wal_lost);
  // Starts draining the member, unless a reason rules that out (DrainVerdict::hopeless()). Further
  // errors: conflict (wal_lost for a live member), unknown_outcome.
  Task<Result<DrainOutcome>> decommission(std::string node, bool wal_lost);
  // Cancels the drain and, unless the member is dead, the moves that the drain started. Further
  // errors: conflict (the member is leaving or has left), unknown_outcome.
  Task<Result<>> cancel(std::string node);
  // Has the leader remove a Raft server that has no member record. Errors: those of check_forget(),
  // unavailable, unknown_outcome.
  Task<Result<ForgottenServer>> forget(std::string node);

  // Returns whether the member can be stopped temporarily. Asks the other voters whether they are
  // running. Errors: not_found, unavailable.
  Task<Result<StopVerdict>> safe_to_stop(std::string node);
  // Like safe_to_stop(), but also reserves the stop if it is safe. The hold lasts until the member
  // has restarted or at least `hold_ms` have passed. A held member receives no partitions, refuses
  // produce requests, and counts as stopped when other members are checked. Further errors:
  // invalid_argument (`hold_ms`), unknown_outcome.
  Task<Result<StopVerdict>> hold_for_stop(std::string node, std::uint64_t hold_ms);
  // Releases the member's hold. Errors: not_found, unavailable, unknown_outcome.
  Task<Result<>> release(std::string node);

  // ---- plans
  // Runs a rebalance pass on the leader or, with `dry_run`, returns what a pass would do. Errors:
  // unavailable, unknown_outcome.
  Task<Result<RebalanceOutcome>> rebalance(bool dry_run);
  // Returns the planner's decision for one partition and its reason. Errors: not_found (topic or
  // partition), unavailable.
  Task<Result<Explanation>> explain(TopicPartition partition);
  // Plans the drain of a node or disk with the present sizes and free space, and changes nothing.
  Task<DrainOutlook> outlook(Drained drained);

 private:
  wire::LeaderFacts own_facts() const;
  Task<Result<wire::LeaderFacts>> facts();
  Task<Result<metastore::ViewPtr>> fresh_view();
  DrainInputs inputs(const std::string& node, const wire::LeaderFacts* facts) const;
  Task<Result<metastore::CommandResult>> propose(metastore::Command command);
  Task<std::set<std::string>> absent_voters(std::string node);
  std::string why_needed_as_relay(const metastore::State& state, const std::string& node,
                                  std::set<std::string> absent) const;
  Task<Result<StopVerdict>> wait_until_empty(metastore::Member held);
  Task<Result<RebalanceOutcome>> pass_on_leader();
  Task<Result<RebalanceOutcome>> preview_pass();
  Task<void> clear_moves_of(std::string node, RaftIndex drain_id);
  Task<Result<ForgottenServer>> forget_as_leader(std::string node);
  static Task<http::Response> serve_forget(Operations* self, std::string body);
  static Task<http::Response> serve_facts(Operations* self);
  static Task<http::Response> serve_rebalance(Operations* self);

  Env& env_;
  cluster::Consensus& consensus_;
  cluster::Leadership& leadership_;
  Balancer& balancer_;
  peer::Caller* const caller_;
  const std::string node_;
  const std::function<wire::DrainStatus()> own_status_;
  const RelayCheck why_needed_as_relay_;
  const OperationsOptions options_;
  AskSize ask_size_;
};

}  // namespace narad::placement
