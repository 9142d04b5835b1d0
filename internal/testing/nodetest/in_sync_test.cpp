// One partition with three replicas, on whole nodes. Records are committed at the owner directly,
// so that no ingress WAL can supply what a replica has lost.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/operations/interface/replicas.h"
#include "internal/placement/moves/sweep/local_copy.h"
#include "internal/replication/replicas/follower.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

Task<Result<CommitOutcome>> commit_at_owner(storage::Partitions& partitions, Topic topic,
                                            int number) {
  const TopicPartition id{topic.name, PartitionId(0)};
  NARAD_CO_TRY(const storage::Pin pin,
               co_await partitions.open(id, topic.incarnation, storage::OpenFor::commit));
  CommitBatch batch{topic.incarnation, RaftIndex(0), OriginId(77), false, {}};
  batch.records.push_back({Sequence(static_cast<std::uint64_t>(number)),
                           message_for(topic, id.partition, cat(number, std::string(500, '.')))});
  co_return co_await pin->log->commit(std::move(batch));
}

Task<Result<ReadBatch>> read_at_owner(storage::Partitions& partitions, Topic topic) {
  const TopicPartition id{topic.name, PartitionId(0)};
  NARAD_CO_TRY(const storage::Pin pin,
               co_await partitions.open(id, topic.incarnation, storage::OpenFor::read));
  co_return co_await pin->log->read(Offset(0), 1000, 1u << 20);
}

Task<bool> close_replica(storage::Partitions& partitions, TopicPartition id) {
  co_await partitions.close_vanished(partitions.find_replica(id));
  co_return true;
}

class ThreeReplicas : public ::testing::Test, public Cluster {
 protected:
  using Files = std::map<std::string, Bytes>;

  ThreeReplicas() : Cluster(35) {}

  void SetUp() override {
    ASSERT_TRUE(start_three(*this, with_small_segments()));
    metastore::TopicSpec spec = topic_spec("orders", 1);
    spec.replication_factor = 3;
    topic = on(1, broker(1).create_topic(spec)).value();
    sim.run_for(1s);
    first = owner();
    second = first % 3 + 1;
    third = second % 3 + 1;
    commit(20);
  }

  bool started(int node) { return machine(node).up() && running(node).outcome; }

  // The newest assignment that a running node has.
  Assignment row() {
    Assignment newest;
    for (int i = 1; i <= 3; ++i) {
      if (!started(i)) continue;
      const Assignment* seen = broker(i).view()->assignment(id.topic, id.partition);
      if (seen != nullptr && seen->changed_at > newest.changed_at) newest = *seen;
    }
    return newest;
  }
  int owner() { return row().owner_node.back() - '0'; }
  storage::Partitions& partitions(int i) { return running(i).node.partitions(); }
  Result<CommitOutcome> try_commit(int node, int number) {
    return on(node, commit_at_owner(partitions(node), topic, number));
  }

  void commit(int count) {
    for (const int last = committed + count; committed < last; ++committed) {
      for (int tries = 0; !started(owner()) || !try_commit(owner(), committed + 1); ++tries) {
        ASSERT_LT(tries, 100);
        sim.run_for(200ms);
      }
    }
  }

  Files files(int node, std::string_view suffix = ".log") {
    Files found;
    for (const std::string& path : machine(node).disk().all_paths()) {
      if (path.find("/orders/") == std::string::npos || !path.ends_with(suffix) ||
          path.ends_with('/'))
        continue;
      found[path] = machine(node).disk().seen_bytes(path).value_or(Bytes());
    }
    // Each replica has its own padding.
    if (suffix == ".log" && !found.empty()) {
      auto& [path, last] = *found.rbegin();
      const auto image = machine(node).disk().clone();
      image->faults = {};
      if (const auto copy = moves::read_local_copy(*image, parent_path(path)))
        last.resize(copy.value().segments.back().bytes);
    }
    return found;
  }

  // Whether the file durably holds these frames, and nothing else but padding.
  bool is_durable(int node, const std::string& path, Bytes frames) {
    const Bytes durable = machine(node).disk().durable_bytes(path).value_or(Bytes());
    frames.resize(std::max(frames.size(), durable.size()));
    return durable == frames;
  }

  // Replaces the partition's files on a stopped node.
  void restore(int node, const Files& earlier) {
    sim::SimFs& disk = machine(node).disk();
    for (const auto& [path, content] : files(node, "")) {
      if (!path.ends_with("incarnation")) ASSERT_TRUE(disk.remove(path));
    }
    for (const auto& [path, content] : earlier) ASSERT_TRUE(replace_file(disk, path, content));
  }

  void kill(int node) { machine(node).kill(sim::Machine::Kill::process_exit); }

  bool publishes(int node, std::string_view text) {
    return running(node).node.metrics().expose().find(text) != std::string::npos;
  }

  void expect_healed() {
    const auto level = [&] {
      const Assignment now = row();
      return now.in_sync.size() == 3 && std::ranges::is_permutation(now.in_sync, now.replicas) &&
             files(1) == files(2) && files(2) == files(3);
    };
    sim.run_for(5s);
    for (int seconds = 0; seconds < 90 && !level(); ++seconds) sim.run_for(1s);
    EXPECT_TRUE(level());
  }

  void expect_all_delivered() {
    commit(1);
    EXPECT_EQ(consume_all(*this, owner(), topic).size(), static_cast<std::size_t>(committed));
  }

  const TopicPartition id{"orders", PartitionId(0)};
  Topic topic;
  int first = 0, second = 0, third = 0;  // the first owner, and its followers
  int committed = 0;
};

TEST_F(ThreeReplicas, Commit_IsDurableOnEveryReplica) {
  const Files owners = files(first);
  ASSERT_GT(owners.size(), 1u);
  for (const auto& [path, content] : owners) {
    for (const int node : {second, third})
      EXPECT_TRUE(is_durable(node, path, content)) << node << path;
  }
}

TEST_F(ThreeReplicas, OwnerKilled_SuccessorDeliversWhatWasNotAcked) {
  ASSERT_EQ(consume_all(*this, first, topic).size(), 20u);
  sim.run_for(300ms);
  commit(5);
  kill(first);
  commit(1);
  EXPECT_EQ(consume_all(*this, second, topic).size(), 6u);
  machine(first).boot();
  expect_healed();
}

TEST_F(ThreeReplicas, OwnersDiskEmptied_NodeCopiesTheLogAgain) {
  kill(first);
  machine(first).disk().wipe();
  machine(first).boot();
  commit(5);
  expect_healed();
  expect_all_delivered();
}

TEST_F(ThreeReplicas, FollowerFarBehind_GetsSeveralChunksInOneRoundTrip) {
  kill(second);
  commit(400);
  const std::size_t segments = files(first).size();
  constexpr Nanos kOneWay = 50ms;
  net.link = {.latency_min = kOneWay, .latency_spread = 0ns};
  machine(second).boot();
  ASSERT_TRUE(sim.run_until([&] { return files(second).size() > 10; }, 1min));
  const Nanos began = sim.now();
  while (files(second).size() < segments && sim.now() - began < 1min) sim.run_for(kOneWay);
  EXPECT_LT(sim.now() - began, kOneWay * (segments - 10) * 4 / 3);
  expect_healed();
  expect_all_delivered();
}

TEST_F(ThreeReplicas, ChunksOvertakeEachOther_TheFollowerStillGetsTheOwnersBytes) {
  kill(second);
  commit(400);
  net.link = {.latency_spread = 60ms};
  machine(second).boot();
  expect_healed();
  expect_all_delivered();
}

TEST_F(ThreeReplicas, OwnerCutOff_CommitsNothingAndItsTailIsCut) {
  net.partition({machine(first).id()});
  const auto waiting = std::make_shared<std::optional<Result<CommitOutcome>>>();
  running(first).tasks.spawn("commit",
                             keep(commit_at_owner(partitions(first), topic, 999), waiting));
  sim.run_for(100ms);
  EXPECT_FALSE(try_commit(first, 999));  // a duplicate of a record that is not committed
  ASSERT_TRUE(sim.run_until([&] { return waiting->has_value(); }, 10s));
  EXPECT_EQ(waiting->value().error().code(), Errc::unknown_outcome);
  EXPECT_EQ(partitions(first).find_open(id)->log->hwm(), Offset(20));

  ASSERT_TRUE(sim.run_until([&] { return owner() != first; }, 10s));
  commit(3);
  net.heal();
  expect_healed();
  EXPECT_FALSE(files(first, ".cut").empty());
  expect_all_delivered();
}

TEST_F(ThreeReplicas, TooFewReplicas_CommitsWaitAndSayWhy) {
  kill(second);
  commit(1);
  kill(third);
  (void)try_commit(first, committed + 1);
  const auto refused = try_commit(first, committed + 1);
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().text().find(cat("the replica on n", third)), std::string::npos);
  machine(second).boot();
  expect_all_delivered();
}

TEST_F(ThreeReplicas, NeededFollowerStopped_SurveyAndMetricsShowIt) {
  const auto set_min_in_sync = [&](std::uint32_t count) {
    metastore::TopicPatch patch;
    patch.min_in_sync = count;
    ASSERT_TRUE(on(first, broker(first).alter_topic(topic.name, patch)));
  };
  set_min_in_sync(3);
  kill(third);
  (void)try_commit(first, committed + 1);
  sim.run_for(6s);
  const operations::ReplicaSurvey survey =
      on(second, running(second).node.replicas().survey(id, row()));
  EXPECT_EQ(survey.log_on(cat("n", first))->committed, Offset(20));
  EXPECT_EQ(survey.log_on(cat("n", third)), nullptr);
  EXPECT_NE(survey.waiting.find(cat("n", third)), std::string::npos);
  EXPECT_EQ(operations::judge_promotion(row(), survey, "").rule, "owner_serves");
  EXPECT_EQ(on(second, broker(second).partition_stats(topic.name, {})).value().at(0).commits_wait,
            survey.waiting);
  EXPECT_TRUE(publishes(first, "narad_partitions_waiting_for_replicas 1\n"));
  EXPECT_TRUE(publishes(second, "narad_partitions_followed 1\n"));
  set_min_in_sync(2);
  commit(1);
  sim.run_for(6s);
  EXPECT_TRUE(publishes(first, "narad_partitions_waiting_for_replicas 0\n"));
  EXPECT_TRUE(publishes(first, "narad_partitions_under_replicated 1\n"));
}

TEST_F(ThreeReplicas, InSyncLogsLost_OperatorPromotesTheReplicaThatIsBehind) {
  kill(third);
  commit(5);
  for (const int node : {first, second}) {
    kill(node);
    restore(node, {});
  }
  for (const int node : {first, second, third}) machine(node).boot();
  sim.run_for(40s);
  operations::Replicas& replicas = running(third).node.replicas();
  const Assignment before = row();
  const auto verdict =
      operations::judge_promotion(before, on(third, replicas.survey(id, before)), "");
  ASSERT_EQ(verdict.to, cat("n", third)) << verdict.detail;
  EXPECT_EQ(verdict.end, Offset(20));
  EXPECT_EQ(verdict.unchecked.size(), 2u);
  ASSERT_TRUE(on(third, replicas.promote({id.topic, topic.incarnation, id.partition,
                                          before.changed_at, verdict.to})));
  committed = 20;
  expect_healed();
  expect_all_delivered();
}

TEST_F(ThreeReplicas, OnlyThePromotedReplicaHasALog_ItDeliversOnceMinInSyncIsLowered) {
  kill(third);
  commit(5);
  for (const int node : {first, second}) {
    kill(node);
    restore(node, {});
    machine(node).disk().fail_call(sim::FsCall::pwrite, 1, true, EIO, "/p00000/");
  }
  for (const int node : {first, second, third}) machine(node).boot();
  sim.run_for(40s);
  ASSERT_TRUE(
      on(third, running(third).node.replicas().promote({id.topic, topic.incarnation, id.partition,
                                                        row().changed_at, cat("n", third)})));
  sim.run_for(10s);
  committed = 20;
  EXPECT_FALSE(try_commit(third, committed + 1));
  metastore::TopicPatch patch;
  patch.min_in_sync = 1;
  ASSERT_TRUE(on(third, broker(third).alter_topic(topic.name, patch)));
  expect_all_delivered();
}

// Only the first owner and `second` are in sync for the last five records. The owner then dies, and
// `second` returns without them.
class RestoredBesideADeadReplica : public ThreeReplicas {
 protected:
  void SetUp() override {
    ThreeReplicas::SetUp();
    kill(third);
    commit(1);
    const Files earlier = files(second, "");
    commit(5);
    for (const int node : {first, second}) kill(node);
    restore(second, earlier);
    for (const int node : {second, third}) machine(node).boot();
    sim.run_for(1min);
  }
};

TEST_F(RestoredBesideADeadReplica, Partition_WaitsForItAndLosesNothing) {
  EXPECT_FALSE(try_commit(second, 999));
  sim.run_for(5s);
  EXPECT_FALSE(try_commit(second, 999));
  machine(first).boot();
  expect_all_delivered();
  expect_healed();
}

TEST_F(RestoredBesideADeadReplica, OperatorPromotes_TheReturningReplicaReportsAndKeepsTheRest) {
  operations::Replicas& replicas = running(second).node.replicas();
  (void)try_commit(second, 999);
  ASSERT_TRUE(on(second, replicas.promote({id.topic, topic.incarnation, id.partition,
                                           row().changed_at, cat("n", second)})));
  commit(1);
  machine(first).boot();
  ASSERT_TRUE(sim.run_until([&] { return row().in_sync.size() == 3; }, 1min));
  const std::vector<std::string> node{cat("n", first)};
  const auto kept = on(first, admin(first).quarantine(node, 5s)).at(node[0]).value().copies;
  ASSERT_EQ(kept.size(), 1u);
  EXPECT_THAT(kept[0].why, ::testing::HasSubstr("lacks offsets 21 to 25"));
  sim.run_for(10s);
  EXPECT_TRUE(publishes(first, "narad_data_loss_events_total{kind=\"replica\"} 1"));
}

TEST_F(ThreeReplicas, OwnerRolledBackWhileAllWereDown_HandsOverAndLosesNothing) {
  const Files earlier = files(first, "");
  commit(10);
  for (int i = 1; i <= 3; ++i) kill(i);
  restore(first, earlier);
  for (int i = 1; i <= 3; ++i) machine(i).boot();
  ASSERT_TRUE(sim.run_until([&] { return all_ready(); }, 1min));
  ASSERT_EQ(owner(), first);
  expect_all_delivered();
  expect_healed();
}

TEST_F(ThreeReplicas, OwnerHasStoppedReplicating_ItMarksNoPartitionUsed) {
  metastore::TopicSpec spec = topic_spec("fresh", 1);
  spec.replication_factor = 3;
  const Topic fresh = on(1, broker(1).create_topic(spec)).value();
  sim.run_for(1s);
  const int node = owner_of(*this, fresh);
  partitions(node).replicate_with(nullptr);
  EXPECT_FALSE(on(node, commit_at_owner(partitions(node), fresh, 1)));
  EXPECT_FALSE(broker(node).view()->assignment("fresh", PartitionId(0))->used);
}

TEST_F(ThreeReplicas, OwnerRestarts_WritesOnlyInANewEpoch) {
  const RaftIndex before = row().owner_epoch;
  for (int i = 1; i <= 3; ++i) kill(i);
  for (int i = 1; i <= 3; ++i) machine(i).boot();
  ASSERT_TRUE(sim.run_until([&] { return all_ready(); }, 1min));
  ASSERT_EQ(owner(), first);
  EXPECT_TRUE(try_commit(first, 21));
  EXPECT_GT(row().owner_epoch, before);
}

TEST_F(ThreeReplicas, PartitionReopened_ContinuesItsEpoch) {
  sim.run_for(1s);
  const RaftIndex before = row().owner_epoch;
  for (int i = 1; i <= 3; ++i) {
    running(i).tasks.spawn("close", partitions(i).close_vanished(partitions(i).find_replica(id)));
  }
  sim.run_for(1s);
  expect_all_delivered();
  EXPECT_EQ(row().owner_epoch, before);
}

TEST_F(ThreeReplicas, PartitionReopenedWithALowerWatermark_BeginsANewEpoch) {
  machine(first).disk().fail_call(sim::FsCall::pwrite, 1, true, EIO, "/hwm");
  commit(3);
  const RaftIndex before = row().owner_epoch;
  ASSERT_TRUE(on(first, close_replica(partitions(first), id)));
  machine(first).disk().clear_failures();
  expect_all_delivered();
  EXPECT_GT(row().owner_epoch, before);
}

TEST_F(ThreeReplicas, FollowerOfAnIdleOwnerDies_IsDroppedOnce) {
  sim.run_for(2s);
  kill(third);
  sim.run_for(10s);
  const Assignment dropped = row();
  EXPECT_EQ(dropped.in_sync.size(), 2u);
  sim.run_for(12s);
  EXPECT_EQ(row().changed_at, dropped.changed_at);
  machine(third).boot();
  expect_healed();
}

TEST_F(ThreeReplicas, OwnersFilesRemoved_FollowerTakesOver) {
  for (int i = 1; i <= 3; ++i) kill(i);
  restore(first, {});
  for (int i = 1; i <= 3; ++i) machine(i).boot();
  sim.run_for(5s);
  expect_all_delivered();
  expect_healed();
}

TEST_F(ThreeReplicas, OwnersSyncsFail_FollowerTakesOver) {
  machine(first).disk().fail_call(sim::FsCall::sync, 1, true, EIO, "/orders/");
  commit(3);
  EXPECT_NE(owner(), first);
  machine(first).disk().clear_failures();
  expect_all_delivered();
  expect_healed();
}

TEST_F(ThreeReplicas, OwnersDiskHangs_FollowerTakesOver) {
  machine(first).disk().faults.sync_latency = 20s;
  const auto waiting = std::make_shared<std::optional<Result<CommitOutcome>>>();
  running(first).tasks.spawn("commit",
                             keep(commit_at_owner(partitions(first), topic, 21), waiting));
  ASSERT_TRUE(sim.run_until([&] { return owner() != first; }, 10s));
  commit(3);
  machine(first).disk().faults.sync_latency = 0s;
  expect_healed();
  expect_all_delivered();
}

TEST_F(ThreeReplicas, FollowerBehindRetention_BeginsAgainAtTheOldestSegment) {
  consume_all(*this, first, topic);  // the follower would quarantine young unsettled records
  sim.run_for(10s);
  kill(second);
  commit(30);
  const seglog::RetentionRule everything{UnixMillis(4'000'000'000'000), 1, true};
  ASSERT_GT(
      on(first, partitions(first).find_open(id)->log->apply_retention(everything)).value().oldest,
      Offset(20));
  commit(1);
  const Offset oldest = partitions(first).find_open(id)->log->oldest();
  // A follower expires records only by its own clock.
  ASSERT_TRUE(on(
      third, partitions(third).find_replica(id)->log->apply_retention({.obsolete_below = oldest})));
  machine(second).boot();
  expect_healed();
}

TEST_F(ThreeReplicas, FollowerEndsWhereTheOwnersLogBegins_ContinuesItsLog) {
  commit(4);  // fills the segment
  kill(second);
  commit(1);
  const seglog::RetentionRule everything{UnixMillis(4'000'000'000'000), 1, true};
  const auto log = partitions(first).find_open(id)->log;
  ASSERT_EQ(on(first, log->apply_retention(everything)).value().oldest, Offset(24));
  machine(second).boot();
  sim.run_for(20s);
  // A follower expires records only by its own clock.
  for (const int node : {second, third})
    ASSERT_TRUE(on(node, partitions(node).find_replica(id)->log->apply_retention(everything)));
  expect_healed();
  EXPECT_TRUE(publishes(second, "narad_replication_events_total{event=\"log_replaced\"} 0\n"));
}

TEST_F(ThreeReplicas, NewLogCannotBeWritten_NothingIsQuarantined) {
  kill(second);
  restore(second, {});
  machine(second).disk().fail_call(sim::FsCall::pwrite, 1, true, EIO, "/p00000/");
  machine(second).boot();
  commit(1);
  sim.run_for(10s);
  machine(second).disk().clear_failures();
  expect_healed();
  for (const std::string& path : machine(second).disk().all_paths())
    EXPECT_EQ(path.find("p00000.quarantine"), std::string::npos) << path;
}

TEST_F(ThreeReplicas, EmptiedNodeOwnsALostPartitionWithOneCopy_ItStillHoldsReplicas) {
  const Topic single = on(1, broker(1).create_topic(topic_spec("single", 1))).value();
  order_move(*this, single, second);
  sim.run_for(5s);
  produce_some(*this, single, 0, 1);
  sim.run_for(2s);
  kill(second);
  machine(second).disk().wipe();
  machine(second).boot();
  sim.run_for(5s);
  commit(5);
  expect_healed();
  ASSERT_TRUE(broker(first).view()->members.find(cat("n", second))->faulty());
  kill(third);
  commit(1);
  kill(first);
  machine(third).boot();
  ASSERT_TRUE(sim.run_until([&] { return owner() == second; }, 1min));
  sim.run_for(30s);  // until the former owner is marked dead
  expect_all_delivered();
}

TEST_F(ThreeReplicas, ClosedPartition_IsOpenedForAThrottledCatchUpThatNoCommitWaitsFor) {
  kill(second);
  commit(60);  // over 30 KB
  ASSERT_TRUE(on(first, running(first).node.metastore().propose(metastore::SetMoveRate{1024})));
  running(first).tasks.spawn("close",
                             partitions(first).close_vanished(partitions(first).find_open(id)));
  machine(second).boot();
  sim.run_for(10s);
  EXPECT_NE(partitions(first).find_open(id), nullptr);
  EXPECT_TRUE(try_commit(first, committed + 1));
  EXPECT_EQ(row().in_sync.size(), 2u);
  expect_healed();
}

struct NoPeers final : peer::Caller {
  Task<Result<http::Response>> call(std::string, peer::Lane, peer::Call, Nanos) override {
    std::abort();
  }
  bool tell(const std::string&, peer::Lane, std::string_view, std::string_view) override {
    return false;
  }
  Task<Result<peer::Answer>> call_address(Endpoint, peer::Lane, peer::Call, Nanos) override {
    std::abort();
  }
};

TEST_F(ThreeReplicas, Follower_AnswersOnlyTheCurrentEpochAndOnlyAfterABarrier) {
  NoPeers peers;
  replication::Context context(machine(second).env(), {}, running(second).node.metastore(),
                               partitions(second), peers);
  replication::Followers followers(context);
  const auto ask = [&](std::uint64_t epoch, const std::string& disk) {
    return on(second,
              followers.state(cat("n", first), {id, topic.incarnation, disk, RaftIndex(epoch)}));
  };
  const std::uint64_t epoch = row().owner_epoch.value();
  const std::string disk = row().replica_on(cat("n", second))->disk;
  EXPECT_FALSE(ask(epoch, disk));
  running(second).tasks.spawn("barrier", context.pass_first_barrier());
  EXPECT_EQ(ask(epoch, disk).value().end.offset, Offset(20));
  EXPECT_FALSE(ask(epoch - 1, disk));
  EXPECT_FALSE(ask(epoch, "an earlier disk"));
}

// ---- repair of damage --------------------------------------------------------------------------

class DamagedReplicas : public ThreeReplicas {
 protected:
  void SetUp() override {
    ThreeReplicas::SetUp();
    commit(10);
    sim.run_for(6s);  // every replica stores its high watermark
    intact = files(first);
    for (const auto& [path, content] : intact) segments.push_back(path);
    ASSERT_GE(segments.size(), 4u);
  }
  void damage(int node, std::size_t segment, std::uint64_t byte) {
    ASSERT_TRUE(machine(node).disk().corrupt(segments[segment], byte, std::byte{1}));
  }
  // Also empties the cache of recent records.
  void close(int node) { on(node, close_replica(partitions(node), id)); }
  Result<ReadBatch> read_all() { return on(first, read_at_owner(partitions(first), topic)); }
  void expect_all_read() {
    const auto batch = read_all();
    ASSERT_TRUE(batch) << batch.error().text();
    EXPECT_EQ(batch.value().records.size(), static_cast<std::size_t>(committed));
  }

  Files intact;
  std::vector<std::string> segments;
};

TEST_F(DamagedReplicas, Read_TakesEachFrameFromAReplicaThatHasIt) {
  close(first);
  for (std::uint64_t byte = 700; byte < 3000; byte += 20) damage(first, 1, byte);
  damage(second, 1, 1000);
  damage(third, 1, 2500);
  damage(first, segments.size() - 1, 200);
  expect_all_read();
  EXPECT_EQ(files(first), intact);
}

TEST_F(DamagedReplicas, SegmentsRemovedOrShortened_AreRestoredOnARead) {
  sim::SimFs& disk = machine(first).disk();
  close(first);
  for (const std::size_t i : {0u, 1u}) ASSERT_TRUE(disk.remove(segments[i]));
  ASSERT_TRUE(disk.open(segments[2], OpenMode::read_write).value()->truncate(1000));
  expect_all_read();
  EXPECT_EQ(files(first), intact);

  close(first);
  commit(1);
  ASSERT_TRUE(disk.remove(segments[2]));  // while the log is open
  expect_all_read();
  EXPECT_EQ(files(first), files(second));
}

TEST_F(DamagedReplicas, OnlyIntactReplicaIsDown_ReadWaitsForIt) {
  close(first);
  for (const int node : {first, second}) damage(node, 0, 1000);
  kill(third);
  const auto waiting = read_all();
  ASSERT_FALSE(waiting);
  EXPECT_EQ(waiting.error().code(), Errc::unavailable);
  machine(third).boot();
  sim.run_for(10s);
  expect_all_read();
}

TEST_F(DamagedReplicas, SameFrameDamagedEverywhere_OnlyItsRecordIsSkipped) {
  close(first);
  for (const int node : {first, second, third}) damage(node, 0, 1000);
  damage(first, 2, 1000);
  const auto batch = read_all();
  ASSERT_TRUE(batch) << batch.error().text();
  EXPECT_EQ(batch.value().records.size(), 29u);
  EXPECT_EQ(machine(first).log().count("records are damaged, and no other replica has them"), 1u);
}

TEST_F(DamagedReplicas, SegmentThatRetentionIsRemoving_IsNotDamage) {
  const auto retain = [&](int node) {
    return partitions(node).find_replica(id)->log->apply_retention({.obsolete_below = Offset(20)});
  };
  for (const int node : {second, third}) ASSERT_TRUE(on(node, retain(node)));
  sim::SimFs& disk = machine(first).disk();
  disk.faults.slow = sim::kAlways;
  disk.faults.slow_max = 200ms;
  const auto retained = std::make_shared<std::optional<Result<seglog::RetentionOutcome>>>();
  running(first).tasks.spawn("retention", keep(retain(first), retained));
  ASSERT_TRUE(sim.run_until([&] { return !disk.seen_bytes(segments[0]); }, 1s));
  disk.faults.slow = 0;
  ASSERT_FALSE(retained->has_value());
  const auto repaired =
      on(first, partitions(first).find_replica(id)->log->repair_segment(Offset(0)));
  ASSERT_TRUE(repaired) << repaired.error().text();
  EXPECT_FALSE(repaired.value());
  EXPECT_EQ(machine(first).log().count("records are damaged, and no other replica has them"), 0u);
}

TEST_F(DamagedReplicas, Scrub_RepairsOpenAndClosedFollowersThatNobodyReads) {
  close(third);
  ASSERT_TRUE(machine(second).disk().corrupt_below_cache(segments[0], 1000, std::byte{1}));
  ASSERT_TRUE(machine(second).disk().remove(segments[2]));
  damage(third, segments.size() - 1, 200);
  sim.run_for(65s);
  for (const int node : {second, third}) {
    for (const auto& [path, content] : intact)
      EXPECT_TRUE(is_durable(node, path, content)) << node << path;
  }
}

TEST_F(DamagedReplicas, Scrub_OpensAnIdlePartitionOnlyIfAFollowerLacksItsEnd) {
  for (const int node : {first, second, third}) close(node);
  sim.run_for(65s);
  for (const int node : {first, second, third}) EXPECT_EQ(partitions(node).open_count(), 0u);
  ASSERT_TRUE(machine(second).disk().remove(segments.back()));
  sim.run_for(65s);
  EXPECT_EQ(files(second), files(first));
}

TEST_F(DamagedReplicas, Scrub_FindsAReplicaOfAnIdlePartitionThatWasRolledBack) {
  for (const auto& [node, owner_is_open] :
       {std::pair(second, true), {second, false}, {first, false}}) {
    const Files earlier = files(node, "");
    commit(3);
    sim.run_for(6s);
    close(node);
    if (!owner_is_open && node != first) close(first);
    restore(node, earlier);
    sim.run_for(65s);
    EXPECT_EQ(files(node), files(third)) << node << owner_is_open;
  }
}

// With many partitions, each owner would otherwise keep another version of all the metadata.
TEST_F(ThreeReplicas, IdleReplicas_KeepNoOldViewOfTheMetadata) {
  std::vector<std::weak_ptr<const metastore::State>> views;
  const auto note_views = [&] {
    for (int i = 1; i <= 3; ++i) {
      if (started(i)) views.emplace_back(broker(i).view());
    }
    return false;
  };
  machine(first).kill(sim::Machine::Kill::power_cut);
  sim.run_until(note_views, 10s);
  ASSERT_NE(owner(), first);
  commit(1);
  ASSERT_TRUE(on(second, broker(second).create_topic(topic_spec("other", 1))));
  sim.run_for(1min);
  EXPECT_TRUE(std::ranges::all_of(views, [](const auto& view) { return view.expired(); }));
}

}  // namespace
}  // namespace narad::node
