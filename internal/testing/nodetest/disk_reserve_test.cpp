#include "internal/storage/datadir/disk_reserve.h"

#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kReserve = 1u << 20;

// Another program takes every byte that is free.
void fill_up(sim::SimFs& fs) {
  auto file = fs.open("/other", OpenMode::create);
  ASSERT_TRUE(file.value()->allocate(fs.faults.capacity_bytes - fs.used_bytes()));
  ASSERT_TRUE(file.value()->sync() && fs.sync_dir("/"));
}

// A node on a DiskReserve, as `narad serve` has it.
struct WithReserve {
  explicit WithReserve(Env& plain)
      : reserve(plain.fs, {"/data"}, kReserve),
        env(with_fs(plain, reserve)),
        running(env, lone_config(), options()) {}
  NodeOptions options() {
    NodeOptions o = with_small_segments();
    o.reserve = &reserve;
    return o;
  }
  datadir::DiskReserve reserve;
  Env env;
  Running running;
};

class FullDisk : public testing::Test {
 protected:
  void SetUp() override {
    disk().faults.capacity_bytes = 32 * kReserve;
    ASSERT_TRUE(start());
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
    sent = produce_some(c, topic, 0, 200);
    fill_up(disk());
  }
  bool start() {
    c.machine(1).boot([](Env& env) {
      const auto whole = std::make_shared<WithReserve>(env);
      return std::shared_ptr<void>(whole, &whole->running);
    });
    return c.sim.run_until([&] { return c.machine(1).up() && c.running(1).outcome; }, 1min) &&
           c.running(1).outcome->has_value();
  }
  sim::SimFs& disk() { return c.machine(1).disk(); }

  Cluster c{1};
  Topic topic;
  std::set<std::string> sent;
};

TEST_F(FullDisk, TopicCanBeDeleted) {
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("t")));
  c.sim.run_for(30s);
  EXPECT_TRUE(segments_in(c.machine(1), "/data/").empty());
}

TEST_F(FullDisk, RetentionCanBeLowered_SegmentsExpire) {
  metastore::TopicPatch patch;
  patch.retention_ms = 60'000;
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("t", patch)));
  c.sim.run_for(20min);
  EXPECT_LE(segments_in(c.machine(1), "/data/").size(), 1u);
}

TEST_F(FullDisk, AfterACrash_TheNodeStartsAndAcksLast) {
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(start());
  EXPECT_EQ(consume_all(c, 1, topic), sent);
  c.sim.run_for(20s);
  EXPECT_GE(c.machine(1).log().count("a disk is full and its reserve is in use: free some space"),
            1u);
  c.machine(1).kill(sim::Machine::Kill::power_cut);
  ASSERT_TRUE(start());
  EXPECT_TRUE(consume_all(c, 1, topic).empty());
}

}  // namespace
}  // namespace narad::node
