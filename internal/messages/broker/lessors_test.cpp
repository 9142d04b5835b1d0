#include "internal/messages/broker/lessors.h"

#include <gtest/gtest.h>

namespace narad::broker {
namespace {

metastore::State state_with_owner(const std::string& node, RaftIndex since) {
  metastore::TopicRow row;
  row.topic.name = "orders";
  row.assignments.emplace_back();
  row.assignments[0].owner_node = node;
  row.assignments[0].owned_by_move = since;
  metastore::State state;
  state.topics.put(std::make_shared<const metastore::TopicRow>(std::move(row)));
  return state;
}

TEST(Lessors, NodeThatIsNotTheKnownOwner_IsRememberedUntilTheOwnerChanges) {
  const TopicPartition id{"orders", PartitionId(0)};
  const metastore::State stale = state_with_owner("n1", RaftIndex(5));
  Lessors lessors;
  lessors.note(stale, id, "n1");
  EXPECT_FALSE(lessors.prune(stale));
  lessors.note(stale, id, "n2");
  EXPECT_TRUE(lessors.prune(stale));
  EXPECT_EQ(lessors.of(id), "n2");
  EXPECT_FALSE(lessors.prune(state_with_owner("n2", RaftIndex(9))));
  EXPECT_EQ(lessors.of(id), "");
}

}  // namespace
}  // namespace narad::broker
