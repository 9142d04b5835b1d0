// How long a plan for 100,000 partitions over 100 nodes takes, in the cases that have the most to
// weigh. Exits with 1 if the limit is missed.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <functional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/core/model/feature_level.h"
#include "internal/placement/planner/planner.h"
#include "internal/placement/planner/replica_planner.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::placement {
namespace {

constexpr int kNodes = 100;
constexpr int kTopics = 1000;
constexpr std::uint32_t kPartitions = 100;  // of each
constexpr double kLimitMs = 200;
constexpr double kReplicasLimitMs = 1000;

void run(metastore::State& state, const metastore::Command& command) {
  const bool done = metastore::apply(state, state.applied.next(), command).done();
  NARAD_ASSERT(done);
}

// With `zones` of 0, the node has none.
void join(metastore::State& state, int n, int zones = 0) {
  const std::string id = cat("n", n);
  metastore::RegisterMember entry{id, id + ":1", id + ":2", "b", {"d1", "d2"}, UnixMillis(1)};
  if (zones > 0) entry.zone = cat("zone", n % zones);
  run(state, entry);
}

metastore::State cluster(bool used, std::uint32_t copies = 0, int zones = 0) {
  metastore::State state;
  state.feature_level = kSupportedFeatureLevel;
  for (int n = 0; n < kNodes; ++n) join(state, n, zones);
  for (int t = 0; t < kTopics; ++t) {
    metastore::CreateTopic c;
    c.name = cat("topic", t);
    c.incarnation = Incarnation(state.applied.value() + 1);
    c.partitions = kPartitions;
    c.replication_factor = copies;
    c.visibility_timeout_ms = 1000;
    c.max_in_flight_per_partition = 1;
    c.max_acked_ahead_per_partition = 1;
    run(state, c);
    for (std::uint32_t p = 0; used && p < kPartitions; ++p) {
      const Assignment a = *state.assignment(c.name, PartitionId(p));
      run(state,
          metastore::MarkUsed{c.name, a.incarnation, PartitionId(p), a.owner_node, a.owner_disk});
    }
  }
  return state;
}

// Sets only the fields that the planner reads. Every replica shares its nodes with its parent,
// which gives the planner the most to separate.
metastore::State with_replicas(metastore::State state) {
  for (int t = 0; t < kTopics; t += 2) {
    metastore::TopicRow parent = *state.topics.find(cat("topic", t));
    metastore::TopicRow child = *state.topics.find(cat("topic", t + 1));
    parent.topic.children = {child.topic.name};
    child.topic.parent = parent.topic.name;
    child.topic.replica = true;
    state.topics.put(std::make_shared<const metastore::TopicRow>(std::move(parent)));
    state.topics.put(std::make_shared<const metastore::TopicRow>(std::move(child)));
  }
  return state;
}

// Prints the longest of five runs, and returns whether it is within the limit. `plan` returns the
// number of moves that it wants.
bool time_plan(const std::string& name, double limit_ms, const std::function<std::size_t()>& plan) {
  double worst = 0;
  std::size_t wanted = 0;
  for (int round = 0; round < 5; ++round) {
    const auto start = std::chrono::steady_clock::now();
    wanted = plan();
    worst = std::max(
        worst, std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - start)
                   .count());
  }
  const bool good = worst <= limit_ms;
  std::printf("%-52s %12.2f %-10s <= %.2f  %s (%zu moves wanted)\n", name.c_str(), worst, "ms",
              limit_ms, good ? "ok" : "MISSED", wanted);
  return good;
}

bool measure(const std::string& name, const metastore::State& state) {
  SizeEstimates sizes;
  for (std::uint64_t i = 0; i < std::uint64_t{kTopics} * kPartitions; ++i) {
    sizes[cat("topic", i / kPartitions)].emplace_back(i * i % 1'000'003);
  }
  const PlannerLimits limits{.estimates = std::make_shared<SizeEstimates>(std::move(sizes))};
  return time_plan(name, kLimitMs, [&] { return plan_moves(state, limits).wanted; });
}

bool bench_three_copies() {
  metastore::State state = cluster(true, 3, 3);
  Absences absences;
  const auto measure_replicas = [&](const char* name) {
    return time_plan(cat("three copies, ", name), kReplicasLimitMs,
                     [&] { return plan_replicas(state, {}, absences).wanted; });
  };
  bool good = measure_replicas("as placed in three zones");
  join(state, kNodes, 3);
  good = measure_replicas("a node has joined") && good;
  for (int n = 0; n < 10; ++n) run(state, metastore::SetDraining{cat("n", n), true});
  run(state, metastore::MarkDead{"n10", state.members.find("n10")->stamp});
  absences.overdue = {"n10"};
  good = measure_replicas("ten nodes drain and one is lost") && good;
  state = cluster(true, 3);
  for (int n = 0; n < kNodes; ++n) join(state, n, 3);
  return measure_replicas("the zones were named afterwards") && good;
}

bool bench() {
  std::printf("%d partitions over %d nodes\n", kTopics * static_cast<int>(kPartitions), kNodes);
  metastore::State state = cluster(true);
  bool good = measure("plan, nothing to do", state);
  join(state, kNodes);
  good = measure("plan, a node has joined", state) && good;
  for (int n = 0; n < 10; ++n) run(state, metastore::SetDraining{cat("n", n), true});
  good = measure("plan, and ten nodes drain", state) && good;
  good =
      measure("plan, the same with a replica of every other topic", with_replicas(state)) && good;
  metastore::State unused = cluster(false);
  run(unused, metastore::SetDraining{"n0", true});
  good = measure("plan, a node drains, nothing was ever used", unused) && good;
  return bench_three_copies() && good;
}

}  // namespace
}  // namespace narad::placement

int main() { return narad::placement::bench() ? 0 : 1; }
