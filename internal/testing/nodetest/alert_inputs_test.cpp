// Tests that the events which the shipped alerts promise to see reach their metrics.
#include <gmock/gmock.h>

#include "internal/testing/nodetest/traffic_for_test.h"
#include "pkg/async/stream_io.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

metrics::Registry& registry_of(Cluster& c, int node = 1) { return c.running(node).node.metrics(); }

double losses_of_kind(Cluster& c, const char* kind) {
  return registry_of(c).counter("narad_data_loss_events_total", {kind}).value();
}

// Flips a byte in the first record of a topic.
void damage_first_record(sim::Machine& machine) {
  const std::string path = segments_in(machine, "/topics/t/").at(0);
  const Bytes bytes = machine.disk().seen_bytes(path).value();
  const std::size_t at = as_chars(bytes).find("first");
  ASSERT_NE(at, std::string_view::npos);
  ASSERT_TRUE(machine.disk().corrupt(path, at, std::byte{1}));
}

// Creates a topic with two commits.
Topic topic_with_two_records(Cluster& c) {
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  for (const char* payload : {"first", "second"}) {
    c.sim.run_for(3s);
    EXPECT_TRUE(c.on(1, c.broker(1).produce(message_for(topic, PartitionId(0), payload))));
  }
  c.sim.run_for(10s);
  return topic;
}

Task<bool> stop_cleanly(Node* node) {
  co_await node->stop();
  co_return true;
}

TEST(AlertInputs, ExpiredMessagesThatAConsumerSkips_AreCountedEvenIfThePartitionClosesAtOnce) {
  Cluster c(1);
  ASSERT_TRUE(start_alone(c, lone_config(), with_small_segments()));
  metastore::TopicSpec spec = topic_spec("t", 1);
  spec.retention_ms = 600'000;
  const Topic topic = c.on(1, c.broker(1).create_topic(spec)).value();
  for (int i = 0; i < 12; ++i) {
    const auto message = message_for(topic, PartitionId(0), std::string(1000, 'x'));
    ASSERT_TRUE(c.on(1, c.broker(1).produce(message)));
    c.sim.run_for(1s);
  }
  c.sim.run_for(20min);
  const double waiting =
      registry_of(c).gauge("narad_consumer_dropped_messages", {"t", "0"}).value();
  ASSERT_GT(waiting, 0);
  ASSERT_TRUE(consume_once(c, 1, topic));
  c.on(1, stop_cleanly(&c.running(1).node));
  EXPECT_EQ(registry_of(c).counter("narad_consumer_expired_messages_total", {"t"}).value(),
            waiting);
}

TEST(AlertInputs, SkippedDamagedRecords_StayCountedAfterTheirPartitionHasMoved) {
  Cluster c(2);
  ASSERT_TRUE(start_three(c));
  const Topic topic = topic_with_two_records(c);
  const int from = owner_of(c, topic);
  registry_of(c, from).counter("narad_consumer_corrupt_skipped_total", {"t", "0"}).add(3);
  ASSERT_TRUE(move_to(c, topic, from % 3 + 1));
  c.sim.run_for(20s);
  EXPECT_THAT(registry_of(c, from).expose(),
              testing::HasSubstr("corrupt_skipped_total{topic=\"t\",partition=\"0\"} 3\n"));
}

TEST(AlertInputs, RecordsThatRecoveryFindsDamaged_AreALossWithoutAnyConsumer) {
  Cluster c(3);
  ASSERT_TRUE(start_alone(c));
  const Topic topic = topic_with_two_records(c);
  EXPECT_THAT(registry_of(c).expose(), testing::HasSubstr("{kind=\"partition_log\"} 0\n"));
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  damage_first_record(c.machine(1));
  ASSERT_TRUE(start_alone(c));
  produce_some(c, topic, 0, 1);
  EXPECT_EQ(losses_of_kind(c, "partition_log"), 1);
  EXPECT_EQ(losses_of_kind(c, "ingress_wal"), 0);
}

TEST(AlertInputs, MissingIngressWal_IsALoss) {
  Cluster c(4);
  ASSERT_TRUE(start_alone(c));
  topic_with_two_records(c);
  EXPECT_EQ(registry_of(c).histogram("narad_ingress_append_duration_seconds").count(), 2u);
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(remove_tree(c.machine(1).disk(), "/data/ingress"));
  ASSERT_TRUE(start_alone(c));
  EXPECT_EQ(losses_of_kind(c, "ingress_wal"), 1);
}

TEST(AlertInputs, DataDirectoryThatVanishes_IsAMissingDisk) {
  for (const char* gone : {"/data", "/data/ingress"}) {
    Cluster c(5);
    ASSERT_TRUE(start_alone(c));
    ASSERT_TRUE(c.machine(1).disk().rename(gone, "/elsewhere"));
    c.sim.run_for(15s);
    EXPECT_EQ(registry_of(c).gauge("narad_disks_missing").value(), 1) << gone;
  }
}

TEST(AlertInputs, LoopThatNeverFinishesARound_HasATimestampThatCanAge) {
  Cluster c(6);
  ASSERT_TRUE(start_alone(c, lone_config(), NodeOptions()));
  for (const char* loop : {"vitals", "backlog", "space", "inventory"}) {
    EXPECT_GT(registry_of(c).gauge("narad_poller_last_success_timestamp_seconds", {loop}).value(),
              0)
        << loop;
  }
}

TEST(AlertInputs, TopicThatLivesOnlyAMoment_LeavesNoSeries) {
  Cluster c(7);
  ASSERT_TRUE(start_alone(c));
  c.sim.run_for(1s);
  ASSERT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec("brief", 1))));
  registry_of(c).counter("narad_produce_rejections_total", {"brief", "schema"}).add();
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("brief")));
  c.sim.run_for(10s);
  EXPECT_THAT(registry_of(c).expose(), testing::Not(testing::HasSubstr("brief")));
}

// Sends a request, and returns its connection once the response has begun.
Task<std::unique_ptr<Stream>> send_raw(Env& env, Endpoint to, std::string request) {
  auto stream = co_await connect(env, std::move(to));
  EXPECT_FALSE(co_await write_all(*stream, buffers_of(request)));
  std::string line(std::string_view("HTTP/1.1 503").size(), ' ');
  EXPECT_FALSE(co_await read_exactly(*stream, asio::buffer(line)));
  EXPECT_EQ(line, "HTTP/1.1 503");
  co_return stream;
}

TEST(AlertInputs, RefusalsBeforeReadinessAndAtTheConnectionLimit_AreServerErrorsOfTheirRoute) {
  Cluster c(8);
  c.machine(1).boot([](Env& env) {
    Config config = cluster_config("n1", 3);
    config.http.addr = ":7942";
    config.http.max_connections = 2;
    return std::make_shared<Running>(env, config, NodeOptions());
  });
  c.sim.run_for(5s);
  std::vector<std::unique_ptr<Stream>> open;
  for (const int body_bytes : {0, 100'000, 0}) {
    const std::string request =
        cat("POST /v1/topics/t/produce HTTP/1.1\r\nHost: x\r\nContent-Length: ", body_bytes,
            "\r\n\r\n");
    open.push_back(c.on(1, send_raw(c.machine(1).env(), {"n1", 7942}, request)));
  }
  const metrics::LabelValues labels{"POST /v1/topics/{topic}/produce", "POST", "503"};
  EXPECT_EQ(registry_of(c).counter("narad_http_requests_total", labels).value(), 3);
  EXPECT_EQ(registry_of(c).counter("narad_errors_total", {"http", "5xx"}).value(), 3);
}

}  // namespace
}  // namespace narad::node
