#include "internal/placement/planner/round_robin.h"

#include <gtest/gtest.h>

#include "internal/placement/planner/members_for_test.h"

namespace narad::placement {
namespace {

TEST(Placement, UnassignedPartitions_GoRoundTheReceivers) {
  MembersFixture w(3);
  for (const char* id : {"n1", "n2", "n3"}) w.die(id);
  metastore::CreateTopic topic;
  topic.name = "orders";
  topic.incarnation = Incarnation(7);
  topic.partitions = 5;
  topic.max_in_flight_per_partition = topic.max_acked_ahead_per_partition = 1;
  w.run(topic);
  EXPECT_TRUE(assign_unassigned(w.state, 100).empty()) << "nobody is alive";
  for (const char* id : {"n1", "n2", "n3"}) w.join(id);
  w.drain("n2");
  EXPECT_EQ(assign_unassigned(w.state, 2).size(), 2u);
  std::string owners;
  for (const auto& a : assign_unassigned(w.state, 100)) {
    owners += cat(a.node, " ");
    EXPECT_TRUE(w.run(a).done());
  }
  EXPECT_EQ(owners, "n1 n3 n1 n3 n1 ");
  EXPECT_TRUE(assign_unassigned(w.state, 100).empty());
}

}  // namespace
}  // namespace narad::placement
