#include "internal/frontend/sqs/known_counts.h"

#include <gtest/gtest.h>

namespace narad::sqs {
namespace {

constexpr Nanos kNow = std::chrono::hours(1);

// A queue with two used partitions and one unused.
metastore::TopicRow counted_queue() {
  metastore::TopicRow queue;
  queue.assignments.resize(3);
  queue.assignments[0].used = queue.assignments[1].used = true;
  return queue;
}

broker::PartitionStat reported(std::uint32_t partition, std::optional<ConsumerProgress> counts) {
  broker::PartitionStat stat;
  stat.index = PartitionId(partition);
  stat.consumers = counts;
  return stat;
}

TEST(KnownCounts, PartitionIsSilentOrStillCollecting_KeepsItsLastCounts) {
  KnownCounts known;
  const ConsumerProgress busy{.backlog = 50, .in_flight = 5, .delayed = 3, .exhausted = 1};
  const QueueCounts all{41, 6, 3};
  const broker::PartitionStat empty = reported(1, ConsumerProgress());
  EXPECT_EQ(known.count(counted_queue(), {reported(0, busy), empty}, kNow), all);
  EXPECT_EQ(known.count(counted_queue(), {reported(0, std::nullopt), empty}, kNow), all);
  EXPECT_EQ(
      known.count(counted_queue(), {reported(0, ConsumerProgress{.complete = false}), empty}, kNow),
      all);
  EXPECT_EQ(known.count(counted_queue(), {}, kNow), all);
  EXPECT_EQ(known.count(counted_queue(), {reported(0, ConsumerProgress()), empty}, kNow),
            QueueCounts());
}

TEST(KnownCounts, PartitionThatWasNeverKnown_DoesNotMakeTheQueueLookEmpty) {
  KnownCounts known;
  EXPECT_EQ(known.count(counted_queue(), {reported(1, ConsumerProgress())}, kNow), std::nullopt);
  EXPECT_EQ(known.count(counted_queue(), {reported(1, ConsumerProgress{.backlog = 2})}, kNow),
            (QueueCounts{2, 0, 0}));
  const ConsumerProgress running{.backlog = 1, .in_flight = 1};
  EXPECT_EQ(known.count(counted_queue(), {reported(1, running)}, kNow), std::nullopt);
}

TEST(KnownCounts, AfterAPurge_TheEarlierCountsAreNotRepeated) {
  KnownCounts known;
  const ConsumerProgress waiting{.backlog = 20};
  ASSERT_TRUE(known.count(counted_queue(), {reported(0, waiting), reported(1, waiting)}, kNow));
  known.note_purge(counted_queue().topic.incarnation);
  EXPECT_EQ(known.count(counted_queue(), {}, kNow), std::nullopt);
}

TEST(KnownCounts, PartitionOfAnEmptyQueueIsSilent_ZeroStandsOnlyBrieflyAndUntilASend) {
  KnownCounts known;
  const metastore::TopicRow queue = counted_queue();
  const broker::PartitionStat first = reported(0, ConsumerProgress());
  const broker::PartitionStat second = reported(1, ConsumerProgress());
  EXPECT_EQ(known.count(queue, {first, second}, kNow), QueueCounts());
  EXPECT_EQ(known.count(queue, {second}, kNow + KnownCounts::kEmptyFor / 2), QueueCounts());
  const Nanos later = kNow + KnownCounts::kEmptyFor;
  EXPECT_EQ(known.count(queue, {second}, later), std::nullopt);

  EXPECT_EQ(known.count(queue, {first, second}, later), QueueCounts());
  known.note_send(queue.topic.incarnation);
  EXPECT_EQ(known.count(queue, {second}, later), std::nullopt);
}

}  // namespace
}  // namespace narad::sqs
