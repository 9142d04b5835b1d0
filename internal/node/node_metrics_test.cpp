// Tests the metrics that whole nodes publish.
#include <gtest/gtest.h>

#include "internal/metastore/topics.h"
#include "internal/node/cluster_for_test.h"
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
  EXPECT_NEAR(age_after(890s), 900, 6) << "of the one that is left";
  EXPECT_EQ(
      r.counter("narad_storage_retention_messages_deleted_total", {"orders", "0", "age"}).value(),
      6);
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
