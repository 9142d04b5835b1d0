// Kills nodes of a three-node cluster. Another node must become the leader, a node that has become
// ready must refuse nothing, and no message that got a 202 may be lost. NARAD_KILLS=100 kills more
// often.
#include <gtest/gtest.h>
#include <signal.h>

#include <algorithm>
#include <cstdlib>
#include <random>
#include <thread>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

std::size_t kills_or(std::size_t usual) {
  const char* text = std::getenv("NARAD_KILLS");
  return text == nullptr ? usual : std::max<std::size_t>(1, std::strtoul(text, nullptr, 10));
}

Duration since(Clock::time_point begin) {
  return std::chrono::duration_cast<Duration>(Clock::now() - begin);
}

void replace_leaders(std::size_t rounds, bool killed) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  for (std::size_t round = 0; round < rounds; ++round) {
    const auto leader = cluster.leader();
    ASSERT_TRUE(leader);
    if (killed) {
      cluster.node(*leader).kill9();
    } else {
      const auto ended = cluster.node(*leader).terminate(30s);
      ASSERT_TRUE(ended);
      EXPECT_EQ(ended->code, 0);
    }
    Broker& follower = cluster.node((*leader + 1 + round % 2) % 3);
    const auto created = [&] {
      // 409: an attempt whose outcome was unknown has created it.
      const auto answer = follower.client().post("/v1/topics", cat(R"({"name":"t)", round, "\"}"));
      return answer && (answer->status == 201 || answer->status == 409);
    };
    ASSERT_TRUE(soon(created, 60s)) << "round " << round;
    ASSERT_TRUE(cluster.node(*leader).start()) << cluster.node(*leader).why();
  }
}

TEST(ClusterFaults, LeaderKilled_MetadataIsWrittenAgain) { replace_leaders(kills_or(4), true); }

TEST(ClusterFaults, LeaderTerminated_MetadataIsWrittenAgain) { replace_leaders(3, false); }

TEST(ClusterFaults, NodesKilledInTurnUnderLoad_LosesNothing) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  ASSERT_NO_FATAL_FAILURE(cluster.create_topic("orders", 6));
  Producers producers(cluster, "orders");
  for (std::size_t round = 0; round < 3; ++round) {
    const std::size_t goal = producers.accepted() + 200;
    ASSERT_TRUE(soon([&] { return producers.accepted() >= goal; }, 30s)) << "round " << round;
    Broker& victim = cluster.node(round % 3);
    victim.kill9();
    // The two others go on without it.
    const std::size_t further = producers.accepted() + 100;
    EXPECT_TRUE(soon([&] { return producers.accepted() >= further; }, 30s)) << "round " << round;
    // Those yet to be killed refuse nothing at all.
    for (std::size_t i = round + 1; i < 3; ++i) {
      EXPECT_EQ(producers.refusals_of(i), std::set<std::string>{}) << Cluster::id(i);
      EXPECT_EQ(producers.broken_by(i), 0) << Cluster::id(i);
    }
    ASSERT_TRUE(victim.start()) << victim.why();
  }
  producers.stop();
  for (std::size_t i = 0; i < 3; ++i) {
    for (const std::string& refusal : producers.refusals_of(i)) {
      EXPECT_NE(refusal.find("this node is not ready"), std::string::npos) << refusal;
    }
  }
  const auto lost = consume_all(cluster, "orders", producers.accepted_payloads(), 120s);
  EXPECT_TRUE(lost.empty()) << lost.size() << " of " << producers.accepted() << " lost, first "
                            << *lost.begin();
}

TEST(ClusterFaults, TwoOfThreeKilled_TheLastOneTakesEverythingAndAllIsDelivered) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  ASSERT_NO_FATAL_FAILURE(cluster.create_topic("orders", 6));
  const auto leader = cluster.leader();
  ASSERT_TRUE(leader);
  const std::size_t last = (*leader + 1) % 3, other = (*leader + 2) % 3;
  Http http(cluster.node(last).port());
  std::set<std::string> sent;
  const auto send = [&](const std::string& payload) {
    auto answer = http.post(cat("/v1/topics/orders/produce?key=k", sent.size() % 50), payload);
    ASSERT_TRUE(answer) << payload;
    ASSERT_EQ(answer->status, 202) << payload << ": " << answer->body;
    sent.insert(payload);
  };
  for (int n = 0; n < 50; ++n) ASSERT_NO_FATAL_FAILURE(send(cat("before ", n)));
  cluster.node(*leader).kill9();
  for (int n = 0; n < 50; ++n) ASSERT_NO_FATAL_FAILURE(send(cat("with two ", n)));
  cluster.node(other).kill9();
  const auto alone = Clock::now();
  for (int n = 0; n < 500 || since(alone) < 5s; ++n) {
    ASSERT_NO_FATAL_FAILURE(send(cat("alone ", n)));
    std::this_thread::sleep_for(1ms);
  }
  // It cannot write metadata, and says why.
  auto refused = http.post("/v1/topics", R"({"name":"not-now"})");
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->status, 503) << refused->body;
  cluster.node(*leader).launch();
  cluster.node(other).launch();
  ASSERT_TRUE(cluster.node(*leader).await_ready(20s)) << cluster.node(*leader).why();
  ASSERT_TRUE(cluster.node(other).await_ready(20s)) << cluster.node(other).why();
  const auto lost = consume_all(cluster, "orders", sent, 60s);
  EXPECT_TRUE(lost.empty()) << lost.size() << " of " << sent.size() << " lost, first "
                            << *lost.begin();
}

TEST(ClusterFaults, RestartStormUnderLoad_LosesNothing) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  ASSERT_NO_FATAL_FAILURE(cluster.create_topic("orders", 6));
  // A run with its own number of kills is a search, and takes a fresh seed.
  const unsigned seed = std::getenv("NARAD_KILLS") == nullptr ? 1 : std::random_device()();
  std::printf("seed %u\n", seed);
  std::mt19937 random(seed);
  Producers producers(cluster, "orders");
  // Nobody is waited for: nodes die while they start, and while others do.
  for (std::size_t kill = 0; kill < kills_or(24); ++kill) {
    Broker& victim = cluster.node(random() % 3);
    if (random() % 4 == 0) {
      ASSERT_TRUE(victim.terminate(20s)) << "does not end on SIGTERM: " << victim.child().out();
    } else {
      victim.kill9();
    }
    victim.launch();
    std::this_thread::sleep_for(std::chrono::milliseconds(random() % 700));
  }
  for (std::size_t i = 0; i < 3; ++i) {
    ASSERT_TRUE(soon(
        [&] {
          return waiting_for(cluster.node(i).port()).empty() &&
                 knows_topic(cluster.node(i), "orders");
        },
        20s))
        << waiting_for(cluster.node(i).port()) << cluster.node(i).child().out();
  }
  const std::size_t goal = producers.accepted() + 100;
  EXPECT_TRUE(soon([&] { return producers.accepted() >= goal; }, 30s));
  producers.stop();
  const auto lost = consume_all(cluster, "orders", producers.accepted_payloads(), 120s);
  EXPECT_TRUE(lost.empty()) << lost.size() << " of " << producers.accepted() << " lost, first "
                            << *lost.begin();
}

}  // namespace
}  // namespace narad::e2e
