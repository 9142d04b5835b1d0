// Tests that a wrong wall clock deletes nothing on whole nodes.
#include "internal/storage/partitions/clock_watch.h"

#include <gtest/gtest.h>

#include "internal/cluster/metastore/topics.h"
#include "internal/testing/nodetest/cluster_for_test.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kDay = 24h;

NodeOptions small_segments() {
  NodeOptions o = Running::options();
  o.log.segment_bytes = 4096;
  o.log.frame_raw_bytes = 2048;
  return o;
}

// Segments of a topic that keeps its records for ten minutes.
Task<void> fill(Running* r) {
  api::Broker& broker = r->node.broker();
  metastore::TopicSpec spec;
  spec.name = "orders";
  spec.partitions = 1;
  spec.retention_ms = 600'000;
  spec.visibility_timeout_ms = 30'000;
  spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 100;
  auto topic = co_await broker.create_topic(std::move(spec));
  for (int i = 0; topic && i < 50; ++i) {
    auto message = std::make_shared<Message>();
    message->topic = "orders";
    message->incarnation = topic.value().incarnation;
    message->key = "k";
    message->payload = std::string(1000, 'x');
    if (!co_await broker.produce(std::move(message))) co_return;
  }
}

std::size_t segments(sim::Machine& machine) {
  std::size_t n = 0;
  const auto names = machine.disk().list("/data/topics/orders/p00000");
  if (!names) return 0;
  for (const std::string& name : names.value()) n += name.ends_with(".log") ? 1 : 0;
  return n;
}

class LoneNode : public testing::Test {
 protected:
  void boot() {
    machine.boot([](Env& env) {
      Config c;
      c.http.addr = ":7942";
      c.storage.data_dir = "/data";
      return std::make_shared<Running>(env, c, small_segments());
    });
    const auto up = [this] {
      return running().outcome && running().node.broker().readiness().ready;
    };
    ASSERT_TRUE(sim.run_until(up, 1min));
  }
  Running& running() { return machine.component<Running>(); }
  void write() {
    running().tasks.spawn("fill", fill(&running()));
    ASSERT_TRUE(sim.run_until([&] { return segments(machine) > 9; }, 1min));
    sim.run_for(1s);
  }
  void restart(Nanos clock_steps) {
    machine.kill(sim::Machine::Kill::power_cut);
    machine.clock().step_wall(clock_steps);
    boot();
  }
  bool trusted() { return running().node.metrics().gauge("narad_clock_trusted").value() == 1; }

  sim::Sim sim{7};
  sim::SimNet net{sim};
  sim::Machine machine{sim, net, 0, "n1"};
};

TEST_F(LoneNode, ClockAheadAtItsStart_DeletesNothingForADay) {
  boot();
  write();
  const std::size_t all = segments(machine);
  sim.run_for(2min);
  EXPECT_TRUE(trusted());
  restart(365 * kDay);
  sim.run_for(20min);
  EXPECT_FALSE(trusted());
  EXPECT_GE(segments(machine), all);
  machine.clock().step_wall(-365 * kDay);  // NTP
  sim.run_for(5min);
  EXPECT_TRUE(trusted());
  EXPECT_EQ(segments(machine), 1u) << "they are old by now";
}

TEST_F(LoneNode, ClockBehindAtItsStart_WhatIsWrittenThenIsNotAsOldAsItLooks) {
  boot();
  restart(-365 * kDay);
  write();
  const std::size_t all = segments(machine);
  machine.clock().step_wall(365 * kDay);
  sim.run_for(5min);
  EXPECT_TRUE(trusted());
  restart(0s);
  sim.run_for(3min);
  EXPECT_TRUE(trusted());
  EXPECT_GE(segments(machine), all);
  sim.run_for(15min);
  EXPECT_EQ(segments(machine), 1u);
}

TEST_F(LoneNode, ClockBehindUntilItsNextStart_DeletesNothingFromThen) {
  boot();
  restart(-365 * kDay);
  write();
  const std::size_t all = segments(machine);
  restart(365 * kDay);
  sim.run_for(3min);
  EXPECT_TRUE(trusted());
  EXPECT_GE(segments(machine), all);
  sim.run_for(15min);
  EXPECT_EQ(segments(machine), 1u);
}

// Three nodes, one of which begins to fill a topic.
bool begin(Cluster& c) {
  for (int i = 1; i <= 3; ++i) {
    c.machine(i).boot([i](Env& env) {
      return std::make_shared<Running>(env, cluster_config(cat("n", i), 3), small_segments());
    });
  }
  if (!c.sim.run_until([&] { return c.all_ready(); }, 2min)) return false;
  c.running(1).tasks.spawn("fill", fill(&c.running(1)));
  return true;
}

TEST(ClusterClock, AllStepAheadAndStartSo_DeleteNothing) {
  Cluster c(5);
  ASSERT_TRUE(begin(c));
  c.sim.run_for(70s);
  const auto count = [&] {
    std::size_t n = 0;
    for (int i = 1; i <= 3; ++i) n += segments(c.machine(i));
    return n;
  };
  const auto trusted = [&] {
    int n = 0;
    for (int i = 1; i <= 3; ++i) {
      n += c.running(i).node.metrics().gauge("narad_clock_trusted").value() == 1 ? 1 : 0;
    }
    return n;
  };
  const std::size_t all = count();
  ASSERT_GT(all, 9u);
  EXPECT_EQ(trusted(), 3);
  for (int i = 1; i <= 3; ++i) c.machine(i).clock().step_wall(365 * kDay);
  c.sim.run_for(3min);
  EXPECT_EQ(trusted(), 0);
  EXPECT_GE(count(), all);

  for (int i = 1; i <= 3; ++i) c.machine(i).kill(sim::Machine::Kill::power_cut);
  for (int i = 1; i <= 3; ++i) c.machine(i).boot();
  c.sim.run_for(3min);
  ASSERT_TRUE(c.all_ready());
  EXPECT_EQ(trusted(), 0);
  EXPECT_GE(count(), all);

  for (int i = 1; i <= 3; ++i) c.machine(i).clock().step_wall(-365 * kDay);
  c.sim.run_for(1min);
  EXPECT_EQ(trusted(), 3);
  c.sim.run_for(10min);
  EXPECT_EQ(count(), 1u);
}

TEST(ClusterClock, MemberThatStartsAhead_DeletesNothingUntilItAgrees) {
  Cluster c(5);
  ASSERT_TRUE(begin(c));
  c.sim.run_for(10s);
  const auto* row = c.broker(1).view()->assignment("orders", PartitionId(0));
  ASSERT_NE(row, nullptr);
  const int ahead = row->owner_node.back() - '0';
  sim::Machine& machine = c.machine(ahead);
  const std::size_t all = segments(machine);
  ASSERT_GT(all, 9u);
  const auto trusted = [&](int i) {
    return c.running(i).node.metrics().gauge("narad_clock_trusted").value() == 1;
  };
  c.sim.run_for(1min);
  for (int i = 1; i <= 3; ++i) EXPECT_TRUE(trusted(i)) << i;

  machine.kill(sim::Machine::Kill::power_cut);
  machine.clock().step_wall(365 * kDay);
  machine.boot();
  c.sim.run_for(5min);
  ASSERT_TRUE(c.all_ready());
  for (int i = 1; i <= 3; ++i) EXPECT_EQ(trusted(i), i != ahead) << "regardless of the leader";
  EXPECT_GE(segments(machine), all);

  machine.clock().step_wall(-365 * kDay);
  c.sim.run_for(1min);
  EXPECT_TRUE(trusted(ahead));
  EXPECT_GE(segments(machine), all);
  c.sim.run_for(10min);
  EXPECT_EQ(segments(machine), 1u);
}

TEST(ClusterClock, PartitionMovesOffAMemberThatHasSteppedAhead_ItsSegmentsDoNotArriveOld) {
  Cluster c(5);
  ASSERT_TRUE(begin(c));
  c.sim.run_for(1min);
  const auto view = c.broker(1).view();
  const int ahead = view->assignment("orders", PartitionId(0))->owner_node.back() - '0';
  const int other = ahead % 3 + 1;
  const std::size_t all = segments(c.machine(ahead));
  ASSERT_GT(all, 9u);

  c.machine(ahead).clock().step_wall(40min);
  ASSERT_TRUE(move_to(c, view->topics.find("orders")->topic, other));
  c.sim.run_for(2min);
  EXPECT_GE(segments(c.machine(other)), all);
  c.sim.run_for(12min);
  EXPECT_EQ(segments(c.machine(other)), 1u);
}

}  // namespace
}  // namespace narad::node
