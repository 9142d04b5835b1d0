// Tests of the reset rules, and of the entry that they produce.
#include "internal/cluster/metastore/rules/reset_rules.h"

#include <gmock/gmock.h>

#include "internal/cluster/metastore/codec.h"
#include "internal/cluster/metastore/commands_for_test.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

using testing::HasSubstr;
using testing::Not;

constexpr LogId kLog{0xabc};

// Three members with one disk each. Member nI owns the partitions I - 1 and I + 2, which are used.
class ResetRules : public testing::Test {
 protected:
  void SetUp() override {
    for (const char* id : {"n1", "n2", "n3"}) start(id, "first");
    CreateTopic create;
    create.name = "t";
    create.incarnation = kIncarnation;
    create.partitions = 6;
    create.max_in_flight_per_partition = create.max_acked_ahead_per_partition = 1;
    ASSERT_TRUE(enter(create).done());
    for (std::uint32_t p = 0; p < 6; ++p) {
      ASSERT_TRUE(
          enter(MarkUsed{"t", kIncarnation, PartitionId(p), row(p).owner_node, "d"}).done());
    }
  }
  CommandResult enter(const Command& command) {
    CommandResult result = apply(state, state.applied.next(), command);
    check_invariants(state);
    return result;
  }
  void start(const std::string& id, const std::string& boot, const std::string& disk = "d") {
    ASSERT_TRUE(enter(RegisterMember{id, "h", "c", boot, {disk}, UnixMillis(1)}).done());
  }
  void dies(const std::string& id) { enter(MarkDead{id, state.members.find(id)->stamp}); }
  void move_to(const std::string& id) {
    ASSERT_TRUE(
        enter(SetTarget{"t", kIncarnation, PartitionId(0), "n1", RaftIndex(0), id, "d", "operator"})
            .done());
  }
  Assignment row(std::uint32_t p = 0) const { return *state.assignment("t", PartitionId(p)); }
  std::vector<ResetPlan> plans() const {
    return plan_resets(state, request, covered_by(state, request).value(), facts);
  }
  PartitionReset report() const { return plans().at(0).report; }
  ResetPartition command() const {
    ResetPartition c = plans().at(0).command;
    c.log = kLog;
    return c;
  }

  State state;
  const TopicPartition first{"t", PartitionId(0)};
  ResetRequest request{.partition = first, .user = "ann"};
  ResetFacts facts;
};

TEST_F(ResetRules, OwnerIsDead_ThePartitionStartsUnusedElsewhereAndTheHistoryShowsIt) {
  dies("n1");
  EXPECT_EQ(report().cause, "owner_dead");
  ASSERT_TRUE(enter(command()).done());
  EXPECT_EQ(row().owner_node, "n2");
  EXPECT_FALSE(row().used);
  EXPECT_EQ(row().log, kLog);
  EXPECT_EQ(row().reset_id, state.applied);
  const MoveRecord& record = *state.moves.find(move_key(state.applied));
  EXPECT_EQ(record.outcome, MoveOutcome::reset);
  EXPECT_EQ(record.why, "reset by ann: owner_dead");
  EXPECT_EQ(decode_move(encode_move(record)).value(), record);
  EXPECT_EQ(decode_assignment(encode_assignment(row())).value(), row());
  EXPECT_THAT(encode_assignment(row(1)), Not(testing::ContainsRegex("log|reset")));
  EXPECT_EQ(report().refusal, "unused");
}

TEST_F(ResetRules, OwnerIsAlive_OnlyItsOwnReportOfMissingDataAllowsIt) {
  EXPECT_EQ(report().refusal, "owner_alive");
  facts.owner_error = "timed out";
  EXPECT_EQ(report().refusal, "owner_unconfirmed");
  facts = {};
  facts.owner_missing = "data_missing: gone";
  EXPECT_EQ(report().cause, "data_missing");
  EXPECT_EQ(report().to, "n2");
  request.to = "n1";
  const RaftIndex ownership = row().owned_by_move;
  ASSERT_TRUE(enter(command()).done());
  EXPECT_EQ(row().owner_node, "n1");
  EXPECT_NE(row().owned_by_move, ownership);
}

TEST_F(ResetRules, MoveIsRunning_ItsDestinationMustShowThatItHasNoCopy) {
  move_to("n2");
  const RaftIndex move = row().move_id;
  dies("n1");
  facts.unanswered = {"n2"};
  EXPECT_EQ(report().refusal, "target_unconfirmed");
  facts.unanswered.clear();
  for (const char* copy_state : {"staged", "stale"}) {
    facts.copies = {{first, {"n2", copy_state, "/p", 1}}};
    EXPECT_EQ(report().refusal, "staged_copy");
    EXPECT_THAT(report().refusal_text, HasSubstr("narad cluster moves promote t 0"));
  }
  facts.copies = {{first, {"n2", "quarantined", "/p", 1}}, {first, {"n3", "stale", "/p", 1}}};
  EXPECT_EQ(report().copies.size(), 2u);
  ASSERT_TRUE(enter(command()).done());
  EXPECT_EQ(row().target_node, "");
  EXPECT_EQ(state.moves.find(move_key(move))->outcome, MoveOutcome::replaced);
}

TEST_F(ResetRules, LateEntry_IsRefusedOnceTheOwnerOrTheAssignmentHasChanged) {
  dies("n1");
  const ResetPartition late = command();
  const State checked = state;
  start("n1", "first");
  EXPECT_EQ(enter(late).code, ResultCode::conflict) << "it has returned";
  dies("n1");
  EXPECT_EQ(enter(late).code, ResultCode::conflict) << "it has died again";
  state = checked;
  move_to("n3");
  EXPECT_EQ(enter(late).code, ResultCode::conflict) << "a move has started";
  EXPECT_TRUE(row().used);
}

TEST_F(ResetRules, OwnerRestartsAfterReportingMissingData_TheEntryIsRefused) {
  facts.owner_missing = "data_missing: gone";
  const ResetPartition late = command();
  start("n1", "second");
  EXPECT_EQ(enter(late).code, ResultCode::conflict);
}

TEST_F(ResetRules, RepeatedEntries_NeitherResetNorMarkTheNewLog) {
  facts.owner_missing = "data_missing: gone";
  request.to = "n1";
  ResetPartition reset = command();
  ASSERT_TRUE(enter(reset).done());
  MarkUsed mark{"t", kIncarnation, PartitionId(0), "n1", "d"};
  EXPECT_EQ(enter(mark).code, ResultCode::conflict);
  mark.log = kLog;
  ASSERT_TRUE(enter(mark).done());
  const Assignment used = row();
  EXPECT_TRUE(enter(reset).done());
  reset.log = LogId(5);
  EXPECT_EQ(enter(reset).code, ResultCode::conflict);
  EXPECT_EQ(row(), used);
}

TEST_F(ResetRules, RequestForAMember_CoversWhatItHasLostAndSpreadsIt) {
  request = {.owner = "n1"};
  EXPECT_TRUE(plans().empty());
  start("n1", "second", "another disk");
  EXPECT_EQ(plans().size(), 2u);
  dies("n1");
  EXPECT_EQ(plans().at(0).report.to, "n2");
  EXPECT_EQ(plans().at(1).report.to, "n3");
  request.to = "n1";
  EXPECT_EQ(report().refusal, "no_receiver");
}

TEST_F(ResetRules, UnknownTopicPartitionOrMember_IsNotFound) {
  for (const ResetRequest& bad :
       {ResetRequest{.partition = TopicPartition{"u", PartitionId(0)}},
        ResetRequest{.partition = TopicPartition{"t", PartitionId(6)}},
        ResetRequest{.partition = first, .to = "n9"}, ResetRequest{.owner = "n9"}}) {
    EXPECT_EQ(covered_by(state, bad).error().code(), Errc::not_found);
  }
}

}  // namespace
}  // namespace narad::metastore
