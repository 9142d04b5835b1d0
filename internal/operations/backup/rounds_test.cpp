#include "internal/operations/backup/rounds.h"

#include <gtest/gtest.h>

#include "internal/operations/backup/offset_sets.h"

namespace narad::backup {
namespace {

OffsetBounds bounds(std::initializer_list<std::uint64_t> numbers) {
  OffsetBounds set;
  for (const std::uint64_t number : numbers) set.emplace_back(number);
  return set;
}

OffsetBounds set_of_bits(unsigned bits) {
  OffsetBounds set;
  for (unsigned n = 0; n < 8; ++n) {
    if ((bits >> n & 1U) != 0) append_run(set, Offset(n), Offset(n + 1));
  }
  return set;
}

TEST(OffsetSets, EveryPairOfSmallSets_AgreesWithBitMasks) {
  for (unsigned a = 0; a < 64; ++a) {
    for (unsigned b = 0; b < 64; ++b)
      ASSERT_EQ(united(set_of_bits(a), set_of_bits(b)), set_of_bits(a | b));
    for (unsigned at = 0; at < 7; ++at) {
      const unsigned from = ~0U << at;
      ASSERT_EQ(contains(set_of_bits(a), Offset(at)), (a >> at & 1U) != 0);
      ASSERT_EQ(runs_from(set_of_bits(a), Offset(at), 9), set_of_bits(a & from));
      ASSERT_EQ(gaps_in(set_of_bits(a), Offset(at), Offset(5)), set_of_bits(~a & from & 31U));
    }
  }
  EXPECT_EQ(runs_from(bounds({1, 3, 5, 6, 8, 9}), Offset(2), 2), bounds({2, 3, 5, 6}));
}

// A topic with one partition.
TopicBackupState state_with(OffsetBounds settled, std::vector<ChildPosition> children = {}) {
  TopicBackupState state{Incarnation(1), false, children, {}, {{}}};
  for (ChildPosition& link : state.links) link.next = Offset(0);
  state.partitions[0].positions = {std::move(settled), {}, {}, std::move(children)};
  state.partitions[0].end = Offset(10);
  return state;
}

ChildPosition child_at(std::uint64_t next, std::string epoch = "a") {
  return {"child", std::move(epoch), Offset(0), Offset(next)};
}

OffsetBounds round_with(TopicRounds& topic, const TopicBackupState& state) {
  topic.take_positions(state);
  EXPECT_TRUE(topic.take_ends(state));
  return topic.partitions[0].wanted();
}

TEST(BackupRounds, RecordsThatAreUnsettledOrOwed_AreWanted) {
  TopicRounds topic;
  EXPECT_EQ(round_with(topic, state_with(bounds({0, 2, 3, 9}), {child_at(7)})),
            bounds({2, 3, 7, 10}));
}

TEST(BackupRounds, FailoverThatForgetsAcksAndACursor_UndoesNothing) {
  TopicRounds topic;
  round_with(topic, state_with(bounds({0, 8}), {child_at(7)}));
  EXPECT_EQ(round_with(topic, state_with(bounds({0, 2}), {child_at(1)})), bounds({7, 10}));
}

TEST(BackupRounds, NewChild_NeedsAnotherRoundAndANewSection) {
  TopicRounds topic;
  round_with(topic, state_with(bounds({0, 8}), {child_at(9)}));
  topic.partitions[0].section = 1;
  topic.partitions[0].copied_to = Offset(10);
  const TopicBackupState relinked = state_with(bounds({0, 8}), {child_at(3, "b")});
  EXPECT_FALSE(topic.take_ends(relinked));
  EXPECT_EQ(round_with(topic, relinked), bounds({3, 10}));
  EXPECT_EQ(topic.partitions[0].section, 0U);
}

TEST(BackupRounds, TopicThatIsCreatedAnew_HasNothingSettled) {
  TopicRounds topic;
  topic.take_positions(state_with(bounds({0, 8})));
  TopicBackupState other = state_with({});
  other.id = Incarnation(2);
  EXPECT_FALSE(topic.take_ends(other)) << "the jobs of the old topic may have moved";
  EXPECT_EQ(topic.partitions[0].wanted(), bounds({0, 10}));
  EXPECT_TRUE(topic.was_recreated);
}

TEST(BackupRounds, ResetBetweenTheSteps_GivesUpThePartition) {
  TopicRounds topic;
  TopicBackupState state = state_with(bounds({0, 8}));
  topic.take_positions(state);
  state.partitions[0].given_up_at = RaftIndex(5);
  topic.take_ends(state);
  EXPECT_TRUE(topic.partitions[0].is_given_up);
  EXPECT_EQ(topic.partitions[0].wanted(), bounds({}));
}

}  // namespace
}  // namespace narad::backup
