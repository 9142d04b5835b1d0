// The start of whole nodes on stores whose feature level is no longer served.
#include <gmock/gmock.h>

#include <algorithm>

#include "internal/testing/nodetest/earlier_cluster_for_test.h"
#include "internal/testing/nodetest/traffic_for_test.h"
#include "pkg/http/client.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class UpgradeWait : public ::testing::Test, public EarlierCluster {
 protected:
  UpgradeWait() : EarlierCluster(kOldestServedLevel - 1) {}
  void stop_all() {
    for (int i = 1; i <= 3; ++i) stop(i);
  }
  void lose_metadata(int i) {
    stop(i);
    for (const std::string& path : machine(i).disk().all_paths()) {
      if (path.find("/metastore/") != std::string::npos && !path.ends_with('/'))
        ASSERT_TRUE(machine(i).disk().remove(path));
    }
  }
  bool has_opened_its_wal(int i) {
    return std::ranges::any_of(machine(i).disk().all_paths(),
                               [](const std::string& path) { return path.ends_with(".wal"); });
  }
  // Asks from the machine of node 3, which must run.
  std::string response_of(Endpoint node, std::string path) {
    using Response = Result<http::ClientResponse>;
    Env& env = machine(3).env();
    http::Client client(env);
    http::ClientRequest request;
    request.target = std::move(path);
    auto out = std::make_shared<std::optional<Response>>();
    earlier(3).tasks.spawn(
        "ask", keep(client.request(std::move(node), request, Deadline::after(env, 5s)), out));
    EXPECT_TRUE(sim.run_until([&] { return out->has_value(); }, 1min));
    return cat(out->value().value().status, " ", out->value().value().body);
  }

  const NodeRelease previous{"0.15.0", kOldestServedLevel};
};

TEST_F(UpgradeWait, AllNodesWereStopped_TheyRaiseTheLevelAndServeTheStoredTopic) {
  stop_all();
  for (int i = 1; i <= 3; ++i) boot_current(i);
  ASSERT_TRUE(await_ready({1, 2, 3}));
  EXPECT_EQ(broker(1).view()->feature_level, kSupportedFeatureLevel);
  const Topic orders = broker(1).view()->topics.find("orders")->topic;
  const std::set<std::string> sent = produce_some(*this, orders, 0, 3);
  EXPECT_EQ(consume_all(*this, 2, orders), sent);
  EXPECT_TRUE(has_opened_its_wal(1));
}

TEST_F(UpgradeWait, AnOlderMemberRuns_TheStartFailsAndLeavesTheLevel) {
  boot_current(1);
  ASSERT_TRUE(sim.run_until([&] { return running(1).outcome.has_value(); }, 1min));
  const Error refusal = running(1).outcome->error();
  EXPECT_EQ(refusal.code(), Errc::invalid_argument);
  EXPECT_THAT(refusal.text(), HasSubstr("beside n2 (version 0.14.0), n3 (version 0.14.0)"));
  EXPECT_FALSE(has_opened_its_wal(1));
  boot_earlier(1, {"0.14.0", kOldestServedLevel - 1});
  sim.run_for(5s);
  EXPECT_EQ(earlier(1).store->view()->feature_level, kOldestServedLevel - 1);
}

TEST_F(UpgradeWait, AMemberIsMissing_TheOthersNeverServeUntilTheyAreToldToGoWithoutIt) {
  stop_all();
  for (const int i : {1, 2}) boot_current(i);
  sim.run_for(5min);
  for (const int i : {1, 2}) {
    EXPECT_FALSE(running(i).outcome || has_opened_its_wal(i));
    EXPECT_THAT(waits_for(i), HasSubstr("its raise waits for n3 ("));
  }
  boot_current(2, {"n3"});
  ASSERT_TRUE(await_ready({1, 2}));
  boot_current(3);
  EXPECT_TRUE(await_ready({3})) << "it has missed the raise";
}

TEST_F(UpgradeWait, AMemberHasLostItsMetadata_TheOthersRaiseTheLevelAndItJoins) {
  stop_all();
  lose_metadata(3);
  for (int i = 1; i <= 3; ++i) boot_current(i, {"n3"});
  EXPECT_TRUE(await_ready({1, 2, 3}));
}

TEST_F(UpgradeWait, AMemberHasLostItsMetadata_AnOlderMemberIsStillRefused) {
  lose_metadata(3);
  boot_current(3);
  sim.run_for(5s);
  boot_current(1);
  ASSERT_TRUE(sim.run_until([&] { return running(1).outcome.has_value(); }, 1min));
  EXPECT_THAT(running(1).outcome->error().text(), HasSubstr("beside n2 (version 0.14.0)"));
}

TEST_F(UpgradeWait, NodeIsCutOffFromTheLeader_ItNamesItAndStartsWhenTheLinkHeals) {
  stop_all();
  for (const int i : {1, 2}) boot_current(i, {"n3"});
  ASSERT_TRUE(await_ready({1, 2}));
  sim.run_for(10s);
  const int leader = running(1).node.metastore().leader().node.back() - '0';
  const sim::NodeId from = machine(leader).id(), to = machine(3).id();
  net.block(from, to);
  net.block(to, from);
  boot_current(3);
  sim.run_for(20s);
  EXPECT_THAT(waits_for(3), HasSubstr(cat("It cannot reach n", leader, " (")));
  net.unblock(from, to);
  net.unblock(to, from);
  EXPECT_TRUE(await_ready({3}));
}

TEST_F(UpgradeWait, MostVotersAreLeftOut_TheNodeNamesQuorumRecovery) {
  stop_all();
  boot_current(1, {"n2", "n3"});
  sim.run_for(2min);
  EXPECT_FALSE(running(1).outcome);
  EXPECT_THAT(waits_for(1), HasSubstr("narad recover quorum"));
}

TEST_F(UpgradeWait, NodeHasMissedTheRaise_AnotherMemberWithAnOldBinaryDoesNotStopIt) {
  stop_all();
  for (const int i : {1, 2}) boot_current(i, {"n3"});
  ASSERT_TRUE(await_ready({1, 2}));
  boot_earlier(2, {"0.14.0", kOldestServedLevel - 1});
  boot_current(3);
  EXPECT_TRUE(await_ready({3}));
}

TEST_F(UpgradeWait, MemberWasRemovedWhileItWasAway_ItLearnsThatAndExits) {
  stop_all();
  for (const int i : {1, 2}) boot_current(i, {"n3"});
  ASSERT_TRUE(await_ready({1, 2}));
  machines.push_back(std::make_unique<sim::Machine>(sim, net, 3, "n4"));
  machine(4).boot([](Env& env) { return std::make_shared<Running>(env, cluster_config("n4", 4)); });
  sim.run_for(1min);
  ASSERT_TRUE(on(1, admin(1).decommission("n3", true)).value().accepted);
  ASSERT_TRUE(sim.run_until([&] { return broker(1).view()->tombstones.contains("n3"); }, 5min));
  boot_current(3);
  ASSERT_TRUE(sim.run_until([&] { return !machine(3).up(); }, 1min));
  EXPECT_EQ(machine(3).last_exit()->code, kExitRemoved);
}

TEST_F(UpgradeWait, ThePreviousReleaseServesBelowItsLevel_TheNodeRaisesItOnlyThatFar) {
  stop_all();
  for (const int i : {2, 3}) boot_earlier(i, previous);
  boot_current(1);
  ASSERT_TRUE(sim.run_until([&] { return running(1).outcome.has_value(); }, 1min));
  EXPECT_TRUE(*running(1).outcome);
  EXPECT_EQ(earlier(2).store->view()->feature_level, kOldestServedLevel);
}

TEST_F(UpgradeWait, ItCannotRaiseTheLevel_ItLeavesTheLeadershipToAPeerThatServes) {
  stop(3);
  int elections_won = 0;
  for (int round = 0; round < 10; ++round) {
    stop(2);
    boot_current(1);
    sim.run_for(5s);
    boot_earlier(2, previous);
    elections_won += sim.run_until([&] { return earlier(2).store->leader().node == "n1"; }, 5s);
    sim.run_for(3s);
    EXPECT_EQ(earlier(2).store->leader().node, "n2");
  }
  EXPECT_GT(elections_won, 0);
}

TEST_F(UpgradeWait, NodeIsStopped_ItsStartEndsAsCancelled) {
  stop_all();
  boot_current(1);
  sim.run_for(10s);
  running(1).tasks.spawn("stop", running(1).node.stop());
  ASSERT_TRUE(sim.run_until([&] { return running(1).outcome.has_value(); }, 10s));
  EXPECT_EQ(running(1).outcome->error().code(), Errc::cancelled);
}

TEST_F(UpgradeWait, ClientsAndProbes_GetTheReasonAndLaterTheApi) {
  stop_all();
  boot_earlier(3, previous);
  NodeOptions options;
  bool has_announced = false;
  options.on_waiting = [&] { has_announced = true; };
  boot_current(1, {}, options);
  sim.run_for(10s);
  EXPECT_TRUE(has_announced);
  const Endpoint api{"n1", 7942};
  EXPECT_THAT(response_of(api, "/healthz"), ::testing::StartsWith("200"));
  EXPECT_THAT(response_of(api, "/readyz"),
              ::testing::ContainsRegex(R"(^503 .*"waiting_for":\["upgrade: .* waits for n2 )"));
  EXPECT_THAT(response_of(api, "/v1/topics"), ::testing::StartsWith("503"));
  boot_earlier(2, previous);
  sim.run_for(10s);
  EXPECT_THAT(response_of(api, "/readyz"), ::testing::Not(HasSubstr("upgrade: ")));
}

// Returns false if the node was ready before it made that many calls.
bool cut_during_the_upgrade(int victim, std::uint64_t call) {
  EarlierCluster c(kBaseFeatureLevel, call);
  for (int i = 1; i <= 3; ++i) c.stop(i);
  for (int i = 1; i <= 3; ++i) c.boot_current(i);
  bool was_cut = false;
  c.machine(victim).set_on_down([&](sim::Machine::Kill) {
    was_cut = true;
    c.machine(victim).boot_after(1s);
  });
  c.machine(victim).kill_at_disk_call(call);
  const bool is_ready = c.await_ready({1, 2, 3});
  c.machine(victim).set_on_down({});
  EXPECT_TRUE(is_ready) << "n" << victim << " cut at call " << call;
  if (!is_ready) return false;
  EXPECT_TRUE(c.broker(victim).view()->topics.contains("orders")) << call;
  EXPECT_EQ(c.broker(victim).view()->feature_level, kSupportedFeatureLevel) << call;
  return was_cut;
}

TEST(UpgradeWaitCrashes, CutAtAnyDiskCall_EndsInAnUpgradedCluster) {
  std::uint64_t call = 1;
  while (cut_during_the_upgrade(static_cast<int>(call % 3) + 1, call)) ++call;
  EXPECT_GT(call, 30U);
}

}  // namespace
}  // namespace narad::node
