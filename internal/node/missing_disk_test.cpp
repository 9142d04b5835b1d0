// A node without peers that starts without one of its disks.
#include <gtest/gtest.h>

#include "internal/node/cluster_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

TEST(MissingDisk, IsReportedAndPartitionsThatWereNeverUsedGoElsewhere) {
  Cluster c(1);
  const auto start_with = [&](std::string volume) {
    Config config;
    config.storage.data_dir = "/data";
    config.storage.data_dirs = {std::move(volume)};
    c.machine(1).boot([config](Env& env) { return std::make_shared<Running>(env, config); });
    return c.sim.run_until([&] { return c.machine(1).up() && c.running(1).outcome; }, 1min) &&
           c.running(1).outcome->has_value();
  };
  const auto homeless = [&] {
    const auto row = c.broker(1).view()->topics.get("t");
    return std::ranges::count_if(row->assignments, [&](const Assignment& a) {
      return !c.running(1).node.has_disk(a.owner_disk);
    });
  };
  ASSERT_TRUE(start_with("/volume"));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 4))).value();
  ASSERT_TRUE(c.on(1, c.broker(1).produce(message_for(topic, PartitionId(1), "m"))));
  c.sim.run_for(1s);
  c.machine(1).kill(sim::Machine::Kill::process_exit);

  ASSERT_TRUE(start_with("/bare"));
  EXPECT_EQ(c.running(1).node.metrics().gauge("narad_disks_missing").value(), 1);
  EXPECT_TRUE(c.broker(1).readiness().waiting_for.at(0).starts_with("disk: /bare is empty"));
  EXPECT_EQ(homeless(), 1) << "of the two on that disk, the one with a message stays";
  c.machine(1).kill(sim::Machine::Kill::process_exit);

  ASSERT_TRUE(start_with("/volume"));
  EXPECT_EQ(homeless(), 0);
}

}  // namespace
}  // namespace narad::node
