// The storage loops and the operators' commands, on whole nodes with a replicated topic.
#include <gmock/gmock.h>

#include "internal/cluster/metastore/move_requests.h"
#include "internal/operations/admin/reset.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class GuardedReplicas : public testing::Test, public Cluster {
 protected:
  static constexpr const char* kDirectory = "/data/topics/t/p00000";

  GuardedReplicas() : Cluster(3) {}

  void SetUp() override {
    ASSERT_TRUE(start_three(*this));
    metastore::TopicSpec spec = topic_spec("t", 1);
    spec.replication_factor = 3;
    topic = on(1, broker(1).create_topic(spec)).value();
    produce_some(*this, topic, 0, 5);
    owner = owner_of(*this, topic);
    follower = owner == 2 ? 3 : 2;
    sim.run_for(5s);
  }
  std::optional<Bytes> log_on(int node) {
    auto bytes =
        machine(node).disk().seen_bytes(join_path(kDirectory, seglog::segment_name(Offset(0))));
    if (bytes) bytes->resize(as_chars(*bytes).find_last_not_of('\0') + 1);  // without its padding
    return bytes;
  }
  void cut_power(std::initializer_list<int> nodes, const std::function<void()>& meanwhile,
                 Nanos afterwards = 20s) {
    sim.run_for(7s);
    for (const int i : nodes) machine(i).kill(sim::Machine::Kill::power_cut);
    meanwhile();
    for (const int i : nodes) machine(i).boot();
    sim.run_for(afterwards);
  }

  const TopicPartition id{"t", PartitionId(0)};
  Topic topic;
  int owner = 0, follower = 0;
};

TEST_F(GuardedReplicas, Follower_IsNeitherSweptNorListedAsAnUnservedCopy) {
  sim.run_for(10min);
  ASSERT_TRUE(log_on(follower));
  EXPECT_EQ(log_on(follower), log_on(owner));
  const auto copies =
      on(follower, admin::list_unserved_copies(machine(follower).env(),
                                               running(follower).node.partitions().data(),
                                               broker(follower).view()));
  EXPECT_TRUE(copies.value().copies.empty());
}

TEST_F(GuardedReplicas, FollowersFilesVanish_ItGetsThemAgain) {
  ASSERT_TRUE(machine(follower).disk().rename(kDirectory, "/elsewhere"));
  sim.run_for(5s);
  EXPECT_EQ(machine(follower).log().count(
                "the files of a follower are missing; they will be copied again"),
            1u);
  produce_some(*this, topic, 0, 1);
  sim.run_for(10s);
  EXPECT_EQ(log_on(follower), log_on(owner));
}

TEST_F(GuardedReplicas,
       IdleFollowersTopicDirectoryIsDamaged_NoOtherNodeIsSafeToStopUntilItsRepair) {
  const std::string file = "/data/topics/t/topic.incarnation";
  sim::SimFs& disk = machine(follower).disk();
  const Bytes sound = disk.seen_bytes(file).value();
  const auto reasons = [&](int node) {
    const auto verdict = on(owner, admin(owner).safe_to_stop(cat("n", node)));
    std::string all;
    for (const auto& reason : verdict.value().reasons) all += reason.detail;
    return all;
  };
  const auto damage = [&] { ASSERT_TRUE(replace_file(disk, file, as_bytes("garbage"))); };
  cut_power({follower}, damage, 1500ms);
  EXPECT_THAT(reasons(owner), HasSubstr("damaged topic directory"));
  sim.run_for(20s);  // the owner has now called the follower, and dropped it
  EXPECT_THAT(broker(follower).readiness().waiting_for,
              testing::Contains(testing::AllOf(HasSubstr("damaged topic: " + file),
                                               HasSubstr(to_hex16(topic.incarnation.value())))));
  EXPECT_THAT(reasons(owner), HasSubstr("fewer working replicas in sync"));
  EXPECT_EQ(reasons(follower), "");

  ASSERT_TRUE(replace_file(disk, file, sound));
  sim.run_for(4s);
  EXPECT_FALSE(has_trouble(*this, follower, "damaged topic"));
  EXPECT_EQ(reasons(owner), "");
}

TEST_F(GuardedReplicas, IdleOwnersFilesVanish_AFollowerTakesOverAndRefillsIt) {
  ASSERT_TRUE(machine(owner).disk().rename(kDirectory, "/elsewhere"));
  sim.run_for(30s);
  EXPECT_NE(owner_of(*this, topic), owner);
  EXPECT_EQ(log_on(owner), log_on(follower));
  EXPECT_FALSE(has_trouble(*this, owner, "data_missing"));
  EXPECT_EQ(consume_all(*this, 1, topic).size(), 5u);
}

TEST_F(GuardedReplicas, PowerCuts_AreNotTakenForARestore) {
  for (const int i : {owner, follower}) {
    produce_some(*this, topic, 0, 3);
    cut_power({i}, [] {});
    EXPECT_FALSE(has_trouble(*this, i, "restored"));
  }
}

TEST_F(GuardedReplicas, FollowerInSyncIsRolledBack_ItReportsTheLossAndNothingIsLost) {
  const auto snapshot = machine(follower).disk().clone();
  produce_some(*this, topic, 0, 8);  // three of the payloads are new
  // Without a quorum, nobody can drop the follower while it is down.
  cut_power({follower, 5 - follower}, [&] {
    const auto files = snapshot->list(kDirectory);
    for (const std::string& file : files.value()) {
      const std::string path = join_path(kDirectory, file);
      ASSERT_TRUE(replace_file(machine(follower).disk(), path, snapshot->seen_bytes(path).value()));
    }
  });
  EXPECT_THAT(broker(follower).readiness().waiting_for,
              testing::Contains(HasSubstr("offsets 5 to 12 of t/0")));
  EXPECT_EQ(machine(follower).log().count("a partition has lost committed records"), 0u);
  EXPECT_EQ(consume_all(*this, 1, topic).size(), 8u);
}

}  // namespace
}  // namespace narad::node
