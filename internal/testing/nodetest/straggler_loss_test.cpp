// Damage, a promotion or a restore can take the stand-in of a message. That loss is never silent.
#include "internal/messages/fanout/files.h"
#include "internal/messages/interface/backlogs.h"
#include "internal/operations/interface/replicas.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "internal/storage/partition_log/stand_in_index.h"
#include "internal/testing/nodetest/store_safety_for_test.h"
#include "internal/testing/nodetest/straggler_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr const char* kSkippedAsUnreadable = "records cannot be read and are skipped";

class LostStragglers : public Stragglers {
 protected:
  // Leaves a ready message behind, whose stand-in is followed by finished work that stays.
  seglog::Position leave_one_behind() {
    produce(1);
    EXPECT_THAT(take(parent, 1, 3min), SizeIs(1));
    leave_behind();
    const seglog::Position at = owned()->log->view()->last_stand_ins.value();
    set(parent, &metastore::TopicPatch::keep_acked, 3'600'000);
    finish_jobs(2);
    c.sim.run_for(3min);
    return at;
  }
  void damage(int node, seglog::Position frame, std::uint64_t byte) {
    const std::string path = join_path(kFreedDirectory, seglog::segment_name(frame.segment));
    ASSERT_TRUE(c.machine(node).disk().corrupt(path, frame.byte + byte, std::byte{1}));
  }
  // Sends all that the node's only quarantined copy holds and the owner lacks.
  std::uint64_t salvage(int node) {
    const wire::CopyRequest request{wire::CopyAction::salvage, quarantined(node).at(0).path};
    for (std::uint64_t sent = 0;;) {
      const auto report = c.on(1, c.admin(1).work_on_quarantined(cat('n', node), request)).value();
      sent += report.sent;
      if (report.complete) return sent;
    }
  }
  void expect_straggler_in_quarantine(int node) {
    EXPECT_GT(salvage(node), 0U);
    const std::vector<api::LeasedMessage> salvaged = take(parent);
    const auto is_first = [](const api::LeasedMessage& job) {
      return job.record.payload.starts_with("0 ");
    };
    EXPECT_EQ(std::ranges::count_if(salvaged, is_first), 1);
    EXPECT_TRUE(is_first(salvaged.at(0))) << "the straggler comes first";
  }
  // Only n3 is left, which has the first segment and no more. Returns the base of that.
  Offset leave_third_node_without_the_stand_in(const std::function<void()>& before_backlog) {
    begin_freeing(3, 3'600'000);
    replicate();
    set(parent, &metastore::TopicPatch::min_in_sync, 1U);
    produce(1);
    EXPECT_THAT(take(parent, 1, 3min), SizeIs(1));
    c.machine(3).kill(sim::Machine::Kill::power_cut);
    wait_until([&] { return row(parent).in_sync.size() == 2; });
    finish_jobs(3);
    before_backlog();
    fill(3);  // this backlog comes before the stand-in
    set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
    c.sim.run_for(5min);
    const Offset freed = files(2).oldest();
    EXPECT_GT(freed, Offset(0));
    // The replica begins anew, and can store only the first segment.
    const std::string second = seglog::log_file_name(files(2).sealed->at(1).base, "");
    c.machine(3).disk().fail_call(sim::FsCall::any, 1, true, ENOSPC, second);
    c.machine(3).boot();
    c.sim.run_for(20s);
    EXPECT_EQ(files(3).oldest(), freed);
    c.machine(2).kill(sim::Machine::Kill::power_cut);
    restart(1, false,
            [&] { c.machine(1).disk().fail_call(sim::FsCall::any, 1, true, EIO, "/orders/"); });
    restart(3, true, [&] { c.machine(3).disk().clear_failures(); });
    c.sim.run_for(20s);
    return freed;
  }
};

TEST_F(LostStragglers, DamageToTheHeaderTheTableOrTheRecord_IsReportedAndHoldsItsSegment) {
  begin_freeing(1);
  std::size_t reports = 0;
  for (const std::uint64_t byte : {10U, 70U, 300U}) {
    SCOPED_TRACE(byte);
    const seglog::Position at = leave_one_behind();
    restart(1, true, [&] { damage(1, at, byte); });
    EXPECT_THAT(take(parent), IsEmpty());
    EXPECT_EQ(count_in_logs(kSkippedAsUnreadable), ++reports);
    EXPECT_EQ(count_in_logs(kTakenForExpired), 0U);
    set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
    c.sim.run_for(1min);
    ASSERT_THAT(marks(1), ElementsAre(at.offset));
    EXPECT_EQ(files(1).oldest(), at.segment);
    ASSERT_TRUE(remove_mark(1, at.offset));
    c.sim.run_for(11min);
    ASSERT_GT(files(1).oldest(), at.offset);
    restart(1, true);
  }
}

TEST_F(LostStragglers, DamagedStandInOfAMessageThatWaits_IsReportedAndCanBeGivenUp) {
  begin_freeing(1);
  fail_one();
  leave_behind();
  const seglog::Position at = owned()->log->view()->last_stand_ins.value();
  restart(1, true, [&] { damage(1, at, 300); });
  finish_jobs(3);
  c.sim.run_for(1min);
  EXPECT_EQ(count_in_logs(kSkippedAsUnreadable), 1U);
  ASSERT_TRUE(remove_mark(1, at.offset));
  c.sim.run_for(11min);
  EXPECT_GT(files(1).oldest(), at.offset);
}

TEST_F(LostStragglers, DamageThatAReplicaCanRepair_LosesNothing) {
  begin_freeing(3);
  replicate();
  const seglog::Position at = leave_one_behind();
  for (int node = 1; node <= 3; ++node) c.machine(node).kill(sim::Machine::Kill::process_exit);
  for (const int node : {2, 3}) damage(node, at, 10);
  for (int node = 1; node <= 3; ++node) c.machine(node).boot();
  wait_until([&] { return c.all_ready(); });
  ASSERT_TRUE(move_to(c, parent, 3));
  c.sim.run_for(10s);
  EXPECT_THAT(offsets(), ElementsAre(0));
  EXPECT_EQ(count_in_logs(kSkippedAsUnreadable), 0U);
}

TEST_F(LostStragglers, MarkOfAClosedLogIsMissing_TheBacklogStillCountsThem) {
  options.serve_http = true;  // only such a node reads the files of closed partitions
  begin_freeing(1);
  fail_one();
  leave_behind();
  restart(1, true, [&] {
    const std::string mark = seglog::log_file_name(files(1).stand_ins_end, seglog::kStandInsSuffix);
    ASSERT_TRUE(c.machine(1).disk().remove(join_path(kFreedDirectory, mark)));
    EXPECT_TRUE(fanout::may_have_stragglers(c.machine(1).disk(), kFreedDirectory,
                                            parent.incarnation, files(1).oldest(), false));
  });
  EXPECT_EQ(backlog().messages, 1U);
}

TEST_F(LostStragglers, MarksAreMissing_TheChainStillFindsThem) {
  begin_freeing(1);
  leave_one_behind();
  restart(1, true, [&] {
    sim::SimFs& disk = c.machine(1).disk();
    const std::vector<std::string> names = disk.list(kFreedDirectory).value();
    for (const std::string& name : names) {
      if (name.ends_with(seglog::kStandInsSuffix) || name.ends_with(seglog::kSettledSuffix))
        ASSERT_TRUE(disk.remove(join_path(kFreedDirectory, name)));
    }
  });
  EXPECT_EQ(take(parent).at(0).record.offset, Offset(0));
}

TEST_F(LostStragglers, NewOwnerDoesNotKnowThatTheStandInIsCommitted_ItWaitsForThat) {
  begin_freeing(3);
  replicate();
  fail_one();
  finish_jobs(3);
  wait_until([&] { return files(1).oldest() > Offset(0) && files(3).oldest() > Offset(0); });
  for (int node = 1; node <= 3; ++node) c.machine(node).kill(sim::Machine::Kill::power_cut);
  for (int node = 1; node <= 3; ++node) {
    remove_consumer_state(node);
    ASSERT_TRUE(c.machine(node).disk().remove(join_path(kFreedDirectory, seglog::kHwmName)));
    c.machine(node).boot();
  }
  wait_until([&] { return c.all_ready(); });
  c.sim.run_for(10s);
  EXPECT_THAT(offsets(), Contains(0));
}

TEST_F(LostStragglers, ReplicaHasFreedTheOriginalAndLacksTheStandIn_ItsPromotionSaysSo) {
  const Offset freed = leave_third_node_without_the_stand_in([] {});
  const Assignment before = row(parent);
  const auto survey =
      c.on(1, c.running(1).node.replicas().survey({parent.name, PartitionId(0)}, before));
  const operations::PromotionVerdict verdict = operations::judge_promotion(before, survey, "n3");
  ASSERT_TRUE(verdict.allowed()) << verdict.detail;
  EXPECT_EQ(verdict.older_lost_below, freed);
  promote_third_node();
  ack_all();
  EXPECT_EQ(count_in_logs(kSkippedAsUnreadable), 1U);

  c.machine(2).boot();
  c.sim.run_for(2min);
  expect_straggler_in_quarantine(2);
}

TEST_F(LostStragglers, ReturningFollowerStillHasTheOriginal_ItsLogIsQuarantined) {
  // Its log ends within the first segment of the promoted replica.
  leave_third_node_without_the_stand_in([&] {
    c.machine(1).disk().fail_call(sim::FsCall::any, 1, true, EIO, "/orders/");
    produce(1);
    wait_until([&] { return row(parent).in_sync.size() == 1; });
  });
  promote_third_node();
  ack_all();
  restart(1, true, [&] { c.machine(1).disk().clear_failures(); });
  c.sim.run_for(2min);
  EXPECT_THAT(row(parent).in_sync, SizeIs(2));
  expect_straggler_in_quarantine(1);
}

TEST_F(LostStragglers, StagedCopyLacksTheStandIn_ItsPromotionSaysSo) {
  begin_freeing(3, 3'600'000);
  fail_one();
  finish_jobs(3);
  padding = 20'000;
  fill(2);
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  c.sim.run_for(45s);
  const Offset freed = files(2).oldest();
  ASSERT_GT(freed, Offset(0));
  ASSERT_TRUE(c.on(1, c.admin(1).set_move_rate(64'000)));
  order_move(c, parent, 3);
  wait_until([&] { return segments_in(c.machine(3), "/.moves/").size() == 3; });
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(20s);
  wire::PromoteRequest request;
  request.partition = {parent.name, PartitionId(0)};
  EXPECT_EQ(c.on(1, c.admin(1).promote_move(request)).value().copy.older_lost_below, freed);
  request.accept_loss = true;
  ASSERT_EQ(c.on(1, c.admin(1).promote_move(request)).value().outcome,
            wire::PromoteOutcome::promoted);
  restart(3, true, [&] {
    ASSERT_TRUE(c.machine(3).disk().remove(join_path(kFreedDirectory, "consumer.deliveries")));
  });
  ack_all();
  EXPECT_EQ(count_in_logs(kSkippedAsUnreadable), 1U);
}

// Node 3 is away with the original of a straggler.
class LastOriginal : public LostStragglers {
 protected:
  // With a backlog, the log of node 3 reaches into the segments that the others keep.
  seglog::Position free_without_third_node(bool with_backlog) {
    begin_freeing(3, 3'600'000);
    replicate();
    fail_one();
    if (with_backlog) finish_jobs(6);
    if (with_backlog) fill(2);
    c.sim.run_for(10s);
    c.machine(3).kill(sim::Machine::Kill::power_cut);
    wait_until([&] { return row(parent).in_sync.size() == 2; });
    if (!with_backlog) finish_jobs(3);
    set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
    c.sim.run_for(2min);
    EXPECT_GT(files(1).oldest(), Offset(0));
    EXPECT_EQ(files(3).hwm > files(1).oldest(), with_backlog);
    return owned()->log->view()->last_stand_ins.value();
  }
  void expect_original_in_quarantine() {
    c.machine(3).boot();
    c.sim.run_for(1min);
    ASSERT_THAT(quarantined(3), SizeIs(1));
    const wire::CopyRequest removal{wire::CopyAction::remove, quarantined(3).at(0).path};
    EXPECT_FALSE(c.on(1, c.admin(1).work_on_quarantined("n3", removal)).value().removed);
    EXPECT_GT(salvage(3), 0U);
    const auto is_first = [](const auto& found) {
      return found.second.record.payload.starts_with("0 ");
    };
    messages::PeekRequest all;
    all.limit = 200;
    const messages::PeekedMessages stored = peek(parent, all);
    EXPECT_TRUE(std::ranges::any_of(stored.messages, is_first));
  }
};

TEST_F(LastOriginal, RecordOfTheStandInIsDamagedEverywhere_TheReturningFollowerKeepsIt) {
  const seglog::Position at = free_without_third_node(false);
  for (const int node : {1, 2}) damage(node, at, 300);
  expect_original_in_quarantine();
  EXPECT_THAT(row(parent).in_sync, SizeIs(3));
  metrics::Registry& registry = c.running(2).node.metrics();
  EXPECT_EQ(registry.counter("narad_data_loss_events_total", {"partition_log"}).value(), 1);
}

TEST_F(LastOriginal, LogOfTheFollowerCouldBeContinuedInItsEpoch_ItKeepsItToo) {
  const seglog::Position at = free_without_third_node(true);
  for (const int node : {1, 2}) damage(node, at, 300);
  expect_original_in_quarantine();
}

TEST_F(LastOriginal, ReplicaWasRemovedMeanwhile_TheSweepKeepsIt) {
  const seglog::Position at = free_without_third_node(false);
  set(parent, &metastore::TopicPatch::replication_factor, 2U);
  wait_until([&] { return row(parent).replica_on("n3") == nullptr && !row(parent).moving(); });
  for (const int node : {1, 2}) damage(node, at, 300);
  expect_original_in_quarantine();
}

TEST_F(LastOriginal, OnlyTheOwnersStandInIsDamaged_ItIsRepairedAndNothingIsQuarantined) {
  damage(2, free_without_third_node(false), 300);
  c.machine(3).boot();
  c.sim.run_for(1min);
  EXPECT_THAT(row(parent).in_sync, SizeIs(3));
  EXPECT_THAT(quarantined(3), IsEmpty());
  EXPECT_THAT(offsets(), ElementsAre(0));
}

// Node 3 falls behind and is promoted. Node 2, the old owner, then quarantines its log.
class SalvageAfterPromotion : public LostStragglers {
 protected:
  void begin_replicated(std::int64_t keep_acked) {
    begin_freeing(3, keep_acked);
    replicate();
    set(parent, &metastore::TopicPatch::min_in_sync, 1U);
  }
  void promote_without(const std::function<void()>& work) {
    c.sim.run_for(10s);
    c.machine(3).kill(sim::Machine::Kill::power_cut);
    wait_until([&] { return row(parent).in_sync.size() == 2; });
    restart(1, false,
            [&] { c.machine(1).disk().fail_call(sim::FsCall::any, 1, true, EIO, "/orders/"); });
    work();
    c.sim.run_for(5s);
    c.machine(2).kill(sim::Machine::Kill::power_cut);
    c.machine(3).boot();
    c.sim.run_for(20s);
    promote_third_node();
    c.machine(2).boot();
    c.sim.run_for(1min);
    ASSERT_THAT(quarantined(2), SizeIs(1));
  }
  void finish_five() {
    produce(5);
    ack_all();
  }
  std::string cursor_in_copy(const std::string& child) {
    return join_path(quarantined(2).at(0).path, fanout::cursor_file_name(child));
  }
};

TEST_F(SalvageAfterPromotion, OwnerHasTheOriginalOfAStraggler_ItIsNotSent) {
  begin_replicated(kKeepAckedNone);
  fail_one();
  ASSERT_NO_FATAL_FAILURE(promote_without([&] {
    leave_behind();
    produce(4);
  }));
  EXPECT_EQ(salvage(2), 4U);
}

TEST_F(SalvageAfterPromotion, CopyLacksTheCursorOfAChild_ItsAckedRecordsAreSent) {
  begin_replicated(3'600'000);
  create_child("later", 3'600'000);
  finish_five();
  ASSERT_NO_FATAL_FAILURE(promote_without([&] { finish_five(); }));
  ASSERT_TRUE(c.machine(2).disk().remove(cursor_in_copy("later")));
  EXPECT_EQ(salvage(2), 5U);
}

TEST_F(SalvageAfterPromotion, CopyHasTheCursorOfADetachedChild_ItsAckedRecordsAreNotSent) {
  begin_replicated(3'600'000);
  create_child("later", 3'600'000);
  finish_five();
  ASSERT_NO_FATAL_FAILURE(promote_without([&] { finish_five(); }));
  ASSERT_TRUE(c.on(1, c.broker(1).detach_child(parent.name, "later")));
  ASSERT_TRUE(c.machine(2).disk().stat(cursor_in_copy("later")));
  EXPECT_EQ(salvage(2), 0U);
}

TEST_F(SalvageAfterPromotion, ChildIsDetached_NoReplicaKeepsItsCursorForAnOfflineSalvage) {
  begin_replicated(3'600'000);
  create_child("later", 3'600'000);
  create_child("feed");
  finish_five();
  c.sim.run_for(10s);
  const std::string path = join_path(kFreedDirectory, fanout::cursor_file_name("later"));
  for (int node = 1; node <= 3; ++node) ASSERT_TRUE(c.machine(node).disk().stat(path));
  ASSERT_TRUE(c.on(1, c.broker(1).detach_child(parent.name, "later")));
  for (int i = 0; i < 20; ++i, c.sim.run_for(5s)) finish_five();
  for (int node = 1; node <= 3; ++node) EXPECT_FALSE(c.machine(node).disk().stat(path)) << node;
}

TEST_F(SalvageAfterPromotion, PartitionIsPromotedAgain_TheSalvageNoLongerCounts) {
  begin_replicated(3'600'000);
  produce(1);
  ASSERT_NO_FATAL_FAILURE(promote_without([&] { produce(5); }));
  const wire::CopyRequest removal{wire::CopyAction::remove, quarantined(2).at(0).path};
  c.machine(2).disk().fail_call(sim::FsCall::any, 1, true, EIO, "/p00000/");
  ASSERT_EQ(salvage(2), 5U);
  c.machine(3).kill(sim::Machine::Kill::power_cut);
  restart(2, false, [&] { c.machine(2).disk().clear_failures(); });
  c.sim.run_for(20s);
  const metastore::PromoteReplica promotion{"orders", parent.incarnation, PartitionId(0),
                                            row(parent).changed_at, "n2"};
  ASSERT_TRUE(c.on(1, c.running(1).node.metastore().propose(promotion)).value().done());
  c.sim.run_for(20s);
  ASSERT_THAT(offsets(), ElementsAre(0));
  EXPECT_FALSE(c.on(1, c.admin(1).work_on_quarantined("n2", removal)).value().removed);
  EXPECT_EQ(salvage(2), 5U);
}

// A tiered partition whose first message is a straggler, with an uploaded stand-in.
class TieredStraggler : public StoreSafety {
 protected:
  void begin() {
    create_tiered({"n2", "n3", "n4"});
    metastore::TopicPatch patch;
    patch.keep_acked = kKeepAckedNone;
    ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  }
  void finish_all_but_the_first() {
    for (int round = 0; round < 30; ++round, sim.run_for(200ms)) {
      const auto jobs = consume_once(*this, 1, topic);
      ASSERT_TRUE(jobs);
      for (const api::LeasedMessage& job : jobs.value()) {
        if (job.record.offset == Offset(0)) straggler = job.record.payload;
        const Settlement how =
            job.record.offset == Offset(0) ? Settlement(SettleMode::nack, 10h) : SettleMode::ack;
        ASSERT_TRUE(on(1, broker(1).settle("t", topic.incarnation, job.handle, how)));
      }
    }
    sim.run_for(2min);
    ASSERT_GT(row().remote.start, Offset(0));
  }
  // Leaves the stand-in only in the store, before later objects.
  void upload_more() {
    produce(60);
    sim.run_for(20s);
  }

  void fail_over_while_the_store_is_down() {
    begin();
    ASSERT_NO_FATAL_FAILURE(finish_all_but_the_first());
    upload_more();
    s3.kill(sim::Machine::Kill::process_exit);
    kill(2);
    sim.run_for(1min);
  }

  std::string straggler;
};

TEST_F(TieredStraggler, EveryDiskIsLost_AnAdoptionDeliversIt) {
  begin();
  ASSERT_NO_FATAL_FAILURE(finish_all_but_the_first());
  upload_more();
  restore(Backup(4));
  sim.run_for(10s);
  ASSERT_EQ(adopt(false).value().topic.value().outcome, "adopted");
  sim.run_for(10s);
  restart_all();
  EXPECT_THAT(consume_all(*this, 1, topic), Contains(straggler));
}

TEST_F(TieredStraggler, ObjectWithItsStandInIsGivenUp_ThatLossIsAnnounced) {
  begin();
  ASSERT_NO_FATAL_FAILURE(finish_all_but_the_first());
  upload_more();
  metastore::TopicPatch patch;
  patch.keep_acked = kKeepAckedForever;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  for (const std::string& key : objects()) bucket.objects.erase(key);
  EXPECT_THAT(on(1, store().give_up(id, {}, true)).value(), SizeIs(1));
}

TEST_F(TieredStraggler, BackupIsOlderThanItsStandIn_TheProofOfFreeingDoesNotSettleIt) {
  begin();
  const Backup backup = back_up();
  ASSERT_NO_FATAL_FAILURE(finish_all_but_the_first());
  upload_more();
  restore(backup);
  sim.run_for(10s);
  EXPECT_FALSE(row().remote.keeps_fork());
  EXPECT_THAT(consume_all(*this, 1, topic), Contains(straggler));
}

TEST_F(TieredStraggler, SpaceIsShort_ItsObjectStaysUntilItsStandInIsUploaded) {
  begin();
  const std::string first = objects().front();
  bucket.faults.full = true;
  metastore::TopicPatch patch;
  patch.max_size_bytes = 50;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  ASSERT_NO_FATAL_FAILURE(finish_all_but_the_first());
  bucket.faults.full = false;
  const auto is_uploaded = [&] {
    const auto open = running(row().owner_node[1] - '0').node.partitions().find_open(id);
    return open && open->log->view()->stand_ins_end <= row().remote.end;
  };
  ASSERT_FALSE(is_uploaded());
  ASSERT_TRUE(sim.run_until([&] { return !bucket.objects.contains(first); }, 10min) ==
              is_uploaded());
  patch.max_size_bytes = 0;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  upload_more();
  EXPECT_TRUE(sim.run_until([&] { return !bucket.objects.contains(first); }, 10min));
  EXPECT_TRUE(is_uploaded());
}

TEST_F(TieredStraggler, UploadsAreTurnedOff_TheFreedObjectsGoWithoutAnUploadedStandIn) {
  begin();
  const std::string first = objects().front();
  metastore::TopicPatch patch;
  patch.local_retention_ms = 0;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  ASSERT_NO_FATAL_FAILURE(finish_all_but_the_first());
  EXPECT_TRUE(sim.run_until([&] { return !bucket.objects.contains(first); }, 10min));
  EXPECT_EQ(payload_at(Offset(0)), straggler);
}

TEST_F(TieredStraggler, StoreIsDownAfterAFailover_TheBacklogSaysWhatHoldsTheLog) {
  ASSERT_NO_FATAL_FAILURE(fail_over_while_the_store_is_down());
  produce(60);
  const auto open = running(row().owner_node[1] - '0').node.partitions().find_open(id);
  ASSERT_TRUE(open->delivery->adopt({Offset(0), {{Offset(1), open->log->hwm()}}}, {}));
  sim.run_for(1min);
  const metastore::TopicRowPtr now = broker(1).view()->topics.get("t");
  const messages::TopicBacklog backlog =
      on(1, running(1).node.backlogs().summarize({now})).topics.at(0);
  EXPECT_EQ(backlog.partitions_unavailable, 1U);
  EXPECT_GT(backlog.held.bytes, 0U);
  EXPECT_FALSE(backlog.on_disks.empty());
}

TEST_F(TieredStraggler, StoreIsDownAfterAFailover_FreeingGoesOnOnceItIsPurged) {
  ASSERT_NO_FATAL_FAILURE(fail_over_while_the_store_is_down());
  produce(60);
  const Offset start = row().remote.start;
  const auto open = running(row().owner_node[1] - '0').node.partitions().find_open(id);
  ASSERT_FALSE(open->log->knows_stragglers());
  ASSERT_TRUE(open->delivery->purge(open->log->hwm()));
  sim.run_for(1min);
  EXPECT_GT(row().remote.start, start);
}

TEST_F(TieredStraggler, StoreIsDownAfterAFailover_ItIsKeptUntilTheStoreReturns) {
  ASSERT_NO_FATAL_FAILURE(fail_over_while_the_store_is_down());
  (void)consume_once(*this, 1, topic);
  objstore::sim::serve_on(s3, bucket);
  sim.run_for(1min);
  EXPECT_EQ(payload_at(Offset(0)), straggler);
}

}  // namespace
}  // namespace narad::node
