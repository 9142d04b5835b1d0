// The scenario "plans": an operator executes, retargets, cancels and reverts plans for moving
// partitions. Every check on moves applies. In addition, every plan must end and leave no throttle.
#include <algorithm>
#include <iterator>

#include "internal/placement/planner/planner.h"
#include "internal/placement/plans/plan_service.h"
#include "internal/testing/simtest/world/parts.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

using metastore::State;
using plans::PlanRequest;

constexpr Nanos kPlansMax = 400s;  // after all faults, until every plan has ended by itself

// Sends about `percent` of the partitions to random members that can receive them.
PlanRequest draw_request(const State& state, Rng& random, std::uint64_t percent) {
  std::vector<const metastore::Member*> members;
  state.members.for_each([&](const auto& m) {
    if (m->receives()) members.push_back(m.get());
  });
  PlanRequest request;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size() && !members.empty(); ++p) {
      if (random.below(100) >= percent) continue;
      if (members.size() < row->topic.replication_factor) continue;
      ReplicaList places;
      while (places.size() < row->topic.replication_factor) {
        const metastore::Member& to = *members[random.below(members.size())];
        std::string disk = random.below(3) == 0 ? to.disks[random.below(to.disks.size())] : "";
        if (entry_on(places, to.id) == nullptr) places.push_back({to.id, std::move(disk)});
      }
      request.entries.push_back({{row->topic.name, PartitionId(p)},
                                 places.front().node,
                                 places.front().disk,
                                 true,
                                 {places.begin() + 1, places.end()}});
    }
  });
  constexpr std::uint64_t kRates[] = {0, 200'000, 2'000'000};
  request.max_bytes_per_second = kRates[random.below(std::size(kRates))];
  request.request_id = random.next() | 1;
  return request;
}

// Returns the id of a random plan that has started, or 0. Running plans are preferred.
RaftIndex draw_recorded(const State& state, Rng& random) {
  std::vector<RaftIndex> ids;
  const bool any_runs = !running_plans(state).empty();
  state.plans.for_each([&](const auto& plan) {
    if (any_runs ? plan->running() : plan->has_ended()) ids.push_back(plan->id);
  });
  return ids.empty() ? RaftIndex(0) : ids[random.below(ids.size())];
}

// Whether a disk drain is moving the partition, or has made its last move since the plan began.
bool is_drained_last(const State& state, const TopicPartition& partition, const Assignment& row,
                     RaftIndex plan) {
  const metastore::MoveRecord* last = nullptr;
  state.moves.for_each([&](const auto& move) {
    if (move->topic == partition.topic && move->partition == partition.partition) last = move.get();
  });
  return last != nullptr && last->reason == placement::kDiskDraining &&
         (last->move_id == row.move_id || last->move_id > plan);
}

Task<Result<plans::Executed>> execute(App& app, PlanRequest request) {
  return app.node().plans().execute(std::make_shared<const PlanRequest>(std::move(request)), "sim");
}

}  // namespace

sim::Plan plans_plan_of(std::uint64_t seed) {
  // A quarter of the runs also have a join and a decommission, and an eighth have replicated
  // topics.
  sim::Plan plan = seed % 4 == 0   ? members_plan_of(seed)
                   : seed % 8 == 7 ? replica_moves_plan_of(seed)
                                   : cluster_plan_of(seed);
  plan.options["plan_slots"] = static_cast<std::int64_t>(1 + sim::derive(seed, "slots") % 3);
  plan.options["mover"] = seed % 8 != 7 && sim::derive(seed, "mover") % 3 == 0 ? 1 : 0;
  plan.options["last_stop"] = 0;
  return plan;
}

// ---- the operator

Task<void> App::plan_operator() {
  Rng random = stream("plans", 0);
  for (;;) {
    co_await sleep_for(env_, pause(random, world_.in_time(4s)));
    if (world_.phase_ != Phase::faults) co_return;
    const metastore::ViewPtr view = node_.metastore().view();
    const RaftIndex recorded = draw_recorded(*view, random);
    const std::uint64_t dice = recorded == RaftIndex(0) ? 5 : random.below(6);
    if (dice == 0) {
      co_await cancel_plan(recorded);
      continue;
    }
    PlanRequest request = draw_request(*view, random, dice % 2 == 0 ? 30 : 70);
    if (dice == 1) request.entries = plans::revert_of(*view, recorded).value().entries;
    co_await execute_plan(std::move(request), dice == 1 ? "plans: reverted" : "plans: executed");
  }
}

// Repeats the request after an unknown outcome, as a client should.
Task<void> App::execute_plan(plans::PlanRequest request, const char* mark) {
  auto executed = co_await execute(*this, request);
  if (!executed && executed.error().code() == Errc::unknown_outcome) {
    executed = co_await execute(*this, request);
    if (executed) world_.reach_.hit("plans: repeated after an unknown outcome");
  }
  if (!executed) co_return expect_valid("a plan", &executed.error());
  const plans::Executed& result = executed.value();
  const metastore::ViewPtr view = node_.metastore().view();
  const bool recorded = find_plan_by_request(*view, request.request_id) != nullptr;
  if (result.outcome != "repeated" && recorded != (result.outcome == "started")) {
    world_.oracle_.violation(cat("a plan was reported as ", result.outcome, ", and is ",
                                 recorded ? "" : "not ", "recorded"));
  }
  if (result.outcome != "started") co_return;
  world_.reach_.hit(mark);
  if (result.check.retargets > 0) world_.reach_.hit("plans: retargeted");
}

Task<void> App::cancel_plan(RaftIndex plan) {
  const auto cancelled = co_await node_.plans().cancel(plan, "sim");
  if (!cancelled) co_return;
  if (find_running_plan(*node_.metastore().view(), plan) != nullptr) {
    world_.oracle_.violation(cat("plan ", plan, " is running after it was cancelled"));
  }
  if (cancelled.value().stopped > 0) world_.reach_.hit("plans: cancel stopped a move");
  if (cancelled.value().unqueued > 0) world_.reach_.hit("plans: cancel emptied the queue");
}

// ---- the end

// Returns false if a plan is still running after kPlansMax. An operator's last request can take
// effect seconds after the faults have ended, so this waits for the operators too.
bool World::await_plans() {
  const auto over = [&] {
    look();
    return each_node([](App& app) { return !app.operates(); }) &&
           running_plans(*ownership_.newest()).empty();
  };
  return sim_.run_until(every(1s, over), kPlansMax);
}

// Without faults, a plan must bring every partition to its place, and its revert must bring them
// back with the pins that they had.
void World::check_plan_and_revert() {
  Rng random = sim_.stream("last plan");
  PlanRequest request = draw_request(*ownership_.newest(), random, 60);
  for (const bool back : {false, true}) {
    const auto executed = call<plans::Executed>([&](App& app) { return execute(app, request); });
    if (!executed || !executed.value().plan) return;
    const RaftIndex id(executed.value().plan->id);
    const bool ended = await_plans();
    const State& state = *ownership_.newest();
    const plans::PlanSummary summary = plans::summary_of(state, *find_plan(state, id));
    if (!ended || summary.state != "done") {
      oracle_.violation(cat("without faults, a plan is not done: ", plans::encode(summary)));
      return;
    }
    const plans::Verification verified = plans::verify_entries(state, request.entries);
    for (const plans::EntryStatus& entry : verified.entries) {
      const TopicPartition& partition = entry.placement.partition;
      const Assignment& row = *state.assignment(partition.topic, partition.partition);
      const bool pinned = row.pinned;
      // A drain also moves pinned replicas.
      const bool is_placed = entry.state == plans::EntryState::done ||
                             (row.replicated() && is_drained_last(state, partition, row, id));
      // The balancer may already have taken a partition that the plan left unpinned.
      if (pinned == entry.placement.pin && (!pinned || is_placed)) continue;
      oracle_.violation(cat("plan ", id, " is done, but ", to_string(partition), " is ",
                            to_string(entry.state),
                            pinned ? " and pinned: " : " and not pinned: ", entry.why));
    }
    if (back) reach_.hit("plans: there and back without faults");
    request = plans::revert_of(state, id).value();
  }
}

bool World::end_plans() {
  if (plan_.option("plan_slots", 0) == 0) return true;
  if (!await_plans()) {
    // A move from or to a disk that was lost waits for an operator, who cancels its plan.
    const metastore::ViewPtr state = ownership_.newest();
    for (const metastore::PlanRow* plan : running_plans(*state)) {
      const plans::PlanSummary summary = plans::summary_of(*state, *plan);
      if (wiped_.empty() || (summary.moving == 0 && summary.waiting_for.empty())) {
        oracle_.violation(cat("a plan does not end by itself: ", plans::encode(summary),
                              plans::encode(plans::verify_plan(*state, plan->id).value())));
      }
      (void)call<plans::Cancelled>(
          [&](App& app) { return app.node().plans().cancel(plan->id, "sim"); });
    }
    if (!await_plans()) {
      oracle_.violation("a plan is running after all plans were cancelled");
      return false;
    }
  }
  const metastore::ViewPtr state = ownership_.newest();
  check_invariants(*state);
  state->plans.for_each(
      [&](const auto& plan) { reach_.hit(cat("plans: ", to_string(plan->state))); });
  // Nobody else in this scenario gives a move a rate of its own.
  state->topics.for_each([&](const metastore::TopicRowPtr& row) {
    if (std::ranges::any_of(row->assignments,
                            [](const Assignment& a) { return a.move_rate != 0; })) {
      oracle_.violation(
          cat("all plans have ended, and a move of ", row->topic.name, " is throttled"));
    }
  });
  const bool intact = wiped_.empty() && damaged_.empty();
  if (intact && plan_.seed % 2 == 1) check_plan_and_revert();
  return true;
}

}  // namespace narad::simtest
