// Tests `narad cluster plan` against real clusters: Kafka's reassignment file under load, and the
// commands of docs/operate/plans.md.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <random>

#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "cmd/narad/e2e/moves_for_test.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr const char* kKafkaFile = R"({
  "version": 1,
  "partitions": [
    {"topic": "orders", "partition": 3, "replicas": [1, 2, 4], "log_dirs": ["any", "any", "any"]},
    {"topic": "orders", "partition": 7, "replicas": [2, 4, 0], "log_dirs": ["any", "any", "any"]}
  ]
}
)";
constexpr const char* kElsewhere = R"({"partitions": [
  {"topic": "orders", "partition": 3, "to": "n0"}, {"topic": "orders", "partition": 7, "to": "n3"}]})";

std::string address_of(Cluster& cluster) {
  return cat("http://127.0.0.1:", cluster.node(0).port());
}

// Runs `narad cluster WORDS` in a directory of its own.
class Operator {
 public:
  explicit Operator(Cluster& cluster) : cluster_(cluster) {}
  void save(const std::string& name, const std::string& text) { write_text(dir_ / name, text); }

  Ran exits(int status, std::vector<std::string> words) {
    words.insert(words.begin(), {narad_binary(), "cluster"});
    const Ran ran = run(
        words,
        {.env = {{"NARAD_ADDR", address_of(cluster_)}, {"HOME", dir_.path()}}, .cwd = dir_.path()},
        120s);
    EXPECT_EQ(ran.exit.code, status) << ::testing::PrintToString(words) << ran.out << ran.err;
    return ran;
  }

 private:
  Cluster& cluster_;
  TempDir dir_;
};

TEST(Plans, KafkasFileOnFiveNodesUnderLoad_RunsToAVerifyThatPassesAndLeavesNoThrottle) {
  Cluster cluster(5);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  cluster.create_topic("orders", 10);
  Producers load(cluster, "orders");
  load.hold_to(500);
  ASSERT_TRUE(accepted_more(load, 500));
  Operator narad(cluster);
  narad.save("kafka.json", kKafkaFile);
  narad.save("elsewhere.json", kElsewhere);
  narad.exits(0, {"plan", "execute", "elsewhere.json", "--wait"});
  const std::string no_throttle = narad.exits(0, {"throttle", "show"}).out;

  narad.exits(1, {"plan", "verify", "kafka.json"});
  const Ran shown = narad.exits(0, {"plan", "show", "kafka.json", "-o", "text"});
  EXPECT_THAT(shown.err, HasSubstr("surplus nodes are ignored"));
  EXPECT_THAT(shown.out, HasSubstr("the plan moves 2 partitions"));
  narad.exits(0, {"plan", "execute", "kafka.json", "--max-rate", "20MB/s"});
  EXPECT_THAT(narad.exits(0, {"plan", "verify", "kafka.json", "--wait"}).out,
              HasSubstr(R"("missing_copies": 4)"));
  EXPECT_EQ(owners(cluster, 0)[3], "n1");
  EXPECT_EQ(owners(cluster, 0)[7], "n2");
  EXPECT_EQ(narad.exits(0, {"throttle", "show"}).out, no_throttle);
  EXPECT_THAT(narad.exits(0, {"plan", "list"}).out, Not(HasSubstr("20000000")));

  // The file does not say where the partitions were, but the cluster has recorded it.
  narad.save("back.json", narad.exits(0, {"plan", "revert", "kafka.json"}).out);
  narad.exits(0, {"plan", "execute", "back.json", "--wait"});
  narad.exits(0, {"plan", "verify", "elsewhere.json"});

  const Ran copied =
      narad.exits(0, {"plan", "execute", "kafka.json", "--change-replicas", "--wait"});
  EXPECT_THAT(copied.err, HasSubstr("changes orders from 1 to 3 copies"));
  EXPECT_THAT(narad.exits(0, {"plan", "verify", "kafka.json", "-o", "text"}).out,
              HasSubstr("6 done"));

  ASSERT_TRUE(accepted_more(load, 200));
  load.stop();
  EXPECT_EQ(load.refused(), 0) << load.first_refusal();
  for (const char* topic : {"orders", "orders-replica-2"}) {
    EXPECT_EQ(consume_all(cluster, topic, load.accepted_payloads(), 60s).size(), 0U) << topic;
  }
}

TEST(Plans, KafkasFileOnAReplicatedTopicUnderLoad_MovesTheReplicasAndCanBeReverted) {
  Cluster cluster(5);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  ASSERT_TRUE(create_with_copies(cluster, "orders", 3, R"("partitions":8)"));
  Producers load(cluster, "orders");
  load.hold_to(300);
  ASSERT_TRUE(accepted_more(load, 300));
  Operator narad(cluster);
  narad.save("kafka.json", kKafkaFile);
  narad.save("before.json", R"({"partitions": [
      {"topic": "orders", "partition": 3, "to": ["n0", "n1", "n2"]},
      {"topic": "orders", "partition": 7, "to": ["n0", "n2", "n4"]}]})");
  narad.exits(0, {"plan", "execute", "before.json", "--wait"});
  const auto is_only_on = [&](const std::set<std::string>& nodes) {
    return soon([&] { return holders(cluster, {"n0", "n1", "n2", "n3", "n4"})[3] == nodes; }, 90s,
                50ms);
  };
  ASSERT_TRUE(is_only_on({"n0", "n1", "n2"}));
  EXPECT_THAT(narad.exits(0, {"plan", "show", "kafka.json", "-o", "text"}).out,
              HasSubstr("hand-over; no copy"));

  // These bytes take minutes at this limit, so the move stays in its second state.
  std::mt19937 random(1);
  for (int i = 0; i < 8; ++i) {
    std::string payload(60'000, '\0');
    std::ranges::generate(payload, [&] { return static_cast<char>('a' + random() % 26); });
    ASSERT_EQ(
        cluster.node(0).client().post("/v1/topics/orders/produce?partition=3", payload)->status,
        202);
    ASSERT_TRUE(accepted_more(load, 5));
  }
  narad.exits(0, {"plan", "execute", "kafka.json", "--max-rate", "1KiB/s"});
  const auto shows_copying = [&] {
    return narad.exits(0, {"moves", "--detail", "-o", "text"})
               .out.find("n0,n1,n2,n4; in sync n0,n1,n2; owner n0; adding n4; removing n0") !=
           std::string::npos;
  };
  ASSERT_TRUE(soon(shows_copying, 30s, 100ms)) << describe(cluster, 0);
  EXPECT_THAT(cluster.node(0).client().get("/v1/topics/orders")->body,
              HasSubstr(R"("adding_nodes":["n4"],"removing_nodes":["n0"])"));
  EXPECT_THAT(narad.exits(1, {"plan", "verify", "kafka.json", "-o", "text"}).out,
              HasSubstr("copying to n4"));
  ASSERT_TRUE(accepted_more(load, 100));

  narad.exits(0, {"plan", "execute", "kafka.json", "--max-rate", "50MB/s", "--wait"});
  narad.exits(0, {"plan", "verify", "kafka.json"});
  EXPECT_TRUE(soon([&] { return owners(cluster, 0)[3] == "n1" && owners(cluster, 0)[7] == "n2"; }));
  EXPECT_TRUE(is_only_on({"n1", "n2", "n4"}));

  narad.save("back.json", narad.exits(0, {"plan", "revert", "kafka.json"}).out);
  narad.exits(0, {"plan", "execute", "back.json", "--wait"});
  narad.exits(0, {"plan", "verify", "before.json"});

  narad.save("two.json",
             R"({"partitions": [{"topic": "orders", "partition": 3, "replicas": [3, 0]}]})");
  narad.exits(1, {"plan", "execute", "two.json"});
  narad.exits(0, {"plan", "execute", "two.json", "--change-replicas", "--wait"});
  EXPECT_TRUE(soon([&] { return has_in_sync(cluster.node(0), "orders", 2); }, 60s, 50ms));
  EXPECT_TRUE(is_only_on({"n0", "n3"}));

  load.stop();
  EXPECT_EQ(load.refused(), 0) << load.first_refusal();
  EXPECT_EQ(consume_all(cluster, "orders", load.accepted_payloads(), 60s).size(), 0U);
  for (std::size_t i = 0; i < cluster.size(); ++i)
    EXPECT_THAT(left_behind(cluster, Cluster::id(i)), ::testing::IsEmpty());
}

TEST(Plans, AWrongEntry_ChangesNothingAndACancelKeepsTheOwner) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  cluster.create_topic("orders", 3);
  Producers load(cluster, "orders");
  ASSERT_TRUE(accepted_more(load, 100));
  load.stop();
  ASSERT_TRUE(await_records(cluster.node(0).port(), "orders",
                            static_cast<std::int64_t>(load.accepted()), 20s));
  const auto before = owners(cluster, 0);
  const std::string move =
      cat(R"({"topic": "orders", "partition": 0, "to": ")", before.at(1), "\"}");
  Operator narad(cluster);
  narad.save("wrong.json", cat(R"({"partitions": [)", move, ",\n",
                               R"({"topic": "orders", "partition": 9, "to": 1}]})"));
  EXPECT_THAT(narad.exits(1, {"plan", "execute", "wrong.json"}).err,
              HasSubstr("wrong.json: entry 2 (orders/9, line 2): "));
  EXPECT_EQ(narad.exits(0, {"plan", "list", "-o", "text"}).out, "no plans\n");
  narad.exits(1, {"plan", "show", "missing.json"});
  narad.exits(2, {"plan", "show", "wrong.json", "--map", "4"});
  narad.exits(2, {"plan", "generate"});

  narad.save("plan.json", cat(R"({"partitions": [)", move, "]}"));
  narad.exits(0, {"moves", "pause", "--all"});
  narad.exits(0, {"plan", "execute", "plan.json"});
  EXPECT_THAT(narad.exits(0, {"plan", "cancel", "plan.json", "-o", "text"}).out,
              HasSubstr("stopped"));
  narad.exits(1, {"plan", "verify", "plan.json", "--wait"});
  EXPECT_EQ(owners(cluster, 0), before);
}

TEST(Plans, FlagsThatCannotTakeEffect_AreRefusedOrNamedAndAPartOfAPlanIsAwaited) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  cluster.create_topic("orders", 3);
  Producers load(cluster, "orders");
  ASSERT_TRUE(accepted_more(load, 100));
  load.stop();
  ASSERT_TRUE(await_records(cluster.node(0).port(), "orders",
                            static_cast<std::int64_t>(load.accepted()), 20s));
  const auto before = owners(cluster, 0);
  const std::string to = before.at(1);
  Operator narad(cluster);
  narad.exits(2, {"moves", "abort", "orders", "0", "--target", ""});
  narad.exits(2, {"moves", "start", "orders", "0", "--to", to, "--max-rate", ""});
  narad.exits(1, {"moves", "abort", "--node", "misspelled"});
  narad.exits(2, {"plan", "verify", "1", "--change-replicas"});
  EXPECT_THAT(narad.exits(0, {"moves", "--limit", "1"}).err, HasSubstr("--limit has no effect"));

  const std::string first = cat(R"({"topic": "orders", "partition": 0, "to": ")", to, "\"}");
  narad.save("part.json", cat(R"({"partitions": [)", first, "]}"));
  narad.save("all.json", cat(R"({"partitions": [)", first,
                             R"(, {"topic": "orders", "partition": 1, "to": ")", to, "\"}]}"));
  narad.exits(0, {"moves", "pause", "--all"});
  narad.exits(0, {"moves", "start", "orders", "0", "--to", to, "--max-rate", "2KB/s"});
  narad.exits(1, {"moves", "start", "orders", "0", "--to", to, "--max-rate", "off"});
  narad.exits(0, {"plan", "execute", "all.json", "--max-rate", "2KB/s"});
  EXPECT_THAT(
      narad.exits(0, {"plan", "execute", "all.json", "--max-rate", "off", "-o", "text"}).out,
      HasSubstr("no rate limit of its own"));
  narad.exits(0, {"moves", "resume", "--all"});
  narad.exits(0, {"plan", "verify", "part.json", "--wait"});
}

TEST(Plans, EveryCommandOfTheManualPage_Works) {
  const Ran ran = run_on_manual_cluster("docs/operate/plans.md");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("8 done"));
  EXPECT_THAT(ran.out, ::testing::ContainsRegex(R"("replicas": ?[[][123], ?[123], ?[123]])"));
}

}  // namespace
}  // namespace narad::e2e
