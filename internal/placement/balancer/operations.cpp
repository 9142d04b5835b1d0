#include "internal/placement/balancer/operations.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/server.h"
#include "internal/cluster/peer/shared_calls.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/placement/balancer/leader_calls.h"
#include "internal/placement/planner/explain.h"
#include "internal/placement/planner/related_topics.h"
#include "internal/placement/planner/safe_stop.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::placement {
namespace {

using metastore::Member;
using metastore::State;

std::uint64_t millis(Nanos d) {
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(d).count());
}

Error no_member(const std::string& id) { return {Errc::not_found, cat("member not found: ", id)}; }

// Returns not_found, naming the topic or partition, if there is no such partition.
Result<> require_partition(const State& state, const TopicPartition& tp) {
  if (!state.topics.contains(tp.topic)) return no_such_topic();
  if (state.assignment(tp.topic, tp.partition) != nullptr) return ok();
  return Error(Errc::not_found, cat("no such partition: ", to_string(tp)));
}

// Membership can change between the check and the hold entry. The check is made this many times.
constexpr int kHoldTries = 5;

// Returns true if the only reasons are an ingress backlog, which clears once the member refuses
// produce requests.
bool only_backlog(const StopVerdict& verdict) {
  return std::all_of(verdict.reasons.begin(), verdict.reasons.end(),
                     [](const StopReason& r) { return r.rule == StopRule::ingress_backlog; });
}

// Returns true if a decommission request would change nothing about the member.
bool already_requested(const Member& m, bool wal_lost) {
  return m.leaving || (m.draining && (!wal_lost || m.wal_lost));
}

Capacities capacities_of(const wire::LeaderFacts& facts) {
  Capacities capacities;
  for (const wire::MemberFacts& f : facts.members) {
    if (!f.capacity.disks.empty()) capacities.emplace(f.id, f.capacity);
  }
  return capacities;
}

// Returns true if the response to /peer/v1/who comes from that replica, and it knows a leader.
bool is_working_voter(const Result<http::Response>& response, const raft::Member& voter) {
  if (!response || response.value().status != 200) return false;
  const auto who = wire::decode_who_answer(response.value().body);
  return who && who.value().replica == voter.replica && !who.value().leader.empty();
}

http::Response respond_with_error(const Error& error) {
  const int status = error.code() == Errc::not_leader ? 421 : 503;
  return http::json_response(
      status,
      wire::encode(wire::MemberRefusal{
          error.code() == Errc::not_leader ? wire::Refused::not_leader : wire::Refused::unavailable,
          std::string(error.text()),
          {},
          RaftIndex(0),
          UnixMillis(0)}) +
          "\n");
}

}  // namespace

Operations::Operations(Env& env, Parts parts, OperationsOptions options)
    : env_(env),
      consensus_(parts.consensus),
      leadership_(parts.leadership),
      balancer_(*parts.balancer),
      caller_(parts.caller),
      node_(std::move(parts.node)),
      own_status_(std::move(parts.own_status)),
      why_needed_as_relay_(std::move(parts.why_needed_as_relay)),
      options_(std::move(options)) {}

void Operations::add_routes(peer::Server& server) {
  server.route(rpc::kLeaderFacts,
               [this](peer::Sender, http::Request) { return serve_facts(this); });
  server.route(rpc::kRebalance,
               [this](peer::Sender, http::Request) { return serve_rebalance(this); });
  server.route(rpc::kForget, [this](peer::Sender, http::Request r) {
    return serve_forget(this, std::move(r.body));
  });
}

// ---- facts that only the leader has ------------------------------------------------------------

wire::LeaderFacts Operations::own_facts() const {
  wire::LeaderFacts facts;
  facts.leader = node_;
  facts.term = consensus_.raft().term;
  const Nanos now = env_.clock.mono();
  consensus_.view()->members.for_each([&](const std::shared_ptr<const Member>& m) {
    wire::MemberFacts f;
    f.id = m->id;
    f.silent_ms = millis(leadership_.liveness.heartbeat_age(m->id, now));
    const auto drain = leadership_.drains.find(m->id);
    if (drain != leadership_.drains.end()) f.drain = drain->second;
    const auto capacity = leadership_.capacities.find(m->id);
    if (capacity != leadership_.capacities.end()) f.capacity = capacity->second;
    if (own_status_ && m->id == node_) f = {m->id, 0, own_status_(), f.capacity};
    const auto lack = leadership_.lacks_of_room.find(m->id);
    if (lack != leadership_.lacks_of_room.end()) f.lack_of_room = lack->second;
    facts.members.push_back(std::move(f));
  });
  return facts;
}

Task<Result<wire::LeaderFacts>> Operations::facts() {
  const cluster::RaftView raft = consensus_.raft();
  if (raft.leads) co_return own_facts();
  if (raft.leader.empty() || raft.leader == node_ || caller_ == nullptr) {
    co_return Error(Errc::unavailable, "no metadata leader is known at the moment");
  }
  auto response =
      co_await peer::send(*caller_, raft.leader, rpc::kLeaderFacts, {}, options_.ask_deadline);
  if (!response) {
    co_return Error(Errc::unavailable,
                    cat("leader ", raft.leader, " did not respond: ", response.error().text()));
  }
  if (response.value().status != 200) {
    co_return Error(
        Errc::unavailable,
        cat("leader ", raft.leader, " responded: ",
            wire::decode_refusal(response.value().status, response.value().body).error));
  }
  auto facts = wire::decode_leader_facts(response.value().body);
  if (!facts) co_return Error(Errc::unavailable, facts.error().text());
  co_return std::move(facts.value());
}

Task<http::Response> Operations::serve_facts(Operations* self) {
  if (!self->consensus_.raft().leads) {
    co_return respond_with_error(Error(Errc::not_leader, cat(self->node_, " is not the leader")));
  }
  co_return http::json_response(200, wire::encode(self->own_facts()) + "\n");
}

Task<http::Response> Operations::serve_rebalance(Operations* self) {
  auto outcome = co_await self->balancer_.rebalance();
  if (!outcome) co_return respond_with_error(outcome.error());
  co_return http::json_response(200, wire::encode(outcome.value()) + "\n");
}

// ---- common ----------------------------------------------------------------------------------

// Returns a view that includes every write acknowledged on any node before this call.
Task<Result<metastore::ViewPtr>> Operations::fresh_view() {
  auto round = co_await consensus_.barrier(options_.barrier_deadline);
  if (!round) {
    co_return Error(Errc::unavailable,
                    cat("the metadata cannot be read now: ", round.error().text()));
  }
  co_return consensus_.view();
}

DrainInputs Operations::inputs(const std::string& node, const wire::LeaderFacts* facts) const {
  const cluster::RaftView raft = consensus_.raft();
  DrainInputs p;
  p.configuration = raft.configuration;
  p.leader = raft.leader;
  p.in_flight_max = options_.planner.in_flight_max;
  p.has_leader_facts = facts != nullptr;
  const wire::MemberFacts* f = facts == nullptr ? nullptr : facts->find(node);
  if (f == nullptr) return p;
  p.status = f->drain;
  p.lack_of_room = f->lack_of_room;
  return p;
}

// Returns the entry's result, or an error that says whether it may have been applied.
Task<Result<metastore::CommandResult>> Operations::propose(metastore::Command command) {
  auto result = co_await consensus_.propose(std::move(command));
  if (result) co_return result;
  if (result.error().code() != Errc::unknown_outcome) co_return result.error();
  co_return Error(Errc::unknown_outcome,
                  cat("the change may have been applied: check before you retry (",
                      result.error().text(), ")"));
}

// ---- members ---------------------------------------------------------------------------------

Task<std::vector<DrainVerdict>> Operations::drains() {
  std::vector<DrainVerdict> out;
  if (draining_members(*consensus_.view()).empty()) co_return out;
  const Result<wire::LeaderFacts> facts = co_await this->facts();
  const metastore::ViewPtr view = consensus_.view();
  for (const std::string& id : draining_members(*view)) {
    const DrainInputs seen = inputs(id, facts ? &facts.value() : nullptr);
    out.push_back(check_drain(*view, id, seen, DrainAsked::during));
  }
  std::sort(out.begin(), out.end(),
            [](const DrainVerdict& a, const DrainVerdict& b) { return a.node < b.node; });
  co_return out;
}

Task<std::map<std::string, std::string>> Operations::lacks_of_room() {
  std::map<std::string, std::string> out;
  const Result<wire::LeaderFacts> known = co_await facts();
  if (!known) co_return out;
  for (const wire::MemberFacts& member : known.value().members) {
    if (!member.lack_of_room.empty()) out.emplace(member.id, member.lack_of_room);
  }
  co_return out;
}

Task<Result<DrainVerdict>> Operations::verdict(std::string node, bool wal_lost) {
  NARAD_CO_TRY(const metastore::ViewPtr before, co_await fresh_view());
  if (!before->members.contains(node)) co_return no_member(node);
  NARAD_CO_TRY(wire::LeaderFacts known, co_await facts());
  const metastore::ViewPtr view = consensus_.view();
  const Member* member = view->members.find(node);
  if (member == nullptr) co_return no_member(node);
  const DrainAsked asked = member->draining ? DrainAsked::during : DrainAsked::before;
  DrainVerdict verdict = check_drain(*view, node, inputs(node, &known), asked, wal_lost);
  verdict.replicated = replicated_partitions(*view, node);
  if (!member->draining && verdict.hopeless()) co_return verdict;
  if (!already_requested(*member, wal_lost)) {
    State after = *view;  // a dry run must fail wherever apply() would refuse the real entry
    const auto entered =
        metastore::apply(after, after.applied.next(), metastore::SetDraining{node, true, wal_lost});
    if (!entered.done()) co_return metastore::to_error(entered);
  }
  Drained whole{node, {}};
  if (verdict.has(DrainRule::owns_partitions)) verdict.outlook = co_await outlook(std::move(whole));
  co_return verdict;
}

Task<Result<DrainOutcome>> Operations::decommission(std::string node, bool wal_lost) {
  NARAD_CO_TRY(const metastore::ViewPtr view, co_await fresh_view());
  DrainOutcome out;
  out.verdict.node = node;
  const Member* member = view->members.find(node);
  if (member == nullptr) {
    if (!view->tombstones.contains(node)) co_return no_member(node);
    out.accepted = out.already = out.removed = true;
    co_return out;
  }
  out.verdict = check_drain(*view, node, inputs(node, nullptr), DrainAsked::before, wal_lost);
  out.already = member->draining;
  if (already_requested(*member, wal_lost)) {
    out.accepted = true;
    co_return out;
  }
  if (!member->draining && out.verdict.hopeless()) co_return out;
  metastore::Command entry = metastore::SetDraining{node, true, wal_lost};
  NARAD_CO_TRY(metastore::require_done(co_await propose(std::move(entry))));
  out.accepted = true;
  out.verdict.draining = true;
  co_return out;
}

Task<Result<>> Operations::cancel(std::string node) {
  NARAD_CO_TRY(const metastore::ViewPtr view, co_await fresh_view());
  const Member* member = view->members.find(node);
  if (member == nullptr && view->tombstones.contains(node)) {
    co_return Error(Errc::conflict, cat("member ", node, " has left the cluster already"));
  }
  if (member == nullptr) co_return no_member(node);
  if (!member->draining) co_return ok();
  const RaftIndex drain_id = member->drain_id;
  metastore::Command entry = metastore::SetDraining{node, false};
  NARAD_CO_TRY(metastore::require_done(co_await propose(std::move(entry))));
  co_await clear_moves_of(std::move(node), drain_id);
  co_return ok();
}

// Cancels the outgoing moves that this drain started. A move that survives (its flip won the race,
// or there was no leader) is harmless: later passes restore the balance.
Task<void> Operations::clear_moves_of(std::string node, RaftIndex drain_id) {
  const metastore::ViewPtr view = consensus_.view();
  // If the source is dead, its destinations may hold the last copies, and they can force-promote
  // only while their moves exist.
  const Member* source = view->members.find(node);
  if (source == nullptr || source->status == metastore::MemberStatus::dead) co_return;
  std::vector<metastore::ClearTarget> clears;
  view->topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (!a.moving() || a.move_id < drain_id || ends_of(a).from.node != node) continue;
      const auto* m = view->moves.find(metastore::move_key(a.move_id));
      if (m == nullptr || m->reason != kDraining) continue;  // not started by the drain
      clears.push_back({row->topic.name, a.incarnation, PartitionId(p), ends_of(a).to.node,
                        a.move_id, "drain cancelled", env_.clock.wall_millis()});
    }
  });
  for (metastore::ClearTarget& clear : clears) {
    metastore::Command entry = std::move(clear);
    auto result = co_await propose(std::move(entry));
    if (!result) co_return;
  }
}

// Asks the voters other than `node`, one after another, and returns those that would not help to
// form a quorum now. Dead and held members do not count anyway, so they are not asked.
Task<std::set<std::string>> Operations::absent_voters(std::string node) {
  std::set<std::string> absent;
  const raft::Configuration configuration = consensus_.raft().configuration;
  const raft::Member* own = configuration.find_node(node);
  if (caller_ == nullptr || own == nullptr || own->role != raft::MemberRole::voter)
    co_return absent;
  const metastore::ViewPtr view = consensus_.view();
  for (const raft::Member& m : configuration.members()) {
    if (m.role != raft::MemberRole::voter || m.node == node || m.node == node_) continue;
    const Member* member = view->members.find(m.node);
    if (member == nullptr || member->status == metastore::MemberStatus::dead || member->held()) {
      absent.insert(m.node);
      continue;
    }
    const auto response =
        co_await peer::send(*caller_, m.node, peer::kWho, {}, options_.voter_deadline);
    if (!is_working_voter(response, m)) absent.insert(m.node);
  }
  co_return absent;
}

std::string Operations::why_needed_as_relay(const metastore::State& state, const std::string& node,
                                            std::set<std::string> absent) const {
  state.members.for_each([&](const auto& member) {
    if (member->status == metastore::MemberStatus::dead || member->held())
      absent.insert(member->id);
  });
  return why_needed_as_relay_ ? why_needed_as_relay_(node, absent) : "";
}

Task<Result<StopVerdict>> Operations::safe_to_stop(std::string node) {
  NARAD_CO_TRY(const metastore::ViewPtr before, co_await fresh_view());
  if (!before->members.contains(node)) co_return no_member(node);
  const std::set<std::string> absent = co_await absent_voters(node);
  NARAD_CO_TRY(const wire::LeaderFacts known, co_await facts());
  const metastore::ViewPtr view = consensus_.view();
  if (!view->members.contains(node)) co_return no_member(node);
  co_return check_stop(*view, node, consensus_.raft().configuration, known, absent,
                       why_needed_as_relay(*view, node, absent));
}

Task<Result<StopVerdict>> Operations::hold_for_stop(std::string node, std::uint64_t hold_ms) {
  for (int tries = 0; tries < kHoldTries; ++tries) {
    NARAD_CO_TRY(const metastore::ViewPtr view, co_await fresh_view());
    if (!view->members.contains(node)) co_return no_member(node);
    const std::set<std::string> absent = co_await absent_voters(node);
    NARAD_CO_TRY(const wire::LeaderFacts known, co_await facts());
    StopVerdict verdict = check_stop(*view, node, consensus_.raft().configuration, known, absent,
                                     why_needed_as_relay(*view, node, absent));
    if (!only_backlog(verdict)) co_return verdict;
    metastore::Command entry =
        metastore::HoldMember{node, hold_ms, view->versions.members, env_.clock.wall_millis()};
    NARAD_CO_TRY(auto result, co_await propose(std::move(entry)));
    // Membership changed after the check, so check again.
    if (result.code == metastore::ResultCode::conflict) continue;
    if (!result.done()) co_return metastore::to_error(result);
    co_return co_await wait_until_empty(std::get<Member>(std::move(result.row)));
  }
  co_return Error(Errc::unavailable, "the cluster's membership is changing: try again");
}

Task<Result<StopVerdict>> Operations::wait_until_empty(Member held) {
  const Deadline end = Deadline::after(env_, options_.empty_deadline);
  for (;;) {
    auto verdict = co_await safe_to_stop(held.id);
    if (verdict && verdict.value().safe()) co_return verdict;
    const bool hopeless = verdict && !only_backlog(verdict.value());
    if (!hopeless && !end.passed(env_)) {
      co_await sleep_for(env_, options_.poll_interval);
      continue;
    }
    metastore::Command entry = metastore::ReleaseMember{held.id, held.hold_id};
    NARAD_CO_TRY(metastore::require_done(co_await propose(std::move(entry))));
    co_return verdict;
  }
}

Task<Result<>> Operations::release(std::string node) {
  NARAD_CO_TRY(const metastore::ViewPtr view, co_await fresh_view());
  const Member* member = view->members.find(node);
  if (member == nullptr) co_return no_member(node);
  if (!member->held()) co_return ok();
  metastore::Command entry = metastore::ReleaseMember{node, member->hold_id};
  NARAD_CO_TRY(metastore::require_done(co_await propose(std::move(entry))));
  co_return ok();
}

// ---- plans -----------------------------------------------------------------------------------

Task<Result<RebalanceOutcome>> Operations::rebalance(bool dry_run) {
  if (dry_run) co_return co_await preview_pass();
  NARAD_CO_TRY(RebalanceOutcome out, co_await pass_on_leader());
  if (out.wanted > 0) co_return out;
  if (auto preview = co_await preview_pass()) out.obstacle = std::move(preview.value().obstacle);
  co_return out;
}

Task<Result<RebalanceOutcome>> Operations::pass_on_leader() {
  const cluster::RaftView raft = consensus_.raft();
  if (raft.leads) co_return co_await balancer_.rebalance();
  if (caller_ != nullptr && !raft.leader.empty() && raft.leader != node_) {
    NARAD_CO_TRY(auto response, co_await peer::send(*caller_, raft.leader, rpc::kRebalance, {},
                                                    options_.pass_deadline));
    if (response.status == 200) co_return wire::decode_rebalance_outcome(response.body);
    co_return Error(Errc::unavailable,
                    cat("leader ", raft.leader, " responded: ",
                        wire::decode_refusal(response.status, response.body).error));
  }
  co_return Error(Errc::unavailable, "no metadata leader is known at the moment");
}

Task<Result<RebalanceOutcome>> Operations::preview_pass() {
  NARAD_CO_TRY(const wire::LeaderFacts known, co_await facts());
  NARAD_CO_TRY(const metastore::ViewPtr view, co_await fresh_view());
  const HeartbeatAge heartbeat_age = [&known](const std::string& node) -> Nanos {
    const wire::MemberFacts* f = known.find(node);
    return std::chrono::milliseconds(f == nullptr ? 0 : f->silent_ms);
  };
  RebalanceOutcome out;
  State after = *view;  // the state once those targets are cleared
  const ReplicaPlan replicas = co_await balancer_.plan_replica_moves(
      view, balancer_.absences(*view, heartbeat_age), capacities_of(known));
  auto clears =
      targets_to_clear(after, consensus_.raft().configuration, heartbeat_age, options_.targets);
  clears.insert(clears.begin(), replicas.aborts.begin(), replicas.aborts.end());
  for (const metastore::ClearTarget& c : clears) {
    (void)metastore::apply(after, after.applied.next(), c);
    out.cleared.push_back({{c.name, c.partition}, c.target_node, c.reason});
  }
  PlannerLimits limits =
      with_orders(options_.planner, after, env_.clock.wall_millis(), options_.hold_aborted);
  const MovePlan plan =
      co_await plan_with_capacities(std::make_shared<const State>(after), std::move(limits),
                                    capacities_of(known), ask_size_, &balancer_.survey());
  out.wanted = plan.wanted + replicas.wanted;
  if (out.wanted == 0) out.obstacle = why_unplanned(plan);
  if (out.wanted == 0 && out.obstacle.empty()) out.obstacle = why_unplaced(replicas);
  for (const metastore::SetTarget& m : replicas.moves) {
    (void)metastore::apply(after, after.applied.next(), m);
    const Assignment& a = *after.assignment(m.name, m.partition);
    out.moves.push_back({{m.name, m.partition},
                         a.moving() ? ends_of(a).from.node : m.owner_node,
                         m.target_node,
                         m.target_disk,
                         m.reason,
                         !a.used});
  }
  for (const metastore::SetTarget& m : plan.moves) {
    const Assignment* a = after.assignment(m.name, m.partition);
    out.moves.push_back({{m.name, m.partition},
                         m.owner_node,
                         m.target_node,
                         m.target_disk,
                         m.reason,
                         a != nullptr && !a->used});
  }
  co_return out;
}

Task<Result<Explanation>> Operations::explain(TopicPartition partition) {
  NARAD_CO_TRY(const metastore::ViewPtr view, co_await fresh_view());
  NARAD_CO_TRY(require_partition(*view, partition));
  // Without a leader, explain from local metadata and without disk capacities.
  const Result<wire::LeaderFacts> known = co_await facts();
  PlannerLimits limits =
      with_orders(options_.planner, *view, env_.clock.wall_millis(), options_.hold_aborted);
  const MovePlan plan = co_await plan_with_capacities(
      view, std::move(limits), known ? capacities_of(known.value()) : Capacities{}, ask_size_,
      &balancer_.survey());
  co_return explain_partition(*view, plan, partition);
}

Task<DrainOutlook> Operations::outlook(Drained drained) {
  const Result<wire::LeaderFacts> known = co_await facts();
  const std::shared_ptr<const Surveyed> found = co_await balancer_.survey().take(consensus_.view());
  State after = *consensus_.view();
  // Either entry changes nothing if the drain has begun already.
  metastore::Command entry = metastore::SetDraining{drained.node, true};
  if (!drained.disk.empty()) entry = metastore::SetDiskDraining{drained.node, drained.disk, true};
  (void)metastore::apply(after, after.applied.next(), entry);
  PlannerLimits limits =
      with_orders(options_.planner, after, env_.clock.wall_millis(), options_.hold_aborted);
  limits.estimates = {found, &found->sizes};
  limits.held.clear();  // these partitions move a few minutes later
  const Capacities capacities = known ? capacities_of(known.value()) : Capacities{};
  limits = with_capacities(std::move(limits), after, capacities, found->least_sizes);
  // A disk may have filled up since its last heartbeat.
  for (const auto& [disk, free_bytes] : found->free_bytes) {
    std::uint64_t& capacity = limits.capacity.try_emplace(disk, free_bytes).first->second;
    capacity = std::min(capacity, free_bytes);
  }
  DrainOutlook out = outlook_of(after, limits, plan_moves(after, limits), drained);
  if (out.obstacle.empty())
    out.obstacle = why_unplaced(plan_replicas(after, limits, {.replaces_lost = false}));
  co_return out;
}

}  // namespace narad::placement
