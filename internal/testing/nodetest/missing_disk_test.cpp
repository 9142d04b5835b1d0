// A node without peers, of whose two disks one is missing or fails.
#include <gtest/gtest.h>

#include "internal/testing/nodetest/cluster_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

bool start_with(Cluster& c, std::string volume) {
  Config config;
  config.http.addr = ":7942";
  config.storage.data_dir = "/data";
  config.storage.data_dirs = {std::move(volume)};
  c.machine(1).boot([config](Env& env) { return std::make_shared<Running>(env, config); });
  return c.sim.run_until([&] { return c.machine(1).up() && c.running(1).outcome; }, 1min) &&
         c.running(1).outcome->has_value();
}

TEST(MissingDisk, IsReportedAndPartitionsThatWereNeverUsedGoElsewhere) {
  Cluster c(1);
  const auto homeless = [&] {
    const auto row = c.broker(1).view()->topics.get("t");
    return std::ranges::count_if(row->assignments, [&](const Assignment& a) {
      return !c.running(1).node.has_disk(a.owner_disk);
    });
  };
  ASSERT_TRUE(start_with(c, "/volume"));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 4))).value();
  ASSERT_TRUE(c.on(1, c.broker(1).produce(message_for(topic, PartitionId(1), "m"))));
  c.sim.run_for(1s);
  c.machine(1).kill(sim::Machine::Kill::process_exit);

  ASSERT_TRUE(start_with(c, "/bare"));
  EXPECT_EQ(c.running(1).node.metrics().gauge("narad_disks_missing").value(), 1);
  EXPECT_TRUE(c.broker(1).readiness().waiting_for.at(0).starts_with("disk: /bare is empty"));
  EXPECT_EQ(homeless(), 1) << "of the two on that disk, the one with a message stays";
  c.machine(1).kill(sim::Machine::Kill::process_exit);

  ASSERT_TRUE(start_with(c, "/volume"));
  EXPECT_EQ(homeless(), 0);
}

TEST(FailingDisk, KeepsADeletedTopicOnlyThereAndOnlyWhileItFails) {
  Cluster c(1);
  ASSERT_TRUE(start_with(c, "/volume"));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 2))).value();
  for (const PartitionId p : {PartitionId(0), PartitionId(1)}) {
    ASSERT_TRUE(c.on(1, c.broker(1).produce(message_for(topic, p, "m"))));
  }
  c.sim.run_for(1s);
  sim::SimFs& fs = c.machine(1).disk();
  const auto entries = [&](const std::string& disk) {
    return fs.list(disk + "/topics").value().size() + fs.list(disk + "/.deleted").value().size();
  };
  ASSERT_EQ(entries("/volume"), 1u);
  fs.fail_call(sim::FsCall::remove, 1, true, EIO, "/data/.deleted");
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("t")));
  c.sim.run_for(30s);
  EXPECT_EQ(entries("/data"), 1u);
  EXPECT_EQ(entries("/volume"), 0u);
  fs.clear_failures();
  c.sim.run_for(30s);
  EXPECT_EQ(entries("/data"), 0u);
}

}  // namespace
}  // namespace narad::node
