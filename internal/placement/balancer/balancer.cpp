#include "internal/placement/balancer/balancer.h"

#include <algorithm>

#include "internal/cluster/membership/controller.h"
#include "internal/cluster/metastore/rules/move_blocks.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/placement/planner/related_topics.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::placement {
namespace {

// Returns true if the planner could start no move: an operator's plan rules out moves for balance,
// and no member or disk is draining, held, faulty or full. A running plan causes a pass after each
// of its moves, so those passes should not scan every partition for nothing.
bool planner_is_idle(const metastore::State& state, const Capacities& capacities) {
  bool idle = metastore::any_plan_runs(state);
  state.members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    idle = idle && !m->draining && !m->held() && m->draining_disks.empty() &&
           m->disk_faults.empty() && !m->lacks_store();
  });
  for (const auto& [node, capacity] : capacities) {
    for (const wire::DiskCapacity& disk : capacity.disks) idle = idle && disk.capacity > 0;
  }
  return idle;
}

// A pass reads every partition. With this pause between passes, they take a constant share of the
// time while topics are created, however many exist.
Nanos pause_for_size(const metastore::State& state) {
  Nanos pause{0};
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    pause += std::chrono::microseconds(20) * row->topic.partitions;
  });
  return pause;
}

}  // namespace

Balancer::Balancer(Env& env, cluster::Consensus& consensus, cluster::Leadership& leadership,
                   BalancerOptions options)
    : env_(env),
      consensus_(consensus),
      leadership_(leadership),
      options_(std::move(options)),
      placement_(env),
      tasks_(env) {}

void Balancer::start() { tasks_.spawn("balancer", run()); }

bool Balancer::leads(std::uint64_t term) const {
  if (term == 0 || leadership_.term != term) return false;
  const cluster::RaftView raft = consensus_.raft();
  return raft.leads && raft.term == term;
}

Task<void> Balancer::run() {
  for (;;) {
    // Wait until the controller has reset the heartbeat ages for this term.
    while (!leads(leadership_.term)) (void)co_await leadership_.began.wait_for(options_.every);
    const std::uint64_t term = leadership_.term;
    report_ = {};
    watched_.clear();
    logged_.clear();
    co_await serve(term);
    report_ = {};
  }
}

Task<void> Balancer::serve(std::uint64_t term) {
  leadership_.lacks_of_room.clear();
  while (leads(term)) {
    const bool bootstrapped = !consensus_.view()->cluster_id.empty();
    bool made = false;
    if (bootstrapped) {
      auto outcome = co_await pass_with_lock();
      made = outcome.has_value();
      if (!made && leads(term)) {
        NARAD_LOG_INFO(env_.log, "rebalance pass skipped", {"why", outcome.error()});
      }
    }
    if (made) {
      co_await wait_for_work(term);
    } else {
      (void)co_await consensus_.changed().wait_for(options_.retry);
      co_await sleep_for(env_, options_.pause);
    }
  }
}

// Returns when membership, a plan or a pin changes, a move ends, more unused partitions await
// reassignment, or the next periodic pass is due.
Task<void> Balancer::wait_for_work(std::uint64_t term) {
  const auto members_or_plans_changed = [this] {
    const metastore::ViewPtr view = consensus_.view();
    return view->versions.members != seen_members_ || view->versions.plans != seen_plans_;
  };
  Deadline next = Deadline::after(env_, options_.every);
  co_await sleep_for(env_, options_.pause);
  while (leads(term)) {
    if (next.passed(env_)) {
      if (!is_at_rest()) co_return;
      next = Deadline::after(env_, options_.every);
    }
    if (more_at_once_ || members_or_plans_changed() || any_move_ended()) co_return;
    // A plan that has changed a replication factor is about to name the replicas. The delay only
    // saves work: if a pass comes first, the plan redirects its moves.
    if (replicated_topic_changed()) {
      next =
          Deadline::after(env_, std::max(3 * options_.pause, pause_for_size(*consensus_.view())));
      (void)co_await consensus_.changed().wait_until(next, members_or_plans_changed);
      co_return;
    }
    (void)co_await consensus_.changed().wait_for(std::min(next.left(env_), options_.retry));
  }
}

bool Balancer::is_at_rest() {
  const metastore::ViewPtr view = consensus_.view();
  // The report must be that of the present assignments.
  bool changed = false;
  seen_topics_.diff(view->topics, [&](const auto*, const auto*) { changed = true; });
  if (changed || !watched_.empty() || !misfits_.empty()) return false;
  PlannerLimits limits;
  limits.estimates = survey_.recent(*view);
  for (const auto& [node, capacity] : leadership_.capacities) {
    for (const wire::DiskCapacity& d : capacity.disks) limits.capacity[{node, d.disk}] = d.capacity;
  }
  return rest_.holds(*view, limits, env_.clock.wall_millis(), env_.clock.mono(),
                     options_.hold_aborted);
}

bool Balancer::any_move_ended() const {
  const metastore::ViewPtr view = consensus_.view();
  if (view->versions.assignments == seen_assignments_) return false;
  if (replicas_wait_) return true;
  return std::any_of(watched_.begin(), watched_.end(), [&](const MoveInFlight& m) {
    const Assignment* a = view->assignment(m.partition.topic, m.partition.partition);
    return a == nullptr || a->move_id != m.move_id;
  });
}

bool Balancer::replicated_topic_changed() const {
  bool changed = false;
  seen_topics_.diff(consensus_.view()->topics, [&](const auto* before, const auto* now) {
    const Topic* was = before != nullptr ? &before->topic : nullptr;
    if (now == nullptr || !now->topic.replicated()) return;
    changed = changed || was == nullptr ||
              was->replication_factor != now->topic.replication_factor ||
              was->partitions != now->topic.partitions;
  });
  return changed;
}

struct Balancer::RequestedPass {
  explicit RequestedPass(Env& env) : ended(env) {}
  std::optional<Result<RebalanceOutcome>> outcome;
  Event ended;
};

Task<Result<RebalanceOutcome>> Balancer::rebalance() {
  // Callers that arrive before the pass starts share it.
  std::shared_ptr<RequestedPass> asked = waiting_;
  if (!asked) {
    asked = waiting_ = std::make_shared<RequestedPass>(env_);
    tasks_.spawn("pass", run_requested_pass(this, asked));  // which may begin at once
  }
  while (!asked->outcome && !tasks_.stopping()) {
    (void)co_await asked->ended.wait_for(options_.retry);
  }
  if (!asked->outcome) co_return Error(Errc::unavailable, "the node is shutting down");
  co_return *asked->outcome;
}

Task<void> Balancer::run_requested_pass(Balancer* self, std::shared_ptr<RequestedPass> asked) {
  Mutex::Guard guard = co_await self->placement_.lock();
  self->waiting_.reset();
  asked->outcome.emplace(co_await self->pass());
  asked->ended.notify_all();
}

Task<Result<RebalanceOutcome>> Balancer::pass_with_lock() {
  Mutex::Guard guard = co_await placement_.lock();
  co_return co_await pass();
}

Task<Result<RebalanceOutcome>> Balancer::pass() {
  const std::uint64_t term = leadership_.term;
  if (!leads(term)) co_return Error(Errc::not_leader, "this node is not the leader");
  NARAD_CO_TRY(co_await consensus_.barrier(options_.barrier_deadline));
  if (!leads(term)) co_return Error(Errc::not_leader, "this node is no longer the leader");
  // Any change after this point triggers another pass.
  seen_members_ = consensus_.view()->versions.members;
  seen_assignments_ = consensus_.view()->versions.assignments;
  seen_plans_ = consensus_.view()->versions.plans;
  RebalanceOutcome out;
  seen_topics_ = consensus_.view()->topics;
  co_await move_replicas(out);
  co_await clear_targets(out);
  co_await set_targets(out);
  co_await advance_plans();
  help_misfits();
  report_blocked_moves();
  ++report_.passes;
  report_.colocated_child_partitions = colocated_child_partitions(*consensus_.view());
  co_return out;
}

HeartbeatAge Balancer::heartbeat_age() const {
  return [this](const std::string& node) {
    return leadership_.liveness.heartbeat_age(node, env_.clock.mono());
  };
}

Task<void> Balancer::clear_targets(RebalanceOutcome& out) {
  return abort_moves(targets_to_clear(*consensus_.view(), consensus_.raft().configuration,
                                      heartbeat_age(), options_.targets),
                     out);
}

Task<void> Balancer::abort_moves(std::vector<metastore::ClearTarget> clears,
                                 RebalanceOutcome& out) {
  if (clears.empty()) co_return;
  for (metastore::ClearTarget& c : clears) c.now = env_.clock.wall_millis();
  std::vector<metastore::Command> entries(clears.begin(), clears.end());
  const Results results = co_await propose_all(std::move(entries));
  for (std::size_t i = 0; i < clears.size(); ++i) {
    if (!results[i] || !results[i]->done()) continue;
    const TopicPartition tp{clears[i].name, clears[i].partition};
    // Operator: The destination is dead, leaving or gone, or its disk is missing or
    // [faulty](operate/disks.md#disk-faults). The planner chooses another if necessary.
    NARAD_LOG_WARN(env_.log, "move cancelled by the leader", {"partition", to_string(tp)},
                   {"to", clears[i].target_node}, {"move", clears[i].move_id},
                   {"why", clears[i].reason});
    out.cleared.push_back({tp, clears[i].target_node, clears[i].reason});
  }
}

Task<void> Balancer::set_targets(RebalanceOutcome& out) {
  const metastore::ViewPtr view = consensus_.view();
  if (planner_is_idle(*view, leadership_.capacities)) {
    watched_ = moves_under_way(*view);
    more_at_once_ = false;
    co_return;
  }
  PlannerLimits limits =
      with_orders(options_.planner, *view, env_.clock.wall_millis(), options_.hold_aborted);
  MovePlan plan = co_await plan_with_capacities(view, std::move(limits), leadership_.capacities,
                                                ask_size_, &survey_);
  out.wanted += plan.wanted;
  std::ranges::move(plan.misfits, std::back_inserter(misfits_));
  watched_ = moves_under_way(*view);
  const std::size_t given = co_await start_moves(std::move(plan.moves), out);
  more_at_once_ = given > 0 && plan.given >= options_.planner.unused_max;
}

Task<std::size_t> Balancer::start_moves(std::vector<metastore::SetTarget> moves,
                                        RebalanceOutcome& out) {
  for (metastore::SetTarget& m : moves) m.now = env_.clock.wall_millis();
  std::vector<metastore::Command> entries(moves.begin(), moves.end());
  const Results results = co_await propose_all(std::move(entries));
  std::size_t given = 0;
  for (std::size_t i = 0; i < moves.size(); ++i) {
    const metastore::SetTarget& move = moves[i];
    if (!results[i] || !results[i]->done()) continue;
    const TopicPartition tp{move.name, move.partition};
    const Assignment& row = std::get<metastore::AssignmentRow>(results[i]->row).assignment;
    const bool at_once = row.move_id.value() == 0;
    given += at_once ? 1 : 0;
    const std::string from = row.goal.empty() ? move.owner_node : ends_of(row).from.node;
    out.moves.push_back({tp, from, move.target_node, move.target_disk, move.reason, at_once});
    if (at_once) continue;
    watched_.push_back({tp, row.move_id, move.owner_node, move.target_node, {}});
    NARAD_LOG_INFO(env_.log, "partition move planned", {"partition", to_string(tp)}, {"from", from},
                   {"to", move.target_node}, {"reason", move.reason});
  }
  if (given > 0) {
    NARAD_LOG_INFO(env_.log, "unused partitions reassigned", {"partitions", given});
  }
  co_return given;
}

// Gives the move slots that the planner has left to the queued entries of operators' plans.
Task<void> Balancer::advance_plans() {
  const metastore::ViewPtr view = consensus_.view();
  const metastore::PlanSlots slots{free_move_slots(*view, options_.planner.in_flight_max),
                                   options_.planner.unused_max,
                                   with_capacities({}, *view, leadership_.capacities, {}).capacity};
  std::vector<metastore::Command> steps =
      metastore::plan_steps(*view, slots, env_.clock.wall_millis());
  const Results results = co_await propose_all(std::move(steps));
  for (const std::optional<metastore::CommandResult>& result : results) {
    if (!result || !result->done()) continue;
    const auto* row = std::get_if<metastore::AssignmentRow>(&result->row);
    if (row == nullptr) continue;
    const Assignment& a = row->assignment;
    if (!a.moving()) {
      more_at_once_ = true;
      continue;
    }
    const TopicPartition& tp = row->partition;
    const MoveEnds ends = ends_of(a);
    watched_.push_back({tp, a.move_id, ends.from.node, ends.to.node, {}});
    NARAD_LOG_INFO(env_.log, "partition move planned", {"partition", to_string(tp)},
                   {"from", ends.from.node}, {"to", ends.to.node}, {"reason", metastore::kByPlan});
  }
}

// ---- batched proposals -------------------------------------------------------------------------

struct Balancer::Batch {
  Batch(Env& env, std::size_t n) : results(n), pending(n), ended(env) {}
  Results results;
  std::size_t pending;
  Event ended;
};

Task<void> Balancer::propose_one(Balancer* self, std::shared_ptr<Batch> batch, std::size_t i,
                                 metastore::Command entry) {
  auto result = co_await self->consensus_.propose(std::move(entry));
  if (!result || !result.value().done()) {
    NARAD_LOG_INFO(self->env_.log, "move target not updated",
                   {"why", result ? result.value().text : std::string(result.error().text())});
  }
  if (result) batch->results[i] = std::move(result.value());
  --batch->pending;
  batch->ended.notify_all();
}

// Proposes the entries concurrently, so that they share log syncs.
Task<Balancer::Results> Balancer::propose_all(std::vector<metastore::Command> entries) {
  auto batch = std::make_shared<Batch>(env_, entries.size());
  for (std::size_t i = 0; i < entries.size(); ++i) {
    tasks_.spawn("targets", propose_one(this, batch, i, std::move(entries[i])));
  }
  while (batch->pending > 0 && !tasks_.stopping()) {
    (void)co_await batch->ended.wait_for(options_.retry);
  }
  co_return batch->results;
}

// ---- departures ------------------------------------------------------------------------------

DrainInputs Balancer::inputs(const std::string& node) const {
  const cluster::RaftView raft = consensus_.raft();
  DrainInputs p;
  p.configuration = raft.configuration;
  p.leader = raft.leader;
  p.in_flight_max = options_.planner.in_flight_max;
  const auto at = leadership_.drains.find(node);
  if (at != leadership_.drains.end()) p.status = at->second;
  const auto lack = leadership_.lacks_of_room.find(node);
  if (lack != leadership_.lacks_of_room.end()) p.lack_of_room = lack->second;
  return p;
}

void Balancer::help_misfits() {
  constexpr Nanos kShrinkInterval = std::chrono::seconds(10);
  std::map<std::string, std::string> lacks;
  for (const Misfit& misfit : misfits_) {
    if (!lacks.contains(misfit.from)) lacks[misfit.from] = lack_of_room(misfits_, misfit.from);
  }
  leadership_.lacks_of_room = std::move(lacks);
  if (misfits_.empty() || !shrink_ || env_.clock.mono() < shrink_due_ || tasks_.stopping()) return;
  shrink_due_ = env_.clock.mono() + kShrinkInterval;
  tasks_.spawn("balancer: shrink partitions", shrink_(misfits_));
}

Task<void> Balancer::retire() {
  report_.drains.clear();
  std::string next;
  bool hand_over = false;
  {
    const metastore::ViewPtr view = consensus_.view();
    for (const std::string& id : draining_members(*view)) {
      DrainVerdict verdict = check_drain(*view, id, inputs(id), DrainAsked::during);
      log_drain_reasons(verdict);
      if (next.empty() && may_leave(verdict)) next = id;
      hand_over = hand_over || (verdict.reasons.size() == 1 && verdict.has(DrainRule::is_leader));
      report_.drains.push_back(std::move(verdict));
    }
  }
  std::sort(report_.drains.begin(), report_.drains.end(),
            [](const auto& a, const auto& b) { return a.node < b.node; });
  // One member leaves at a time, so that the checks for the next one count this one as gone.
  if (!next.empty()) {
    // A pass can hold the lock for a long time, and the controller must not wait for it.
    if (!std::exchange(removing_member_, true))
      tasks_.spawn("let go", try_remove_member(this, next));
  } else if (hand_over) {
    (void)co_await cluster::hand_over_leadership(env_, consensus_, options_.hand_over_deadline);
  }
}

Task<void> Balancer::try_remove_member(Balancer* self, std::string id) {
  (void)co_await self->remove_member(std::move(id));
  self->removing_member_ = false;
}

// Marks the member as leaving, which cannot be undone. The check is repeated after a read barrier,
// under the lock that excludes passes. apply() refuses the entry if a partition refers to the
// member by then, or if its drain id has changed.
Task<bool> Balancer::remove_member(std::string id) {
  Mutex::Guard guard = co_await placement_.lock();
  const std::uint64_t term = leadership_.term;
  if (!leads(term)) co_return false;
  auto round = co_await consensus_.barrier(options_.barrier_deadline);
  if (!round || !leads(term)) co_return false;
  const metastore::ViewPtr view = consensus_.view();
  const metastore::Member* member = view->members.find(id);
  if (member == nullptr) co_return false;
  const DrainVerdict verdict = check_drain(*view, id, inputs(id), DrainAsked::during);
  if (!may_leave(verdict)) co_return false;
  metastore::Command entry = metastore::Leaving{id, member->drain_id, member->dead_mark};
  auto result = co_await consensus_.propose(std::move(entry));
  const bool done = result.has_value() && result.value().done();
  if (done) {
    NARAD_LOG_INFO(env_.log, "member is drained and is leaving the cluster", {"node", id});
  } else {
    NARAD_LOG_INFO(env_.log, "member cannot leave now", {"node", id},
                   {"why", result ? result.value().text : std::string(result.error().text())});
  }
  co_return done;
}

// ---- logging -----------------------------------------------------------------------------------

void Balancer::report_blocked_moves() {
  report_.blocked.clear();
  for (const MoveInFlight& m : moves_under_way(*consensus_.view())) {
    if (m.blocks.empty()) continue;
    report_.blocked.push_back(m);
    for (const std::string_view block : m.blocks) {
      if (!logged_.insert(cat("move ", m.move_id, " ", block)).second) continue;
      // Operator: Look up `why` under [Blocked moves](operate/troubleshooting.md#blocked-moves).
      NARAD_LOG_ERROR(env_.log, "a move is blocked", {"partition", to_string(m.partition)},
                      {"from", m.from}, {"to", m.to}, {"move", m.move_id}, {"why", block},
                      {"detail", metastore::explain_block(block, m.from, m.to)});
    }
  }
}

// Logs each reason once per drain and term: at INFO if it clears by itself, otherwise at WARN or
// ERROR.
void Balancer::log_drain_reasons(const DrainVerdict& verdict) {
  const metastore::ViewPtr view = consensus_.view();
  const metastore::Member* member = view->members.find(verdict.node);
  for (const DrainReason& r : verdict.reasons) {
    if (!logged_.insert(cat("drain ", member->drain_id, " ", to_string(r.rule))).second) continue;
    const bool transient = r.rule == DrainRule::owns_partitions || r.rule == DrainRule::is_leader ||
                           r.rule == DrainRule::ingress_backlog ||
                           r.rule == DrainRule::stale_copies;
    if (r.hopeless || r.rule == DrainRule::move_target) {
      // Operator: [Look up](operate/nodes.md#why-a-node-cannot-leave) `rule`.
      NARAD_LOG_ERROR(env_.log, "decommission is blocked", {"node", verdict.node},
                      {"rule", to_string(r.rule)}, {"why", r.detail});
    } else if (transient) {
      NARAD_LOG_INFO(env_.log, "decommission is waiting", {"node", verdict.node},
                     {"rule", to_string(r.rule)}, {"why", r.detail});
    } else {
      // Operator: [Look up](operate/nodes.md#why-a-node-cannot-leave) `rule`.
      NARAD_LOG_WARN(env_.log, "decommission is waiting", {"node", verdict.node},
                     {"rule", to_string(r.rule)}, {"why", r.detail});
    }
  }
}

}  // namespace narad::placement
