// Takes each of three nodes away in turn, under load. Every message that got a 202 must be
// delivered while the node is still away, and the node must then catch up by itself.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

class ReplicatedCluster : public ::testing::Test {
 protected:
  using Step = std::function<void(std::size_t node)>;

  void lose_each_node(Cluster& cluster, const Step& take_away, const Step& bring_back) {
    ASSERT_TRUE(cluster.start()) << cluster.why();
    const Result<void> created =
        create_with_copies(cluster, "orders", 3, R"("partitions":6,"visibility_timeout_ms":2000)");
    ASSERT_TRUE(created) << created.error().text();
    for (std::size_t victim = 0; victim < 3; ++victim) {
      SCOPED_TRACE(cat("losing ", Cluster::id(victim)));
      Producers producers(cluster, "orders", 1, cat("round ", victim, " "));
      producers.hold_to(600);
      if (victim > 0) ASSERT_NO_FATAL_FAILURE(bring_back(victim - 1));
      ASSERT_NO_FATAL_FAILURE(await_recovery(cluster));
      ASSERT_NO_FATAL_FAILURE(lose(cluster, victim, producers, take_away));
    }
    ASSERT_NO_FATAL_FAILURE(bring_back(2));
    ASSERT_NO_FATAL_FAILURE(await_recovery(cluster));
    // The logs still hold the earlier rounds, although every node has been away since.
    for (const Record& record : read_all(cluster.node(2).port(), "orders")) {
      accepted_.erase(record.payload);
    }
    EXPECT_THAT(accepted_, ::testing::IsEmpty());
  }

 private:
  static void await_recovery(Cluster& cluster) {
    ASSERT_TRUE(soon([&] { return can_lose_a_node(cluster, "orders"); }, 120s, 50ms))
        << cluster.node(0).client().get("/v1/topics/orders").value_or(Answer{}).body;
  }

  void lose(Cluster& cluster, std::size_t victim, Producers& producers, const Step& take_away) {
    const auto accepts = [&](std::size_t more) {
      const std::size_t goal = producers.accepted() + more;
      return soon([&] { return producers.accepted() >= goal; }, 60s);
    };
    Consumers consumers(cluster, "orders");
    ASSERT_TRUE(accepts(300)) << producers.first_refusal();
    take_away(victim);
    Broker& survivor = cluster.node((victim + 1) % 3);
    ASSERT_TRUE(soon([&] { return has_in_sync(survivor, "orders", 2); }, 60s, 50ms))
        << survivor.log();
    ASSERT_TRUE(accepts(100)) << producers.first_refusal();
    producers.stop();
    consumers.stop();
    // The node that has just returned may have refused requests before it was ready.
    const std::size_t undisturbed = (victim + 1) % 3;
    EXPECT_THAT(producers.refusals_of(undisturbed), ::testing::IsEmpty());
    EXPECT_EQ(producers.broken_by(undisturbed), 0);

    std::set<std::string> waiting = producers.accepted_payloads();
    accepted_.insert(waiting.begin(), waiting.end());
    for (const Consumers::OfNode& seen : consumers.by_node()) {
      for (const std::string& payload : seen.payloads) waiting.erase(payload);
    }
    ASSERT_THAT(consume_all(cluster, "orders", waiting, 60s, victim), ::testing::IsEmpty());
  }

  std::set<std::string> accepted_;
};

TEST_F(ReplicatedCluster, EachDiskDestroyedInTurnUnderLoad_LosesNothing) {
  Cluster cluster(3);
  lose_each_node(
      cluster, [&](std::size_t i) { cluster.node(i).destroy(); },
      [&](std::size_t i) { ASSERT_TRUE(cluster.node(i).start()) << cluster.node(i).why(); });
}

TEST_F(ReplicatedCluster, EachNodeCutOffInTurnUnderLoad_LosesNothing) {
  Cluster cluster(ClusterOptions{.through_relay = true});
  lose_each_node(
      cluster, [&](std::size_t i) { cluster.relay().cut_off(i); },
      [&](std::size_t) { cluster.relay().heal(); });
}

TEST(ReplicationCommands, RollingRestart_EachNodeHandsOverAndNothingIsLost) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  ASSERT_TRUE(create_with_copies(cluster, "t", 3, R"("partitions":6)"));
  std::set<std::string> accepted;
  for (std::size_t i = 0; i < 3; ++i) {
    Broker& other = cluster.node((i + 1) % 3);
    Producers producers(cluster, "t", 1, cat("round ", i, " "));
    producers.hold_to(600);
    ASSERT_TRUE(soon([&] { return producers.accepted() >= 100; }, 60s));
    ChildOptions options;
    options.env = {{"NARAD_ADDR", cat("http://127.0.0.1:", other.port())},
                   {"NARAD_CONFIG_DIR", cluster.directory() + "/config"}};
    const auto check =
        run({narad_binary(), "cluster", "safe-to-stop", Cluster::id(i), "--wait=50s", "--hold=5m"},
            std::move(options), 60s);
    ASSERT_EQ(check.exit.code, 0) << check.out << check.err;
    ASSERT_TRUE(cluster.node(i).terminate(60s));
    EXPECT_THAT(cluster.node(i).log(), ::testing::HasSubstr("partitions handed over"));
    producers.stop();
    accepted.merge(producers.accepted_payloads());
    ASSERT_TRUE(cluster.node(i).start()) << cluster.node(i).why();
  }
  EXPECT_THAT(consume_all(cluster, "t", accepted, 60s), ::testing::IsEmpty());
}

TEST(ReplicationCommands, InSyncLogsAreLost_OperatorSeesItAndPromotesAReplica) {
  using ::testing::HasSubstr;
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  const auto narad = [&](std::vector<std::string> args) {
    ChildOptions options;
    options.env = {{"NARAD_ADDR", cat("http://127.0.0.1:", cluster.node(0).port())},
                   {"NARAD_CONFIG_DIR", cluster.directory() + "/config"}};
    args.insert(args.begin(), narad_binary());
    return run(std::move(args), std::move(options));
  };
  const auto succeeds = [&](const std::vector<std::string>& args) {
    return soon([&] { return narad(args).exit.code == 0; }, 60s, 100ms);
  };
  ASSERT_TRUE(succeeds(
      {"topic", "add", "t", "--partitions=1", "--replication-factor=3", "--min-in-sync=3"}));
  EXPECT_THAT(narad({"topic", "add", "one"}).err, HasSubstr("has one copy"));
  ASSERT_TRUE(succeeds({"topic", "edit", "t", "--min-in-sync=2"}));
  ASSERT_TRUE(succeeds({"pub", "t", "kept"}));
  ASSERT_TRUE(await_records(cluster.node(0).port(), "t", 1, 20s));
  EXPECT_THAT(narad({"cluster", "promote-replica", "t", "0", "--accept-loss"}).err,
              HasSubstr("serves the partition"));

  ASSERT_TRUE(soon([&] { return can_lose_a_node(cluster, "t"); }, 60s, 50ms));
  cluster.node(2).kill9();
  ASSERT_TRUE(soon([&] { return has_in_sync(cluster.node(0), "t", 2); }, 60s, 50ms));
  EXPECT_THAT(narad({"topic", "info", "t"}).err, HasSubstr("n2 is out of sync"));
  for (const std::size_t i : {0u, 1u}) cluster.node(i).kill9();
  for (const auto& entry : std::filesystem::directory_iterator(cluster.directory())) {
    if (entry.path().filename() != "n2")
      std::filesystem::remove_all(entry.path() / "topics/t/p00000");
  }
  ASSERT_TRUE(cluster.start()) << cluster.why();
  ASSERT_TRUE(succeeds({"cluster", "promote-replica", "t", "0", "--to=n2", "--dry-run"}));
  EXPECT_THAT(narad({"cluster", "explain", "t", "0", "-o", "text"}).out, HasSubstr("commits wait"));
  const Ran preview = narad({"cluster", "promote-replica", "t", "0", "-o", "text"});
  EXPECT_EQ(preview.exit.code, 1);
  EXPECT_THAT(preview.out,
              HasSubstr("n2 would become the owner, with the messages below offset 1"));
  ASSERT_TRUE(succeeds({"cluster", "promote-replica", "t", "0", "--accept-loss"}));
  EXPECT_THAT(narad({"sub", "t", "--count=1"}).out, HasSubstr("kept"));
}

TEST(ReplicationCommands, LastOwnerNeverReturns_PromotingAllLetsConsumersGoOnBeforeItsDeadMark) {
  Cluster cluster({.env = {{"NARAD_TIMING_DEAD_AFTER", "10m"}}});
  ASSERT_TRUE(cluster.start()) << cluster.why();
  ASSERT_TRUE(create_with_copies(cluster, "t", 3, R"("partitions":3)"));
  Producers producers(cluster, "t", 1, "job ");
  ASSERT_TRUE(soon([&] { return producers.accepted() >= 30; }, 60s));
  producers.stop();
  ASSERT_TRUE(soon([&] { return can_lose_a_node(cluster, "t"); }, 60s, 50ms));
  for (const std::size_t i : {2U, 0U, 1U}) ASSERT_TRUE(cluster.node(i).terminate(60s));
  for (const std::size_t i : {0U, 2U}) cluster.node(i).launch();
  for (const std::size_t i : {0U, 2U}) ASSERT_TRUE(cluster.node(i).await_ready());

  ChildOptions options;
  options.env = {{"NARAD_ADDR", cat("http://127.0.0.1:", cluster.node(0).port())},
                 {"NARAD_CONFIG_DIR", cluster.directory() + "/config"}};
  const auto promote_all = [&](const char* flag) {
    return run({narad_binary(), "cluster", "promote-replica", "--all", "-o", "text", flag}, options,
               60s);
  };
  const auto lists = [&](const char* text) {
    return promote_all("--dry-run").out.find(text) != std::string::npos;
  };
  ASSERT_TRUE(soon([&] { return lists("would become the owner"); }, 60s, 200ms));
  EXPECT_THAT(promote_all("--dry-run").out, ::testing::ContainsRegex("^t/[0-9]+:\n"));
  const Ran promoted = promote_all("--accept-loss");
  ASSERT_EQ(promoted.exit.code, 0) << promoted.out << promoted.err;
  EXPECT_THAT(consume_all(cluster, "t", producers.accepted_payloads(), 60s), ::testing::IsEmpty());
}

TEST(ReplicationPage, EveryCommand_Works) {
  const Ran ran = run_on_manual_cluster("docs/operate/replication.md");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, ::testing::HasSubstr("replication_factor: 3"));
}

}  // namespace
}  // namespace narad::e2e
