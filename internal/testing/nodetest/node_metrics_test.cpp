// Tests the metrics that whole nodes publish.
#include <gtest/gtest.h>

#include "internal/cluster/metastore/topics.h"
#include "internal/messages/interface/backlogs.h"
#include "internal/testing/nodetest/traffic_for_test.h"
#include "pkg/async/timeout.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

const metrics::LabelValues kPartition{"orders", "0"};

class Measured : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(boot());
    metastore::TopicSpec spec;
    spec.name = "orders";
    spec.partitions = 1;
    spec.retention_ms = 600'000;
    spec.visibility_timeout_ms = 30'000;
    spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 100;
    incarnation = run(broker().create_topic(spec)).value().incarnation;
  }
  void boot() {
    machine.boot([](Env& env) {
      Config c;
      c.http.addr = ":7942";
      c.storage.data_dir = "/data";
      c.security.enabled = false;
      NodeOptions o;
      o.log.segment_bytes = 4096;
      o.log.frame_raw_bytes = 2048;
      return std::make_shared<Running>(env, c, o);
    });
    ASSERT_TRUE(sim.run_until([this] { return running().outcome.has_value(); }, 1min));
    ASSERT_TRUE(*running().outcome);
  }
  template <class T>
  static Task<void> keep(Task<T> task, std::optional<T>* out) {
    out->emplace(co_await std::move(task));
  }
  template <class T>
  T run(Task<T> task) {
    std::optional<T> out;
    running().tasks.spawn("test", keep(std::move(task), &out));
    EXPECT_TRUE(sim.run_until([&] { return out.has_value(); }, 1min));
    return std::move(out).value();
  }
  // A commit each; three fill a segment.
  void produce(int count) {
    for (; count > 0; --count) {
      auto message = std::make_shared<Message>();
      message->topic = "orders";
      message->incarnation = incarnation;
      message->payload = std::string(1000, 'x');
      ASSERT_TRUE(run(broker().produce(message)));
      sim.run_for(500ms);
    }
  }
  Task<Result<std::vector<api::LeasedMessage>>> consume(Nanos wait) {
    return broker().consume({"orders", incarnation, std::nullopt, 1, wait});
  }
  void ack(int count) {
    for (; count > 0; --count) {
      const ReceiptHandle handle = run(consume(1s)).value().at(0).handle;
      ASSERT_TRUE(run(broker().settle("orders", incarnation, handle, SettleMode::ack)));
    }
  }
  double age_after(Nanos time) {
    sim.run_for(time);
    return registry().gauge("narad_oldest_unconsumed_message_age_seconds", kPartition).value();
  }
  double gauge(const char* name) { return registry().gauge(name, kPartition).value(); }
  static Task<bool> stop(Node* node) {
    co_await node->stop();
    co_return true;
  }
  void restart(bool cleanly) {
    if (cleanly) run(stop(&running().node));
    machine.kill(sim::Machine::Kill::process_exit);
    boot();
    sim.run_for(5s);
  }
  bool is_open() { return running().node.partitions().open_count() > 0; }
  Running& running() { return machine.component<Running>(); }
  api::Broker& broker() { return running().node.broker(); }
  metrics::Registry& registry() { return running().node.metrics(); }

  sim::Sim sim{7};
  sim::SimNet net{sim};
  sim::Machine machine{sim, net, 0, "n1"};
  Incarnation incarnation{0};
};

TEST_F(Measured, Age_IsThatOfTheOldestMessageThatIsNotAcked) {
  produce(1);
  EXPECT_NEAR(age_after(60s), 60, 6) << "before any segment has rolled";
  produce(4);
  EXPECT_NEAR(age_after(30s), 92, 6) << "newer ones change nothing";
  ack(1);
  EXPECT_NEAR(age_after(10s), 42, 6) << "the next one of the same segment";
  machine.kill(sim::Machine::Kill::process_exit);
  ASSERT_NO_FATAL_FAILURE(boot());
  ack(1);
  EXPECT_NEAR(age_after(10s), 52, 6) << "from the disk";
  ack(3);
  EXPECT_EQ(age_after(6s), 0);
}

TEST_F(Measured, Consumes_AreCountedByHowTheyEndUntilTheTopicGoes) {
  produce(1);
  ack(1);
  ASSERT_TRUE(run(consume(0s)));
  ASSERT_TRUE(run(consume(2s)));
  EXPECT_FALSE(run(with_timeout(machine.env(), 1s, consume(5s))));
  for (const char* outcome : {"hit", "no_wait", "timeout", "cancelled"}) {
    EXPECT_EQ(registry().histogram("narad_consume_wait_seconds", {"orders", outcome}).count(), 1u)
        << outcome;
  }
  EXPECT_NEAR(registry().histogram("narad_consume_wait_seconds", {"orders", "timeout"}).sum(), 2,
              0.1);
  EXPECT_EQ(registry().counter("narad_consume_empty_total", {"orders"}).value(), 3);
  ASSERT_TRUE(run(broker().delete_topic("orders")));
  sim.run_for(11s);
  EXPECT_EQ(registry().expose().find("orders"), std::string::npos);
}

TEST_F(Measured, UnusedPartition_HasZerosUntilItIsUsedOrDeleted) {
  const auto shows = [this](std::string_view text) {
    sim.run_for(5s);
    return registry().expose().find(text) != std::string::npos;
  };
  EXPECT_TRUE(shows("narad_topic_bytes{topic=\"orders\"} 0\n"));
  metastore::TopicPatch patch;
  patch.partitions = 2;
  ASSERT_TRUE(run(broker().alter_topic("orders", patch)));
  EXPECT_TRUE(shows("narad_segments{topic=\"orders\",partition=\"1\"} 0\n"));
  produce(1);
  EXPECT_TRUE(shows("narad_segments{topic=\"orders\",partition=\"0\"} 1\n"));
  EXPECT_FALSE(shows("narad_topic_bytes{topic=\"orders\"} 0\n"));
  ASSERT_TRUE(run(broker().delete_topic("orders")));
  EXPECT_FALSE(shows("orders"));
}

TEST_F(Measured, Storage_IsCountedFromTheWriteToTheDeletion) {
  produce(7);
  sim.run_for(10s);
  metrics::Registry& r = registry();
  for (const char* name :
       {"narad_storage_flush_duration_seconds", "narad_storage_fsync_duration_seconds"}) {
    EXPECT_EQ(r.histogram(name, kPartition).count(), 7u) << name;
  }
  EXPECT_NEAR(r.counter("narad_storage_flush_bytes_total", kPartition).value(), 7500, 499);
  EXPECT_GT(
      r.histogram("narad_storage_high_watermark_persist_duration_seconds", {"orders", "0", "ok"})
          .count(),
      0u);
  EXPECT_EQ(age_after(890s), 0) << "all have expired";
  EXPECT_EQ(
      r.counter("narad_storage_retention_messages_deleted_total", {"orders", "0", "age"}).value(),
      7);
  EXPECT_GT(r.histogram("narad_storage_retention_run_duration_seconds", kPartition).count(), 1u);
}

TEST_F(Measured, SizeOfTheDataDirectory_LeavesTemporaryFilesOut) {
  sim.run_for(3min);
  const double before = registry().gauge("narad_data_dir_size_bytes").value();
  ASSERT_TRUE(make_directories(machine.disk(), "/data/a/b"));
  ASSERT_TRUE(replace_file(machine.disk(), "/data/a/b/c", as_bytes("123")));
  ASSERT_TRUE(replace_file(machine.disk(), "/data/a/d.tmp", as_bytes("12345")));
  sim.run_for(35s);
  EXPECT_EQ(registry().gauge("narad_data_dir_size_bytes").value(), before + 3);
}

TEST_F(Measured, ClosedPartition_HasItsGaugesAfterARestartAndStaysClosed) {
  produce(8);
  ack(4);
  ASSERT_EQ(run(consume(1s)).value().size(), 1u);  // offset 4 stays unacked
  ack(1);
  const double age = age_after(60s);
  const double bytes = gauge("narad_partition_size_bytes");
  EXPECT_EQ(gauge("narad_inflight_size"), 0) << "the lease has expired";
  restart(true);
  EXPECT_EQ(gauge("narad_consumer_lag_messages"), 4);
  EXPECT_EQ(gauge("narad_acked_ahead_size"), 1);
  EXPECT_EQ(gauge("narad_segments"), 3);
  EXPECT_EQ(gauge("narad_partition_size_bytes"), bytes);
  EXPECT_EQ(registry().gauge("narad_topic_bytes", {"orders"}).value(), bytes);
  EXPECT_NEAR(age_after(0s), age + 5, 3);
  EXPECT_FALSE(is_open());
}

TEST_F(Measured, PartitionAfterACrash_CountsCommitsPastTheStoredWatermark) {
  produce(1);
  sim.run_for(10s);
  const std::string path = segments_in(machine, "orders").at(0);
  const std::string hwm_path = join_path(parent_path(path), seglog::kHwmName);
  const Bytes behind = read_file(machine.disk(), hwm_path, 4096).value();
  sim.run_for(50s);
  produce(2);
  sim.run_for(10s);
  machine.kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(replace_file(machine.disk(), hwm_path, behind));
  boot();
  EXPECT_NEAR(age_after(5s), 76, 3) << "from the record, not from the file's time";
  EXPECT_EQ(gauge("narad_consumer_lag_messages"), 3);
}

TEST_F(Measured, ClosedPartition_FollowsRetentionAndALaterUse) {
  produce(7);
  sim.run_for(10s);
  restart(true);
  sim.run_for(20min);
  EXPECT_EQ(gauge("narad_consumer_dropped_messages"), 7);
  EXPECT_EQ(gauge("narad_segments"), 1);
  EXPECT_GE(registry().counter("narad_cold_retention_swept_total").value(), 1);
  produce(1);
  sim.run_for(1s);
  ack(1);
  EXPECT_EQ(age_after(5s), 0);
  EXPECT_EQ(gauge("narad_consumer_lag_messages"), 0);
}

TEST_F(Measured, PartitionWhoseFilesAreGone_HasNoGaugesInsteadOfZeros) {
  produce(1);
  sim.run_for(10s);
  const std::string directory = parent_path(segments_in(machine, "orders").at(0));
  run(stop(&running().node));
  machine.kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(remove_tree(machine.disk(), directory));
  boot();
  sim.run_for(5s);
  EXPECT_EQ(registry().expose().find("narad_consumer_lag_messages{"), std::string::npos);
  EXPECT_EQ(registry().expose().find("narad_ready_messages{"), std::string::npos);
  const auto topic = broker().view()->topics.get("orders");
  EXPECT_EQ(run(running().node.backlogs().summarize({topic})).topics.at(0).partitions_unavailable,
            1u);
}

NodeOptions scraped() {
  NodeOptions options;
  options.raft_snapshot_entries = 10;
  return options;
}

bool publishes(Cluster& c, int node, std::string_view text) {
  return c.running(node).node.metrics().expose().find(text) != std::string::npos;
}

messages::BacklogSummary summary_at(Cluster& c, int node) {
  return c.on(
      node, c.running(node).node.backlogs().summarize(c.broker(node).view()->topics.after("", 10)));
}

TEST(ClusterBacklog, MovedPartition_TakesItsSeriesAlong) {
  Cluster c(11);
  ASSERT_TRUE(start_three(c, scraped()));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("orders", 1))).value();
  c.sim.run_for(3s);
  produce_some(c, topic, 0, 5);
  c.sim.run_for(3s);
  const int from = owner_of(c, topic), to = from % 3 + 1;
  constexpr std::string_view kLag =
      "narad_consumer_lag_messages{topic=\"orders\",partition=\"0\"} 5";
  EXPECT_TRUE(publishes(c, from, kLag));
  ASSERT_TRUE(move_to(c, topic, to));
  c.sim.run_for(5s);
  EXPECT_TRUE(publishes(c, to, kLag));
  EXPECT_FALSE(publishes(c, from, "topic=\"orders\""));
  EXPECT_TRUE(
      publishes(c, to, "narad_cluster_rpc_request_seconds_count{op=\"partitions_listing\"}"));
}

TEST(ClusterBacklog, SlowJobAndNewMessages_ShowInTheAgesAndTheRates) {
  Cluster c(12);
  ASSERT_TRUE(start_three(c, scraped()));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("orders", 1))).value();
  c.sim.run_for(3s);
  produce_some(c, topic, 0, 1);
  c.sim.run_for(1s);
  ASSERT_EQ(consume_once(c, 1, topic).value().size(), 1u);
  c.sim.run_for(20s);
  EXPECT_EQ(summary_at(c, 1).topics.at(0).produced_per_ks, 0u);
  const auto before = c.machine(1).clock().wall_millis();
  for (int i = 0; i < 6; ++i) {
    Message message{topic.incarnation, topic.name, PartitionId(0), "", before, std::string("m")};
    ASSERT_TRUE(c.on(1, c.broker(1).produce(std::make_shared<const Message>(std::move(message)))));
  }
  c.sim.run_for(3s);
  const messages::TopicBacklog seen = summary_at(c, 1).topics.at(0);
  EXPECT_GT(seen.oldest_age_ms, 20'000u);
  EXPECT_NEAR(static_cast<double>(seen.ready_age_ms), 3'000, 500);
  EXPECT_NEAR(static_cast<double>(seen.produced_per_ks), 850, 350);
  ASSERT_TRUE(
      c.on(1, c.running(1).node.queues().purge(c.broker(1).view()->topics.get("orders"), {})));
  EXPECT_NEAR(static_cast<double>(summary_at(c, 1).topics.at(0).settled_per_ks), 1'000, 400);
}

TEST(ClusterBacklog, NodeThatIsDown_IsNamedAndTheRestIsAddedUp) {
  Cluster c(12);
  ASSERT_TRUE(start_three(c, scraped()));
  ASSERT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec("empty", 3))));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("orders", 3))).value();
  c.sim.run_for(15s);
  for (std::uint32_t p = 0; p < 3; ++p) produce_some(c, topic, p, 4);
  const std::size_t leased = consume_once(c, 1, topic).value().size();
  c.sim.run_for(5s);
  const messages::BacklogSummary all = summary_at(c, 1);
  ASSERT_EQ(all.topics.size(), 2u);
  EXPECT_EQ(all.topics[0].messages, 0u);
  EXPECT_EQ(all.topics[1].messages, 12u);
  EXPECT_EQ(all.topics[1].in_flight, leased);
  EXPECT_GT(all.topics[1].oldest_age_ms, 10'000u);
  EXPECT_TRUE(all.unavailable_nodes.empty());
  const auto stats = c.on(1, c.broker(1).partition_stats("orders", std::nullopt)).value();
  for (const api::PartitionStat& stat : stats) EXPECT_EQ(stat.consumers.value().backlog, 4u);

  c.machine(3).kill(sim::Machine::Kill::process_exit);
  const messages::BacklogSummary rest = summary_at(c, 1);
  EXPECT_EQ(rest.topics.at(0).partitions_unavailable, 0u) << "never used, so known to be empty";
  EXPECT_EQ(rest.topics.at(1).partitions_unavailable, 1u);
  EXPECT_EQ(rest.topics.at(1).messages, 8u);
  EXPECT_EQ(rest.unavailable_nodes.size(), 1u);
  EXPECT_TRUE(rest.unavailable_nodes.contains("n3"));
  EXPECT_TRUE(publishes(c, 1, "narad_cluster_rpc_request_seconds_count{op=\"backlog\"} 4\n"));
  EXPECT_TRUE(
      publishes(c, 1, "narad_cluster_rpc_requests_total{op=\"backlog\",outcome=\"ok\"} 3\n"));
}

TEST(RaftMetrics, HealthyClusterThenLostMajority_ShowInStateContactAndHeartbeats) {
  Cluster c(6);
  NodeOptions options = scraped();
  options.certificates = []() -> const monitor::CertificatesInUse& {
    static const monitor::CertificatesInUse kInUse{{}, {{"CN=n", UnixMillis(5000)}}};
    return kInUse;
  };
  ASSERT_TRUE(start_three(c, options));
  c.sim.run_for(2min);
  const int leader = c.admin(1).cluster_info().leader.at(1) - '0', follower = leader % 3 + 1;
  metrics::Registry& r = c.running(follower).node.metrics();
  const auto gauge = [&](const char* name) { return r.gauge(name).value(); };
  EXPECT_TRUE(publishes(c, leader, "narad_raft_state{state=\"leader\"} 1"));
  EXPECT_TRUE(publishes(c, leader, "\nnarad_raft_last_contact_seconds 0\n"));
  EXPECT_TRUE(publishes(c, leader, "\nnarad_dead_marking_refused 0\n"));
  EXPECT_EQ(r.gauge("narad_raft_state", {"follower"}).value(), 1);
  EXPECT_EQ(gauge("narad_raft_voters"), 3);
  EXPECT_LT(gauge("narad_raft_last_contact_seconds"), 1);
  EXPECT_GT(gauge("narad_metastore_snapshot_bytes"), 0);
  EXPECT_GT(gauge("narad_metastore_fsm_bytes"), 0);
  EXPECT_EQ(gauge("narad_member_heartbeat_failures"), 0);
  EXPECT_NEAR(gauge("narad_member_heartbeat_last_success_timestamp_seconds"),
              r.gauge("narad_poller_last_success_timestamp_seconds", {"vitals"}).value(), 6);
  EXPECT_EQ(r.gauge("narad_raft_tls_cert_not_after_seconds", {"leaf"}).value(), 5);
  EXPECT_EQ(c.broker(follower).readiness().degraded,
            std::vector<std::string>{"raft_tls_certificate_expired"});

  c.machine(follower % 3 + 1).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(45s);
  EXPECT_EQ(r.gauge("narad_cluster_members", {"dead"}).value(), 1);
  c.machine(leader).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(30s);
  EXPECT_NEAR(gauge("narad_raft_last_contact_seconds"), 29, 2);
  EXPECT_GT(gauge("narad_member_heartbeat_failures"), 2);
}

TEST(RaftMetrics, LeaderThatIsLostAndAnotherElected_AreSeen) {
  Cluster c(5);
  for (int i = 1; i <= 3; ++i) c.boot(i);
  ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 2min));
  c.sim.run_for(6s);
  metrics::Registry& r = c.running(1).node.metrics();
  const double term = r.gauge("narad_raft_term").value();
  const double changes = r.counter("narad_raft_leader_changes_total").value();
  EXPECT_GT(r.gauge("narad_raft_applied_index").value(), 0);
  EXPECT_GE(r.gauge("narad_raft_commit_index").value(),
            r.gauge("narad_raft_applied_index").value());
  EXPECT_GT(r.histogram("narad_raft_append_duration_seconds").count(), 0u);
  for (int i = 2; i <= 3; ++i) c.machine(i).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(10s);
  EXPECT_EQ(r.gauge("narad_raft_has_leader").value(), 0);
  c.boot(2);
  c.sim.run_for(20s);
  EXPECT_EQ(r.gauge("narad_raft_has_leader").value(), 1);
  EXPECT_GT(r.gauge("narad_raft_term").value(), term);
  EXPECT_EQ(r.counter("narad_raft_leader_changes_total").value(), changes + 1);
}

}  // namespace
}  // namespace narad::node
