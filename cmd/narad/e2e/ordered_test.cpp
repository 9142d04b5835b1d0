// An ordered topic on real nodes, each of which is taken away in turn while producers repeat their
// requests and workers share the keys. Also runs the commands of docs/ordering.md.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

// One producer for each key sends the numbers from 0 on. A client that gets no certain answer
// repeats its request through the next node.
class OrderedClients {
 public:
  static constexpr std::size_t kKeys = 6;

  explicit OrderedClients(Cluster& cluster) {
    for (std::size_t i = 0; i < 3; ++i) ports_.push_back(cluster.node(i).port());
    for (std::size_t key = 0; key < kKeys; ++key)
      threads_.emplace_back([=, this] { produce(key); });
    for (std::size_t i = 0; i < 6; ++i) threads_.emplace_back([=, this] { work(i); });
  }
  ~OrderedClients() {
    producing_ = running_ = false;
    for (std::thread& thread : threads_) thread.join();
  }

  // Returns true once every key has had five more messages delivered.
  bool every_key_advances() {
    const auto counts = [this] {
      const std::scoped_lock lock(mutex_);
      return delivered_;
    };
    const auto before = counts();
    const auto is_ahead = [](std::size_t now, std::size_t then) { return now >= then + 5; };
    return soon([&] { return std::ranges::equal(counts(), before, is_ahead); }, 120s, 20ms);
  }
  // Stops producing, and returns how many messages each key has once all are delivered.
  std::array<std::size_t, kKeys> finish() {
    producing_ = false;
    EXPECT_TRUE(soon(
        [this] {
          const std::scoped_lock lock(mutex_);
          return finished_ == kKeys && delivered_ == sent_;
        },
        120s, 20ms));
    const std::scoped_lock lock(mutex_);
    return sent_;
  }

 private:
  // A connection that moves on to the next node after a failure.
  struct Roaming {
    std::size_t node = 0;
    std::optional<Http> http = {};
  };
  std::optional<Answer> ask(Roaming& via, const std::string& method, const std::string& rest,
                            const std::string& body = "") {
    if (!via.http) via.http.emplace(ports_[via.node++ % 3]).set_limit(10);
    std::optional<Answer> answer = via.http->request(method, "/v1/topics/pay/" + rest, body);
    if (answer && answer->status < 500) return answer;
    via.http.reset();
    std::this_thread::sleep_for(20ms);
    return std::nullopt;
  }

  void produce(std::size_t key) {
    Roaming via{key};
    std::size_t number = 0;
    for (; producing_; ++number, std::this_thread::sleep_for(20ms)) {
      const std::string target = cat("produce?key=", key, "&deduplication_id=", number);
      // Every third message is sent again although it was confirmed.
      for (int confirmed = 0; running_ && confirmed < (number % 3 == 0 ? 2 : 1);) {
        const std::optional<Answer> answer = ask(via, "POST", target, cat('"', number, '"'));
        if (!answer) continue;
        EXPECT_EQ(answer->status, 202) << answer->body;
        if (confirmed++ > 0) EXPECT_TRUE(answer->headers.contains("x-narad-duplicate"));
      }
    }
    const std::scoped_lock lock(mutex_);
    sent_[key] = number;
    ++finished_;
  }

  void work(std::size_t index) {
    for (Roaming via{index}; running_;) {
      const std::optional<Answer> answer = ask(via, "GET", "consume?wait=200ms");
      if (!answer || answer->status != 200) continue;
      note_delivery(std::stoul(text_field(answer->body, "key")),
                    std::stoul(text_field(answer->body, "payload")), answer->body);
      const std::string ack = "ack?receipt_handle=" + text_field(answer->body, "receipt_handle");
      while (running_ && !ask(via, "POST", ack)) {
      }
    }
  }

  // A lease may run out while its worker looks for a node. So a message may come again, but never
  // after its successor.
  void note_delivery(std::size_t key, std::size_t number, const std::string& body) {
    const std::scoped_lock lock(mutex_);
    EXPECT_TRUE(number == delivered_.at(key) || number + 1 == delivered_.at(key))
        << "after " << delivered_.at(key) << " messages: " << body;
    delivered_.at(key) = number + 1;
  }

  std::vector<std::uint16_t> ports_;
  std::atomic<bool> producing_{true}, running_{true};
  std::mutex mutex_;
  std::array<std::size_t, kKeys> sent_{}, delivered_{};
  std::size_t finished_ = 0;
  std::vector<std::thread> threads_;
};

void lose_each_node_in_order(Cluster& cluster, const std::function<void(std::size_t)>& take_away,
                             const std::function<void(std::size_t)>& bring_back) {
  ASSERT_TRUE(cluster.start()) << cluster.why();
  const Result<void> created = create_with_copies(
      cluster, "pay", 3, R"("partitions":3,"ordered":true,"visibility_timeout_ms":8000)");
  ASSERT_TRUE(created) << created.error().text();
  OrderedClients clients(cluster);
  for (std::size_t victim = 0; victim < 3; ++victim) {
    SCOPED_TRACE(cat("losing ", Cluster::id(victim)));
    ASSERT_TRUE(soon([&] { return can_lose_a_node(cluster, "pay"); }, 120s, 50ms));
    ASSERT_TRUE(clients.every_key_advances());
    take_away(victim);
    ASSERT_TRUE(clients.every_key_advances());
    ASSERT_NO_FATAL_FAILURE(bring_back(victim));
  }
  const auto sent = clients.finish();
  std::array<std::size_t, OrderedClients::kKeys> stored{};
  for (const Record& record : read_all(cluster.node(0).port(), "pay"))
    ASSERT_THAT(record.payload, HasSubstr(cat(stored.at(std::stoul(record.key))++))) << record.key;
  EXPECT_EQ(stored, sent);
}

TEST(OrderedCluster, EachNodeKilledInTurn_StoresNoDuplicateAndKeepsEveryKeyInOrder) {
  Cluster cluster(3);
  lose_each_node_in_order(
      cluster, [&](std::size_t i) { cluster.node(i).kill9(); },
      [&](std::size_t i) { ASSERT_TRUE(cluster.node(i).start()) << cluster.node(i).why(); });
}

TEST(OrderedCluster, EachNodeCutOffInTurn_StoresNoDuplicateAndKeepsEveryKeyInOrder) {
  Cluster cluster(ClusterOptions{.through_relay = true});
  lose_each_node_in_order(
      cluster, [&](std::size_t i) { cluster.relay().cut_off(i); },
      [&](std::size_t) { cluster.relay().heal(); });
}

TEST(OrderingPage, EveryCommand_Works) {
  const Ran ran = run_on_manual_cluster("docs/ordering.md");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.err, HasSubstr("it was stored before"));
  EXPECT_THAT(ran.out, ::testing::ContainsRegex("open-ann.*open-bob.*close-ann"));
}

}  // namespace
}  // namespace narad::e2e
