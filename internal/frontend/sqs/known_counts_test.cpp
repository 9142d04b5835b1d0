#include "internal/frontend/sqs/known_counts.h"

#include <gtest/gtest.h>

namespace narad::sqs {
namespace {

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
  EXPECT_EQ(known.count(counted_queue(), {reported(0, busy), empty}), all);
  EXPECT_EQ(known.count(counted_queue(), {reported(0, std::nullopt), empty}), all);
  EXPECT_EQ(known.count(counted_queue(), {reported(0, ConsumerProgress{.complete = false}), empty}),
            all);
  EXPECT_EQ(known.count(counted_queue(), {}), all);
  EXPECT_EQ(known.count(counted_queue(), {reported(0, ConsumerProgress()), empty}), QueueCounts());
}

TEST(KnownCounts, PartitionThatWasNeverKnown_DoesNotMakeTheQueueLookEmpty) {
  KnownCounts known;
  EXPECT_EQ(known.count(counted_queue(), {reported(1, ConsumerProgress())}), std::nullopt);
  EXPECT_EQ(known.count(counted_queue(), {reported(1, ConsumerProgress{.backlog = 2})}),
            (QueueCounts{2, 0, 0}));
}

}  // namespace
}  // namespace narad::sqs
