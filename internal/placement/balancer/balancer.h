#pragma once
// The leader's rebalance and decommission loop. It cancels moves whose destination cannot finish
// them, sets move targets that even out the cluster and empty draining members and disks, starts
// the queued entries of operators' plans, moves replicas, and marks a drained
// member as leaving. It never copies data: the destination copies the partition and proposes the
// flip. Every node has a Balancer on its loop; it is idle unless the node is the leader.
//
// The decisions are made in planner.h, targets.h, replica_planner.h and decommission.h, and apply()
// checks each entry again. A pass runs every ten seconds (but see rest.h), on gaining leadership,
// when membership, a plan, a pin or a replicated topic changes, and when a move ends. Passes run
// one at a time, each after a read barrier. The lock that serialises them is also held from the
// final decommission check until its entry is written, so that no pass gives the member a partition
// in between.
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/membership/consensus.h"
#include "internal/cluster/membership/leadership.h"
#include "internal/cluster/membership/partition_placer.h"
#include "internal/core/model/operations/operations.h"
#include "internal/placement/planner/capacity.h"
#include "internal/placement/planner/decommission.h"
#include "internal/placement/planner/replica_planner.h"
#include "internal/placement/planner/rest.h"
#include "internal/placement/planner/round_robin.h"
#include "internal/placement/planner/targets.h"
#include "pkg/async/task_group.h"

namespace narad::placement {

struct BalancerOptions {
  Nanos every = std::chrono::seconds(10);
  Nanos pause = std::chrono::milliseconds(100);  // between passes
  Nanos retry = std::chrono::seconds(1);         // after a failed pass
  Nanos hold_aborted = kHoldAborted;
  Nanos barrier_deadline = std::chrono::seconds(5);
  Nanos hand_over_deadline = std::chrono::milliseconds(500);
  Nanos replace_after = std::chrono::minutes(15);  // the replicas of a dead member; 0: never
  std::size_t voters_max = 5;
  TargetRules targets;
  PlannerLimits planner;
};

// The leader's view of blocked moves and drains; empty on other nodes.
struct BalancerReport {
  std::vector<MoveInFlight> blocked;
  std::vector<DrainVerdict> drains;              // one per draining member, sorted by id
  std::uint64_t colocated_child_partitions = 0;  // as of the last pass
  std::uint64_t passes = 0;                      // in this term
};

class Balancer final : public cluster::PartitionPlacer {
 public:
  Balancer(Env& env, cluster::Consensus& consensus, cluster::Leadership& leadership,
           BalancerOptions options = {});

  // ---- cluster::PartitionPlacer
  void start() override;
  Task<void> stop() override { return tasks_.stop(); }
  Task<void> retire() override;
  std::vector<metastore::AssignPartition> find_owners(const metastore::State& state,
                                                      std::size_t max) const override {
    return assign_unassigned(state, max);
  }

  // Runs a pass now. The pass completes even if the caller is cancelled. Errors: not_leader,
  // unavailable.
  Task<Result<RebalanceOutcome>> rebalance();
  // Sets the function that fetches partition sizes. Until then, plans are made without sizes.
  void ask_sizes(AskSize ask) { ask_size_ = std::move(ask); }
  // Sets the function that has finished work freed for the partitions that fit on no disk.
  using Shrink = std::function<Task<void>(std::vector<Misfit>)>;
  void shrink_with(Shrink shrink) { shrink_ = std::move(shrink); }
  SizeSurvey& survey() { return survey_; }
  // These two change nothing, and work on any node.
  Absences absences(const metastore::State& state, const HeartbeatAge& heartbeat_age) const;
  Task<ReplicaPlan> plan_replica_moves(metastore::ViewPtr view, Absences absent,
                                       Capacities capacities);

  const BalancerReport& report() const { return report_; }

 private:
  struct Batch;
  struct RequestedPass;
  Task<void> run();
  Task<void> serve(std::uint64_t term);
  Task<Result<RebalanceOutcome>> pass();
  Task<Result<RebalanceOutcome>> pass_with_lock();
  static Task<void> run_requested_pass(Balancer* self, std::shared_ptr<RequestedPass> asked);
  Task<void> clear_targets(RebalanceOutcome& out);
  Task<void> set_targets(RebalanceOutcome& out);
  Task<void> advance_plans();
  Task<void> move_replicas(RebalanceOutcome& out);
  Task<void> abort_moves(std::vector<metastore::ClearTarget> clears, RebalanceOutcome& out);
  // Returns the number of partitions that were reassigned without a copy.
  Task<std::size_t> start_moves(std::vector<metastore::SetTarget> moves, RebalanceOutcome& out);
  HeartbeatAge heartbeat_age() const;
  // One result per entry, in order; nullopt if the entry was not applied or its outcome is unknown.
  using Results = std::vector<std::optional<metastore::CommandResult>>;
  Task<Results> propose_all(std::vector<metastore::Command> entries);
  static Task<void> propose_one(Balancer* self, std::shared_ptr<Batch> batch, std::size_t i,
                                metastore::Command entry);
  Task<void> wait_for_work(std::uint64_t term);
  bool leads(std::uint64_t term) const;
  bool is_at_rest();
  bool any_move_ended() const;
  bool replicated_topic_changed() const;
  void report_blocked_moves();
  // Reports the misfits of this pass, and has them shrunk.
  void help_misfits();
  void log_drain_reasons(const DrainVerdict& verdict);
  DrainInputs inputs(const std::string& node) const;
  static Task<void> try_remove_member(Balancer* self, std::string id);
  Task<bool> remove_member(std::string id);

  Env& env_;
  cluster::Consensus& consensus_;
  cluster::Leadership& leadership_;
  const BalancerOptions options_;
  AskSize ask_size_;
  Shrink shrink_;  // may be empty
  Nanos shrink_due_{0};
  std::vector<Misfit> misfits_;  // of the present or the last pass
  SizeSurvey survey_{env_};
  Rest rest_;
  Mutex placement_;
  BalancerReport report_;
  std::vector<MoveInFlight> watched_;  // moves in flight after the last pass
  std::set<std::string> logged_;       // keys of the messages logged in this term
  RaftIndex seen_members_{0};          // versions at the start of the last pass
  RaftIndex seen_assignments_{0};
  RaftIndex seen_plans_{0};
  metastore::RowMap<metastore::TopicRow> seen_topics_;
  bool replicas_wait_ = false;  // the last pass has left replicas to move
  bool removing_member_ = false;
  std::shared_ptr<RequestedPass> waiting_;  // a requested pass that has not started
  bool more_at_once_ = false;  // the last pass may have left unused partitions to reassign
  TaskGroup tasks_;
};

}  // namespace narad::placement
