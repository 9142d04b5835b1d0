// Tests fan-out on real clusters whose nodes leave or lose their disks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <filesystem>

#include "cmd/narad/e2e/manual_page_for_test.h"
#include "cmd/narad/e2e/moves_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr std::chrono::milliseconds kDelay = 30s;
constexpr std::size_t kPartitions = 8;

// Sends the numbers 0, 1, 2, ... to "orders", and consumes them from its delay child, "later".
class DelayedTraffic {
 public:
  explicit DelayedTraffic(const Broker& node) : http_(node.port()) {}

  // Sends one message if `produce` is set, and takes what has arrived.
  void step(bool produce) {
    if (produce) {
      const std::size_t number = sent_.size();
      sent_.push_back(Clock::now());
      const auto answer =
          http_.post(cat("/v1/topics/orders/produce?key=k", number % 64), cat(number));
      if (!answer || answer->status != 202) problems_.push_back(cat(number, " was refused"));
    }
    const auto answer = http_.get("/v1/topics/later/consume?max=100");
    if (!answer || answer->status != 200) return;
    const auto now = Clock::now();
    const json::value body = json::parse(answer->body);
    for (const auto& message : body.at("messages").as_array()) {
      const auto number = message.at("payload").to_number<std::size_t>();
      // The parent committed the message after it was sent. Commit times are whole milliseconds.
      if (now - sent_.at(number) < kDelay - 1ms) problems_.push_back(cat(number, " came early"));
      arrived_.insert(number);
      const std::string handle(message.at("receipt_handle").as_string());
      (void)http_.post("/v1/topics/later/ack?receipt_handle=" + url_encode(handle));
    }
  }
  // Keeps up the traffic until `holds` returns true.
  bool until(const std::function<bool()>& holds) {
    return soon([&] { return step(true), holds(); }, 120s, 10ms);
  }
  std::size_t arrived() const { return arrived_.size(); }
  std::size_t pending() const { return sent_.size() - arrived_.size(); }
  const std::vector<std::string>& problems() const { return problems_; }

 private:
  Http http_;
  std::vector<Clock::time_point> sent_;
  std::set<std::size_t> arrived_;
  std::vector<std::string> problems_;
};

TEST(DelayChild, ParentWithAFullWindowIsMovedAndItsNodeDrained_EveryMessageArrivesAndNoneEarly) {
  Cluster cluster(4);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  cluster.create_topic("orders", kPartitions);
  Http http(cluster.node(0).port());
  const auto created = http.post(
      "/v1/topics",
      cat(R"({"name":"later","parent":"orders","fanout_delay_ms":)", kDelay.count(), "}"));
  ASSERT_TRUE(created && created->status == 201) << (created ? created->body : "no response");
  DelayedTraffic traffic(cluster.node(0));
  // The window is full once the first messages come out of it.
  ASSERT_TRUE(traffic.until([&] { return traffic.arrived() > 0; }));

  const std::string leaving = Cluster::id(3), target = Cluster::id(1);
  std::int64_t partition = -1;
  for (const auto& [index, owner] : owners(cluster, 0)) {
    if (owner == leaving) partition = index;
  }
  const Ran started =
      run({narad_binary(), "cluster", "moves", "start", "orders", cat(partition), "--to", target,
           "--server", cat("http://127.0.0.1:", cluster.node(0).port())});
  ASSERT_EQ(started.exit.code, 0) << started.err;
  ASSERT_TRUE(traffic.until([&] { return owners(cluster, 0)[partition] == target; }))
      << describe(cluster, 0);
  const auto drain = http.post(cat("/v1/cluster/members/", leaving, "/decommission"));
  ASSERT_TRUE(drain && drain->status / 100 == 2) << (drain ? drain->body : "no response");
  ASSERT_TRUE(traffic.until([&] { return !cluster.node(3).child().running(); }))
      << describe(cluster, 0);
  std::filesystem::remove_all(cat(cluster.directory(), "/", leaving));
  EXPECT_GT(traffic.pending(), 0u);

  EXPECT_TRUE(soon([&] { return traffic.step(false), traffic.pending() == 0; }, 120s, 10ms))
      << traffic.pending() << " messages did not arrive";
  EXPECT_THAT(traffic.problems(), IsEmpty());
}

// Stores three messages on each partition of `orders`, which has one copy, before it has a replica
// topic. n3 then loses its disk, and starts again with an empty one.
constexpr const char* kLostDisk = R"sh(
sleep() { command sleep 0.1; ((SECONDS < 100)) || exit 1; }
holds() { until api "/v1/topics/$1/consume?partition=$2&offset=2" | grep -q "order $2-3"; do sleep; done; }
narad topic add orders --partitions 3 --replication-factor 1
for p in 0 1 2; do
  until narad cluster explain orders $p -o text | grep -q "is on n$((p + 1))"; do
    narad cluster moves start orders $p --to n$((p + 1)) || true; sleep
  done
done
for p in 0 1 2; do for i in 1 2 3; do narad pub orders "order $p-$i" --partition $p; done; holds orders $p; done
narad topic add orders-replica --parent orders --replica --from earliest
for p in 0 1 2; do holds orders-replica $p; done
kill -9 ${pid[3]}; wait ${pid[3]} || true
find n3/var/lib/narad -mindepth 1 -delete
start 3
until narad cluster reset-partition --node n3 --dry-run -o text | grep -q orders-replica/; do sleep; done
report() {
  set +e
  SECONDS=80
  for p in 0 1; do (holds orders-replica-2 $p) && echo "the new replica has partition $p"; done
  kill -9 $(jobs -p) 2>/dev/null || true
}
trap report EXIT
)sh";

TEST(ReplicaRecovery, EveryCommandOfThePage_BringsBackTheLostPartition) {
  PageOptions options;
  options.setup = kLostDisk;
  options.sections = {"Carry on from a replica topic"};
  const Ran ran = run_on_manual_cluster("docs/operate/one-copy.md", options);
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  for (const char* expected :
       {"orders-replica/2 on n", "no more messages", "order 2-1", "order 2-2", "order 2-3",
        "the new replica has partition 0", "the new replica has partition 1"}) {
    EXPECT_THAT(ran.out, HasSubstr(expected));
  }
}

}  // namespace
}  // namespace narad::e2e
