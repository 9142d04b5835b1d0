// The cluster feature level during a rolling upgrade.
#include <gmock/gmock.h>

#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

NodeOptions old_release() {
  NodeOptions options = Running::options();
  options.release = {"0.15.0", kOldestServedLevel};
  return options;
}

class FeatureLevel : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(start_three(c, old_release())); }
  void restart(int node, const NodeOptions& options) {
    c.machine(node).kill(sim::Machine::Kill::process_exit);
    c.sim.run_for(1s);
    boot_member(c, node, options);
    c.sim.run_for(30s);
  }
  std::uint64_t level(int node) { return c.broker(node).view()->feature_level; }
  metastore::Member member(const std::string& id) { return *c.broker(1).view()->members.find(id); }
  Result<> raise(RaftIndex members_version) {
    return c.on(1, c.admin(1).raise_feature_level({kSupportedFeatureLevel, members_version}));
  }

  Cluster c{1};
};

TEST_F(FeatureLevel, NodesAreUpgradedOneByOne_ItRisesAfterTheLastAndSurvivesAPowerCut) {
  for (int node = 1; node <= 3; ++node) {
    EXPECT_EQ(level(1), kOldestServedLevel);
    EXPECT_EQ(member("n3").version, "0.15.0");
    restart(node, Running::options());
  }
  for (int node = 1; node <= 3; ++node) EXPECT_EQ(level(node), kSupportedFeatureLevel);
  EXPECT_EQ(member("n3").version, "dev");

  for (int node = 1; node <= 3; ++node) c.machine(node).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(1s);
  c.machine(1).boot();
  c.sim.run_for(10s);
  c.machine(2).boot();
  c.sim.run_for(30s);
  EXPECT_EQ(level(1), kSupportedFeatureLevel);
}

TEST_F(FeatureLevel, NodeIsDowngradedBeforeTheLastUpgrade_ItStays) {
  restart(1, Running::options());
  restart(2, Running::options());
  restart(1, old_release());
  restart(3, Running::options());
  EXPECT_EQ(level(2), kOldestServedLevel);
  EXPECT_TRUE(c.all_ready());
}

TEST_F(FeatureLevel, MemberIsDead_OnlyAnAdminRaisesItAndTheOldReleaseIsThenRefused) {
  restart(1, Running::options());
  restart(2, Running::options());
  c.machine(3).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(3min);
  ASSERT_EQ(member("n3").status, metastore::MemberStatus::dead);
  EXPECT_EQ(level(1), kOldestServedLevel);

  ASSERT_TRUE(raise(c.broker(1).view()->versions.members));
  EXPECT_EQ(level(1), kSupportedFeatureLevel);
  restart(3, old_release());
  EXPECT_EQ(member("n3").status, metastore::MemberStatus::dead);
  restart(3, Running::options());
  EXPECT_EQ(member("n3").status, metastore::MemberStatus::alive);
  EXPECT_TRUE(c.all_ready());
}

TEST_F(FeatureLevel, MembersChangedSinceTheyWereAsked_TheRaiseIsRefused) {
  const RaftIndex asked = c.broker(1).view()->versions.members;
  restart(3, old_release());
  const auto raised = raise(asked);
  ASSERT_FALSE(raised);
  EXPECT_EQ(raised.error().code(), Errc::conflict);
  EXPECT_EQ(level(1), kOldestServedLevel);
}

TEST_F(FeatureLevel, RaisedBeyondWhatABinarySupports_ANodeThatAppliesItExits) {
  const metastore::RaiseFeatureLevel raise{kSupportedFeatureLevel + 1,
                                           c.broker(1).view()->versions.members};
  auto outcome = std::make_shared<std::optional<Result<>>>();
  c.running(1).tasks.spawn("raise", keep(c.admin(1).raise_feature_level(raise), outcome));
  ASSERT_TRUE(c.sim.run_until(
      [&] { return !c.machine(1).up() || !c.machine(2).up() || !c.machine(3).up(); }, 1min));
  for (int node = 1; node <= 3; ++node) {
    if (c.machine(node).up()) continue;
    EXPECT_THAT(c.machine(node).last_exit()->why, testing::HasSubstr("upgrade this node"));
  }
}

TEST(FeatureLevelAlone, NodeWithoutPeers_StartsAtTheLevelOfItsRelease) {
  Cluster c(1);
  ASSERT_TRUE(start_alone(c));
  EXPECT_EQ(c.broker(1).view()->feature_level, kSupportedFeatureLevel);
}

}  // namespace
}  // namespace narad::node
