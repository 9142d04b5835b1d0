// Kills the real binary under load. No message that got a 202 may be lost or stored twice.
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/socket.h>

#include <atomic>
#include <cstdlib>
#include <iterator>
#include <map>
#include <mutex>
#include <random>
#include <set>
#include <string_view>
#include <thread>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

int from_environment(const char* name, int otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::atoi(text);
}

// What producers were told, by payload.
struct Ledger {
  std::mutex mutex;
  std::set<std::string> accepted;  // answered 202
  std::set<std::string> unknown;   // sent, no answer
  std::atomic<int> acknowledged{0};
};

// Produces unique messages until the connection breaks.
void produce_until_dead(std::uint16_t port, const std::string& topic, int worker, int round,
                        Ledger& ledger) {
  Http http(port);
  for (int n = 0;; ++n) {
    const std::string payload =
        cat("r", round, "-w", worker, "-n", n, std::string(static_cast<std::size_t>(n % 700), 'x'));
    auto answer = http.post(cat("/v1/topics/", topic, "/produce?key=k", n % 17), payload);
    const std::lock_guard lock(ledger.mutex);
    if (!answer) {
      ledger.unknown.insert(payload);
      return;
    }
    if (answer->status != 202) return;
    ledger.accepted.insert(payload);
    ++ledger.acknowledged;
  }
}

// Waits until everything accepted so far is in the logs: a last message into each partition is
// handed over after all that came before it. (Counting records would not do: messages whose answer
// was lost in a kill are stored, too.)
void await_hand_over(std::uint16_t port, const std::string& topic, int partitions) {
  Http http(port);
  for (int p = 0; p < partitions; ++p) {
    auto answer = http.post(cat("/v1/topics/", topic, "/produce?partition=", p),
                            cat("last of partition ", p));
    ASSERT_TRUE(answer && answer->status == 202);
  }
  const auto until = Clock::now() + std::chrono::seconds(60);
  int seen = 0;
  while (seen < partitions) {
    ASSERT_LT(Clock::now(), until) << "the hand-over does not end";
    seen = 0;
    for (const auto& [partition, hwm] : high_watermarks(port, topic)) {
      auto last = http.get(
          cat("/v1/topics/", topic, "/consume?partition=", partition, "&offset=", hwm - 1));
      if (last && last->body.find(cat("last of partition ", partition)) != std::string::npos)
        ++seen;
    }
  }
}

TEST(Kill9, UnderLoadAgainAndAgain_LosesAndDoublesNothing) {
  const int rounds = from_environment("NARAD_KILLS", 30);
  TempDir dir;
  Broker broker(dir / "data");
  Ledger ledger;
  std::mt19937 random(4711);
  for (int round = 0; round < rounds; ++round) {
    ASSERT_TRUE(broker.start()) << broker.why();
    if (round == 0) broker.create_topic("t", 3);
    const int goal = ledger.acknowledged + 1 + static_cast<int>(random() % 300);
    std::vector<std::thread> workers;
    for (int w = 0; w < 4; ++w) {
      workers.emplace_back([&, w] { produce_until_dead(broker.port(), "t", w, round, ledger); });
    }
    while (ledger.acknowledged < goal && broker.child().running()) std::this_thread::yield();
    broker.kill9();
    for (auto& worker : workers) worker.join();
  }
  ASSERT_TRUE(broker.start()) << broker.why();
  await_hand_over(broker.port(), "t", 3);
  std::map<std::string, int> stored;
  for (const Record& record : read_all(broker.port(), "t")) ++stored[record.payload];
  std::size_t lost = 0, doubled = 0, strange = 0;
  for (const auto& payload : ledger.accepted) lost += stored.contains(payload) ? 0 : 1;
  for (const auto& [payload, times] : stored) {
    doubled += times > 1 ? 1 : 0;
    const bool known = ledger.accepted.contains(payload) || ledger.unknown.contains(payload);
    strange += known || payload.starts_with("last of partition ") ? 0 : 1;
  }
  EXPECT_EQ(lost, 0u);
  EXPECT_EQ(doubled, 0u) << "the origin table recognises every repeated hand-over";
  EXPECT_EQ(strange, 0u);
  EXPECT_GE(ledger.accepted.size(), static_cast<std::size_t>(rounds));
  RecordProperty("accepted", static_cast<int>(ledger.accepted.size()));
  std::printf("kills %d, accepted %zu, unknown %zu, stored %zu, lost %zu, doubled %zu\n", rounds,
              ledger.accepted.size(), ledger.unknown.size(), stored.size(), lost, doubled);
}

TEST(Kill9, BetweenAckAndCrash_SettledMessagesStaySettled) {
  TempDir dir;
  Broker broker(dir / "data");
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  Http http(broker.port());
  for (int n = 0; n < 20; ++n)
    ASSERT_EQ(http.post("/v1/topics/t/produce", cat("m", n))->status, 202);
  const auto stored = [&] {
    return read_text(dir / "data/topics/t/p00000/consumer.offset") +
           read_text(dir / "data/topics/t/p00000/consumer.acks");
  };
  std::set<std::string> acked;
  for (int n = 0; n < 10; ++n) {
    auto got = http.get("/v1/topics/t/consume?wait=5s");
    ASSERT_TRUE(got && got->status == 200);
    const std::string handle = text_field(got->body, "receipt_handle");
    const auto before = stored();
    ASSERT_EQ(http.post("/v1/topics/t/ack?receipt_handle=" + url_encode(handle))->status, 204);
    // A kill may forget the acks of the last 100 ms, never those that are in its files.
    ASSERT_TRUE(soon([&] { return stored() != before; }));
    acked.insert(got->body.substr(0, got->body.find("\"timestamp\"")));
  }
  broker.kill9();
  ASSERT_TRUE(broker.start()) << broker.why();
  Http again(broker.port());
  for (int n = 0; n < 10; ++n) {
    auto got = again.get("/v1/topics/t/consume?wait=5s");
    ASSERT_TRUE(got && got->status == 200);
    EXPECT_FALSE(acked.contains(got->body.substr(0, got->body.find("\"timestamp\"")))) << got->body;
  }
  EXPECT_EQ(again.get("/v1/topics/t/consume")->status, 204);
}

TEST(Sigterm, DelayedMessage_LetsOthersPassAndKeepsItsDelay) {
  TempDir dir;
  Broker broker(dir / "data");
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  const auto lease = [](Http& http, std::string_view payload, int count) {
    const std::string body = http.get("/v1/topics/t/consume?wait=5s").value().body;
    EXPECT_EQ(text_field(body, "payload"), payload);
    EXPECT_NE(body.find(cat("\"delivery_count\":", count)), body.npos) << body;
    return "/v1/topics/t/ack?receipt_handle=" + url_encode(text_field(body, "receipt_handle"));
  };
  Http http(broker.port());
  for (const char* payload : {"bad", "good", "slow"}) {
    ASSERT_EQ(http.post("/v1/topics/t/produce", payload)->status, 202);
  }
  ASSERT_EQ(http.post(lease(http, "bad", 1) + "&extend=0&delay=0s")->status, 204);
  ASSERT_EQ(http.post(lease(http, "bad", 2) + "&extend=0&delay=1h")->status, 204);
  const std::string good = lease(http, "good", 1);
  const std::string slow = lease(http, "slow", 1);
  ASSERT_EQ(http.post(good)->status, 204);
  ASSERT_TRUE(broker.terminate());
  ASSERT_TRUE(broker.start()) << broker.why();
  Http again(broker.port());
  EXPECT_EQ(text_field(again.post(good)->body, "code"), "already_acked");
  EXPECT_EQ(again.get("/v1/topics/t/consume")->status, 204);
  EXPECT_EQ(again.post(slow)->status, 204);
}

TEST(Sigterm, UnderLoad_ExitsCleanlyWithinTheGraceAndKeepsEverything) {
  TempDir dir;
  Broker broker(dir / "data");
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 3);
  Ledger ledger;
  std::vector<std::thread> workers;
  for (int w = 0; w < 4; ++w) {
    workers.emplace_back([&, w] { produce_until_dead(broker.port(), "t", w, 0, ledger); });
  }
  while (ledger.acknowledged < 500) std::this_thread::yield();
  auto exit = broker.terminate();
  ASSERT_TRUE(exit) << "still running after 10 s";
  EXPECT_EQ(exit->code, 0);
  for (auto& worker : workers) worker.join();
  ASSERT_TRUE(broker.start()) << broker.why();
  await_hand_over(broker.port(), "t", 3);
  std::set<std::string> stored;
  for (const Record& record : read_all(broker.port(), "t")) {
    EXPECT_TRUE(stored.insert(record.payload).second) << "stored twice: " << record.payload;
  }
  for (const auto& payload : ledger.accepted) EXPECT_TRUE(stored.contains(payload)) << payload;
}

// Makes the limits on requests and on a graceful stop longer than any wait of a test.
void lift_time_limits(Broker& broker) {
  for (const char* name : {"MAX_CONSUME_WAIT", "READ_TIMEOUT", "SHUTDOWN_GRACE"})
    broker.env()[cat("NARAD_HTTP_", name)] = "100s";
  broker.env()["NARAD_HTTP_WRITE_TIMEOUT"] = "200s";
}

TEST(Sigterm, WithAWaitingConsumer_AnswersItAndStopsSoon) {
  TempDir dir;
  Broker broker(dir / "data");
  lift_time_limits(broker);
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  Http http(broker.port()), poller(broker.port());
  ASSERT_TRUE(poller.ask("GET", "/v1/topics/t/consume?wait=100s"));
  // The other request is the one for the metrics.
  ASSERT_TRUE(soon([&] {
    return http.get("/metrics").value().body.find("narad_http_requests_in_flight 2\n") !=
           std::string::npos;
  }));
  const auto exit = broker.terminate(std::chrono::seconds(30));
  ASSERT_TRUE(exit) << "a waiting consumer held the stop up";
  EXPECT_EQ(exit->code, 0);
  EXPECT_EQ(poller.answer().value_or(Answer{}).status, 204);
}

TEST(Sigterm, Second_EndsTheProcessAtOnce) {
  TempDir dir;
  Broker broker(dir / "data");
  lift_time_limits(broker);
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  // A request whose body does not come holds the graceful stop open. The interim response shows
  // that the node has begun to serve it.
  Http slow(broker.port());
  const std::string_view head =
      "POST /v1/topics/t/produce HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n"
      "X-Narad-Client: e2e\r\nExpect: 100-continue\r\n\r\n";
  ASSERT_TRUE(slow.connect());
  ASSERT_EQ(::send(slow.socket(), head.data(), head.size(), MSG_NOSIGNAL), std::ssize(head));
  ASSERT_EQ(slow.answer().value_or(Answer{}).status, 100);
  broker.child().signal(SIGTERM);
  // Two pending signals would merge, so the second follows once the first was seen.
  ASSERT_TRUE(broker.child().line_with("node stopping", std::chrono::seconds(30)));
  broker.child().signal(SIGTERM);
  const auto exit = broker.child().wait(std::chrono::seconds(30));
  ASSERT_TRUE(exit) << "still running after the second signal";
  EXPECT_EQ(exit->code, 1) << "a graceful stop exits with 0";
}

}  // namespace
}  // namespace narad::e2e
