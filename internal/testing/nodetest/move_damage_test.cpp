// Moves between whole nodes while files are damaged at either end.
#include <gmock/gmock.h>

#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class MoveDamage : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(start_three(c, with_small_segments()));
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
    sent = produce_some(c, topic, 0, 80);
    from = owner_of(c, topic);
    to = from == 2 ? 3 : 2;
    ASSERT_GE(segments(from).size(), 3u);
  }
  std::vector<std::string> segments(int node) { return segments_in(c.machine(node), "/topics/"); }
  std::vector<QuarantinedCopy> quarantined(int node) {
    const std::string id = cat("n", node);
    return c.on(1, c.admin(1).quarantine({id}, 2s)).at(id).value().copies;
  }
  // Moves the partition, and checks that it holds what the source still had.
  void expect_damage_to_move_along() {
    ASSERT_TRUE(move_to(c, topic, to));
    const auto got = consume_all(c, 1, topic);
    EXPECT_TRUE(std::ranges::includes(sent, got));
    EXPECT_LT(got.size(), sent.size());
    EXPECT_GE(got.size(), sent.size() / 2);
  }

  Cluster c{1};
  Topic topic;
  std::set<std::string> sent;
  int from = 0;
  int to = 0;
};

TEST_F(MoveDamage, NewOwnersDeviceDiffersFromItsPageCache_TheOldCopyIsQuarantinedWithTheOffsets) {
  ASSERT_TRUE(move_to(c, topic, to));
  ASSERT_TRUE(c.machine(to).disk().corrupt_below_cache(segments(to).at(0), 2000, std::byte{4}));
  c.sim.run_for(2min);
  const auto copies = quarantined(from);
  ASSERT_EQ(copies.size(), 1u);
  EXPECT_THAT(copies[0].why, HasSubstr("damaged at the owner and intact here: offsets "));
  EXPECT_EQ(segments_in(c.machine(from), "quarantine").size(), segments(to).size());
}

TEST_F(MoveDamage, NewOwnersActiveSegmentIsDamaged_TheOldCopyIsQuarantined) {
  ASSERT_TRUE(move_to(c, topic, to));
  const std::string active = segments(to).back();
  const std::size_t bytes = c.machine(to).disk().seen_bytes(active)->size();
  ASSERT_TRUE(c.machine(to).disk().corrupt(active, bytes - 10, std::byte{4}));
  c.sim.run_for(2min);
  EXPECT_EQ(quarantined(from).size(), 1u);
}

TEST_F(MoveDamage, NewOwnerIsUnreachable_TheOldCopyStaysUntilItAnswers) {
  ASSERT_TRUE(move_to(c, topic, to));
  c.machine(to).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(5min);
  EXPECT_GE(segments(from).size(), 3u);
  c.machine(to).boot();
  c.sim.run_for(3min);
  EXPECT_EQ(segments_in(c.machine(from), "/").size(), 0u);
  EXPECT_EQ(consume_all(c, 1, topic), sent);
}

TEST_F(MoveDamage, SealedSegmentWasShortenedAtTheSource_ThePartitionMoves) {
  auto file = c.machine(from).disk().open(segments(from).at(1), OpenMode::read_write);
  ASSERT_TRUE(file.value()->truncate(1000));
  expect_damage_to_move_along();
}

TEST_F(MoveDamage, SealedSegmentIsGoneAtTheSource_ThePartitionMoves) {
  ASSERT_TRUE(c.machine(from).disk().remove(segments(from).at(1)));
  expect_damage_to_move_along();
}

TEST_F(MoveDamage, BitFlippedAtTheSource_MovesAsItIsAndTheOldCopyIsDeleted) {
  ASSERT_TRUE(c.machine(from).disk().corrupt(segments(from).at(1), 2000, std::byte{4}));
  expect_damage_to_move_along();
  c.sim.run_for(2min);
  EXPECT_EQ(segments_in(c.machine(from), "/").size(), 0u);
}

TEST_F(MoveDamage, SourceCannotReadASegment_TheMoveIsBlockedLoggedOnceAndEndsWhenItCan) {
  c.machine(from).disk().fail_call(sim::FsCall::pread, 1, true, EIO, segments(from).at(0));
  order_move(c, topic, to);
  c.sim.run_for(5min);
  const auto reports = c.running(to).node.move_reports();
  ASSERT_EQ(reports.size(), 1u);
  EXPECT_EQ(reports[0].blocked, "repeated_failure");
  EXPECT_THAT(reports[0].last_error, HasSubstr(segments(from).at(0)));
  EXPECT_EQ(
      c.machine(to).log().count("move: blocked by an error that keeps recurring; still retrying"),
      1u);
  const auto blocked = [&] {
    return c.running(to).node.metrics().gauge("narad_moves_blocked", {"repeated_failure"}).value();
  };
  EXPECT_EQ(blocked(), 1);

  c.machine(from).disk().clear_failures();
  c.sim.run_for(2min);
  EXPECT_EQ(owner_of(c, topic), to);
  EXPECT_EQ(blocked(), 0);
  EXPECT_EQ(consume_all(c, 1, topic), sent);
}

}  // namespace
}  // namespace narad::node
