// After a long stop, no node trusts its clock. Finished work is freed all the same.
#include "internal/testing/nodetest/queue_for_test.h"
#include "pkg/seglog/closed_log.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class FreeingAfterALongStop : public QueueTest {
 protected:
  void begin_freeing(int nodes, std::int64_t keep_acked = kKeepAckedNone) {
    options.log.segment_bytes = 8 << 10;
    padding = 500;
    begin(nodes);
    set(parent, &metastore::TopicPatch::keep_acked, keep_acked);
  }
  // Fills about that many segments.
  void finish_jobs(int segments) {
    for (int i = 0; i < segments * 3; ++i) produce(5);
    for (auto jobs = take(parent); !jobs.empty(); jobs = take(parent)) {
      for (const api::LeasedMessage& job : jobs) ASSERT_TRUE(settle(parent, job, SettleMode::ack));
    }
  }
  seglog::LogView files(int node) {
    return seglog::view_closed(c.machine(node).disk(), "/data/topics/orders/p00000").value().view;
  }
  void stop_for_25_minutes() {
    for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::process_exit);
    c.sim.run_for(25min);
    for (const int node : {1, 2, 3}) c.machine(node).boot();
    wait_until([&] { return c.all_ready(); });
    c.sim.run_for(10s);
  }
  bool trusts_clock(int node) {
    return c.running(node).node.metrics().gauge("narad_clock_trusted").value() == 1;
  }
};

TEST_F(FreeingAfterALongStop, FinishedWork_IsFreedOnceTheNodeHasRunForItsAge) {
  begin_freeing(3, 300'000);
  finish_jobs(3);
  stop_for_25_minutes();
  c.sim.run_for(4min);
  EXPECT_EQ(files(2).oldest(), Offset(0));
  c.sim.run_for(2min);
  EXPECT_FALSE(trusts_clock(2));
  EXPECT_EQ(files(2).oldest().value(), produced);
}

TEST_F(FreeingAfterALongStop, Reminder_IsCarriedAndComesOnTime) {
  begin_freeing(3);
  const Nanos due = c.sim.now() + 30min;
  accept(parent, 1, delayed_by(30min));
  c.sim.run_for(5s);
  stop_for_25_minutes();
  finish_jobs(4);
  c.sim.run_for(1min);
  EXPECT_FALSE(trusts_clock(2));
  EXPECT_GT(files(2).oldest(), Offset(0));
  c.sim.run_for(due - 5s - c.sim.now());
  EXPECT_THAT(take(parent), ::testing::IsEmpty());
  c.sim.run_for(10s);
  EXPECT_EQ(take(parent).size(), 1U);
}

TEST_F(FreeingAfterALongStop, ConfirmedClocks_AreTrustedOnlyOnceTheyAreTheMajority) {
  begin_freeing(3);
  stop_for_25_minutes();
  for (const int node : {1, 2}) {
    EXPECT_FALSE(trusts_clock(1));
    ASSERT_TRUE(replace_file(c.machine(node).disk(), "/data/clock.confirmed", {}));
    c.sim.run_for(30s);
  }
  for (const int node : {1, 2, 3}) EXPECT_TRUE(trusts_clock(node)) << node;
}

}  // namespace
}  // namespace narad::node
