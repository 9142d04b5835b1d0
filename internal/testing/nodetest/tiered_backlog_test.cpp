// The backlog and the statistics of a partition whose oldest records are only in the object store.
#include <gmock/gmock.h>

#include "internal/messages/backlog/backlog_tracker.h"
#include "internal/testing/nodetest/four_nodes_for_test.h"
#include "pkg/objstore/sim/server.h"

namespace narad::node {
namespace {

// Node 2 owns the partition. It gets 40 messages, and five minutes later 40 more.
class TieredBacklog : public FourNodes {
 protected:
  TieredBacklog() { objstore::sim::serve_on(s3, bucket); }
  ~TieredBacklog() override { s3.kill(sim::Machine::Kill::process_exit); }

  void configure(int, Config& config) override {
    const objstore::Settings settings = bucket.settings("s3");
    config.tiering.store = settings.store;
    config.tiering.endpoint = settings.endpoint;
    config.tiering.access_key_id = settings.access_key_id;
    config.tiering.secret_access_key = settings.secret_access_key;
    config.tiering.roll_after = 10s;
    config.timing.tiering_pulse = 1s;
  }
  void SetUp() override {
    FourNodes::SetUp();
    metastore::TopicSpec spec = topic_spec("t", 1);
    spec.local_retention_ms = 1000;
    topic = on(1, broker(1).create_topic(spec)).value();
    ASSERT_TRUE(on(1, running(1).node.metastore().propose(
                          metastore::SetPins{topic.name, topic.incarnation, {0}, true})));
    ASSERT_TRUE(move_to(*this, topic, 2));
    first_commit_s = machine(2).env().clock.wall_millis().value() / 1000;
    produce();
    sim.run_for(5min);
    produce();
    sim.run_for(20s);
    ASSERT_EQ(row().remote.end, Offset(80));
    ASSERT_THAT(segments_in(machine(2), "/topics/t/"), ::testing::SizeIs(1));
  }
  void produce() {
    for (int i = 0; i < 40; ++i)
      ASSERT_TRUE(
          on(1, broker(1).produce(message_for(topic, id.partition, std::string(200, 'x')))));
  }
  void await_closing() {
    ASSERT_TRUE(sim.run_until([&] { return !is_open(); }, 3min));
    sim.run_for(1s);  // for its last writes
  }
  static Task<bool> refresh(backlog::BacklogTracker& tracker) {
    co_await tracker.refresh();
    co_return true;
  }
  // A node without HTTP refreshes no tracker of its own.
  backlog::BacklogTracker new_tracker() {
    Node& owner = running(2).node;
    return {machine(2).env(), owner.metastore(), owner.partitions()};
  }
  backlog::PartitionBacklog backlog_in(backlog::BacklogTracker& tracker) {
    on(2, refresh(tracker));
    return tracker.find(id, row()).value();
  }
  // Asks a node that is not the owner.
  broker::PartitionStat stat() { return on(1, broker(1).partition_stats("t", {})).value().at(0); }
  std::int64_t age_error_s(const backlog::PartitionBacklog& found) {
    const std::int64_t age_s = machine(2).env().clock.wall_millis().value() / 1000 - first_commit_s;
    return std::abs(static_cast<std::int64_t>(found.oldest_age_ms / 1000) - age_s);
  }
  double fetched_bytes() {
    return running(2).node.metrics().counter("narad_tiering_fetched_bytes_total").value();
  }
  bool is_open() { return running(2).node.partitions().find_open(id) != nullptr; }

  std::int64_t first_commit_s = 0;
  objstore::sim::Bucket bucket;
  sim::Machine s3{sim, net, 9, "s3"};
};

TEST_F(TieredBacklog, ClosedOrOpen_CountsAndDatesRemoteRecordsWithoutFetchingThem) {
  await_closing();
  for (const bool open : {false, true}) {
    if (open) stat();
    backlog::BacklogTracker tracker = new_tracker();
    const backlog::PartitionBacklog found = backlog_in(tracker);
    ASSERT_EQ(is_open(), open);
    EXPECT_EQ(found.figures.backlog, 80u) << open;
    EXPECT_LE(age_error_s(found), 2) << open;
  }
  EXPECT_EQ(fetched_bytes(), 0);
}

TEST_F(TieredBacklog, RemoteRecordsOfAClosedPartitionExpire_CountAsDropped) {
  await_closing();
  backlog::BacklogTracker tracker = new_tracker();
  ASSERT_EQ(backlog_in(tracker).figures.dropped, 0u);
  metastore::TopicPatch patch;
  patch.retention_ms = 300'000;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  ASSERT_TRUE(sim.run_until([&] { return row().remote.start == Offset(40); }, 2min));
  sim.run_for(1s);
  const backlog::PartitionBacklog found = backlog_in(tracker);
  ASSERT_FALSE(is_open());
  EXPECT_EQ(found.figures.dropped, 40u);
  EXPECT_LT(found.oldest_age_ms, 300'000u);
}

TEST_F(TieredBacklog, NeitherTheListNorTheStoreCanBeRead_TheAgeIsALowerBound) {
  const std::string directory = running(2).node.partitions().find_open(id)->directory;
  ASSERT_TRUE(machine(2).env().fs.remove(join_path(directory, "remote.list")));
  s3.kill(sim::Machine::Kill::process_exit);
  machine(2).kill(sim::Machine::Kill::process_exit);
  start(2);
  ASSERT_TRUE(sim.run_until([&] { return ready(2); }, 1min));
  sim.run_for(40s);
  stat();
  backlog::BacklogTracker tracker = new_tracker();
  const backlog::PartitionBacklog found = backlog_in(tracker);
  EXPECT_EQ(found.figures.backlog, 80u);
  EXPECT_THAT(found.oldest_age_ms,
              ::testing::AllOf(::testing::Ge(30'000u), ::testing::Lt(300'000u)));
}

TEST_F(TieredBacklog, Stats_DescribeTheOldestRemoteSegmentAndTheUploadLag) {
  EXPECT_EQ(stat().oldest_offset, Offset(0));
  EXPECT_LE(std::abs(stat().oldest_segment_at_s - first_commit_s), 2);
  EXPECT_LT(stat().size_bytes, row().remote.bytes);
  EXPECT_EQ(stat().upload_lag_bytes, 0u);
  s3.kill(sim::Machine::Kill::process_exit);
  produce();
  sim.run_for(30s);
  EXPECT_GT(stat().upload_lag_bytes, 4096u);
  EXPECT_GT(stat().upload_lag_ms, 25'000u);
}

}  // namespace
}  // namespace narad::node
