#include "internal/operations/monitor/balance_metrics.h"

#include <gtest/gtest.h>

#include "internal/core/metrics/narad_metrics.h"

namespace narad::monitor {
namespace {

using placement::BalancerReport;
using placement::MoveInFlight;

struct Published {
  Published() { metrics::declare_narad_metrics(registry); }
  double moves(const char* reason) {
    return registry.gauge("narad_moves_blocked", {reason}).value();
  }
  bool says(std::string_view line) { return registry.expose().find(line) != std::string::npos; }
  metrics::Registry registry;
  BalanceMetrics publisher{registry};
};

MoveInFlight blocked_by(std::vector<std::string_view> blocks) {
  MoveInFlight move;
  move.blocks = std::move(blocks);
  return move;
}

TEST(BalanceMetrics, OBS_4_BlockedMoves_AreCountedByReason) {
  Published p;
  p.publisher.publish({});
  EXPECT_TRUE(p.says("narad_moves_blocked{reason=\"source_dead\"} 0\n"));
  BalancerReport report;
  report.blocked = {blocked_by({"source_dead"}), blocked_by({"source_dead", "target_dead"}),
                    blocked_by({"target_not_member"})};
  p.publisher.publish(report);
  EXPECT_EQ(p.moves("source_dead"), 2);
  EXPECT_EQ(p.moves("target_dead"), 1);
  EXPECT_EQ(p.moves("target_not_member"), 1);
}

TEST(BalanceMetrics, MovesOfReplicasAreNoLongerBlocked_TheirSeriesReturnToZero) {
  Published p;
  BalancerReport report;
  report.blocked = {blocked_by({"owner_dead"}), blocked_by({"replica_dead"})};
  p.publisher.publish(report);
  EXPECT_EQ(p.moves("owner_dead") + p.moves("replica_dead"), 2);
  p.publisher.publish({});
  EXPECT_EQ(p.moves("owner_dead") + p.moves("replica_dead"), 0);
}

TEST(BalanceMetrics, ColocatedChildPartitions_ReturnToZeroOnAFollower) {
  Published p;
  BalancerReport report;
  report.colocated_child_partitions = 3;
  p.publisher.publish(report);
  EXPECT_TRUE(p.says("narad_colocated_child_partitions 3\n"));
  p.publisher.publish({});
  EXPECT_TRUE(p.says("narad_colocated_child_partitions 0\n"));
}

TEST(BalanceMetrics, OBS_7_DrainsThatWait_AreShownByNodeAndReason) {
  Published p;
  BalancerReport report;
  report.drains = {{"n3", true, false, 2, 0, 0, {{DrainRule::no_receiver, "nobody", true}}}};
  p.publisher.publish(report);
  EXPECT_TRUE(p.says("narad_decommission_blocked{node=\"n3\",reason=\"no_receivers\"} 1\n"));
  report.drains[0].reasons = {{DrainRule::ingress_backlog, "holds 7 messages"}};
  p.publisher.publish(report);
  EXPECT_TRUE(p.says("narad_decommission_blocked{node=\"n3\",reason=\"no_receivers\"} 0\n"));
  EXPECT_TRUE(p.says("narad_decommission_blocked{node=\"n3\",reason=\"dispatch_backlog\"} 1\n"));
}

TEST(BalanceMetrics, WhatIsOverOrSeenByAnotherLeader_IsZero) {
  Published p;
  BalancerReport report;
  report.blocked = {blocked_by({"target_dead"})};
  report.drains = {{"n3", true, false, 1, 0, 0, {{DrainRule::no_receiver, "nobody", true}}}};
  p.publisher.publish(report);
  p.publisher.publish({});
  EXPECT_EQ(p.moves("target_dead"), 0);
  EXPECT_TRUE(p.says("narad_decommission_blocked{node=\"n3\",reason=\"no_receivers\"} 0\n"));
}

TEST(BalanceMetrics, NormalStepsOfADrain_HaveNoSeries) {
  Published p;
  BalancerReport report;
  report.drains = {
      {"n3",
       true,
       false,
       2,
       0,
       0,
       {{DrainRule::owns_partitions, "owns 2"}, {DrainRule::ingress_backlog, "holds 7"}}}};
  p.publisher.publish(report);
  EXPECT_TRUE(p.says("narad_decommission_blocked{node=\"n3\",reason=\"dispatch_backlog\"} 1\n"));
  EXPECT_FALSE(p.says("owns_partitions"));
  EXPECT_FALSE(p.says("reason=\"\""));
}

}  // namespace
}  // namespace narad::monitor
