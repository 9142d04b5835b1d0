// Compares the three replicas of a partition on whole nodes, as `narad cluster verify` does.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>

#include "internal/operations/interface/replicas.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

Task<bool> append_records(storage::Partitions& partitions, Topic topic, int& appended, int count) {
  const TopicPartition id{topic.name, PartitionId(0)};
  const auto pin = co_await partitions.open(id, topic.incarnation, storage::OpenFor::commit);
  for (; pin && count > 0; --count) {
    CommitBatch batch{topic.incarnation, RaftIndex(0), OriginId(77), false, {}};
    batch.records.push_back({Sequence(static_cast<std::uint64_t>(++appended)),
                             message_for(topic, id.partition, std::string(500, '.'))});
    if (!co_await pin.value()->log->commit(std::move(batch))) break;
  }
  co_return count == 0;
}

class VerifiedReplicas : public ::testing::Test, public Cluster {
 protected:
  VerifiedReplicas() : Cluster(36) {}

  void SetUp() override {
    ASSERT_TRUE(start_three(*this, with_small_segments()));
    metastore::TopicSpec spec = topic_spec("orders", 1);
    spec.replication_factor = 3;
    topic = on(1, broker(1).create_topic(spec)).value();
    sim.run_for(1s);
    owner = broker(1).view()->assignment(id.topic, id.partition)->owner_node.back() - '0';
    follower = owner % 3 + 1;
    other = follower % 3 + 1;
    ASSERT_TRUE(on(owner, append(30)));
  }

  using Files = std::map<std::string, std::optional<Bytes>>;
  Files files_of(int node) {
    Files files;
    for (const std::string& path : machine(node).disk().all_paths()) {
      if (path.find("/orders/") != std::string::npos)
        files[path] = machine(node).disk().seen_bytes(path);
    }
    return files;
  }
  Task<bool> append(int count) {
    return append_records(running(owner).node.partitions(), topic, appended, count);
  }
  wire::ReplicaComparison compare() {
    return on(other, running(other).node.replicas().compare(id, "")).value();
  }

  const TopicPartition id{"orders", PartitionId(0)};
  Topic topic;
  int owner = 0, follower = 0, other = 0, appended = 0;
};

Task<void> append_until_done(Task<bool> appending, bool& done) {
  EXPECT_TRUE(co_await std::move(appending));
  done = true;
}

TEST_F(VerifiedReplicas, WhileRecordsAreAppended_TheReplicasAreEqual) {
  bool done = false;
  running(owner).tasks.spawn("append", append_until_done(append(200), done));
  int rounds = 0;
  for (std::uint64_t bytes = 0; !done; ++rounds) {
    const wire::ReplicaComparison found = compare();
    ASSERT_TRUE(found.differences.empty() && found.unchecked.empty() && found.skipped.empty());
    ASSERT_GE(found.bytes, bytes);
    bytes = found.bytes;
  }
  EXPECT_GT(rounds, 1);
  EXPECT_GT(compare().bytes, 0u);
}

TEST_F(VerifiedReplicas, ByteFlippedBelowAFollowersCache_IsReportedAndRepaired) {
  std::string path;
  for (const std::string& file : machine(follower).disk().all_paths()) {
    if (path.empty() && file.find("/orders/") != std::string::npos && file.ends_with(".log"))
      path = file;
  }
  ASSERT_TRUE(machine(follower).disk().corrupt_below_cache(path, 1000, std::byte{1}));
  const wire::ReplicaComparison found = compare();
  ASSERT_EQ(found.differences.size(), 1u);
  EXPECT_EQ(found.differences[0].kind, wire::ReplicaDifference::Kind::damaged);
  EXPECT_EQ(found.differences[0].nodes, std::vector{cat('n', follower)});
  EXPECT_EQ(found.differences[0].segment, Offset(0));
  sim.run_for(2s);
  EXPECT_TRUE(compare().differences.empty());
}

// The temporary files stand for writes that are in progress.
TEST_F(VerifiedReplicas, ComparisonAndScrub_ChangeNoFileOfAReplica) {
  sim.run_for(1min);  // until the padding is gone
  std::map<int, Files> before;
  for (const int node : {owner, follower, other}) {
    const std::string directory = running(node).node.partitions().find_replica(id)->directory;
    for (const char* name : {"consumer.offset.tmp", "consumer.acks.tmp", "consumer.deliveries.tmp"})
      ASSERT_TRUE(replace_file(machine(node).disk(), join_path(directory, name), {}));
    before[node] = files_of(node);
  }
  EXPECT_TRUE(compare().differences.empty());
  for (const auto& [node, files] : before) EXPECT_TRUE(files_of(node) == files) << "compared";
  sim.run_for(2min);
  for (const auto& [node, files] : before) EXPECT_TRUE(files_of(node) == files) << "scrubbed";
}

TEST_F(VerifiedReplicas, ReplicasThatWereClosedAsIdle_AreComparedAndStayUnchanged) {
  const std::uint64_t bytes = compare().bytes;
  const auto all_closed = [this] {
    return std::ranges::none_of(std::array{1, 2, 3}, [this](int node) {
      return running(node).node.partitions().find_replica(id) != nullptr;
    });
  };
  ASSERT_TRUE(sim.run_until(all_closed, 2h));
  sim.run_for(5s);
  const std::array before{files_of(1), files_of(2), files_of(3)};
  const wire::ReplicaComparison found = compare();
  EXPECT_TRUE(found.differences.empty() && found.unchecked.empty());
  EXPECT_EQ(found.bytes, bytes);
  EXPECT_TRUE(all_closed());
  EXPECT_TRUE(before == (std::array{files_of(1), files_of(2), files_of(3)}));
}

TEST_F(VerifiedReplicas, DeadFollower_IsReportedButIsNoDifference) {
  machine(follower).kill(sim::Machine::Kill::process_exit);
  wire::ReplicaComparison found = compare();
  EXPECT_TRUE(found.differences.empty());
  EXPECT_EQ(found.unchecked.size() + found.skipped.size(), 1u);
  EXPECT_GT(found.bytes, 0u);

  ASSERT_TRUE(on(owner, append(1)));
  found = compare();
  EXPECT_TRUE(found.differences.empty() && found.unchecked.empty());
  EXPECT_EQ(found.skipped[cat('n', follower)], "it is out of sync");
}

}  // namespace
}  // namespace narad::node
