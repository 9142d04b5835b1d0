#include "cmd/narad/messages/queue_end.h"

#include <gtest/gtest.h>

namespace narad::cli {
namespace {

TEST(QueueEnd, EmptyBacklog_EndsOnlyIfItStaysEmpty) {
  using enum QueueEnd::Verdict;
  const client::Backlog only_exhausted{.topic = "t", .messages = 2, .exhausted = 2};
  QueueEnd end;
  EXPECT_EQ(end.observe(only_exhausted, QueueEnd::kQuiet), confirming);
  end.reset();
  EXPECT_EQ(end.observe(only_exhausted, 2 * QueueEnd::kQuiet), confirming);
  EXPECT_EQ(end.observe(std::nullopt, 3 * QueueEnd::kQuiet), waiting);
  EXPECT_EQ(end.observe(only_exhausted, 4 * QueueEnd::kQuiet), confirming);
  EXPECT_EQ(end.observe(only_exhausted, 5 * QueueEnd::kQuiet), reached);
}

TEST(QueueEnd, EmptyPartitionThatRefusesCommits_LeavesTheBacklogIncomplete) {
  client::TopicInfo topic;
  topic.stats.resize(1);
  EXPECT_TRUE(QueueEnd::backlog_of(topic).complete());
  topic.stats[0].commits_wait = "min_in_sync is 2, and the replica on n1 is not available";
  EXPECT_FALSE(QueueEnd::backlog_of(topic).complete());
}

TEST(QueueEnd, ReadyLeasedOrDelayedMessage_IsWaitedForWithoutALimit) {
  using client::Backlog;
  for (const auto part : {&Backlog::ready, &Backlog::in_flight, &Backlog::delayed}) {
    Backlog backlog{.topic = "t", .messages = 1};
    backlog.*part = 1;
    QueueEnd end;
    for (const int day : {0, 7}) {
      EXPECT_EQ(end.observe(backlog, std::chrono::days(day)), QueueEnd::Verdict::waiting);
    }
  }
}

TEST(QueueEnd, UnavailablePartition_IsNeverTheEnd) {
  const client::Backlog incomplete{.topic = "t", .partitions_unavailable = 1};
  QueueEnd end;
  EXPECT_EQ(end.observe(incomplete, std::chrono::seconds(0)), QueueEnd::Verdict::waiting);
  EXPECT_EQ(end.observe(std::nullopt, QueueEnd::kQuiet), QueueEnd::Verdict::waiting);
  EXPECT_EQ(end.observe(incomplete, QueueEnd::kUnknownMax), QueueEnd::Verdict::unknown);
}

}  // namespace
}  // namespace narad::cli
