// Tests of the pure parts: InSync, the comparison of logs, and the messages.
#include <gtest/gtest.h>

#include <tuple>

#include "internal/replication/replicas/divergence.h"
#include "internal/replication/replicas/in_sync.h"

namespace narad::replication {
namespace {

using Members = std::vector<PartitionReplica>;

// Each letter is a node. The first of `in_sync` is the owner, and the replicas are a, b and c.
Members members(std::string_view letters) {
  Members out;
  for (const char letter : letters) out.push_back({std::string(1, letter), "disk"});
  return out;
}

Assignment row_with(std::string_view in_sync) {
  Assignment row;
  row.replicas = members("abc");
  row.in_sync = members(in_sync);
  row.owner_node = row.in_sync.front().node;
  row.owner_disk = "disk";
  row.changed_at = RaftIndex(10);
  return row;
}

void confirm(InSync& in_sync, std::size_t follower, std::uint64_t end, bool has_marker = true) {
  in_sync.followers()[follower].confirmed = Offset(end);
  in_sync.followers()[follower].has_marker = has_marker;
}

TEST(InSync, HighWatermark_IsTheLowestEndOfTheSet) {
  const Assignment row = row_with("abc");
  InSync in_sync(row, 2);
  confirm(in_sync, 0, 7);
  EXPECT_EQ(in_sync.high_watermark(row, Offset(9)), std::nullopt);
  confirm(in_sync, 1, 5);
  EXPECT_EQ(in_sync.high_watermark(row, Offset(9)), Offset(5));
}

TEST(InSync, MemberWithoutTheMarker_CommitsNothing) {
  const Assignment row = row_with("ab");
  InSync in_sync(row, 2);
  confirm(in_sync, 0, 7, false);
  EXPECT_EQ(in_sync.high_watermark(row, Offset(7)), std::nullopt);
  confirm(in_sync, 0, 7);
  EXPECT_EQ(in_sync.high_watermark(row, Offset(7)), Offset(7));
}

TEST(InSync, ProposedAdmission_CountsUntilTheVersionChanges) {
  Assignment row = row_with("ab");
  InSync in_sync(row, 2);
  confirm(in_sync, 0, 5);
  confirm(in_sync, 1, 5);
  ASSERT_EQ(in_sync.proposal(row, Offset(5)), members("abc"));
  in_sync.proposing(row, members("abc"));
  in_sync.followers()[1].failing = true;
  confirm(in_sync, 0, 8);
  ASSERT_EQ(in_sync.proposal(row, Offset(5)), members("ab"));  // the withdrawal
  in_sync.proposing(row, members("ab"));
  EXPECT_EQ(in_sync.high_watermark(row, Offset(8)), Offset(5));
  row.changed_at = RaftIndex(11);
  EXPECT_EQ(in_sync.high_watermark(row, Offset(8)), Offset(8));
  EXPECT_EQ(in_sync.proposal(row, Offset(8)), std::nullopt);
}

TEST(InSync, FailingMember_IsAwaitedUntilItIsDropped) {
  const Assignment row = row_with("abc");
  InSync in_sync(row, 2);
  confirm(in_sync, 0, 8);
  confirm(in_sync, 1, 5);
  in_sync.followers()[1].failing = true;
  EXPECT_EQ(in_sync.proposal(row, Offset(5)), members("ab"));
  EXPECT_EQ(in_sync.high_watermark(row, Offset(8)), Offset(5));
  EXPECT_TRUE(in_sync.blockers(row, Offset(5)).empty());
}

TEST(InSync, TwoFailingMembers_OneStaysAndBlocksCommits) {
  const Assignment row = row_with("abc");
  InSync in_sync(row, 2);
  for (FollowerProgress& follower : in_sync.followers()) follower.failing = true;
  EXPECT_EQ(in_sync.proposal(row, Offset(0)), members("ac"));
  EXPECT_EQ(in_sync.blockers(row, Offset(0)), members("c"));
}

TEST(InSync, Admission_NeedsTheWatermarkAndTheMarker) {
  const Assignment row = row_with("ab");
  InSync in_sync(row, 2);
  confirm(in_sync, 1, 5, false);
  EXPECT_EQ(in_sync.proposal(row, Offset(5)), std::nullopt);
  confirm(in_sync, 1, 4);
  EXPECT_EQ(in_sync.proposal(row, Offset(5)), std::nullopt);
  confirm(in_sync, 1, 5);
  EXPECT_EQ(in_sync.proposal(row, Offset(5)), members("abc"));
}

TEST(InSync, AdmissionToAnOrderedPartition_NeedsTheCommittedLeases) {
  const Assignment row = row_with("ab");
  InSync in_sync(row, 2);
  confirm(in_sync, 0, 5);
  confirm(in_sync, 1, 5);
  in_sync.followers()[0].leases = 3;
  in_sync.followers()[1].leases = 2;
  EXPECT_EQ(in_sync.committed_leases(row, 4), 3u);
  in_sync.require_leases(3);
  EXPECT_EQ(in_sync.proposal(row, Offset(5)), std::nullopt);
  in_sync.followers()[1].leases = 3;
  ASSERT_EQ(in_sync.proposal(row, Offset(5)), members("abc"));
  in_sync.proposing(row, members("abc"));
  in_sync.followers()[0].leases = 4;
  EXPECT_EQ(in_sync.committed_leases(row, 4), 3u);
}

TEST(InSync, MemberThatLostRecords_IsDropped) {
  const Assignment row = row_with("abc");
  InSync in_sync(row, 2);
  confirm(in_sync, 0, 4);
  EXPECT_EQ(in_sync.proposal(row, Offset(5)), members("ac"));
}

TEST(InSync, EmptiedDisk_IsANewReplicaThatTakesTheOldOnesPlace) {
  Assignment row = row_with("ab");
  row.replicas[1].disk = "new";
  InSync in_sync(row, 2);
  EXPECT_EQ(in_sync.blockers(row, Offset(5)), members("b"));
  confirm(in_sync, 0, 5);
  EXPECT_EQ(in_sync.high_watermark(row, Offset(6)), std::nullopt);
  EXPECT_EQ(in_sync.proposal(row, Offset(5)), (Members{{"a", "disk"}, {"b", "new"}}));
}

seglog::Position at(std::uint64_t offset, std::uint64_t segment = 0) {
  return {Offset(segment), 100 + offset, Offset(offset)};
}

seglog::Marker marker(std::uint64_t epoch, std::uint64_t offset) {
  return {RaftIndex(epoch), at(offset)};
}

Reconciliation reconciled(seglog::Markers own, std::uint64_t end, seglog::Markers owners,
                          std::uint64_t oldest = 0) {
  seglog::LogView view{LogId(1),
                       std::make_shared<const std::vector<seglog::SegmentInfo>>(),
                       {Offset(0), Offset(end), at(end).byte},
                       Offset(end)};
  view.markers = std::make_shared<const seglog::Markers>(std::move(own));
  AppendCall call;
  call.log = LogId(1);
  call.oldest = Offset(oldest);
  call.markers = std::move(owners);
  return reconcile(view, call);
}

TEST(Reconcile, DivergedLog_IsCutAtTheEarlierEndOfTheLastCommonEpoch) {
  const Reconciliation longer = reconciled({marker(1, 0)}, 9, {marker(1, 0), marker(3, 6)});
  EXPECT_EQ(longer.step, Reconciliation::Step::cut);
  EXPECT_EQ(longer.at, at(6));
  const Reconciliation own_epoch =
      reconciled({marker(1, 0), marker(2, 4)}, 5, {marker(1, 0), marker(3, 6)});
  EXPECT_EQ(own_epoch.step, Reconciliation::Step::cut);
  EXPECT_EQ(own_epoch.at, at(4));
}

TEST(Reconcile, PrefixOrLogWithTheCallersMarker_IsKept) {
  EXPECT_EQ(reconciled({marker(1, 0)}, 6, {marker(1, 0), marker(3, 6)}).step,
            Reconciliation::Step::keep);
  EXPECT_EQ(reconciled({marker(3, 6)}, 99, {marker(3, 6)}).step, Reconciliation::Step::keep);
}

TEST(Reconcile, LogThatCannotBeContinued_IsReplaced) {
  using Step = Reconciliation::Step;
  EXPECT_EQ(reconciled({marker(1, 0)}, 5, {marker(2, 0)}).step, Step::replace);
  EXPECT_EQ(reconciled({marker(1, 0)}, 5, {marker(1, 0)}, 50).step, Step::replace_expired);
  EXPECT_EQ(reconciled({marker(1, 0)}, 9, {marker(1, 0), marker(3, 6)}, 50).step,
            Step::replace_expired);
}

TEST(Reconcile, LogThatEndsWhereTheOwnersBegins_IsContinued) {
  using Step = Reconciliation::Step;
  EXPECT_EQ(reconciled({marker(1, 0)}, 6, {marker(1, 0)}, 6).step, Step::keep);
  EXPECT_EQ(reconciled({marker(1, 0)}, 9, {marker(1, 0), marker(3, 6)}, 6).step, Step::cut);
}

ReplicaState log_with(std::uint64_t epoch, std::uint64_t end, std::uint64_t committed = 0) {
  return {LogId(1), RaftIndex(epoch), at(end), Offset(committed)};
}

TEST(Takeover, MemberThatIsFurthestAhead_GetsThePartition) {
  const Takeover takeover =
      decide_takeover(row_with("abc"), 2, log_with(1, 5), Completeness::proven,
                      {{members("b")[0], log_with(1, 9)}, {members("c")[0], log_with(2, 4)}}, 1);
  EXPECT_EQ(takeover.step, Takeover::Step::hand_over);
  EXPECT_EQ(takeover.members, members("c"));
}

TEST(Takeover, OwnerThatHasWithdrawnATail_HandsOverOnlyToAFullOrBetterInformedMember) {
  const auto step_with = [](const ReplicaState& other) {
    return decide_takeover(row_with("ab"), 2, log_with(1, 5), Completeness::proven,
                           {{members("b")[0], other}}, 0, true)
        .step;
  };
  ReplicaState ahead = log_with(2, 9, 5);
  EXPECT_EQ(step_with(ahead), Takeover::Step::write);
  EXPECT_EQ(step_with(log_with(2, 9, 6)), Takeover::Step::hand_over);
  ahead.failing = true;
  EXPECT_EQ(step_with(ahead), Takeover::Step::hand_over);
}

TEST(Takeover, SilentMember_IsPassedOverWithoutProofOnlyIfDroppedOrLost) {
  const auto step = [](std::uint32_t min_in_sync, bool lost) {
    return decide_takeover(row_with("ab"), min_in_sync, log_with(1, 5), Completeness::unknown,
                           {{members("b")[0], std::nullopt, false, lost}}, 1)
        .step;
  };
  EXPECT_EQ(step(2, false), Takeover::Step::wait);
  EXPECT_EQ(step(1, false), Takeover::Step::drop);
  EXPECT_EQ(step(2, true), Takeover::Step::write);
}

TEST(Takeover, DeadMember_IsAwaitedIfNoOtherReplicaCanTakeItsPlace) {
  const std::vector<MemberAnswer> dead{{members("b")[0], std::nullopt, true}};
  const auto step = [&](std::size_t spares) {
    return decide_takeover(row_with("ab"), 2, log_with(1, 5), Completeness::proven, dead, spares)
        .step;
  };
  EXPECT_EQ(step(0), Takeover::Step::wait);
  EXPECT_EQ(step(1), Takeover::Step::write);
}

TEST(Takeover, OwnerThatLacksCommittedRecords_WaitsForADeadMemberUntilItIsPromoted) {
  Assignment row = row_with("ab");
  const std::vector<MemberAnswer> dead{{members("b")[0], std::nullopt, true}};
  EXPECT_EQ(decide_takeover(row, 1, log_with(1, 5, 8), Completeness::proven, dead, 1).step,
            Takeover::Step::wait);
  EXPECT_EQ(decide_takeover(row, 1, log_with(1, 5), Completeness::suspect, dead, 1).step,
            Takeover::Step::wait);
  row.promoted_epoch = RaftIndex(2);
  const Takeover promoted =
      decide_takeover(row, 1, log_with(1, 5, 8), Completeness::proven, dead, 1);
  EXPECT_EQ(promoted.step, Takeover::Step::write);
  EXPECT_EQ(promoted.lost_up_to, Offset(8));
}

TEST(ReplicaMessages, Append_SurvivesEncodingAndNoPrefixDecodes) {
  const AppendCall call{{{"orders", PartitionId(2)}, Incarnation(3), "disk", RaftIndex(4)},
                        LogId(5),
                        Offset(6),
                        Offset(7),
                        Offset(8),
                        {marker(1, 0), marker(4, 6)},
                        seglog::Chunk{at(7), Offset(8), true, to_bytes("frames")},
                        true,
                        "acks"};
  const std::string body = encode(call);
  const AppendCall read = decode_append(body).value();
  EXPECT_EQ(read.to, call.to);
  EXPECT_EQ(read.markers, call.markers);
  EXPECT_EQ(
      std::tie(read.log, read.oldest, read.committed, read.end, read.throttled, read.consumers),
      std::tie(call.log, call.oldest, call.committed, call.end, call.throttled, call.consumers));
  const seglog::Chunk chunk = read.chunk.value_or(seglog::Chunk{});
  EXPECT_EQ(chunk.from, at(7));
  EXPECT_EQ(chunk.end, Offset(8));
  EXPECT_TRUE(chunk.damaged);
  EXPECT_EQ(to_text(chunk.bytes), "frames");
  EXPECT_EQ(encode(read), body);
  for (std::size_t size = 0; size < body.size(); ++size)
    EXPECT_EQ(decode_append(body.substr(0, size)).error().code(), Errc::invalid_argument) << size;
}

TEST(ReplicaMessages, RoomToKeep_ArrivesWithAndWithoutOtherOptionalFields) {
  AppendCall call;
  call.to = {{"orders", PartitionId(2)}, Incarnation(3), "disk", RaftIndex(4)};
  call.log = LogId(5);
  call.keep_free = 1 << 20;
  EXPECT_EQ(decode_append(encode(call)).value().keep_free, call.keep_free);
  call.stand_ins_end = Offset(6);
  EXPECT_EQ(decode_append(encode(call)).value().keep_free, call.keep_free);
}

TEST(ReplicaMessages, StateWithSpace_Arrives) {
  ReplicaState state = log_with(2, 9, 5);
  state.space = ReplicaSpace{1000, 30};
  EXPECT_EQ(decode_state(encode(state)).value(), state);
}

TEST(ReplicaMessages, MarkOfFreedRecords_ArrivesAndIsNeverAboveTheOldestRecord) {
  AppendCall call;
  call.to = {{"orders", PartitionId(2)}, Incarnation(3), "disk", RaftIndex(4)};
  call.log = LogId(5);
  call.oldest = call.settled_below = Offset(6);
  EXPECT_EQ(decode_append(encode(call)).value().settled_below, Offset(6));
  call.settled_below = Offset(7);
  EXPECT_EQ(decode_append(encode(call)).error().code(), Errc::invalid_argument);
}

TEST(Takeover, OwnerThatCannotProveItsLog_PassesADeadMemberOnlyWithMinInSyncAnswers) {
  const MemberAnswer dead{members("b")[0], std::nullopt, true};
  const MemberAnswer answering{members("c")[0], log_with(1, 5)};
  const auto step = [](const Assignment& row, const std::vector<MemberAnswer>& others) {
    return decide_takeover(row, 2, log_with(1, 5), Completeness::unknown, others, 1).step;
  };
  Assignment pair = row_with("ab");
  EXPECT_EQ(step(pair, {dead}), Takeover::Step::wait);
  EXPECT_EQ(step(row_with("abc"), {dead, answering}), Takeover::Step::write);
  pair.promoted_epoch = RaftIndex(2);
  EXPECT_EQ(step(pair, {dead}), Takeover::Step::write);
}

TEST(Takeover, SilentMemberThatCannotBeDropped_IsPassedOnlyWithProofAndASpare) {
  const auto step = [](Completeness completeness, std::size_t spares) {
    const MemberAnswer silent{row_with("ab").in_sync.back(), std::nullopt};
    return decide_takeover(row_with("ab"), 2, log_with(1, 5), completeness, {silent}, spares).step;
  };
  EXPECT_EQ(step(Completeness::proven, 1), Takeover::Step::write);
  EXPECT_EQ(step(Completeness::proven, 0), Takeover::Step::wait);
  EXPECT_EQ(step(Completeness::unknown, 1), Takeover::Step::wait);
}

TEST(Takeover, PromotedOwner_PassesASilentMemberBeforeItsDeadMarkButItsSuccessorDoesNot) {
  Assignment row = row_with("ab");
  const MemberAnswer silent{row.in_sync.back(), std::nullopt};
  const auto step = [&] {
    return decide_takeover(row, 2, log_with(1, 5), Completeness::unknown, {silent}, 1).step;
  };
  row.promoted_epoch = row.owner_epoch = RaftIndex(2);
  EXPECT_EQ(step(), Takeover::Step::write);
  row.owner_epoch = RaftIndex(3);
  EXPECT_EQ(step(), Takeover::Step::wait);
}

TEST(OldFiles, RecordsAfterTheCut_AreLostIfKnownCommittedOrGivenUpByAPromotion) {
  seglog::LogView log;
  log.sealed = std::make_shared<std::vector<seglog::SegmentInfo>>();
  log.hwm = Offset(9);
  const Reconciliation cut{Reconciliation::Step::cut, at(6)};
  const OffsetRange rest{Offset(6), Offset(9)};
  Assignment row = row_with("ab");
  EXPECT_EQ(judge_old_files(row, log, log_with(1, 9, 6), cut).lost, std::nullopt);
  EXPECT_EQ(judge_old_files(row, log, log_with(1, 9, 7), cut).lost, rest);
  row.promoted_epoch = RaftIndex(2);
  EXPECT_EQ(judge_old_files(row, log, log_with(1, 9, 6), cut).lost, rest);
  EXPECT_EQ(judge_old_files(row, log, log_with(2, 9, 6), cut).lost, std::nullopt);
  EXPECT_FALSE(
      judge_old_files(row, log, log_with(2, 9, 6), {Reconciliation::Step::replace}).disposable)
      << "a log without a common marker may be of any origin";
}

TEST(OldFiles, CopyThatNeverReachedAMarker_IsDisposableUnlessAnOwnerWasPromoted) {
  seglog::LogView log;
  log.sealed = std::make_shared<std::vector<seglog::SegmentInfo>>();
  log.hwm = Offset(9);
  const Reconciliation replace{Reconciliation::Step::replace};
  Assignment row = row_with("ab");
  EXPECT_FALSE(judge_old_files(row, log, log_with(0, 9, 9), replace).disposable);
  EXPECT_TRUE(judge_old_files(row, log, log_with(0, 9, 9), replace).disposable_if_copied);
  EXPECT_FALSE(judge_old_files(row, log, log_with(1, 9, 9), replace).disposable_if_copied);
  row.promoted_epoch = RaftIndex(2);
  EXPECT_FALSE(judge_old_files(row, log, log_with(0, 9, 9), replace).disposable_if_copied);
}

}  // namespace
}  // namespace narad::replication
