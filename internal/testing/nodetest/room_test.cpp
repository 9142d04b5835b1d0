// Finished work blocks no copy of a partition, a real lack of room is named, and so is a slow disk.
#include <gmock/gmock.h>

#include "internal/core/model/messages/attributes.h"
#include "internal/testing/nodetest/four_nodes_for_test.h"

namespace narad::node {
namespace {

using ::testing::HasSubstr;

class Room : public FourNodes {
 protected:
  static constexpr std::uint64_t kJobBytes = 100'000, kJobs = 40;

  NodeOptions node_options() override {
    NodeOptions options = Running::options();
    options.log.segment_bytes = 4 * kJobBytes;
    return options;
  }
  void configure(int, Config& config) override { config.storage.padding_bytes = 0; }

  // Gives the topic its jobs, which a worker may finish.
  void add_jobs(const Topic& to, bool finished) {
    metastore::TopicPatch patch;
    patch.keep_acked = 3'600'000;
    ASSERT_TRUE(on(1, broker(1).alter_topic(to.name, std::move(patch))));
    for (std::uint64_t i = 0; i < kJobs; ++i)
      ASSERT_TRUE(on(1, broker(1).produce(
                            message_for(to, PartitionId(0), cat(i, std::string(kJobBytes, ' '))))));
    sim.run_for(2s);
    if (finished) consume_all(*this, 1, to);
    sim.run_for(1min);
  }
  Topic create_on(int node) {
    const Topic other = on(1, broker(1).create_topic(topic_spec(cat("on", node), 1))).value();
    EXPECT_TRUE(owner_of(*this, other) == node || move_to(*this, other, node));
    const metastore::SetPins pin{other.name, other.incarnation, {0}, true};
    EXPECT_TRUE(on(1, running(1).node.metastore().propose(pin)).value().done());
    return other;
  }
  // Leaves room for a quarter of the jobs below moves.max_disk_percent.
  void narrow_disk(int node) {
    ASSERT_TRUE(replace_file(machine(node).disk(), "/other", Bytes(40U << 20U)));
    machine(node).disk().faults.capacity_bytes =
        (machine(node).disk().used_bytes() + kJobs * kJobBytes / 4) / 9 * 10;
    sim.run_for(15s);
  }
  std::string obstacle() {
    return on(1, admin(1).drain_verdict("n3", false)).value().outlook.obstacle;
  }
};

TEST_F(Room, DestinationIsFullOfFinishedWork_ADrainFreesIt) {
  create({"n1", "n2", "n3"});
  add_jobs(topic, false);
  add_jobs(create_on(4), true);
  narrow_disk(4);
  EXPECT_EQ(obstacle(), "");
  ASSERT_TRUE(on(1, admin(1).decommission("n3", false)));
  EXPECT_TRUE(await_replicas("n1n2n4", 1min)) << replicas();
  EXPECT_LE(machine(4).disk().used_bytes(), machine(4).disk().faults.capacity_bytes / 10 * 9);
  EXPECT_EQ(consume_all(*this, 1, topic).size(), sent.size() + kJobs);
}

TEST_F(Room, DestinationIsFullOfFinishedWork_AMoveOfOneCopyFreesIt) {
  const Topic moving = create_on(2);
  add_jobs(moving, false);
  add_jobs(create_on(4), true);
  narrow_disk(4);
  EXPECT_TRUE(move_to(*this, moving, 4));
  EXPECT_EQ(consume_all(*this, 1, moving).size(), kJobs);
}

TEST_F(Room, PartitionFitsOnlyWithoutItsFinishedWork_ALostReplicaIsReplaced) {
  create({"n1", "n2", "n3"});
  add_jobs(topic, true);
  narrow_disk(4);
  EXPECT_EQ(obstacle(), "");
  kill(3);
  EXPECT_TRUE(await_replicas("n1n2n4", 5min)) << replicas();
}

TEST_F(Room, NoDiskHasRoom_TheDryRunAndTheDrainNameTheDiskAndTheBytes) {
  create({"n1", "n2", "n3"});
  add_jobs(topic, false);
  narrow_disk(4);
  const auto names_both =
      ::testing::AllOf(HasSubstr("t/0 takes 3.8 MiB"), HasSubstr("/data of n4"));
  EXPECT_THAT(obstacle(), names_both);
  ASSERT_TRUE(on(1, admin(1).decommission("n3", false)));
  sim.run_for(10s);
  EXPECT_THAT(on(2, admin(2).drains()).at(0).reasons,
              ::testing::Contains(::testing::Field(&DrainReason::detail, names_both)));
  EXPECT_THAT(on(2, admin(2).lacks_of_room())["n3"], names_both);
  ASSERT_TRUE(machine(4).disk().remove("/other"));
  EXPECT_TRUE(await_replicas("n1n2n4", 2min)) << replicas();
  EXPECT_THAT(on(2, admin(2).lacks_of_room()), ::testing::IsEmpty());
}

TEST_F(Room, NoFreeingCanMakeThePartitionFit_ItsFinishedWorkStays) {
  create({"n1", "n2", "n3"});
  add_jobs(topic, true);
  add_jobs(topic, false);
  narrow_disk(4);
  const std::size_t segments = segments_in(machine(1), "/t/").size();
  ASSERT_TRUE(on(1, admin(1).decommission("n3", false)));
  sim.run_for(1min);
  EXPECT_EQ(segments_in(machine(1), "/t/").size(), segments);
}

TEST_F(Room, ReminderHoldsTheFinishedWorkOfTheDestination_ADrainHasItCarried) {
  create({"n1", "n2", "n3"});
  add_jobs(topic, false);
  const Topic other = create_on(4);
  Message reminder = *message_for(other, PartitionId(0), "reminder");
  const UnixMillis due = machine(1).clock().wall_millis().plus(86'400'000);
  reminder.id = MessageIdSource(1, 1).next(due);
  reminder.attributes = encode_attributes({.headers = {}, .delay = {{due, 24h}}});
  ASSERT_TRUE(on(1, broker(1).produce(std::make_shared<const Message>(std::move(reminder)))));
  add_jobs(other, true);
  narrow_disk(4);
  ASSERT_TRUE(on(1, admin(1).decommission("n3", false)));
  EXPECT_TRUE(await_replicas("n1n2n4", 2min)) << replicas();
}

TEST_F(Room, LostReplicaWouldFillItsDisk_ItWaitsAndTheNodeSaysWhy) {
  create({"n1", "n2", "n3"});
  add_jobs(topic, false);
  kill(3);
  ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, PartitionId(0), "without n3"))));
  sim.run_for(5s);
  ASSERT_TRUE(remove_tree(machine(3).disk(), "/data/topics/t"));
  ASSERT_TRUE(replace_file(machine(3).disk(), "/other", Bytes(20U << 20U)));
  machine(3).disk().faults.capacity_bytes = machine(3).disk().used_bytes() + kJobs * kJobBytes;
  start(3);
  sim.run_for(30s);
  EXPECT_THAT(broker(3).readiness().waiting_for,
              ::testing::Contains(HasSubstr("room: the replica of t/0 takes 3.8 MiB")));
  EXPECT_TRUE(on(3, broker(3).produce(message_for(topic, PartitionId(0), "accepted"))));
  ASSERT_TRUE(machine(3).disk().remove("/other"));
  sim.run_for(30s);
  EXPECT_EQ(row().in_sync.size(), 3U);
  EXPECT_FALSE(has_trouble(*this, 3, "room:"));
}

class RoomWithOneSegment : public Room {
 protected:
  NodeOptions node_options() override { return Running::options(); }
};

TEST_F(RoomWithOneSegment, PartitionFitsOnlyWithoutItsFinishedWork_AMoveOfOneCopySealsIt) {
  const Topic moving = create_on(2);
  add_jobs(moving, true);
  narrow_disk(4);
  EXPECT_TRUE(move_to(*this, moving, 4));
}

using SlowDisk = FourNodes;

TEST_F(SlowDisk, OnANodeThatOnlyFollows_IsMeasuredAndTheReplicaStays) {
  create({"n1", "n2", "n3"});
  const auto slow_seconds = [&](int node) {
    double most = 0;
    running(node).node.metrics().for_each("narad_disk_slow_seconds", [&](const auto& sample) {
      most = std::max(most, sample.value);
    });
    return most;
  };
  machine(3).disk().faults.sync_latency = 300ms;
  for (const Nanos end = sim.now() + 45s; sim.now() < end;) produce_some(*this, topic, 0, 1);
  EXPECT_GE(slow_seconds(3), 30);
  EXPECT_EQ(slow_seconds(1), 0);
  EXPECT_EQ(replicas(), "n1n2n3");
  machine(3).disk().faults.sync_latency = 0ms;
  sim.run_for(15s);
  EXPECT_EQ(slow_seconds(3), 0);
}

}  // namespace
}  // namespace narad::node
