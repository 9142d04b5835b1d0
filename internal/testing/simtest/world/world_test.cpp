#include "internal/testing/simtest/world/world.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <ostream>

namespace narad::simtest {

void PrintTo(const DefectInfo& info, std::ostream* out) { *out << info.name; }

namespace {

TEST(World, WithoutFaults_EverythingArrivesOnce) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    sim::Plan plan;
    plan.seed = seed;
    const RunResult r = run(plan);
    EXPECT_EQ(r.outcome.violation, "") << "seed " << seed << " (" << r.options << ")";
    EXPECT_GT(r.counts.accepted, 20u);
    EXPECT_GT(r.counts.delivered, 20u);
  }
}

TEST(ClusterWorld, WithoutFaults_EverythingArrivesOnce) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    sim::Plan plan;
    plan.scenario = kClusterScenario;
    plan.seed = seed;
    const RunResult r = run(plan, {}, Defect::none, std::getenv("ECHO") != nullptr);
    EXPECT_EQ(r.outcome.violation, "") << "seed " << seed << " (" << r.options << ")";
    EXPECT_GT(r.counts.accepted, 20u);
    EXPECT_GT(r.counts.delivered, 20u);
  }
}

TEST(ClusterWorld, UnderRandomFaults_PromisesHold) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const RunResult r = run(cluster_plan_of(seed));
    EXPECT_EQ(r.outcome.violation, "") << "seed " << seed << " (" << r.options << ")\n"
                                       << sim::plan_text(cluster_plan_of(seed));
  }
}

// What a seed costs follows from how long it lasts; what only a long one finds is to be found, too.
TEST(ClusterWorld, StagedSegmentRots_ItIsCopiedAgainAndNothingIsLost) {
  std::uint64_t copied_again = 0;
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    sim::Plan plan = moves_plan_of(seed);
    // The move fault makes the operator move the partition.
    plan.faults = {{0, "staging_rot", 0, static_cast<std::int64_t>(1000 * seed)},
                   {3'000, "move_fault", 0, static_cast<std::int64_t>(seed)}};
    const RunResult r = run(plan);
    EXPECT_EQ(r.outcome.violation, "") << "seed " << seed;
    copied_again +=
        r.outcome.reach.count("log: move: staged copy cannot be verified; copying all of it again");
  }
  EXPECT_GT(copied_again, 0u);
}

TEST(ClusterPlans, MostLastForSeconds_SomeForAMinute) {
  int minutes = 0, unfounded = 0;
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    const sim::Plan plan = cluster_plan_of(seed);
    const std::int64_t seconds = plan.option("seconds", kFaultSeconds);
    minutes += seconds == kFaultSeconds ? 1 : 0;
    unfounded += plan.option("founded", 0) == 0 ? 1 : 0;
    for (const sim::Fault& fault : plan.faults) EXPECT_LT(fault.at_ms, seconds * 1000);
  }
  EXPECT_GE(minutes, 40);
  EXPECT_LE(minutes, 90);
  EXPECT_GE(unfounded, minutes + 80);
}

TEST(MembersWorld, PlannerLeftToItself_RestsEvenAndMovesNothingTwice) {
  int runs = 0;
  for (std::uint64_t seed = 1; runs < 8; ++seed) {
    const sim::Plan plan = members_plan_of(seed);
    if (plan.option("calm_changes", 0) == 0) continue;
    ++runs;
    EXPECT_EQ(run(plan).outcome.violation, "") << "seed " << seed;
  }
}

TEST(MovesWorld, FaultsAtItsSteps_PromisesHold) {
  std::uint64_t moved = 0, injected = 0, stranded = 0;
  for (std::uint64_t seed = 1; seed <= 14; ++seed) {
    const RunResult r = run(moves_plan_of(seed));
    EXPECT_EQ(r.outcome.violation, "") << "seed " << seed << " (" << r.options << ")\n"
                                       << sim::plan_text(moves_plan_of(seed));
    stranded += r.counts.salvaged;
    for (const auto& [mark, n] : r.outcome.reach.all()) {
      if (mark == "partition moved" || mark == "partition promoted") moved += n;
      if (mark.starts_with("move_fault: ") && mark != "move_fault: never came") injected += n;
    }
  }
  EXPECT_GE(moved, 15u);
  EXPECT_GE(injected, 20u);
  EXPECT_GT(stranded, 0u) << "by a promotion, and then salvaged";
}

// The mutants in testdata/mutants/fanout rely on these seeds.
TEST(FanoutWorld, UnderRandomFaults_ChildrenGetEveryRecordInOrderAndOnTime) {
  for (std::uint64_t seed = 101; seed <= 110; ++seed) {
    const RunResult r = run(fanout_plan_of(seed));
    ASSERT_EQ(r.outcome.violation, "") << "seed " << seed << " (" << r.options << ")";
  }
}

TEST(ReplicationWorld, WithoutFaults_EverythingIsStoredOnceAndNoReplicaChanges) {
  sim::Plan plan = replication_plan_of(1);
  plan.faults.clear();
  plan.options["min_in_sync"] = 2;
  plan.options["replica_moves"] = 0;
  // The balancer then has nowhere to move a replica.
  plan.options["nodes"] = plan.options["factor"] = 3;
  plan.options["volume"] = 0;
  plan.options["last_stop"] = 0;
  const RunResult r = run(plan);
  EXPECT_EQ(r.outcome.violation, "") << r.options;
  EXPECT_GT(r.counts.accepted, 100u);
  EXPECT_EQ(r.counts.accepted, r.counts.sent);
  EXPECT_EQ(r.outcome.reach.count("replicas: admitted"), 0u);
}

TEST(DisksWorld, UnderRandomFaults_PromisesHoldAndDrainedDisksAreEmpty) {
  sim::Reach reach;
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    const RunResult r = run(disks_plan_of(seed));
    ASSERT_EQ(r.outcome.violation, "") << "seed " << seed << " (" << r.options << ")";
    reach.add(r.outcome.reach);
  }
  for (const std::string& mark : required_marks(kDisksScenario)) {
    EXPECT_GT(reach.count(mark), 0u) << mark;
  }
}

TEST(PlansWorld, UnderRandomFaults_PromisesHoldAndEveryPlanEndsWithoutAThrottle) {
  sim::Reach reach;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    const RunResult r = run(plans_plan_of(seed));
    ASSERT_EQ(r.outcome.violation, "") << "seed " << seed << " (" << r.options << ")";
    reach.add(r.outcome.reach);
  }
  for (const std::string& mark : required_marks(kPlansScenario)) {
    EXPECT_GT(reach.count(mark), 0u) << mark;
  }
}

TEST(World, SameSeed_RepeatsEventForEvent) {
  const auto scenario = [](const sim::Plan& plan, const sim::RunRequest& request) {
    return run(plan, request).outcome;
  };
  std::uint64_t events = 0;
  EXPECT_EQ(sim::compare_runs(plan_of(77), scenario, &events), "");
  EXPECT_GT(events, 1000u);
}

// Every plan that once broke a promise (testdata/sim, with a sentence in its README).
TEST(FoundPlans, OfWholeNodes_StayFixed) {
  int plans = 0;
  for (const auto& entry : std::filesystem::directory_iterator("testdata/sim")) {
    if (entry.path().extension() != ".plan") continue;
    std::ifstream in(entry.path());
    auto plan = sim::parse_plan(std::string(std::istreambuf_iterator<char>(in), {}));
    ASSERT_TRUE(plan) << entry.path() << ": " << plan.error().text();
    if (find_scenario(plan.value().scenario) == nullptr) continue;
    ++plans;
    EXPECT_EQ(run(plan.value()).outcome.violation, "") << entry.path();
  }
  EXPECT_GE(plans, 5);
}

std::vector<DefectInfo> bugs_of_a_node() {
  std::vector<DefectInfo> bugs = all_defects();
  std::erase_if(bugs, [](const DefectInfo& d) { return d.of_moves || !d.violation.empty(); });
  return bugs;
}

// Whether one of these plans shows the bug.
template <class PlanOf>
bool is_found(const DefectInfo& bug, std::uint64_t seeds, PlanOf plan_for) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const sim::Plan plan = plan_for(seed);
    const RunResult r = run(plan, {}, bug.defect);
    if (r.outcome.violation.empty()) continue;
    std::printf("%s found by seed %llu: %s\n", std::string(bug.name).c_str(),
                static_cast<unsigned long long>(seed), r.outcome.violation.c_str());
    return true;
  }
  return false;
}

// An assertion of the code itself may find a bug first, which ends the process: so each search has
// one of its own, and a find always ends it.
void end_if(bool found) {
  if (found) std::abort();
}

// Each planted bug is found within a small part of the seeds that CI runs. Those of moves
// take many seeds of whole clusters: .ci/move-bugs.
class PlantedBug : public testing::TestWithParam<DefectInfo> {};

TEST_P(PlantedBug, IsFound_WithinTheBudget) {
  EXPECT_DEATH(end_if(is_found(GetParam(), 400, plan_of)), "");
}

// In clusters, too, and by seeds that last for seconds alone: they are nearly all that CI runs.
class PlantedBugInACluster : public testing::TestWithParam<DefectInfo> {};

sim::Plan short_cluster_plan(std::uint64_t n) {
  sim::Plan plan;
  for (std::uint64_t seed = 1; n > 0; ++seed) {
    plan = cluster_plan_of(seed);
    if (plan.option("seconds", kFaultSeconds) < kFaultSeconds) --n;
  }
  return plan;
}

TEST_P(PlantedBugInACluster, IsFound_WithinTheBudget) {
  EXPECT_DEATH(end_if(is_found(GetParam(), 190, short_cluster_plan)), "");
}

INSTANTIATE_TEST_SUITE_P(All, PlantedBugInACluster, testing::ValuesIn(bugs_of_a_node()),
                         [](const auto& info) { return std::string(info.param.name); });

INSTANTIATE_TEST_SUITE_P(All, PlantedBug, testing::ValuesIn(bugs_of_a_node()),
                         [](const auto& info) { return std::string(info.param.name); });

std::vector<DefectInfo> planted_violations() {
  std::vector<DefectInfo> planted = all_defects();
  std::erase_if(planted, [](const DefectInfo& d) { return d.violation.empty(); });
  return planted;
}

// Each check on fsck, salvage, recovery, fan-out, dead letters and replication must report the
// violation that is planted for it.
class PlantedViolation : public testing::TestWithParam<DefectInfo> {};

TEST_P(PlantedViolation, IsReported_ByItsCheck) {
  for (std::uint64_t seed = GetParam().first_seed; seed <= 40; ++seed) {
    const sim::Plan plan = find_scenario(GetParam().scenario)->plan_of(seed);
    const std::string found = run(plan, {}, GetParam().defect).outcome.violation;
    if (found.find(GetParam().violation) != found.npos) return;
  }
  FAIL() << "no seed reports \"" << GetParam().violation << "\"";
}

INSTANTIATE_TEST_SUITE_P(All, PlantedViolation, testing::ValuesIn(planted_violations()),
                         [](const auto& info) { return std::string(info.param.name); });

// The defect changes only what fsck reads and finds.
TEST(Fsck, WhateverItFinds_DoesNotChangeTheRun) {
  const sim::Plan plan = cluster_plan_of(3);
  const RunResult plain = run(plan), planted = run(plan, {}, Defect::crash_damages_log);
  EXPECT_NE(planted.outcome.violation, plain.outcome.violation);
  EXPECT_EQ(planted.outcome.trace, plain.outcome.trace);
  EXPECT_EQ(planted.disk_calls, plain.disk_calls);
}

}  // namespace
}  // namespace narad::simtest
