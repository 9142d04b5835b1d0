// Data that is unavailable or gone must not look like an empty topic or a healthy node.
#include <gmock/gmock.h>

#include "internal/core/model/disks/data_missing.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

double missing_gauge(Cluster& c, int node) {
  return c.running(node).node.metrics().gauge("narad_partitions_data_missing").value();
}

TEST(StorageWatch, DataDirectoryIsRemoved_ProduceIsRefusedWithinTenSeconds) {
  for (const char* gone : {"/data", "/data/ingress", "/data/metastore"}) {
    SCOPED_TRACE(gone);
    Cluster c(1);
    ASSERT_TRUE(start_alone(c));
    const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
    produce_some(c, topic, 0, 1);
    ASSERT_TRUE(c.machine(1).disk().rename(gone, "/elsewhere"));
    c.sim.run_for(10s);
    const auto produced = c.on(1, c.broker(1).produce(message_for(topic, PartitionId(0), "m")));
    ASSERT_FALSE(produced);
    EXPECT_EQ(produced.error().code(), Errc::unavailable);
    EXPECT_THAT(produced.error().text(), HasSubstr(gone));
    EXPECT_FALSE(c.broker(1).readiness().ready);
    EXPECT_THAT(c.broker(1).readiness().data_lost, HasSubstr(gone));
    EXPECT_TRUE(has_trouble(c, 1, "data directory: "));
  }
}

TEST(StorageWatch, PartitionVanishesWhileOpen_ConsumeCountsItAndTheNodeReportsIt) {
  Cluster c(1);
  ASSERT_TRUE(start_alone(c));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 2))).value();
  produce_some(c, topic, 0, 3);
  const auto kept = produce_some(c, topic, 1, 3);
  ASSERT_TRUE(c.machine(1).disk().rename("/data/topics/t/p00000", "/elsewhere"));
  c.sim.run_for(10s);
  EXPECT_EQ(consume_all(c, 1, topic), kept);
  std::uint32_t unavailable = 0;
  EXPECT_TRUE(consume_once(c, 1, topic, &unavailable).value().empty());
  EXPECT_EQ(unavailable, 1u);
  EXPECT_EQ(missing_gauge(c, 1), 1);
  EXPECT_TRUE(has_trouble(c, 1, "data_missing: the files of partition t/0"));
  EXPECT_TRUE(c.broker(1).readiness().ready) << "its other partitions are served";

  ASSERT_TRUE(c.machine(1).disk().rename("/elsewhere", "/data/topics/t/p00000"));
  c.sim.run_for(10s);
  EXPECT_EQ(consume_all(c, 1, topic).size(), 3u);
  c.sim.run_for(10s);
  EXPECT_EQ(missing_gauge(c, 1), 0);
}

TEST(StorageWatch, PartitionsAreGoneAtTheStart_ReportedBeforeAnyoneAsksAndConsumeFails) {
  Cluster c(1);
  ASSERT_TRUE(start_alone(c));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  produce_some(c, topic, 0, 3);
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(1s);
  ASSERT_TRUE(c.machine(1).disk().rename("/data/topics/t", "/elsewhere"));
  ASSERT_TRUE(start_alone(c));
  c.sim.run_for(1s);
  EXPECT_EQ(missing_gauge(c, 1), 1);
  const auto consumed = consume_once(c, 1, topic);
  ASSERT_FALSE(consumed);
  EXPECT_EQ(consumed.error().code(), Errc::unavailable);
  EXPECT_THAT(consumed.error().text(), HasSubstr("no partition of topic t is available"));
  EXPECT_TRUE(is_data_missing(consumed.error()));
}

TEST(StorageWatch, SourceRestartsWithMetadataFromBeforeItsMove_NothingIsReportedMissing) {
  // Each seed loses another part of the state database, which is not synced.
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    Cluster c(seed);
    ASSERT_TRUE(start_three(c));
    const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
    produce_some(c, topic, 0, 3);
    const int source = owner_of(c, topic);
    sim::Machine& machine = c.machine(source);
    // A restart stores the metadata in which the node owns the partition.
    machine.kill(sim::Machine::Kill::process_exit);
    c.boot(source);
    ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 1min));
    c.sim.run_for(10s);
    ASSERT_TRUE(move_to(c, topic, source % 3 + 1));
    ASSERT_TRUE(c.sim.run_until([&] { return segments_in(machine, "/topics/").empty(); }, 5min));
    machine.kill(sim::Machine::Kill::power_cut);
    c.boot(source);
    ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 1min));
    c.sim.run_for(20s);
    for (const auto& line : machine.log().lines()) {
      if (line.level >= LogLevel::warn) EXPECT_THAT(line.text, testing::Not(HasSubstr("missing")));
    }
  }
}

TEST(StorageWatch, MemberStartsWithoutItsPartition_ReportedOnceItIsReady) {
  Cluster c(1);
  ASSERT_TRUE(start_three(c));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  produce_some(c, topic, 0, 3);
  const int owner = owner_of(c, topic);
  c.machine(owner).kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(c.machine(owner).disk().rename("/data/topics/t", "/elsewhere"));
  c.boot(owner);
  ASSERT_TRUE(c.sim.run_until(
      [&] { return c.running(owner).outcome && c.broker(owner).readiness().ready; }, 1min));
  EXPECT_TRUE(has_trouble(c, owner, "data_missing: the files of partition t/0"));
  EXPECT_EQ(missing_gauge(c, owner), 1);
}

TEST(UnavailablePartitions, OwnerIsDown_CountedOrAnErrorIfItHasAllOfThem) {
  Cluster c(1);
  ASSERT_TRUE(start_three(c));
  const Topic spread = c.on(1, c.broker(1).create_topic(topic_spec("spread", 3))).value();
  const Topic single = c.on(1, c.broker(1).create_topic(topic_spec("single", 1))).value();
  for (std::uint32_t p = 0; p < 3; ++p) produce_some(c, spread, p, 1);
  produce_some(c, single, 0, 1);
  EXPECT_EQ(consume_all(c, 1, spread).size(), 3u);
  const int down = owner_of(c, single);
  const int asked = down % 3 + 1;
  c.machine(down).kill(sim::Machine::Kill::process_exit);
  // Before it is marked dead, and after.
  for (const Nanos wait : {Nanos(1s), Nanos(2min)}) {
    c.sim.run_for(wait);
    std::uint32_t unavailable = 0;
    EXPECT_TRUE(consume_once(c, asked, spread, &unavailable).value().empty());
    EXPECT_EQ(unavailable, 1u);
    const auto none = consume_once(c, asked, single);
    ASSERT_FALSE(none);
    EXPECT_EQ(none.error().code(), Errc::unavailable);
  }
}

TEST(UnavailablePartitions, DataIsMissingAtAnotherNode_ThatNodeReportsItAndConsumeFails) {
  Cluster c(1);
  ASSERT_TRUE(start_three(c));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  produce_some(c, topic, 0, 1);
  const int owner = owner_of(c, topic);
  const int asked = owner % 3 + 1;
  ASSERT_TRUE(c.machine(owner).disk().rename("/data/topics/t", "/elsewhere"));
  c.sim.run_for(10s);
  const auto refused = consume_once(c, asked, topic);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Errc::unavailable) << refused.error().text();
  const std::string id = cat("n", owner);
  const auto reports = c.on(asked, c.admin(asked).move_reports({id}, 2s));
  EXPECT_EQ(reports.at(id).value().partitions_missing, 1u);
}

TEST(UnavailablePartitions, PartitionIsFrozenOrChangesOwner_CountsAsAvailable) {
  Cluster c(1);
  ASSERT_TRUE(start_three(c));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  produce_some(c, topic, 0, 5);
  consume_all(c, 1, topic);
  const int to = owner_of(c, topic) % 3 + 1;
  order_move(c, topic, to);
  for (int after_the_flip = 0, i = 0; after_the_flip < 30; ++i) {
    ASSERT_LT(i, 100'000);
    std::uint32_t unavailable = 0;
    const auto consumed = consume_once(c, i % 3 + 1, topic, &unavailable);
    ASSERT_TRUE(consumed) << consumed.error().text();
    ASSERT_EQ(unavailable, 0u);
    c.sim.run_for(200us);
    if (owner_of(c, topic) == to) ++after_the_flip;
  }
}

}  // namespace
}  // namespace narad::node
