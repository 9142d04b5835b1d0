// A node with messages is stopped at each step of its start.
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

Task<bool> stop_and_confirm(Node& node) {
  co_await node.stop();
  co_return true;
}

// Restarts node 1 again and again, and lets it run one more handler or event each time before the
// stop, until that is enough for it to become ready.
void stop_at_each_step(Cluster& c, std::uint32_t copies) {
  c.sim.run_for(10s);
  metastore::TopicSpec spec = topic_spec("t", 1);
  spec.replication_factor = copies;
  const Topic topic = c.on(1, c.broker(1).create_topic(spec)).value();
  const std::set<std::string> payloads = produce_some(c, topic, 0, 5);
  const auto restart = [&c] {
    c.machine(1).kill(sim::Machine::Kill::process_exit);
    c.machine(1).boot();
  };
  const auto taken = std::make_shared<int>();
  c.sim.set_step_observer([taken](sim::NodeId node) { *taken += node == 0 ? 1 : 0; });
  int steps = 0;
  for (bool was_ready = false; !was_ready; ++steps) {
    restart();
    *taken = 0;
    ASSERT_TRUE(c.sim.run_until([&] { return *taken >= steps; }, 1min));
    was_ready = c.ready(1);
    Running& running = c.running(1);
    c.on(1, stop_and_confirm(running.node));
    c.sim.run_for(10ms);
    ASSERT_TRUE(c.machine(1).up() && running.outcome && *running.outcome) << "step " << steps;
    ASSERT_EQ(c.machine(1).parking().size(), 0u) << "tasks are left at step " << steps;
  }
  EXPECT_GT(steps, 20);
  restart();
  c.sim.run_for(20s);
  EXPECT_EQ(consume_all(c, 1, topic), payloads);
}

TEST(StopDuringStart, LoneNode_StopsAtEveryStepAndKeepsItsMessages) {
  Cluster c(1);
  Config config = lone_config();
  config.security.admin_password = "password";
  ASSERT_TRUE(start_alone(c, config, NodeOptions()));
  stop_at_each_step(c, 1);
}

TEST(StopDuringStart, Member_StopsAtEveryStepAndKeepsItsMessages) {
  Cluster c(1);
  ASSERT_TRUE(start_three(c));
  stop_at_each_step(c, 3);
}

TEST(StopDuringStart, StartThatFails_StillEndsTheStop) {
  Cluster c(1);
  c.machine(1).disk().fail_call(sim::FsCall::open, 1, true, 5, "metastore");
  c.boot(1);
  c.on(1, stop_and_confirm(c.running(1).node));
  const auto& outcome = c.running(1).outcome;
  EXPECT_TRUE(outcome && !*outcome);
}

}  // namespace
}  // namespace narad::node
