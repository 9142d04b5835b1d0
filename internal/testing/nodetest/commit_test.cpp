// Commits that wait for the disk once: padded files, and writes that all replicas sync at the same
// time. All times are simulated.
#include "internal/messages/backlog/stored_backlog.h"
#include "internal/messages/dispatch/target.h"
#include "internal/placement/moves/sweep/local_copy.h"
#include "internal/replication/scrub/segments.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/testing/nodetest/queue_for_test.h"
#include "pkg/seglog/closed_log.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

constexpr const char* kOrdersDirectory = "/data/topics/orders/p00000";
constexpr Nanos kSlowSync = 100ms;

// ---- padding -----------------------------------------------------------------------------------

class PaddedFiles : public QueueTest {
 protected:
  void commit_singly(int count, Nanos apart = 100ms) {
    for (int n = 0; n < count; ++n) {
      c.sim.run_for(apart);
      accept(parent, 1);
    }
    c.sim.run_for(100ms);
  }
  sim::SimFs& disk(int node = 1) { return c.machine(node).disk(); }
  std::uint64_t frame_bytes(int node = 1) {
    return c.running(node)
        .node.partitions()
        .find_replica({"orders", PartitionId(0)})
        ->log->view()
        ->active.bytes;
  }
  bool is_padded(int node = 1) { return disk(node).seen_size(segment) > frame_bytes(node); }

  const std::string segment = join_path(kOrdersDirectory, seglog::segment_name(Offset(0)));
};

TEST_F(PaddedFiles, EveryReplicaPadsItsOwnFileAndAStopRemovesTheZeros) {
  begin(3);
  replicate();
  commit_singly(12);
  for (const int node : {1, 2, 3}) EXPECT_TRUE(is_padded(node)) << node;
  const std::uint64_t bytes = frame_bytes(3);
  restart(3, true);
  EXPECT_EQ(disk(3).seen_size(segment), bytes);
}

TEST_F(PaddedFiles, QuietPartition_LosesItsZerosOnEveryReplicaWithinAMinute) {
  // When a scrub asks the owner for its state, the followers store their journals anew.
  configure = [](Config& config) { config.replication.scrub_bytes_per_second = 0; };
  begin(3);
  metastore::TopicSpec spec = topic_spec("payments", 1);
  spec.ordering = {.window_ms = 300'000, .ordered = true};
  parent = c.on(1, c.broker(1).create_topic(spec)).value();
  place(parent, 2);
  replicate();
  const auto padded_files = [&] {
    int count = 0;
    for (const int node : {1, 2, 3}) {
      for (const std::string& name : {seglog::segment_name(Offset(0)), cat("consumer.leases")}) {
        const auto bytes = disk(node).seen_bytes(cat("/data/topics/payments/p00000/", name));
        // The zeros in the last block take no space.
        const std::size_t content = as_chars(bytes.value()).find_last_not_of('\0') + 1;
        count +=
            bytes.value().size() / kPaddingBlockBytes > content / kPaddingBlockBytes + 1 ? 1 : 0;
      }
    }
    return count;
  };
  MessageIdSource ids(3, 4);
  sim::Rng random(1);
  for (int round = 0; round < 2; ++round) {
    for (int n = 0; n < 12; ++n) {
      // Only a write that leaves its block brings more zeros.
      std::string payload(kPaddingBlockBytes, 'x');
      for (char& byte : payload) byte = static_cast<char>(random.range(1, 255));
      Message message = *message_for(parent, PartitionId(0), std::move(payload));
      message.id = ids.next(UnixMillis(1));
      ASSERT_TRUE(c.on(1, c.broker(1).send({std::make_shared<const Message>(std::move(message))})));
      ASSERT_EQ(consume_all(c, 1, parent).size(), 1U);
    }
    c.sim.run_for(20s);
    ASSERT_EQ(padded_files(), 6);
    const std::string log = cat("/data/topics/payments/p00000/", seglog::segment_name(Offset(0)));
    const UnixMillis written = disk().stat(log).value().mtime;
    c.sim.run_for(20s);
    ASSERT_EQ(padded_files(), 0);
    EXPECT_EQ(disk().stat(log).value().mtime, written);
  }
  for (const int node : {1, 2, 3})
    EXPECT_EQ(c.running(node).node.partitions().padding()->used(), 0U) << node;
}

TEST_F(PaddedFiles, SettingIsZero_NothingIsPadded) {
  configure = [](Config& config) { config.storage.padding_bytes = 0; };
  begin(1);
  commit_singly(12);
  EXPECT_FALSE(is_padded());
}

TEST_F(PaddedFiles, QuietPartition_IsPaddedToItsBlocks) {
  begin(3);
  for (int n = 0; n < 2; ++n) {
    commit_singly(1);
    ASSERT_EQ(consume_all(c, 1, parent).size(), 1U);
    c.sim.run_for(1s);
  }
  c.sim.run_for(45s);
  EXPECT_EQ(disk(2).seen_size(segment), kPaddingBlockBytes);
  EXPECT_EQ(disk(2).seen_size(join_path(kOrdersDirectory, "consumer.acks")), kPaddingBlockBytes);
}

// ---- a high watermark that acks make up for ----------------------------------------------------

class LaggingWatermark : public PaddedFiles {
 protected:
  // Leaves the `hwm` files at 1. The second of three messages has failed, and the third is acked.
  void SetUp() override {
    begin(3);
    replicate();
    commit_singly(1);
    ASSERT_EQ(consume_all(c, 1, parent).size(), 1U);
    c.sim.run_for(40s);
    for (const char* payload : {"second", "third"}) {
      ASSERT_TRUE(c.on(1, c.broker(1).produce(message_for(parent, PartitionId(0), payload))));
      c.sim.run_for(50ms);
    }
    const std::vector<api::LeasedMessage> jobs = take(parent);
    ASSERT_EQ(jobs.size(), 2U);
    ASSERT_TRUE(settle(parent, jobs[1], SettleMode::ack));
    c.sim.run_for(5s);
    ASSERT_THAT(stored_watermarks(), testing::Each(Offset(1)));
  }
  std::vector<Offset> stored_watermarks() {
    std::vector<Offset> all;
    for (const int node : {1, 2, 3})
      all.push_back(seglog::view_closed(disk(node), kOrdersDirectory).value().committed);
    return all;
  }
};

TEST_F(LaggingWatermark, IsStoredWithinHalfAMinute) {
  c.sim.run_for(26s);
  EXPECT_THAT(stored_watermarks(), testing::Each(Offset(3)));
}

TEST_F(LaggingWatermark, RecordBeyondTheAcks_HasItStoredSoon) {
  accept(parent, 1);
  c.sim.run_for(2500ms);  // followers learn of the commit with the next call
  EXPECT_THAT(stored_watermarks(), testing::Each(Offset(4)));
}

TEST_F(LaggingWatermark, ReadersOfACrashedLog_CountTheAcks) {
  const Assignment assignment = row(parent);
  c.machine(3).kill(sim::Machine::Kill::power_cut);
  const auto committed = [&] {
    return moves::read_local_copy(disk(3), kOrdersDirectory, parent.incarnation).value().committed;
  };
  EXPECT_EQ(committed().value_or(seglog::Position{}).offset, Offset(3));
  const auto stored =
      backlog::read_stored_backlog(disk(3), kOrdersDirectory, assignment, {}, backlog::Tail::skip);
  EXPECT_EQ(stored.value().figures.backlog, 1U);
  ASSERT_TRUE(replace_file(disk(3), join_path(kOrdersDirectory, "consumer.offset"), as_bytes("x")));
  EXPECT_EQ(committed().value_or(seglog::Position{}).offset, Offset(3)) << "doubt keeps data";
}

TEST_F(LaggingWatermark, AcksAreDamagedToo_IntactRecordsBehindADamagedOneAreKept) {
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  for (const int node : {1, 2, 3}) {
    for (const char* name : {"consumer.offset", "consumer.acks", "consumer.leases"})
      ASSERT_TRUE(replace_file(disk(node), join_path(kOrdersDirectory, name), as_bytes("x")));
  }
  const Bytes bytes = disk(1).seen_bytes(segment).value();
  const std::size_t second = as_chars(bytes).find("second");
  ASSERT_NE(second, std::string::npos);
  for (const int node : {1, 2, 3}) {
    ASSERT_TRUE(disk(node).corrupt(segment, second, std::byte{1}));
    c.machine(node).boot();
  }
  wait_until([&] { return c.all_ready(); });
  c.sim.run_for(30s);
  EXPECT_THAT(consume_all(c, 1, parent), testing::Contains("third")) << "its ack was lost";
}

// ---- logs after a crash ------------------------------------------------------------------------

TEST_F(PaddedFiles, LogThatACrashHasLeft_IsMeasuredAndCheckedWithoutItsZeros) {
  begin(1);
  commit_singly(13);
  const UnixMillis written = c.machine(1).clock().wall_millis().plus(-100);
  const std::uint64_t bytes = frame_bytes();
  const Assignment assignment = row(parent);
  c.machine(1).kill(sim::Machine::Kill::power_cut);
  ASSERT_GT(disk().seen_size(segment), bytes);
  ASSERT_TRUE(disk().set_mtime(segment, written.plus(-9'000)));

  const moves::LocalCopy swept = moves::read_local_copy(disk(), kOrdersDirectory).value();
  EXPECT_EQ(swept.segments.back().bytes, bytes);
  EXPECT_GE(swept.segments.back().mtime, written);
  const auto stored =
      backlog::read_stored_backlog(disk(), kOrdersDirectory, assignment, {}, backlog::Tail::scan);
  EXPECT_EQ(stored.value().figures.size_bytes, bytes);
  EXPECT_EQ(stored.value().figures.backlog, 13U);
  // The scrub ignores what follows the stored high watermark.
  const seglog::LogView listed = scrub::view_of_files(disk(), kOrdersDirectory).value();
  EXPECT_EQ(
      scrub::check_segment(disk(), kOrdersDirectory, listed, {}, UINT32_MAX).value().next.offset,
      Offset(13));
}

TEST_F(PaddedFiles, PowerCutLosesTheFilesTime_NoMessageExpiresEarly) {
  begin(1);
  set(parent, &metastore::TopicPatch::retention_ms, 3'600'000);
  commit_singly(10);
  const UnixMillis stored = disk().stat(segment).value().mtime;
  commit_singly(1, 55s);
  const Nanos written = c.sim.now();
  restart(1, false, [&] { ASSERT_TRUE(disk().set_mtime(segment, stored)); });
  c.sim.run_for(written + 3598s - c.sim.now());
  EXPECT_EQ(take(parent, 1000, 1s).size(), 11U);
  c.sim.run_for(80s);
  EXPECT_THAT(take(parent), ::testing::IsEmpty());
}

// ---- the first use of a partition --------------------------------------------------------------

class NewTopic : public QueueTest {
 protected:
  // Starts a commit to partition `p` of `parent` on node 1.
  auto begin_commit(std::uint32_t p, RaftIndex assignment_index = RaftIndex(0)) {
    CommitBatch batch{parent.incarnation, assignment_index, OriginId(0), false, {}};
    batch.records.push_back({Sequence(0), message_for(parent, PartitionId(p), "first")});
    auto outcome = std::make_shared<std::optional<Result<CommitOutcome>>>();
    auto& target = dynamic_cast<dispatch::CommitTarget&>(c.broker(1));
    c.running(1).tasks.spawn(
        "commit", keep(target.commit({parent.name, PartitionId(p)}, std::move(batch)), outcome));
    return outcome;
  }
};

TEST_F(NewTopic, PartitionsAfterTheFirst_AreCreatedAtTheSameTime) {
  begin(1);
  parent = c.on(1, c.broker(1).create_topic(topic_spec("payments", 3))).value();
  c.machine(1).disk().faults.sync_latency = kSlowSync;
  const auto first = begin_commit(0), second = begin_commit(1), third = begin_commit(2);
  while (!*second) c.sim.run_for(10ms);
  c.sim.run_for(3 * kSlowSync);
  for (const auto& outcome : {first, second, third})
    EXPECT_TRUE(outcome->value_or(Error(Errc::busy, "no outcome")));
}

TEST_F(NewTopic, SenderHasAppliedALaterEntry_TheCommitWaitsForIt) {
  begin(1);
  const auto outcome = begin_commit(0, c.broker(1).view()->applied.next());
  c.sim.run_for(10ms);
  EXPECT_FALSE(*outcome);
  ASSERT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec("payments", 1))));
  c.sim.run_for(100ms);
  EXPECT_TRUE(outcome->value_or(Error(Errc::busy, "no outcome")));
}

TEST_F(NewTopic, SendersEntryDoesNotArrive_TheCommitIsRefused) {
  begin(1);
  const auto outcome = begin_commit(0, c.broker(1).view()->applied.plus(100));
  c.sim.run_for(250ms);
  EXPECT_EQ(outcome->value_or(Error(Errc::busy, "no outcome")).error().code(), Errc::unavailable);
}

// Node 1 owns an unused partition with three copies, and has a slow disk.
class NewReplicas : public NewTopic {
 protected:
  void SetUp() override {
    begin(3);
    replicate();
    place(parent, 1);
    wait_until([&] { return row(parent).in_sync.size() == 3 && !row(parent).moving(); });
    ASSERT_FALSE(row(parent).used);
    c.machine(1).disk().faults.sync_latency = kSlowSync;
  }
  LogId log_on(int node) {
    const auto open = c.running(node).node.partitions().find_replica({"orders", PartitionId(0)});
    return open ? open->log->view()->log : LogId(0);
  }
  void expect_one_log_without_quarantine() {
    c.sim.run_for(5s);
    for (const int node : {1, 2, 3}) {
      EXPECT_EQ(log_on(node), log_on(owner_of(c, parent))) << node;
      EXPECT_THAT(c.machine(node).disk().list("/data/.quarantine").value(), testing::IsEmpty());
    }
  }
};

TEST_F(NewReplicas, FollowersStoreTheirLogsWhileTheOwnerDoes_AndKeepThem) {
  const auto outcome = begin_commit(0);
  c.sim.run_for(kSlowSync);
  ASSERT_EQ(log_on(1), LogId(0));
  ASSERT_NE(log_on(2), LogId(0));
  const auto early = c.running(3).node.partitions().find_replica({"orders", PartitionId(0)});
  EXPECT_FALSE(row(parent).used);
  expect_one_log_without_quarantine();
  EXPECT_TRUE(outcome->value_or(Error(Errc::busy, "no outcome")));
  EXPECT_EQ(c.running(3).node.partitions().find_replica({"orders", PartitionId(0)}), early);
}

TEST_F(NewReplicas, FollowerHasOnlyTheEmptyLog_ThePartitionStaysUnused) {
  begin_commit(0);
  c.sim.run_for(kSlowSync);
  c.machine(3).disk().faults.sync_latency = 5 * kSlowSync;
  const auto early = c.running(3).node.partitions().find_replica({"orders", PartitionId(0)});
  ASSERT_TRUE(early);
  c.machine(1).disk().faults.sync_latency = Nanos(0);
  ASSERT_TRUE(c.sim.run_until([&] { return row(parent).used; }, 1min));
  EXPECT_EQ(row(parent).in_sync.size(), 3U);
  EXPECT_FALSE(early->log->view()->markers->empty());
}

TEST_F(NewReplicas, OwnerLosesPowerBeforeItsLogIsStored_TheFollowersEmptyLogsGiveWay) {
  begin_commit(0);
  c.sim.run_for(kSlowSync / 2);
  ASSERT_NE(log_on(2), LogId(0));
  restart(1, false, [&] { c.machine(1).disk().faults.sync_latency = Nanos(0); });
  accept(parent, 1);
  expect_one_log_without_quarantine();
  EXPECT_EQ(consume_all(c, 1, parent).size(), 1U);
}

TEST_F(NewReplicas, EmptyLogArrivesAfterTheRecords_TheFollowerKeepsThem) {
  accept(parent, 3);
  wait_until([&] { return row(parent).used; });
  c.sim.run_for(5s);
  const LogId log = log_on(1);
  storage::ReplicaHost& host = *c.running(1).node.partitions().replica_host();
  for (const LogId late : {log, LogId(log.value() + 1)}) {
    host.owner_creates({"orders", PartitionId(0)}, row(parent), late);
    expect_one_log_without_quarantine();
    EXPECT_EQ(log_on(2), log);
    EXPECT_EQ(row(parent).in_sync.size(), 3U);
  }
  c.machine(1).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(10s);
  EXPECT_EQ(consume_all(c, 2, parent).size(), 3U);
}

// ---- sending during the owner's sync -----------------------------------------------------------

Task<Result<CommitOutcome>> commit_directly(storage::Partitions& partitions, Topic topic,
                                            std::string payload) {
  NARAD_CO_TRY(const storage::Pin pin,
               co_await partitions.open({topic.name, PartitionId(0)}, topic.incarnation,
                                        storage::OpenFor::commit));
  CommitBatch batch{topic.incarnation, RaftIndex(0), OriginId(0), false, {}};
  batch.records.push_back({Sequence(0), message_for(topic, PartitionId(0), std::move(payload))});
  co_return co_await pin->log->commit(std::move(batch));
}

// Node 2 owns a partition with three copies.
class EarlySend : public QueueTest {
 protected:
  EarlySend() { options.log.slow_sync = Nanos(0); }

  void begin_replicated(bool ordered = false) {
    begin(3);
    if (ordered) {
      metastore::TopicSpec spec = topic_spec("payments", 1);
      spec.ordering = {.window_ms = 300'000, .ordered = true};
      parent = c.on(1, c.broker(1).create_topic(spec)).value();
      place(parent, 2);
    }
    replicate();
    ASSERT_TRUE(commit("first"));
    c.sim.run_for(10s);
  }
  storage::Partitions& partitions(int node) { return c.running(node).node.partitions(); }
  Partition& log_of(int node) {
    return *partitions(node).find_replica({parent.name, PartitionId(0)})->log;
  }
  Result<CommitOutcome> commit(std::string payload) {
    const int owner = owner_of(c, parent);
    return c.on(owner, commit_directly(partitions(owner), parent, std::move(payload)));
  }
  auto begin_commit(std::string payload) {
    auto outcome = std::make_shared<std::optional<Result<CommitOutcome>>>();
    c.running(2).tasks.spawn(
        "commit", keep(commit_directly(partitions(2), parent, std::move(payload)), outcome));
    return outcome;
  }
  void slow_down(std::initializer_list<int> nodes, Nanos sync = kSlowSync) {
    for (const int node : nodes) c.machine(node).disk().faults.sync_latency = sync;
  }
  // Returns how many slow syncs in a row the call takes.
  std::int64_t waits_of(const std::function<void()>& call) {
    const Nanos began = c.sim.now();
    call();
    return (c.sim.now() - began) / kSlowSync;
  }
  // Waits until all replicas are in sync and end alike. Returns the owner's payloads.
  std::vector<std::string> healed_payloads() {
    c.sim.run_for(10s);
    EXPECT_TRUE(commit("last"));
    wait_until([&] { return row(parent).in_sync.size() == 3; });
    const auto frames_of = [&](int node) {
      const seglog::LogViewPtr view = log_of(node).view();
      return seglog::read_chunk(c.machine(node).disk(), log_of(node).directory(), *view,
                                view->start(), UINT32_MAX)
          .value()
          .bytes;
    };
    for (const int node : {2, 3}) EXPECT_EQ(frames_of(node), frames_of(1)) << node;
    std::vector<std::string> payloads;
    for (const StoredRecord& record : records(parent)) payloads.push_back(record.payload);
    return payloads;
  }
};

TEST_F(EarlySend, Commit_WaitsForOneSync) {
  begin_replicated();
  slow_down({1, 2, 3});
  EXPECT_EQ(waits_of([&] { EXPECT_TRUE(commit("next")); }), 1);
}

TEST_F(EarlySend, SyncsAreKnownToBeFast_TheOwnerSyncsFirst) {
  options.log.slow_sync = 1s;
  begin_replicated();
  slow_down({1, 2, 3});
  EXPECT_EQ(waits_of([&] { EXPECT_TRUE(commit("next")); }), 2);
}

TEST_F(EarlySend, FollowersAreFaster_NothingIsCommittedBeforeTheOwnersSync) {
  begin_replicated();
  const RaftIndex epoch = row(parent).owner_epoch;
  slow_down({2}, 1s);
  const auto outcome = begin_commit("next");
  c.sim.run_for(900ms);
  EXPECT_EQ(log_of(3).view()->hwm, Offset(2));
  EXPECT_EQ(log_of(3).known_committed(), Offset(1));
  EXPECT_EQ(log_of(2).known_committed(), Offset(1));
  EXPECT_FALSE(*outcome);
  c.sim.run_for(200ms);
  EXPECT_TRUE(outcome->value_or(Error(Errc::busy, "no outcome")));
  EXPECT_EQ(row(parent).owner_epoch, epoch);
}

TEST_F(EarlySend, OwnersSyncFails_TheOutcomeIsUnknownAndASuccessorCommitsTheBatch) {
  begin_replicated();
  slow_down({2});
  c.machine(2).disk().fail_call(sim::FsCall::sync, 1, false, EIO, ".log");
  EXPECT_EQ(commit("doubtful").error().code(), Errc::unknown_outcome);
  slow_down({2}, 0s);
  EXPECT_THAT(healed_payloads(), ::testing::ElementsAre("first", "doubtful", "last"));
}

TEST_F(EarlySend, ReadBackFails_TheOwnerReusesNoOffsetInThatEpoch) {
  begin_replicated();
  const RaftIndex epoch = row(parent).owner_epoch;
  slow_down({2});
  c.machine(2).disk().fail_call(sim::FsCall::pread, 1, false, EIO, ".log");
  EXPECT_EQ(commit("doubtful").error().code(), Errc::unknown_outcome);
  EXPECT_FALSE(c.on(2, commit_directly(partitions(2), parent, "too soon")));
  slow_down({2}, 0s);
  EXPECT_THAT(healed_payloads(), ::testing::ElementsAre("first", "doubtful", "last"));
  EXPECT_GT(row(parent).owner_epoch, epoch);
}

TEST_F(EarlySend, OwnersWriteFails_TheBatchIsRefusedAndNeverSent) {
  begin_replicated();
  c.machine(2).disk().fail_call(sim::FsCall::pwrite, 1, false, ENOSPC, ".log");
  EXPECT_EQ(commit("refused").error().code(), Errc::unavailable);
  EXPECT_THAT(healed_payloads(), ::testing::ElementsAre("first", "last"));
}

TEST_F(EarlySend, OwnerClosesDuringASyncThatFails_ItDoesNotResumeItsEpoch) {
  begin_replicated();
  const RaftIndex epoch = row(parent).owner_epoch;
  slow_down({2});
  c.machine(2).disk().fail_call(sim::FsCall::pread, 1, false, EIO, ".log");
  begin_commit("doubtful");
  c.sim.run_for(kSlowSync / 2);
  c.running(2).tasks.spawn("close", partitions(2).close_vanished(
                                        partitions(2).find_open({parent.name, PartitionId(0)})));
  c.sim.run_for(2s);
  slow_down({2}, 0s);
  // A follower is ahead, and takes over. In the old epoch, it would look like lost data.
  EXPECT_THAT(commit("too soon").error().text(), ::testing::HasSubstr("another node owns it"));
  EXPECT_THAT(healed_payloads(), ::testing::ElementsAre("first", "doubtful", "last"));
  EXPECT_GT(row(parent).owner_epoch, epoch);
}

TEST_F(EarlySend, PowerCutLosesTheOwnersUnsyncedWrite_TheReplicasAgreeAgain) {
  begin_replicated();
  sim::SimFs& disk = c.machine(2).disk();
  const auto before = disk.seen_bytes(join_path(kOrdersDirectory, seglog::segment_name(Offset(0))));
  slow_down({2}, 1s);
  begin_commit("doubtful");
  c.sim.run_for(500ms);
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  slow_down({2}, 0s);
  // A simulated sync takes effect when it begins.
  ASSERT_TRUE(replace_file(disk, join_path(kOrdersDirectory, seglog::segment_name(Offset(0))),
                           before.value_or(Bytes())));
  c.machine(2).boot();
  wait_until([&] { return c.ready(2); });
  std::vector<std::string> expected{"first", "doubtful", "last"};
  // This opens the partition, whose owner then finds a follower ahead. It fails if that takes long.
  if (commit("too soon")) expected.insert(expected.end() - 1, "too soon");
  EXPECT_EQ(healed_payloads(), expected);
}

TEST_F(EarlySend, CallWithRecordsAndLeases_TheFollowerSyncsBothAtOnce) {
  begin_replicated(true);
  ASSERT_TRUE(settle(parent, take(parent).at(0), SettleMode::ack));
  ASSERT_TRUE(commit("second"));
  c.sim.run_for(10s);
  slow_down({1, 3});
  // While this call is running, a record and a lease are written for the next one.
  begin_commit("third");
  c.sim.run_for(kSlowSync / 2);
  begin_commit("fourth");
  api::ConsumeRequest request;
  request.topic = parent.name;
  request.incarnation = parent.incarnation;
  EXPECT_EQ(waits_of([&] { EXPECT_FALSE(c.on(2, c.broker(2).consume(request)).value().empty()); }),
            1)
      << "the rest of the running call, and then both files together";
}

TEST_F(EarlySend, BatchesThatArriveDuringARound_ShareTheNextWrite) {
  begin_replicated();
  slow_down({1, 3}, 12ms);
  const std::uint64_t groups = log_of(2).stats().groups;
  for (int n = 0; n < 4; ++n) {
    begin_commit(cat(n));
    c.sim.run_for(4ms);
  }
  c.sim.run_for(1s);
  EXPECT_EQ(log_of(2).hwm(), Offset(5));
  EXPECT_EQ(log_of(2).stats().groups, groups + 2);
}

TEST_F(EarlySend, OrderedAck_WaitsForOneSyncAndNotForLessThanTheOwners) {
  begin_replicated(true);
  const api::LeasedMessage leased = take(parent).at(0);
  c.sim.run_for(3s);
  slow_down({1, 3});
  slow_down({2}, 2 * kSlowSync);
  EXPECT_EQ(waits_of([&] { EXPECT_TRUE(settle(parent, leased, SettleMode::ack)); }), 2);
}

}  // namespace
}  // namespace narad::node
