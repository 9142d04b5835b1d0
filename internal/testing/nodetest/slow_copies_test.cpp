// Dead letters, redrives and copies to a child are stored once over a slow link, and are sent again
// if the link or the target's owner fails. Node 2 owns "orders", and node 3 owns the target.
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class SlowCopies : public QueueTest {
 protected:
  static constexpr int kRecords = 30;

  void SetUp() override {
    c.net.faults.split_read = c.net.faults.partial_write = c.net.faults.rst_on_crash = 0;
    // A simulated link delivers a whole window at once, and is silent until then.
    c.net.faults.window_bytes = 8 * 1024;
    padding = 100'000;
    begin(3);
  }
  void create_target(bool is_child) {
    target = is_child ? create_child("target", 20'000)
                      : c.on(1, c.broker(1).create_topic(topic_spec("target", 1))).value();
    place(target, 3);
    if (!is_child)
      set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 1, "target"});
  }
  void replicate_target() {
    set(target, &metastore::TopicPatch::replication_factor, 3u);
    wait_until([&] { return row(target).in_sync.size() == 3 && !row(target).moving(); });
  }
  // The leases end together, so the messages become one batch of dead letters.
  void exhaust() {
    produce(kRecords);
    for (int left = kRecords; left > 0;) left -= static_cast<int>(take(parent, 1000, 5s).size());
  }
  // A batch then needs more than a minute.
  void slow_down() { c.net.link.bytes_per_second = 40'000; }
  void expect_one_copy(const Topic& topic) {
    c.sim.run_for(5min);
    c.net.link.bytes_per_second = 0;
    EXPECT_EQ(received(topic), numbers(0, kRecords));
    for (int i = 1; i <= 3; ++i) {
      metrics::Registry& metrics = c.running(i).node.metrics();
      EXPECT_EQ(metrics.counter("narad_possible_duplicates_total", {"retry"}).value(), 0);
    }
  }
  // Returns when node 3 has received a large commit for the child, and has not responded yet.
  void await_response() {
    create_target(true);
    produce(1);
    const std::uint64_t before = bytes_of_target();
    c.sim.run_for(15s);
    wait_until([&] { return bytes_of_target() > before + padding / 2; });
  }
  std::uint64_t bytes_of_target() {
    std::uint64_t bytes = 0;
    for (const std::string& path : segments_in(c.machine(3), "/topics/target/"))
      bytes += c.machine(3).disk().seen_bytes(path).value().size();
    return bytes;
  }
  bool child_has_all() { return counter(2, "narad_fanout_committed_total", target) >= produced; }

  Topic target;
};

TEST_F(SlowCopies, DeadLetters_AreStoredOnce) {
  create_target(false);
  exhaust();
  slow_down();
  expect_one_copy(target);
  EXPECT_EQ(progress(parent).backlog, 0u);
}

TEST_F(SlowCopies, DeadLettersForAReplicatedTopic_AreStoredOnce) {
  create_target(false);
  replicate_target();
  exhaust();
  slow_down();
  expect_one_copy(target);
  EXPECT_EQ(progress(parent).backlog, 0u);
}

TEST_F(SlowCopies, CopiesToAChild_AreStoredOnce) {
  create_target(true);
  produce(kRecords);
  slow_down();
  expect_one_copy(target);
}

TEST_F(SlowCopies, CopiesToAReplicatedChild_AreStoredOnce) {
  create_target(true);
  replicate_target();
  produce(kRecords);
  slow_down();
  expect_one_copy(target);
}

TEST_F(SlowCopies, RedrivenMessages_AreStoredOnce) {
  create_target(false);
  exhaust();
  c.sim.run_for(10s);
  slow_down();
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(target), {})));
  c.sim.run_for(5min);
  c.net.link.bytes_per_second = 0;
  EXPECT_EQ(records(parent).size(), 2u * kRecords);
  EXPECT_EQ(progress(target).backlog, 0u);
}

TEST_F(SlowCopies, OwnerRestartsWithoutClosingItsConnections_CommitIsRepeated) {
  await_response();
  restart(3, false);
  EXPECT_FALSE(child_has_all());
  EXPECT_TRUE(c.sim.run_until([&] { return child_has_all(); }, 20s));
}

TEST_F(SlowCopies, LinksBreakBeforeTheResponse_CommitIsRepeated) {
  await_response();
  cut_off(2);
  c.sim.run_for(30s);
  EXPECT_FALSE(child_has_all());
  c.net.heal();
  EXPECT_TRUE(c.sim.run_until([&] { return child_has_all(); }, 20s));
}

}  // namespace
}  // namespace narad::node
