// Tests of the pure parts: routing and the schedule.
#include <gtest/gtest.h>

#include "internal/messages/deadletter/routing.h"
#include "internal/messages/deadletter/schedule.h"

namespace narad::deadletter {
namespace {

using namespace std::chrono_literals;

// Node n1 owns the six partitions of "jobs", and the first five are used.
class DeadLetterRules : public testing::Test {
 protected:
  DeadLetterRules() {
    dead.topic.name = "dead";
    dead.topic.incarnation = Incarnation(2);
    dead.topic.partitions = 3;
    jobs.topic.name = "jobs";
    jobs.topic.incarnation = Incarnation(1);
    jobs.topic.max_deliveries = 3;
    jobs.topic.dead_letter_topic = "dead";
    jobs.topic.dead_letter_incarnation = Incarnation(2);
    for (int p = 0; p < 6; ++p) {
      Assignment& a = jobs.assignments.emplace_back();
      a.owner_node = "n1";
      a.used = p < 5;
    }
    publish();
  }
  void publish() {
    for (const auto* row : {&jobs, &dead}) {
      state.topics.put(std::make_shared<const metastore::TopicRow>(*row));
    }
    schedule.follow(state, "n1");
  }
  static Source source(std::uint32_t p) { return {{"jobs", PartitionId(p)}, Incarnation(1)}; }
  // Runs the attempts that are due, none of which finds anything. Returns their number.
  std::size_t find_nothing() {
    std::size_t attempts = 0;
    for (auto started = schedule.start(now); !started.empty(); started = schedule.start(now)) {
      EXPECT_LE(started.size(), Schedule::kAttemptsMax);
      for (const Source& one : started) schedule.succeeded(one, false, now);
      schedule.check_invariants();
      attempts += started.size();
    }
    return attempts;
  }

  metastore::TopicRow jobs, dead;
  metastore::State state;
  Schedule schedule;
  Schedule::Time now = 1h;
};

TEST_F(DeadLetterRules, Target_IsBoundByIncarnation) {
  EXPECT_EQ(target_of(state, "jobs", Incarnation(1)).value().partitions, 3U);
  EXPECT_EQ(target_of(state, "jobs", Incarnation(9)).error().code(), Errc::not_found);
  dead.topic.incarnation = Incarnation(3);
  publish();
  EXPECT_EQ(target_of(state, "jobs", Incarnation(1)).error().code(), Errc::gone);
}

TEST_F(DeadLetterRules, Split_KeepsKeysAndBytesAndSpreadsKeylessRecords) {
  const std::string binary("\xff\0k", 3);
  std::vector<StoredRecord> records;
  for (std::uint64_t n = 0; n < 12; ++n) {
    records.push_back({Offset(n), UnixMillis(1), n < 6 ? "" : binary, std::to_string(n)});
  }
  const std::vector<Part> parts = split(records, {"dead", Incarnation(2), 3}, UnixMillis(5));
  ASSERT_EQ(parts.size(), 3U);
  for (const Part& part : parts) {
    EXPECT_EQ(part.offsets.size(), part.to.partition == partition_of_key(binary, 3) ? 8U : 2U);
    EXPECT_TRUE(std::ranges::is_sorted(part.offsets));
    EXPECT_EQ(part.commit.origin, OriginId(0));
    for (std::size_t i = 0; i < part.offsets.size(); ++i) {
      const Message& message = *part.commit.records.at(i).message;
      EXPECT_EQ(message.key, records[part.offsets[i].value()].key);
      EXPECT_EQ(message.payload, records[part.offsets[i].value()].payload);
    }
  }
}

TEST_F(DeadLetterRules, UsedPartitions_AreCheckedOnceAndAgainAfterAChange) {
  EXPECT_EQ(find_nothing(), 5U);
  now += 1h;
  publish();
  EXPECT_EQ(schedule.next_start(), std::nullopt);
  jobs.assignments[0].changed_at = RaftIndex(9);
  jobs.assignments[1].owner_node = "n2";
  publish();
  EXPECT_EQ(find_nothing(), 1U);
  jobs.topic.max_deliveries = 2;
  publish();
  EXPECT_EQ(find_nothing(), 4U);
  jobs.topic.max_deliveries = 0;
  publish();
  EXPECT_TRUE(schedule.empty());
}

TEST_F(DeadLetterRules, PartitionThatClosesWithWaitingMessages_IsCheckedAgain) {
  find_nothing();
  now += 1s;
  schedule.set_waiting({{source(2), 4}});
  schedule.set_waiting({});
  EXPECT_EQ(schedule.start(now), std::vector{source(2)});
}

TEST_F(DeadLetterRules, Failures_BackOffAndAreLoggedOnceAMinuteForEachTopic) {
  find_nothing();
  schedule.set_waiting({{source(0), 4}, {source(1), 3}});
  int attempts = 0, warnings = 0;
  for (const auto end = now + 2min; now < end; now = schedule.next_start().value()) {
    for (const Source& one : schedule.start(now)) {
      ++attempts;
      warnings += schedule.failed(one, now) == Schedule::Report::warn ? 1 : 0;
      schedule.check_invariants();
    }
  }
  EXPECT_EQ(attempts, 2 * 30);
  EXPECT_EQ(warnings, 2);
  EXPECT_EQ(schedule.blocked().at("jobs"), 7U);
  find_nothing();
  EXPECT_EQ(schedule.blocked().at("jobs"), 0U);
}

TEST_F(DeadLetterRules, AttemptOfAPartitionThatHasMovedAway_EndsWithoutAReport) {
  schedule.set_waiting({{source(4), 1}});
  EXPECT_EQ(schedule.start(now).front(), source(4));
  jobs.assignments[4].owner_node = "n2";
  publish();
  EXPECT_EQ(schedule.failed(source(4), now), Schedule::Report::nothing);
}

}  // namespace
}  // namespace narad::deadletter
