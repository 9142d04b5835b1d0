// Steps an owner's core through calls and answers, without a node.
#include "internal/replication/replicas/owner_core.h"

#include <gtest/gtest.h>

#include "internal/replication/replicas/consumer_codec.h"

namespace narad::replication {
namespace {

using namespace std::chrono_literals;

constexpr RaftIndex kEpoch(7);
constexpr std::size_t kB = 0, kC = 1;

// Node a owns a partition with followers on b and c, and min_in_sync 2. A record takes ten bytes.
class SteppedOwner : public ::testing::Test {
 protected:
  SteppedOwner() {
    row.replicas = row.in_sync = {on("a"), on("b"), on("c")};
    row.owner_node = "a";
    row.owner_disk = "disk";
    row.owner_epoch = kEpoch;
    row.changed_at = RaftIndex(10);
    view.sealed = std::make_shared<std::vector<seglog::SegmentInfo>>();
    view.markers = std::make_shared<seglog::Markers>(seglog::Markers{{kEpoch, {}}});
    core.begin_epoch(row, 2);
    core.on_row(row);
  }

  static PartitionReplica on(const char* node) { return {node, "disk"}; }
  static seglog::Position at(std::uint64_t end) { return {Offset(0), 10 * end, Offset(end)}; }
  static ReplicaState holding(std::uint64_t end) {
    return {.last_epoch = kEpoch, .end = at(end), .matched = true};
  }

  // Does what Commits::update() does.
  void update() {
    const OwnerCore::Update todo = core.update(row, 2, log, now);
    core.check_invariants();
    log.committed = todo.commit.value_or(log.committed);
    if (!todo.refusal.empty()) core.refuse(todo.refusal, todo.only_records);
    if (todo.accept) core.on_accepting();
    log.accepts_commits = todo.accept || (log.accepts_commits && core.refusal().empty());
  }
  void write_up_to(std::uint64_t end) {
    log.end = at(end);
    view.hwm = Offset(end);
    view.active.bytes = log.end.byte;
    update();
  }
  AppendCall call(std::size_t i, std::size_t content_bytes_max = 100) {
    AppendCall out;
    if (core.begin_call(i, log, now)) {
      out.chunk = seglog::Chunk{core.send_from(i, view), view.hwm, false, {}};
      out.throttled = core.catches_up(i, row);
    }
    core.complete_call(i, out, view, log, content_bytes_max, now);
    return out;
  }
  Result<void> answer(std::size_t i, const ReplicaState& state) {
    const Result<void> taken = core.on_answer(i, state, &row, log);
    if (!taken) core.on_call_failed(i);
    update();
    return taken;
  }
  void confirm(std::size_t i, std::uint64_t end) {
    call(i);
    EXPECT_TRUE(answer(i, holding(end)));
  }
  void confirm_all(std::uint64_t end) {
    write_up_to(end);
    for (const std::size_t i : {kB, kC}) confirm(i, end);
  }
  // C confirms the next records, while the call to B is still arriving and becomes overdue.
  void let_b_fall_behind_on_a_slow_link() {
    confirm_all(2);
    write_up_to(5);
    call(kB);
    confirm(kC, 5);
    now += 2s;
    core.on_call_progress(kB, now);
    EXPECT_TRUE(core.fail_overdue_calls(now, 0s));
  }
  // The follower has no space for the bytes after `end`, and takes the rest of the call.
  void refuse_chunk(std::size_t i, std::uint64_t end) {
    EXPECT_TRUE(call(i).chunk);
    ReplicaState state = holding(end);
    state.failing = true;
    EXPECT_TRUE(answer(i, state));
  }
  void let_followers_fill_up() {
    confirm_all(2);
    write_up_to(5);
    for (const std::size_t i : {kB, kC}) refuse_chunk(i, 2);
  }
  void apply_in_sync(std::vector<PartitionReplica> members) {
    row.in_sync = std::move(members);
    row.changed_at = row.changed_at.next();
    update();
  }

  Nanos now = 1s;
  Assignment row;
  seglog::LogView view;
  OwnLog log;
  OwnerCore core{1s, now};
};

TEST_F(SteppedOwner, FollowerLeavesTheSetDuringACallAndMissesAFreeing_ItsNextCallMayFreeUnseen) {
  confirm_all(2);
  write_up_to(5);
  call(kB);
  std::vector<PartitionReplica> members = row.in_sync;
  std::erase(members, core.follower(kB).replica);
  apply_in_sync(members);
  view.settled_below = Offset(2);
  ASSERT_TRUE(answer(kB, holding(5)));
  EXPECT_TRUE(core.may_free_unseen(kB, row, view));
  EXPECT_FALSE(core.may_free_unseen(kC, row, view));
  confirm(kB, 5);
  EXPECT_FALSE(core.may_free_unseen(kB, row, view));
}

TEST_F(SteppedOwner, MergeWaitsForACommitThatNeedsAFollower_ItIsAdmittedWithoutTheAcks) {
  apply_in_sync({on("a"), on("b")});
  core.set_consumers("acks");
  core.set_merging(true);
  confirm_all(2);
  EXPECT_EQ(core.next_proposal(row, log.committed), std::nullopt);
  core.on_call_failed(kB);
  for (int i = 0; i < 2; ++i) update();
  EXPECT_EQ(core.next_proposal(row, log.committed), (std::vector{on("a"), on("c")}));
}

TEST_F(SteppedOwner, FollowerHasCaughtUp_ItIsAdmittedOnceItHasStoredTheAcks) {
  apply_in_sync({on("a"), on("b")});
  core.set_consumers("acks");
  confirm_all(2);
  EXPECT_EQ(core.next_proposal(row, log.committed), std::nullopt);

  const AppendCall next = call(kC);
  EXPECT_TRUE(next.stores_consumers);
  ReplicaState state = holding(2);
  state.took_consumers = true;
  state.consumers = {digest_of_copy(next.consumers), true};
  EXPECT_TRUE(answer(kC, state));
  EXPECT_EQ(core.next_proposal(row, log.committed), row.replicas);
}

TEST_F(SteppedOwner, NewEpoch_AcceptsCommitsOnceEveryMemberHasTheMarker) {
  const AppendCall first = call(kB);
  EXPECT_EQ(first.markers, *view.markers);
  EXPECT_FALSE(first.chunk) << "the follower's end is not known yet";
  ASSERT_TRUE(answer(kB, holding(0)));
  EXPECT_FALSE(log.accepts_commits);
  confirm(kC, 0);
  EXPECT_TRUE(log.accepts_commits);
  EXPECT_FALSE(core.has_delays());
}

TEST_F(SteppedOwner, Write_IsCommittedByTheSlowestMemberAndThenAnnounced) {
  confirm_all(2);
  write_up_to(5);
  const AppendCall next = call(kB);
  EXPECT_EQ(next.chunk.value_or(seglog::Chunk{}).from, at(2));
  EXPECT_TRUE(next.markers.empty());
  ASSERT_TRUE(answer(kB, holding(5)));
  EXPECT_EQ(log.committed, Offset(2));
  confirm(kC, 5);
  EXPECT_EQ(log.committed, Offset(5));
  EXPECT_EQ(core.news_for(kB, log), OwnerCore::News::watermark);
  confirm(kB, 5);
  EXPECT_EQ(core.news_for(kB, log), OwnerCore::News::none);
}

TEST_F(SteppedOwner, WriteThatIsBeingSynced_IsSentAndConfirmedButNotCommitted) {
  confirm_all(2);
  log.syncing_end = at(5);
  EXPECT_EQ(core.news_for(kB, log), OwnerCore::News::urgent);
  EXPECT_TRUE(call(kB).chunk);
  EXPECT_TRUE(answer(kB, holding(5)));
  confirm(kC, 5);
  EXPECT_EQ(log.committed, Offset(2));
  EXPECT_EQ(core.news_for(kB, log), OwnerCore::News::none);
  log.syncing_end.reset();
  write_up_to(5);
  EXPECT_EQ(log.committed, Offset(5));
}

TEST_F(SteppedOwner, LeaseEntryThatIsBeingSynced_IsSentButNotCommitted) {
  log.leases = 3;
  log.syncing_leases = 4;
  ReplicaState state = holding(0);
  for (const std::uint64_t held : {3, 4}) {
    state.leases = HeldLeases{.sequence = held};
    for (const std::size_t i : {kB, kC}) {
      EXPECT_TRUE(core.sends_leases(i, std::nullopt, log));
      call(i);
      ASSERT_TRUE(answer(i, state));
    }
  }
  EXPECT_EQ(core.update(row, 2, log, now).leases, 3U);
  log.leases = 4;
  EXPECT_EQ(core.update(row, 2, log, now).leases, 4U);
}

TEST_F(SteppedOwner, SilentFollower_HoldsCommitsUntilItsRemovalIsApplied) {
  confirm_all(2);
  write_up_to(5);
  confirm(kB, 5);
  call(kC);
  EXPECT_FALSE(core.fail_overdue_calls(now + 1s, 0s));
  EXPECT_FALSE(core.fail_overdue_calls(now + 5s, now + 4500ms)) << "this process hung";
  ASSERT_TRUE(core.fail_overdue_calls(now + 1001ms, 0s));
  EXPECT_EQ(core.next_proposal(row, log.committed), (std::vector{on("a"), on("b")}));
  update();
  EXPECT_EQ(log.committed, Offset(2));
  EXPECT_TRUE(core.commits_overdue(now + 2001ms, 0s));
  apply_in_sync({on("a"), on("b")});
  EXPECT_EQ(log.committed, Offset(5));
  EXPECT_FALSE(core.commits_overdue(now + 2001ms, 0s));
}

TEST_F(SteppedOwner, TooFewWorkingReplicas_RefuseCommitsUntilOneAnswers) {
  confirm_all(2);
  apply_in_sync({on("a"), on("b")});
  core.on_call_failed(kC);
  core.on_call_failed(kB);
  update();
  EXPECT_EQ(core.refusal(), "min_in_sync is 2, and the replica on b is not available");
  EXPECT_EQ(core.next_proposal(row, log.committed), std::nullopt);
  confirm(kB, 2);
  EXPECT_TRUE(log.accepts_commits);
}

TEST_F(SteppedOwner, FullFollowers_StopOnlyRecordsAndAreSentThemOnceASecond) {
  let_followers_fill_up();
  EXPECT_EQ(core.refusal(), "min_in_sync is 2, and the replica on c has a full disk");
  EXPECT_TRUE(core.refuses_only_records());
  EXPECT_EQ(core.news_for(kC, log), OwnerCore::News::storage);
  core.set_consumers("acks");
  const AppendCall next = call(kC);
  EXPECT_TRUE(!next.chunk && next.consumers == "acks");
  now += 1s;
  EXPECT_TRUE(call(kC).chunk);
}

TEST_F(SteppedOwner, FullFollower_TakesThePlaceOfOneThatFails) {
  let_followers_fill_up();
  apply_in_sync({on("a"), on("c")});
  core.on_call_failed(kC);
  EXPECT_EQ(core.next_proposal(row, log.committed), (std::vector{on("a"), on("b")}));
}

TEST_F(SteppedOwner, StuckTail_IsWithdrawnAlsoIfAnotherMemberHasAPartOfIt) {
  let_followers_fill_up();
  EXPECT_EQ(core.stuck_tail(), at(2));
  EXPECT_FALSE(core.must_withdraw(now + 2s));
  now += 3s;
  EXPECT_TRUE(core.must_withdraw(now));
  confirm(kB, 3);
  refuse_chunk(kB, 3);
  EXPECT_TRUE(core.refuses_only_records());
  EXPECT_EQ(core.stuck_tail(), at(2));
  EXPECT_TRUE(core.must_withdraw(now + 3s));
}

TEST_F(SteppedOwner, TailOfAnEarlierEpoch_IsWithdrawnOnlyOnTheWordOfAnInSyncFollower) {
  const auto refuse_tail = [&](std::size_t i) {
    call(i);
    ASSERT_TRUE(answer(i, {.last_epoch = RaftIndex(6), .end = at(2), .matched = true}));
    core.on_complete_but_full(i, row, log, now);
    core.on_call_failed(i);
    update();
  };
  apply_in_sync({on("a"), on("c")});
  write_up_to(5);
  refuse_tail(kB);
  EXPECT_EQ(core.stuck_tail(), std::nullopt);
  refuse_tail(kC);
  EXPECT_EQ(core.stuck_tail(), at(2));
  EXPECT_TRUE(core.has_delays());
  EXPECT_TRUE(core.must_withdraw(now + 3s));
  confirm(kC, 5);
  EXPECT_EQ(core.stuck_tail(), std::nullopt);
}

TEST_F(SteppedOwner, FollowerDroppedByTheLeader_MustAnswerBeforeItIsAdmittedAgain) {
  confirm_all(2);
  apply_in_sync({on("a"), on("b")});
  ASSERT_TRUE(core.on_row(row));
  EXPECT_EQ(core.next_proposal(row, log.committed), std::nullopt);
  EXPECT_EQ(core.news_for(kC, log), OwnerCore::News::urgent);
  confirm(kC, 2);
  EXPECT_EQ(core.next_proposal(row, log.committed), row.replicas);
  EXPECT_FALSE(core.may_resume(row)) << "the admission may yet apply";
}

TEST_F(SteppedOwner, FollowerWithoutAUsableLog_IsSentTheWholeLogThrottled) {
  apply_in_sync({on("a"), on("b")});
  write_up_to(4);
  call(kC);
  ASSERT_TRUE(answer(kC, {}));
  const AppendCall refill = call(kC);
  EXPECT_TRUE(refill.chunk && refill.chunk->from == view.start() && refill.throttled);
  EXPECT_FALSE(core.fail_overdue_calls(now + 1h, 0s));
  EXPECT_EQ(answer(kC, {}).error().text(), "the follower did not take a new log");
}

TEST_F(SteppedOwner, FollowerAheadOfTheOwner_IsALossOfTheOwnersLog) {
  confirm_all(2);
  call(kB);
  const Result<void> taken = answer(kB, holding(3));
  ASSERT_EQ(taken.error().code(), Errc::data_loss);
  core.on_write_failed(taken.error());
  EXPECT_FALSE(core.leads(row));
}

TEST_F(SteppedOwner, ConsumerState_IsSentIfItFitsAndCountsOnceTaken) {
  confirm_all(2);
  ASSERT_TRUE(core.set_consumers("acks"));
  EXPECT_FALSE(core.set_consumers("acks"));
  EXPECT_EQ(call(kB, 3).consumers, "");
  EXPECT_EQ(call(kB).consumers, "acks");
  ReplicaState took = holding(2);
  took.took_consumers = true;
  ASSERT_TRUE(answer(kB, took));
  EXPECT_TRUE(core.has_everything(kB, log));
  EXPECT_TRUE(core.busy(log));
  call(kC);
  EXPECT_EQ(answer(kC, holding(2)).error().code(), Errc::unavailable);
  EXPECT_FALSE(core.consumers_stored(row, core.consumers_version())) << "c is still in sync";
  apply_in_sync({on("a"), on("b")});
  EXPECT_TRUE(core.consumers_stored(row, core.consumers_version()));
  EXPECT_EQ(core.first_responsive({on("c"), on("b")}), kB);
}

TEST_F(SteppedOwner, FencedEpoch_NeverAcceptsAgainAndEndsWithItsHandOver) {
  confirm_all(2);
  core.set_handing(Handing::flushing);
  log.accepts_commits = false;
  core.fence();
  EXPECT_TRUE(core.leads(row));
  core.set_handing(Handing::no);
  update();
  EXPECT_FALSE(log.accepts_commits);
  EXPECT_FALSE(core.leads(row));
  EXPECT_FALSE(core.may_resume(row));
}

TEST_F(SteppedOwner, SilentMemberAtATakeover_IsDroppedOnlyAfterTheSilence) {
  EXPECT_FALSE(core.may_drop_silent(now, now + 999ms));
  EXPECT_TRUE(core.may_drop_silent(now + 999ms, now + 1s));
  core.on_compared();
  EXPECT_FALSE(core.may_drop_silent(now + 5s, now + 5s));
}

TEST_F(SteppedOwner, ConsumerState_IsSentOnlyAfterTheFollowersOwnHasBeenMerged) {
  write_up_to(2);
  core.set_consumers("acks");
  const AppendCall first = call(kB);
  EXPECT_TRUE(first.asks_consumers);
  EXPECT_EQ(first.consumers, "");
  ASSERT_TRUE(answer(kB, holding(2)));
  core.set_merging(true);
  EXPECT_EQ(call(kB).consumers, "");
  core.set_merging(false);
  EXPECT_EQ(call(kB).consumers, "acks");
}

TEST_F(SteppedOwner, FollowerRestartsBeforeItStoresTheConsumerState_IsSentItAgain) {
  confirm_all(2);
  core.set_consumers("acks");
  call(kB);
  ReplicaState state = holding(2);
  state.took_consumers = true;
  state.consumers = {digest_of_copy("acks"), false};
  ASSERT_TRUE(answer(kB, state));
  EXPECT_EQ(core.news_for(kB, log), OwnerCore::News::storage);
  EXPECT_EQ(call(kB).consumers, "");
  state.took_consumers = false;
  state.consumers = {0, true};
  ASSERT_TRUE(answer(kB, state));
  core.demand_storage(core.consumers_version());
  const AppendCall again = call(kB);
  EXPECT_EQ(again.consumers, "acks");
  EXPECT_TRUE(again.stores_consumers);
}

TEST_F(SteppedOwner, CallsAreStillArriving_NothingIsOverdueUntilTheFollowersFallSilent) {
  confirm_all(2);
  write_up_to(5);
  for (const std::size_t i : {kB, kC}) call(i);
  now += 1min;
  for (const std::size_t i : {kB, kC}) core.on_call_progress(i, now);
  EXPECT_FALSE(core.fail_overdue_calls(now, 0s));
  EXPECT_FALSE(core.commits_overdue(now, 0s));
  EXPECT_TRUE(core.fail_overdue_calls(now + 1001ms, 0s));
  EXPECT_TRUE(core.follower(kB).failing);
}

TEST_F(SteppedOwner, FollowerHasEveryCommittedRecord_ItsNextCallIsNotThrottled) {
  confirm_all(2);
  apply_in_sync({on("a"), on("b")});
  write_up_to(5);
  confirm(kC, 3);
  EXPECT_EQ(core.next_proposal(row, log.committed), (std::vector{on("a"), on("b"), on("c")}));
  EXPECT_FALSE(core.catches_up(kC, row));
}

TEST_F(SteppedOwner, SlowFollowerOfAnUnusedPartition_StaysInSync) {
  row.used = false;
  let_b_fall_behind_on_a_slow_link();
  EXPECT_EQ(core.next_proposal(row, log.committed), std::nullopt);
}

TEST_F(SteppedOwner, OneFollowerHasASlowLink_ItIsDroppedUnlessCommitsNeedIt) {
  row.used = true;
  let_b_fall_behind_on_a_slow_link();
  EXPECT_EQ(core.next_proposal(row, log.committed), (std::vector{on("a"), on("c")}));
  core.on_call_failed(kC);
  update();
  EXPECT_EQ(core.next_proposal(row, log.committed), (std::vector{on("a"), on("b")}));
  EXPECT_EQ(core.refusal(), "");
}

}  // namespace
}  // namespace narad::replication
