// Nodes whose node.json does not list a disk that they are started with.
#include <gmock/gmock.h>

#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

// Three members with two disks each, and a topic with a used partition on every disk.
class ForgottenDisk : public testing::Test {
 protected:
  void SetUp() override {
    for (int i = 1; i <= 3; ++i) boot(i, {"/second"});
    ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 1min));
    c.sim.run_for(10s);
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 6))).value();
    for (std::uint32_t p = 0; p < 6; ++p) {
      const auto payloads = produce_some(c, topic, p, 3);
      if (!c.machine(3).disk().stat(cat("/data/topics/t/p0000", p))) {
        intact.insert(payloads.begin(), payloads.end());
      }
    }
    ASSERT_EQ(intact.size(), 15u);
    c.machine(3).kill(sim::Machine::Kill::process_exit);
  }
  void boot(int i, std::vector<std::string> more_dirs) {
    Config config = cluster_config(cat("n", i), 3);
    config.storage.data_dirs = std::move(more_dirs);
    c.machine(i).boot([config](Env& env) { return std::make_shared<Running>(env, config); });
  }
  bool restart(std::vector<std::string> more_dirs) {
    if (c.machine(3).up()) c.machine(3).kill(sim::Machine::Kill::process_exit);
    boot(3, std::move(more_dirs));
    return c.sim.run_until([&] { return c.running(3).outcome && c.broker(3).readiness().ready; },
                           2min);
  }
  sim::SimFs& fs() { return c.machine(3).disk(); }

  Cluster c{1};
  Topic topic;
  std::set<std::string> intact;  // the payloads that are not on the first disk of node 3
};

TEST_F(ForgottenDisk, FirstDiskIsLost_TheSecondIsServedWithoutAnOperator) {
  ASSERT_TRUE(remove_tree(fs(), "/data"));
  ASSERT_TRUE(restart({"/second"}));
  EXPECT_FALSE(has_trouble(c, 3, "disk: "));
  EXPECT_TRUE(has_trouble(c, 3, "data_missing: the files of partition t/")) << "not partitions";
  c.sim.run_for(20s);
  EXPECT_EQ(c.running(3).node.metrics().gauge("narad_disks_missing").value(), 0);
  EXPECT_EQ(c.broker(1).view()->members.find("n3")->disks.size(), 2u);
  EXPECT_EQ(consume_all(c, 1, topic), intact);
  ASSERT_TRUE(restart({}));
  EXPECT_TRUE(has_trouble(c, 3, "disk: ")) << "it is expected again";
}

TEST_F(ForgottenDisk, SecondDiskIsMountedOneStartLater_ItIsServed) {
  ASSERT_TRUE(remove_tree(fs(), "/data"));
  ASSERT_TRUE(restart({}));
  ASSERT_TRUE(restart({"/second"}));
  c.sim.run_for(10s);
  EXPECT_EQ(consume_all(c, 1, topic), intact);
}

TEST_F(ForgottenDisk, DiskHoldsAnUnknownTopic_ItIsQuarantinedBeforeTheNodeIsReady) {
  ASSERT_TRUE(remove_tree(fs(), "/data"));
  ASSERT_TRUE(make_directories(fs(), "/second/topics/unknown/p00000"));
  ASSERT_TRUE(restart({"/second"}));
  EXPECT_TRUE(fs().stat("/second/.quarantine/unknown@unknown/p00000"));
}

TEST_F(ForgottenDisk, DiskOfAnotherMember_IsLeftAlone) {
  const Bytes id = c.machine(2).disk().seen_bytes("/second/disk.id").value();
  ASSERT_TRUE(make_directories(fs(), "/foreign/topics/unknown"));
  ASSERT_TRUE(replace_file(fs(), "/foreign/disk.id", id));
  ASSERT_TRUE(restart({"/second", "/foreign"}));
  c.sim.run_for(30s);
  EXPECT_TRUE(has_trouble(c, 3, "disk: disk.id in /foreign"));
  EXPECT_THAT(fs().list("/foreign").value(), testing::ElementsAre("disk.id", "topics"));
  EXPECT_TRUE(fs().stat("/foreign/topics/unknown"));
}

TEST(ForgottenDiskOfALoneNode, NodeJsonIsOlderThanTheDisk_ItIsServed) {
  Cluster c(1);
  ASSERT_TRUE(start_alone(c));
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  const Bytes old = c.machine(1).disk().seen_bytes("/data/node.json").value();
  Config config = lone_config();
  config.storage.data_dirs = {"/second"};
  ASSERT_TRUE(start_alone(c, config));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 2))).value();
  auto payloads = produce_some(c, topic, 0, 3);
  payloads.merge(produce_some(c, topic, 1, 3));
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(replace_file(c.machine(1).disk(), "/data/node.json", old));
  ASSERT_TRUE(start_alone(c, config));
  EXPECT_EQ(consume_all(c, 1, topic), payloads);
}

}  // namespace
}  // namespace narad::node
