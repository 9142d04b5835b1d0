// Upgrades from the binary that NARAD_OLD_BINARY names. `./dev long upgrade` builds each release,
// and runs RollingUpgrade for the previous one and StoppedUpgrade for the older ones.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <cstdlib>
#include <thread>

#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/moves_for_test.h"
#include "cmd/narad/e2e/replicas.h"
#include "internal/core/model/feature_level.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::string old_binary() {
  const char* path = std::getenv("NARAD_OLD_BINARY");
  return path == nullptr ? "" : path;
}

class Upgrade : public ::testing::Test {
 protected:
  static ClusterOptions options() {
    ClusterOptions o;
    o.binary = old_binary();
    o.env["NARAD_TIMING_DEAD_AFTER"] = "8s";
    o.env["NARAD_TIMING_HEARTBEAT"] = "1s";
    // A node needs it for the way back. Older releases ignore the variable, or refuse the value.
    if (run({o.binary, "version"}).out.starts_with("narad 0.15."))
      o.env["NARAD_DEFAULTS"] = "0.15.0";
    return o;
  }
  void SetUp() override {
    ASSERT_NE(old_binary(), "") << "NARAD_OLD_BINARY is not set: run ./dev long upgrade";
    ASSERT_TRUE(cluster.start()) << cluster.why();
    ASSERT_NO_FATAL_FAILURE(cluster.create_topic("orders", 6));
    ASSERT_TRUE(soon([&] { return has_newest_level_or_none(); }, 60s, 100ms));
  }
  void restart(std::size_t i, const std::string& binary) {
    Broker& node = cluster.node(i);
    if (node.child().running()) ASSERT_TRUE(node.terminate(30s));
    node.set_binary(binary);
    ASSERT_TRUE(node.start()) << node.why();
  }
  // As node 0 has it, which is upgraded first. 0 if it does not answer.
  std::int64_t level() {
    const auto answer = cluster.node(0).client().get("/v1/cluster/features");
    if (!answer || answer->status != 200) return 0;
    return json::parse(answer->body).at("feature_level").as_int64();
  }
  bool has_newest_level_or_none() {
    const auto answer = cluster.node(0).client().get("/v1/cluster/features");
    if (!answer || answer->status != 200) return answer && answer->status == 404;
    const json::value features = json::parse(answer->body);
    return features.at("feature_level") == features.at("supported_feature_level");
  }
  bool is_upgraded() { return std::cmp_equal(level(), kSupportedFeatureLevel); }
  // Moves a partition from one node to another, and waits until the old copy is deleted.
  void move(std::size_t from, std::size_t to) {
    SCOPED_TRACE(cat("from n", from, " to n", to));
    std::int64_t partition = -1;
    const auto ordered = [&] {
      for (const auto& [p, owner] : owners(cluster, 0)) {
        if (owner == Cluster::id(from)) partition = p;
      }
      const json::object order{
          {"topic", "orders"}, {"partition", partition}, {"to", Cluster::id(to)}};
      const auto answer =
          cluster.node(from).client().post("/v1/cluster/moves", json::serialize(order));
      return answer && answer->status / 100 == 2;
    };
    ASSERT_TRUE(soon(ordered, 60s, 200ms)) << describe(cluster, 0);
    const auto moved = [&] {
      return owners(cluster, 0)[partition] == Cluster::id(to) &&
             holders(cluster, {Cluster::id(from)})[partition].empty();
    };
    ASSERT_TRUE(soon(moved, 180s, 200ms)) << describe(cluster, 0);
    EXPECT_EQ(cluster.node(from).log().find("stale copy quarantined"), std::string::npos);
  }
  void expect_old_binary_to_refuse(std::size_t i) {
    Broker& node = cluster.node(i);
    ASSERT_TRUE(node.terminate(30s));
    node.set_binary(old_binary());
    ASSERT_FALSE(node.start());
    EXPECT_THAT(node.why(), ::testing::AnyOf(HasSubstr("Start the release that wrote it"),
                                             HasSubstr("upgrade this node")));
    ASSERT_NO_FATAL_FAILURE(restart(i, narad_binary()));
  }

  Cluster cluster{options()};
};

using RollingUpgrade = Upgrade;

class StoppedUpgrade : public Upgrade {
 protected:
  // Produces through every running node.
  void produce(int count) {
    for (int i = 0; i < count; ++i) {
      const std::string payload = cat("m", sent.size());
      const auto answer =
          cluster.node(sent.size() % 3).client().post("/v1/topics/orders/produce", payload);
      ASSERT_TRUE(answer && answer->status == 202);
      sent.insert(payload);
    }
  }
  void launch(std::size_t i, const std::string& binary) {
    cluster.node(i).set_binary(binary);
    cluster.node(i).launch();
  }
  bool waits_for(std::size_t i, const std::string& text) {
    return soon(
        [&] { return waiting_for(cluster.node(i).port()).find(text) != std::string::npos; });
  }
  void expect_everything() { EXPECT_THAT(consume_all(cluster, "orders", sent, 120s), IsEmpty()); }

  std::set<std::string> sent;
};

TEST_F(RollingUpgrade, NodeByNodeUnderLoadWithMovesAndThenThreeCopies_LosesNothing) {
  Producers load(cluster, "orders");
  load.hold_to(600);
  Consumers consumers(cluster, "orders");
  for (std::size_t i = 0; i < 2; ++i) {
    ASSERT_TRUE(accepted_more(load, 1000));
    ASSERT_NO_FATAL_FAILURE(restart(i, narad_binary()));
    ASSERT_NO_FATAL_FAILURE(move(2, i));
    ASSERT_NO_FATAL_FAILURE(move(i, 2));
    EXPECT_EQ(level(), kOldestServedLevel);
  }
  const auto refused = cluster.node(0).client().post("/v1/cluster/features/raise");
  EXPECT_EQ(refused->status, 409);
  EXPECT_THAT(refused->body, HasSubstr("n2 (version 0."));
  // Until the level rises, the cluster can go back to the old release.
  for (const std::string& binary : {old_binary(), narad_binary()}) {
    for (std::size_t i = 0; i < 2; ++i) {
      ASSERT_NO_FATAL_FAILURE(restart(i, binary));
      ASSERT_TRUE(accepted_more(load, 1000));
    }
  }

  ASSERT_NO_FATAL_FAILURE(restart(2, narad_binary()));
  ASSERT_TRUE(soon([&] { return is_upgraded(); }, 60s, 100ms));
  ASSERT_NO_FATAL_FAILURE(move(0, 2));
  ASSERT_NO_FATAL_FAILURE(expect_old_binary_to_refuse(2));
  ASSERT_TRUE(accepted_more(load, 1000));

  const auto edited =
      cluster.node(0).client().request("PATCH", "/v1/topics/orders", R"({"replication_factor":3})");
  ASSERT_EQ(edited->status, 200) << edited->body;
  ASSERT_TRUE(soon([&] { return can_lose_a_node(cluster, "orders"); }, 120s, 100ms))
      << describe(cluster, 0);
  ASSERT_TRUE(accepted_more(load, 1000));
  load.stop();
  consumers.stop();
  cluster.node(1).kill9();

  std::set<std::string> waiting = load.accepted_payloads();
  for (const auto& node : consumers.by_node()) {
    for (const std::string& payload : node.payloads) waiting.erase(payload);
  }
  const auto lost = consume_all(cluster, "orders", std::move(waiting), 120s);
  std::printf("%zu messages accepted, %zu lost\n", load.accepted(), lost.size());
  EXPECT_TRUE(lost.empty());
}

TEST_F(RollingUpgrade, LevelIsRaisedPastADeadMember_ItsOldBinaryIsRefusedUntilItIsUpgraded) {
  for (std::size_t i = 0; i < 2; ++i) ASSERT_NO_FATAL_FAILURE(restart(i, narad_binary()));
  cluster.node(2).kill9();
  const auto raised = [&] {
    const auto answer = cluster.node(0).client().post("/v1/cluster/features/raise?skip_dead=true");
    return answer && answer->status == 200;
  };
  ASSERT_TRUE(soon(raised, 120s, 500ms));
  cluster.node(0).create_topic("later", 1);

  cluster.node(2).launch();
  EXPECT_TRUE(
      soon([&] { return cluster.node(2).log().find("too old") != std::string::npos; }, 60s, 100ms));
  EXPECT_FALSE(knows_topic(cluster.node(2), "later"));
  ASSERT_NO_FATAL_FAILURE(restart(2, narad_binary()));
  EXPECT_TRUE(soon([&] { return knows_topic(cluster.node(2), "later"); }));
}

TEST_F(RollingUpgrade, OldBinaryJoinsAfterTheRaise_IsRefused) {
  for (std::size_t i = 0; i < 3; ++i) ASSERT_NO_FATAL_FAILURE(restart(i, narad_binary()));
  ASSERT_TRUE(soon([&] { return is_upgraded(); }, 60s, 100ms));
  EXPECT_FALSE(cluster.add());
  EXPECT_THAT(cluster.node(3).log(), HasSubstr("too old"));
  EXPECT_FALSE(owned_by(cluster, 0).contains(Cluster::id(3)));
}

TEST_F(RollingUpgrade, EmptyNodeIsAddedFirst_ItJoinsOnceAMemberIsUpgraded) {
  cluster.node(2).destroy();
  cluster.node(2).set_binary(narad_binary());
  cluster.node(2).launch();
  EXPECT_TRUE(soon([&] {
    return waiting_for(cluster.node(2).port()).find("waiting for the upgrade of n0, n1") !=
           std::string::npos;
  }));
  ASSERT_NO_FATAL_FAILURE(restart(0, narad_binary()));
  EXPECT_TRUE(cluster.node(2).await_ready()) << cluster.node(2).why();
}

TEST_F(StoppedUpgrade, NewNodeMeetsOldOnes_ItRefusesAndTheOldBinaryStartsAgain) {
  ASSERT_NO_FATAL_FAILURE(produce(300));
  Broker& node = cluster.node(0);
  ASSERT_TRUE(node.terminate(30s));
  node.set_binary(narad_binary());
  ASSERT_FALSE(node.start());
  EXPECT_THAT(node.why(), HasSubstr("cannot run beside n1 (version 0."));
  ASSERT_NO_FATAL_FAILURE(restart(0, old_binary()));
  ASSERT_NO_FATAL_FAILURE(produce(300));

  for (std::size_t i = 0; i < 3; ++i) cluster.node(i).kill9();
  for (std::size_t i = 0; i < 3; ++i) launch(i, narad_binary());
  for (std::size_t i = 0; i < 3; ++i) ASSERT_TRUE(cluster.node(i).await_ready());
  expect_everything();
}

TEST_F(StoppedUpgrade, OneMemberIsLate_TheOthersWaitAndCanStillGoBack) {
  ASSERT_NO_FATAL_FAILURE(produce(300));
  for (std::size_t i = 0; i < 3; ++i) ASSERT_TRUE(cluster.node(i).terminate(60s));
  for (std::size_t i = 0; i < 2; ++i) launch(i, narad_binary());
  for (std::size_t i = 0; i < 2; ++i) ASSERT_TRUE(waits_for(i, "its raise waits for n2 ("));
  std::this_thread::sleep_for(3s);  // they elect a leader, which nothing shows
  for (std::size_t i = 0; i < 2; ++i) ASSERT_EQ(cluster.node(i).terminate().value().code, 0);
  for (std::size_t i = 0; i < 3; ++i) launch(i, old_binary());
  for (std::size_t i = 0; i < 3; ++i) ASSERT_TRUE(cluster.node(i).await_ready());
  ASSERT_NO_FATAL_FAILURE(produce(300));

  for (std::size_t i = 0; i < 3; ++i) ASSERT_TRUE(cluster.node(i).terminate(60s));
  for (std::size_t i = 0; i < 3; ++i) launch(i, narad_binary());
  for (std::size_t i = 0; i < 3; ++i) ASSERT_TRUE(cluster.node(i).await_ready());
  EXPECT_TRUE(is_upgraded());
  expect_everything();
  ASSERT_NO_FATAL_FAILURE(expect_old_binary_to_refuse(2));
}

}  // namespace
}  // namespace narad::e2e
