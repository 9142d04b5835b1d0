// Tests running fan-out cursors on a single node: batches, failures, restarts, delay and idleness.
#include "internal/testing/nodetest/fanout_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kDropped = "narad_fanout_child_dropped_messages";

class FanoutCursor : public FanoutTest {
 protected:
  double gauge(std::string_view name, const Topic& child) {
    c.sim.run_for(6s);
    return c.running(1).node.metrics().gauge(name, {parent.name, child.name, "0"}).value();
  }
  void close_logs_when_idle() {
    configure = [](Config& config) {
      config.storage.idle_log_eviction_ms = 5000;
      config.timing.idle_check = 1s;
    };
  }
  std::size_t open_logs() { return c.running(1).node.partitions().open_count(); }
  sim::SimFs& disk() { return c.machine(1).disk(); }
  void refuse_all() {
    script.refuse = [](const TopicPartition&) { return true; };
  }
};

TEST_F(FanoutCursor, RecordsAfterTheAttach_ArriveOnceInOrderInTheirKeysPartition) {
  start(1);
  produce(5);
  const Topic child = create_child("copy", 0, 3);
  produce(100);
  std::size_t total = 0;
  for (std::uint32_t p = 0; p < 3; ++p) {
    Numbers expected = numbers(5, 105);
    std::erase_if(expected, [&](int n) { return partition_of_key(key_of(n), 3).value() != p; });
    EXPECT_EQ(received(child, p), expected);
    for (const StoredRecord& r : records(child, p)) EXPECT_EQ(r.key, key_of(std::stoi(r.payload)));
    total += expected.size();
  }
  EXPECT_EQ(total, 100u);
  EXPECT_EQ(counter(1, "narad_fanout_committed_total", child), 100);
  EXPECT_EQ(c.running(1).node.metrics().histogram("narad_fanout_batch_records").sum(), 100);
  EXPECT_GT(c.running(1).node.metrics().histogram("narad_fanout_batch_bytes").sum(), 400);
  EXPECT_EQ(stored_cursor(1, child), Offset(105));
}

TEST_F(FanoutCursor, Settings_BoundTheBatchesAndTheWaitForMore) {
  configure = [](Config& config) { config.fanout = {10, 1000, 5000}; };
  start(1);
  const Topic child = create_child("copy");
  produce(1);  // a cursor that starts with a backlog does not wait
  produce(3);
  produce(3);
  EXPECT_EQ(received(child).size(), 1u);
  c.sim.run_for(5s);
  produce(25);
  padding = 400;
  produce(4);
  EXPECT_EQ(script.sizes, (std::vector<std::size_t>{1, 6, 10, 10, 5, 2, 2}));
}

TEST_F(FanoutCursor, PartitionThatRefuses_IsWaitedForWhileOtherCursorsGoOn) {
  start(1);
  const Topic stuck = create_child("stuck", 0, 2);
  const Topic healthy = create_child("healthy");
  script.refuse = [](const TopicPartition& to) { return to_string(to) == "stuck/1"; };
  produce(50);
  c.sim.run_for(15s);
  const Numbers sibling = received(stuck, 0);
  EXPECT_TRUE(received(stuck, 1).empty());
  EXPECT_EQ(received(healthy), numbers(0, 50));
  EXPECT_EQ(stored_cursor(1, stuck), Offset(0));
  EXPECT_EQ(gauge("narad_fanout_lag_messages", stuck), 50);
  EXPECT_EQ(c.machine(1).log().count("fan-out is stalled; retrying"), 1u);
  script.refuse = nullptr;
  catch_up();
  EXPECT_EQ(received(stuck, 0), sibling) << "nothing is diverted or repeated";
  EXPECT_EQ(received(stuck, 1).size() + sibling.size(), 50u);
  EXPECT_EQ(gauge("narad_fanout_lag_messages", stuck), 0);
}

TEST_F(FanoutCursor, StuckBatchesBeyondTheMemoryBudget_AreReadAgainAndBlockNoOtherChild) {
  options.read_ahead_bytes = 8u << 20;
  start(1);
  std::vector<Topic> stuck;
  for (int i = 0; i < 4; ++i) stuck.push_back(create_child(cat("stuck", i), 0, 2));
  const Topic healthy = create_child("healthy");
  script.refuse = [](const TopicPartition& to) { return to.partition == PartitionId(1); };
  padding = 200'000;
  produce(14);
  c.sim.run_for(2s);
  padding = 0;
  produce(1);
  c.sim.run_for(1s);
  EXPECT_EQ(received(healthy), numbers(0, 15));
  script.refuse = nullptr;
  catch_up();
  for (const Topic& child : stuck) {
    EXPECT_EQ(received(child, 0).size() + received(child, 1).size(), 15u);
  }
}

TEST_F(FanoutCursor, LostAnswer_RepeatsTheBatchBeforeAnyLaterRecord) {
  start(1);
  const Topic child = create_child("copy");
  script.answers_to_lose = 1;
  produce(2);
  produce(1);
  EXPECT_EQ(received(child), (Numbers{0, 1, 0, 1, 2}));
}

TEST_F(FanoutCursor, Crash_ResumesFromTheStoredPosition) {
  start(1);
  const Topic child = create_child("copy");
  produce(10);
  refuse_all();
  produce(10);
  restart(1, false);
  script.refuse = nullptr;
  catch_up();
  EXPECT_EQ(received(child), numbers(0, 20));
}

TEST_F(FanoutCursor, CleanStopDuringABatch_RepeatsNothing) {
  start(1);
  const Topic child = create_child("copy");
  send(10);
  wait_until([&] { return !script.sizes.empty(); });
  restart(1, true);
  catch_up();
  EXPECT_EQ(received(child), numbers(0, 10));
}

TEST_F(FanoutCursor, CUR_7_DamagedFile_RepeatsEverythingSinceTheAttach) {
  start(1);
  produce(5);
  const Topic child = create_child("copy");
  produce(2);
  ASSERT_TRUE(replace_file(disk(), cursor_path(1, child), as_bytes(std::string_view("torn"))));
  restart(1, true);
  catch_up();
  EXPECT_EQ(received(child), (Numbers{5, 6, 5, 6}));
}

TEST_F(FanoutCursor, CUR_6_FileAheadOfTheLog_SkipsNoneOfTheRecordsThatReuseItsOffsets) {
  start(1);
  const Topic child = create_child("copy");
  produce(5);
  const Bytes ahead = fanout::encode_cursor_file(
      {9, *parse_hex16(child.attach_epoch), Offset(8), child.name}, parent.incarnation);
  ASSERT_TRUE(replace_file(disk(), cursor_path(1, child), ahead));
  // The cursor cannot start until the log has grown past the stored position.
  restart(1, true, [&] { disk().fail_call(sim::FsCall::pread, 1, true, EIO, "fanout-"); });
  produce(5);
  ASSERT_FALSE(lags().at(0).complete());
  disk().clear_failures();
  catch_up();
  EXPECT_EQ(received(child), numbers(0, 10));
}

TEST_F(FanoutCursor, LogRestoredToBeforeTheAttach_SkipsNoneOfTheRecordsThatReuseItsOffsets) {
  start(1);
  produce(2);
  restart(1, true);
  const std::string directory = parent_path(segments_in(c.machine(1), "/orders/").at(0));
  std::map<std::string, Bytes> backup;
  for (const std::string& path : disk().all_paths()) {
    const auto bytes = disk().seen_bytes(path);
    if (bytes && parent_path(path) == directory) backup[path] = *bytes;
  }
  produce(3);
  const Topic child = create_child("copy");
  catch_up();
  restart(1, true, [&] {
    ASSERT_TRUE(remove_tree(disk(), directory));
    ASSERT_TRUE(make_directories(disk(), directory));
    for (const auto& [path, bytes] : backup) ASSERT_TRUE(replace_file(disk(), path, bytes));
    disk().fail_call(sim::FsCall::open, 1, true, EIO, "fanout-");
  });
  produce(5);
  ASSERT_FALSE(lags().at(0).complete());
  disk().clear_failures();
  catch_up();
  EXPECT_EQ(received(child), numbers(5, 10));
}

TEST_F(FanoutCursor, FullDisk_StopsItWithoutRepeatsUntilThePositionIsStored) {
  start(1);
  const Topic child = create_child("copy");
  produce(3);
  disk().fail_call(sim::FsCall::pwrite, 1, true, ENOSPC, "fanout-");
  produce(3);
  produce(3);
  c.sim.run_for(5s);
  EXPECT_EQ(received(child), numbers(0, 6));
  EXPECT_EQ(stored_cursor(1, child), Offset(3));
  disk().clear_failures();
  catch_up();
  EXPECT_EQ(received(child), numbers(0, 9));
}

TEST_F(FanoutCursor, ExpiredRecords_AreSkippedAndCounted) {
  options = with_small_segments();
  start(1, 1, kRetentionMillisMin);
  const Topic child = create_child("copy");
  // The cursor cannot start, so it holds no batch in memory.
  disk().fail_call(sim::FsCall::pwrite, 1, true, ENOSPC, "fanout-");
  padding = 300;
  for (int i = 0; i < 10; ++i) produce(4);
  c.sim.run_for(30min);
  produce(4);
  c.sim.run_for(35min);
  const int oldest = received(parent).at(0);
  ASSERT_GT(oldest, 0);
  disk().clear_failures();
  catch_up();
  EXPECT_EQ(received(child), numbers(oldest, 44));
  EXPECT_EQ(counter(1, kDropped, child), oldest);
}

TEST_F(FanoutCursor, UnreadableRecords_AreSkippedAndCounted) {
  options = with_small_segments();
  start(1);
  const Topic child = create_child("copy");
  refuse_all();
  padding = 300;
  for (int i = 0; i < 10; ++i) produce(4);
  ASSERT_TRUE(disk().corrupt(segments_in(c.machine(1), "/orders/").at(1), 2000, std::byte{1}));
  restart(1, true);
  script.refuse = nullptr;
  catch_up();
  const Numbers readable = received(parent);
  ASSERT_LT(readable.size(), 40u);
  EXPECT_EQ(received(child), readable);
  EXPECT_EQ(counter(1, kDropped, child), 40 - readable.size());
}

TEST_F(FanoutCursor, AttachAfterADetach_BeginsAfresh) {
  start(1);
  const Topic child = create_child("copy");
  produce(3);
  ASSERT_TRUE(c.on(1, c.broker(1).detach_child(parent.name, child.name)));
  produce(3);
  ASSERT_TRUE(c.on(1, c.broker(1).attach_child(child.name, child.incarnation, link())));
  produce(2);
  EXPECT_EQ(received(child), (Numbers{0, 1, 2, 6, 7}));
}

TEST_F(FanoutCursor, DeletedChild_LosesItsFileAndSeries_AndItsNamesakeGetsNoOldBatch) {
  start(1);
  const Topic kept = create_child("kept");
  const Topic gone = create_child("gone");
  create_child("copy");
  refuse_all();
  produce(3);
  c.sim.run_for(35s);
  for (const char* name : {"gone", "copy"}) ASSERT_TRUE(c.on(1, c.broker(1).delete_topic(name)));
  const Topic namesake = create_child("copy");
  script.refuse = nullptr;
  produce(2);
  c.sim.run_for(65s);
  EXPECT_EQ(received(namesake), numbers(3, 5));
  EXPECT_EQ(cursor_path(1, gone), "");
  EXPECT_EQ(stored_cursor(1, kept), Offset(5));
  EXPECT_EQ(c.running(1).node.metrics().expose().find("child=\"gone\""), std::string::npos);
}

TEST_F(FanoutCursor, Delay_ReleasesEachRecordSoonAfterItIsDue_AndNeverBefore) {
  start(1);
  const Topic child = create_child("later", 3000);
  for (int i = 0; i < 12; ++i) produce(3);
  catch_up();
  const std::vector<StoredRecord> originals = records(parent), copies = records(child);
  ASSERT_EQ(copies.size(), originals.size());
  for (std::size_t i = 0; i < copies.size(); ++i) {
    const std::int64_t waited = copies[i].commit_time.value() - originals[i].commit_time.value();
    EXPECT_GE(waited, 3000);
    EXPECT_LT(waited, 3500);
  }
}

TEST_F(FanoutCursor, Delay_PendingWindowIsNotReadAndKeepsNoLogOpen) {
  close_logs_when_idle();
  start(1);
  const Topic child = create_child("later", 600'000);
  for (int i = 0; i < 10; ++i) produce(500);
  c.sim.run_for(10s);
  EXPECT_EQ(open_logs(), 0u);
  const std::uint64_t read = disk().stats.bytes_read;
  c.sim.run_for(5min);
  EXPECT_LT(disk().stats.bytes_read - read, 4096u);
  EXPECT_EQ(lags().at(0).messages(), 5000u);
  EXPECT_EQ(gauge("narad_fanout_due_lag_seconds", child), 0);
  EXPECT_EQ(open_logs(), 0u);
  refuse_all();
  c.sim.run_for(6min);
  EXPECT_GT(gauge("narad_fanout_due_lag_seconds", child), 60);
  script.refuse = nullptr;
  catch_up();
  EXPECT_EQ(received(child), numbers(0, 5000));
  EXPECT_EQ(gauge("narad_fanout_due_lag_seconds", child), 0);
}

TEST_F(FanoutCursor, Delay_ClockThatStepsBack_LowersNoCommitTimeAndReleasesNothingEarly) {
  start(1);
  const Topic child = create_child("later", 10'000);
  produce(1);
  c.machine(1).clock().step_wall(-2min);
  produce(1);
  restart(1, true);
  produce(1);
  restart(1, false);
  produce(1);
  const std::vector<StoredRecord> originals = records(parent);
  ASSERT_EQ(originals.size(), 4u);
  EXPECT_TRUE(std::ranges::is_sorted(originals, {}, &StoredRecord::commit_time));
  c.sim.run_for(5s);
  EXPECT_TRUE(received(child).empty());
  c.sim.run_for(10s);
  EXPECT_EQ(received(child), numbers(0, 4));
}

TEST_F(FanoutCursor, AThousandIdleCursors_KeepNoLogOpenAndRunNothing) {
  close_logs_when_idle();
  start(1, 20);
  for (std::uint32_t p = 0; p < 20; ++p) produce_some(c, parent, p, 1);
  const auto events_in_a_minute = [&] {
    c.sim.run_for(40s);
    const std::uint64_t before = c.sim.events();
    c.sim.run_for(1min);
    return c.sim.events() - before;
  };
  const std::uint64_t without_cursors = events_in_a_minute();
  Topic last;
  for (int i = 0; i < 50; ++i) last = create_child(cat("copy", i));
  catch_up();
  EXPECT_EQ(open_logs(), 0u) << "neither an attach nor a new cursor opens a log";
  EXPECT_LT(events_in_a_minute(), without_cursors + 100);
  restart(1, true);
  catch_up();
  EXPECT_EQ(open_logs(), 0u);
  produce(1);
  catch_up();
  EXPECT_EQ(received(last), Numbers{0});
}

}  // namespace
}  // namespace narad::node
