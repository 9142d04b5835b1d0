// Tests of the commands of tiered storage, and of the local retention.
#include <gmock/gmock.h>

#include "internal/cluster/metastore/codec.h"
#include "internal/cluster/metastore/commands_for_test.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/reset_rules.h"

namespace narad::metastore {
namespace {

using testing::HasSubstr;
using testing::Not;

// Two members. Partition 0 of the topic `t` is on n1, and partition 2 too.
class TieringRules : public testing::Test {
 protected:
  void SetUp() override {
    for (const char* id : {"n1", "n2"}) ASSERT_TRUE(enter(local_member(id)).done());
    CreateTopic create = stored_topic("t", kIncarnation.value());
    create.retention_ms = kRetentionMillisMin;
    ASSERT_TRUE(enter(create).done());
    for (const std::uint32_t p : {0u, 2u})
      ASSERT_TRUE(enter(MarkUsed{"t", kIncarnation, PartitionId(p), "n1", "d1"}).done());
  }
  CommandResult enter(const Command& command) {
    CommandResult result = apply(state, state.applied.next(), command);
    check_invariants(state);
    return result;
  }
  static UpdateTopic retention(std::optional<std::int64_t> local_ms,
                               std::optional<std::int64_t> total_ms = {}) {
    UpdateTopic c;
    c.name = "t";
    c.incarnation = kIncarnation;
    c.local_retention_ms = local_ms;
    c.retention_ms = total_ms;
    return c;
  }
  Assignment row() const { return *state.assignment("t", kP); }
  // Returns the command that adds an object of ten records.
  SetRemoteLog upload() const {
    RemoteLog remote = row().remote;
    remote.end = remote.end.plus(10);
    remote.last = ++remote.segments;
    remote.bytes += 100;
    return {"t", kIncarnation, kP, ownership_of(row()), kRetentionMillisMin, remote};
  }
  void tier() {
    ASSERT_TRUE(enter(SetStoreId{5}).done());
    ASSERT_TRUE(enter(retention(1000)).done());
    ASSERT_TRUE(enter(upload()).done());
  }
  std::vector<ResetPlan> plan_for_dead_owner(const ResetRequest& request) {
    enter(MarkDead{"n1", state.members.find("n1")->stamp});
    auto plans = plan_resets(state, request, covered_by(state, request).value(), {});
    for (ResetPlan& plan : plans) plan.command.log = LogId(9);
    return plans;
  }

  State state;
};

TEST_F(TieringRules, StoreId_IsNeededFirstAndNeverChanges) {
  EXPECT_THAT(enter(retention(1000)).text, HasSubstr("no object store"));
  EXPECT_THAT(enter(upload()).text, HasSubstr("no object store"));
  EXPECT_THAT(enter(SetStoreId{0}).text, HasSubstr("must not be 0"));
  EXPECT_TRUE(enter(SetStoreId{5}).done());
  EXPECT_TRUE(enter(SetStoreId{6}).done());
  EXPECT_EQ(state.store_id, 5u);
}

TEST_F(TieringRules, LocalRetention_StaysBetweenOneSecondAndTheTotal) {
  tier();
  for (const std::int64_t ms : {-1, 999})
    EXPECT_THAT(enter(retention(ms)).text, HasSubstr("at least 1000"));
  EXPECT_THAT(enter(retention(kRetentionMillisMin + 1)).text, HasSubstr("must not exceed"));
  EXPECT_TRUE(enter(retention(kRetentionMillisMin)).done());
  EXPECT_TRUE(enter(retention(2 * kRetentionMillisMin, 0)).done());
  EXPECT_THAT(enter(retention({}, kRetentionMillisMin)).text, HasSubstr("must not exceed"));
}

TEST_F(TieringRules, TurnedOff_KeepsTheRemoteLog) {
  tier();
  const RemoteLog before = row().remote;
  ASSERT_TRUE(enter(retention(0)).done());
  EXPECT_FALSE(state.topics.find("t")->topic.tiered());
  EXPECT_EQ(row().remote, before);
}

TEST_F(TieringRules, Upload_ChangesOnlyTheRemoteLogAndCannotBeRepeated) {
  tier();
  Assignment expected = row();
  const SetRemoteLog next = upload();
  ASSERT_TRUE(enter(next).done());
  expected.remote = next.remote;
  expected.remote.version = state.applied;
  EXPECT_EQ(row(), expected);
  EXPECT_THAT(enter(next).text, HasSubstr("its remote log has changed"));
}

TEST_F(TieringRules, StaleOrContradictoryRemoteLog_IsRefused) {
  tier();
  const auto refusal = [&](auto change) {
    SetRemoteLog c = upload();
    change(c);
    return enter(c).text;
  };
  EXPECT_THAT(refusal([](auto& c) { c.ownership = c.ownership.next(); }),
              HasSubstr("its owner has changed"));
  EXPECT_THAT(refusal([](auto& c) { c.remote.series = RaftIndex(3); }),
              HasSubstr("its remote log has changed"));
  EXPECT_THAT(refusal([](auto& c) { c.remote.end = Offset(9); }), HasSubstr("cannot fall"));
  EXPECT_THAT(refusal([](auto& c) { c.remote.last = 0; }), HasSubstr("contradict"));
  EXPECT_THAT(refusal([](auto& c) { c.remote.start = Offset(21); }), HasSubstr("contradict"));
  EXPECT_EQ(row().remote.end, Offset(10));
}

TEST_F(TieringRules, RetentionWasRaised_RefusesAnExpiryButNotAnUpload) {
  tier();
  ASSERT_TRUE(enter(retention({}, 0)).done());
  SetRemoteLog expiry = upload();
  expiry.remote.start = Offset(10);
  EXPECT_THAT(enter(expiry).text, HasSubstr("retention has changed"));
  EXPECT_TRUE(enter(upload()).done());
}

TEST_F(TieringRules, DeletedTopic_HasObjectsUntilTheyAreForgotten) {
  tier();
  ASSERT_TRUE(enter(DeleteTopic{"t", kIncarnation}).done());
  const std::string id = deleted_id("t", kIncarnation);
  EXPECT_TRUE(
      decode_deleted_topic(encode_deleted_topic(*state.deleted.find(id))).value().has_objects);
  ASSERT_TRUE(enter(ForgetObjects{id}).done());
  EXPECT_FALSE(state.deleted.find(id)->has_objects);
  EXPECT_TRUE(state.was_deleted("t", kIncarnation));
  EXPECT_TRUE(enter(ForgetObjects{"unknown"}).done());
}

TEST_F(TieringRules, Rows_RoundTripAndHaveTheNewFieldsOnlyIfTiered) {
  const auto rows = [&] {
    return encode_summary(state) + encode_topic(state.topics.find("t")->topic, RaftIndex(1)) +
           encode_assignment(row());
  };
  EXPECT_THAT(rows(), Not(testing::ContainsRegex("store_id|local_retention|remote|start_offset")));
  tier();
  const Topic& topic = state.topics.find("t")->topic;
  EXPECT_EQ(decode_topic(encode_topic(topic, RaftIndex(1))).value().topic, topic);
  EXPECT_EQ(decode_assignment(encode_assignment(row())).value(), row());
  State decoded;
  ASSERT_TRUE(decode_summary(encode_summary(state), decoded));
  EXPECT_EQ(decoded.store_id, 5u);
}

TEST_F(TieringRules, ResetThatGivesUpTheStore_BeginsANewSeries) {
  tier();
  const ResetPlan plan =
      plan_for_dead_owner({.partition = TopicPartition{"t", kP}, .gives_up_store = true}).at(0);
  EXPECT_EQ(plan.report.remote.end, Offset(10));
  EXPECT_FALSE(plan.report.from_store);
  ASSERT_TRUE(enter(plan.command).done());
  EXPECT_EQ(row().remote, (RemoteLog{.series = state.applied}));
}

TEST_F(TieringRules, ResetOfAMember_KeepsTheRemoteLogsThatThereAre) {
  tier();
  const RemoteLog before = row().remote;
  const auto plans = plan_for_dead_owner({.owner = "n1"});
  ASSERT_EQ(plans.size(), 2u);
  EXPECT_TRUE(plans[0].report.from_store);
  EXPECT_FALSE(plans[1].report.from_store);
  for (const ResetPlan& plan : plans) ASSERT_TRUE(enter(plan.command).done());
  EXPECT_EQ(row().remote, before);
}

TEST_F(TieringRules, ResetFromTheStoreOfAPartitionWithoutObjects_IsRefused) {
  const ResetRequest request{.partition = TopicPartition{"t", kP}, .from_store = true};
  EXPECT_EQ(plan_for_dead_owner(request).at(0).report.refusal, "nothing_in_store");
}

TEST_F(TieringRules, ThreeQuietPulses_ProveTheFirstUnlessThereIsADoubt) {
  tier();
  const StoreWriter& writer = state.store_writer;
  const auto pulse = [&](std::string doubt = {}) {
    ASSERT_TRUE(
        enter(PulseStore{writer.serial(), writer.serial() + 1, 9, true, std::move(doubt)}).done());
  };
  for (int n = 0; n < 3; ++n) pulse();
  EXPECT_EQ(writer.sole_after, RaftIndex(0));
  pulse();
  const RaftIndex first = writer.pulses.front().index;
  EXPECT_EQ(writer.sole_after, first);
  EXPECT_EQ(enter(PulseStore{1, 9, 9, false, "second_writer"}).code, ResultCode::conflict);
  EXPECT_EQ(writer.doubt, "");
  pulse("second_writer");
  for (int n = 0; n < 20; ++n) pulse();
  ASSERT_TRUE(enter(ClaimStore{5, 1}).done());
  for (int n = 0; n < 2; ++n) pulse();
  EXPECT_EQ(writer.sole_after, first);
  pulse();
  EXPECT_GT(writer.sole_after, first);

  State decoded;
  ASSERT_TRUE(decode_summary(encode_summary(state), decoded));
  EXPECT_EQ(decoded.store_writer, writer);
  EXPECT_EQ(enter(ClaimStore{6, 1}).code, ResultCode::conflict) << "t needs the present store";
}

}  // namespace
}  // namespace narad::metastore
