// Tests the cores of fan-out, its files and its peer messages. The tests of running cursors need
// whole nodes and are in internal/node.
#include <gtest/gtest.h>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/wire/fanout_messages.h"
#include "internal/messages/fanout/batch.h"
#include "internal/messages/fanout/budget.h"
#include "internal/messages/fanout/files.h"
#include "internal/storage/fanout_cursors/link_files.h"
#include "pkg/base/text.h"
#include "pkg/seglog/log.h"
#include "pkg/sim/solo.h"

namespace narad::fanout {
namespace {

constexpr Incarnation kParent{1}, kChild{2};

// Node n1 owns partitions 0 and 1 of "orders", of which only 0 is used, and n2 owns partition 2.
struct Metadata {
  Metadata() {
    parent.topic.name = "orders";
    parent.topic.incarnation = kParent;
    parent.topic.children = {"copy"};
    for (const char* node : {"n1", "n1", "n2"}) {
      Assignment& row = parent.assignments.emplace_back();
      row.incarnation = kParent;
      row.owner_node = node;
      row.owner_disk = "d1";
      row.used = parent.assignments.size() != 2;
    }
    child.topic.name = "copy";
    child.topic.incarnation = kChild;
    child.topic.parent = "orders";
    child.topic.attach_epoch = to_hex16(7);
  }
  metastore::State state() const {
    metastore::State s;
    s.topics.put(std::make_shared<metastore::TopicRow>(parent));
    s.topics.put(std::make_shared<metastore::TopicRow>(child));
    return s;
  }
  metastore::TopicRow parent, child;
};

CursorSpec a_cursor() { return cursors_to_run(Metadata().state(), "n1").at(0); }

TEST(Links, Cursors_RunOnTheOwnerOfEachUsedPartition) {
  const metastore::State state = Metadata().state();
  const CursorSpec expected{{{"orders", PartitionId(0)}, {kParent, "n1", "d1"}}, "copy", kChild, 7};
  EXPECT_EQ(cursors_to_run(state, "n1"), std::vector{expected});
  EXPECT_EQ(cursors_to_run(state, "n2").at(0).parent.id.partition, PartitionId(2));
  EXPECT_TRUE(cursors_to_run(state, "n3").empty());
}

TEST(Links, Cursor_EndsWithItsOwnershipOrAttachment) {
  const std::vector<void (*)(Metadata&)> changes = {
      [](Metadata& m) { m.parent.assignments[0].owner_node = "n2"; },
      [](Metadata& m) { m.parent.assignments[0].owner_disk = "d2"; },
      [](Metadata& m) { m.parent.assignments[0].owned_by_move = RaftIndex(9); },
      [](Metadata& m) { m.parent.assignments[0].incarnation = Incarnation(5); },
      [](Metadata& m) { m.child.topic.attach_epoch = to_hex16(8); },
      [](Metadata& m) { m.child.topic.incarnation = Incarnation(5); },
      [](Metadata& m) { m.child.topic.parent.clear(); },
      [](Metadata& m) { m.child.topic.name = "other"; },
  };
  EXPECT_TRUE(is_current(Metadata().state(), a_cursor()));
  for (std::size_t i = 0; i < changes.size(); ++i) {
    Metadata m;
    changes[i](m);
    EXPECT_FALSE(is_current(m.state(), a_cursor())) << "change " << i;
  }
}

TEST(Links, Copying_WaitsDuringAFreezeAndDuringAMoveWithoutALeader) {
  Metadata m;
  EXPECT_TRUE(may_copy(m.state(), a_cursor(), false));
  m.parent.assignments[0].target_node = "n2";
  EXPECT_TRUE(may_copy(m.state(), a_cursor(), true));
  EXPECT_FALSE(may_copy(m.state(), a_cursor(), false));
  m.parent.assignments[0].freeze_armed = true;
  EXPECT_FALSE(may_copy(m.state(), a_cursor(), true));
}

TEST(Links, OnlyCursorFilesOfOtherTopics_AreUnlinked) {
  Topic parent = Metadata().parent.topic;
  parent.children.emplace_back(255, 'c');
  EXPECT_TRUE(is_unlinked_file(parent, "fanout-old.offset"));
  EXPECT_TRUE(is_unlinked_file(parent, "fanout-old.offset.tmp"));
  for (const char* name : {"fanout-copy.offset", "fanout-copy.offset.tmp", "hwm", "hwm.tmp"}) {
    EXPECT_FALSE(is_unlinked_file(parent, name)) << name;
  }
  EXPECT_FALSE(is_unlinked_file(parent, cursor_file_name(parent.children.back())));
}

StoredRecord record(std::uint64_t offset, std::string key = "k", std::int64_t committed = 0) {
  return {Offset(offset), UnixMillis(committed), std::move(key), cat("payload", offset)};
}

TEST(Batch, Routing_FollowsTheKeyExceptInAReplica) {
  CursorSpec cursor = a_cursor();
  cursor.parent.id.partition = PartitionId(2);
  const std::string key("\0\xff", 2);
  EXPECT_EQ(child_partition(cursor, key, Offset(9), {3, 7}), partition_of_key(key, 7));
  EXPECT_EQ(child_partition(cursor, "", Offset(9), {3, 3}), PartitionId(2));
  EXPECT_EQ(child_partition(cursor, "", Offset(9), {3, 4}), PartitionId(1));
  EXPECT_EQ(child_partition(cursor, "", Offset(11), {3, 4}), PartitionId(3));
  cursor.replica = true;
  for (const char* other : {"a", "b", "c", "d"}) {
    EXPECT_EQ(child_partition(cursor, other, Offset(9), {3, 3}), PartitionId(2));
  }
}

TEST(Batch, Limits_EndItButAdmitOneLargeRecord) {
  const auto count = [](BatchLimits limits) {
    Batch batch(Offset(0));
    for (std::uint64_t i = 0; i < 9 && batch.add(record(i), a_cursor(), limits, UnixMillis(0));)
      ++i;
    return batch.records();
  };
  EXPECT_EQ(count({4, 1000}), 4u);
  EXPECT_EQ(count({100, 27}), 3u);
  EXPECT_EQ(count({100, 26}), 2u);
  EXPECT_EQ(count({100, 1}), 1u);
}

TEST(Batch, Gap_EndsIt) {
  Batch batch(Offset(0));
  EXPECT_TRUE(batch.add(record(0), a_cursor(), {}, UnixMillis(0)));
  EXPECT_FALSE(batch.add(record(2), a_cursor(), {}, UnixMillis(0)));
  EXPECT_EQ(batch.end(), Offset(1));
}

TEST(Batch, DelayedRecord_IsNotTakenBeforeItIsDue) {
  CursorSpec cursor = a_cursor();
  cursor.delay_ms = 500;
  Batch batch(Offset(0));
  EXPECT_TRUE(batch.add(record(0, "k", 1000), cursor, {}, UnixMillis(1500)));
  EXPECT_FALSE(batch.add(record(1, "k", 1001), cursor, {}, UnixMillis(1500)));
  EXPECT_EQ(batch.end(), Offset(1));
  EXPECT_EQ(batch.first_due(), UnixMillis(1500));
  EXPECT_EQ(batch.last_due(), UnixMillis(1501));
  Batch plain(Offset(0));
  EXPECT_TRUE(plain.add(record(0, "k", 9000), a_cursor(), {}, UnixMillis(1500)))
      << "a child without a delay does not wait for a clock that is behind";
}

TEST(Batch, ChildHasAWindow_CopiesAreMarked) {
  CursorSpec cursor = a_cursor();
  cursor.deduplicated = true;
  Batch batch(Offset(0));
  ASSERT_TRUE(batch.add(record(0), cursor, {}, UnixMillis(0)));
  const std::vector<Part> parts = batch.parts(Progress(Offset(0)), cursor, {3, 3});
  EXPECT_TRUE(is_marked_as_copy(parts.at(0).commit.records.at(0).message->attributes));
}

TEST(Batch, Retry_HoldsTheUncopiedRecordsInOrderForThePresentPartitions) {
  Batch batch(Offset(10));
  for (std::uint64_t i = 10; i < 50; ++i) {
    ASSERT_TRUE(batch.add(record(i, cat("key", i % 8)), a_cursor(), {}, UnixMillis(0)));
  }
  Progress progress(Offset(10));
  const std::vector<Part> first = batch.parts(progress, a_cursor(), {3, 2});
  ASSERT_EQ(first.size(), 2u);
  for (const Offset offset : first[0].offsets) progress.mark_copied(offset);
  std::vector<Offset> again;
  for (const Part& part : batch.parts(progress, a_cursor(), {3, 5})) {
    EXPECT_EQ(part.commit.origin, OriginId(0));
    EXPECT_EQ(part.commit.incarnation, kChild);
    EXPECT_TRUE(std::ranges::is_sorted(part.offsets));
    for (std::size_t i = 0; i < part.offsets.size(); ++i) {
      const Message& message = *part.commit.records.at(i).message;
      EXPECT_EQ(message.payload, cat("payload", part.offsets[i]));
      EXPECT_EQ(partition_of_key(message.key, 5), part.partition);
      again.push_back(part.offsets[i]);
    }
  }
  std::ranges::sort(again);
  EXPECT_EQ(again, first[1].offsets);
}

TEST(Progress, Advance_CountsTheRecordsThatWereNeverCopied) {
  Progress progress(Offset(10));
  for (const std::uint64_t offset : {10, 12, 15}) progress.mark_copied(Offset(offset));
  EXPECT_EQ(progress.advance(Offset(13)), 1u);
  EXPECT_FALSE(progress.copied(Offset(13)));
  EXPECT_TRUE(progress.copied(Offset(15)));
  EXPECT_EQ(progress.advance(Offset(1'000'000'013)), 999'999'999u);
}

TEST(Budget, Shares_StayWithinTheCapacityAndAreReturned) {
  sim::Solo solo;
  Budget budget(solo.env(), 10);
  Budget::Share all = solo.run([&](Env&) { return budget.take(50); });
  EXPECT_EQ(budget.used(), 10u);
  EXPECT_FALSE(budget.try_take(1));
  all.shrink_to(4);
  EXPECT_FALSE(budget.try_take(7));
  all = std::move(*budget.try_take(6));
  EXPECT_EQ(budget.used(), 6u);
}

TEST(Files, Cursor_SurvivesAPowerCutAtAnyPointOfAStore) {
  const std::string path = join_path("/p", cursor_file_name("copy"));
  const auto at = [](std::uint64_t n) { return FanoutCursor{n, 7, Offset(n * 10), "copy"}; };
  for (std::uint64_t cut = 0, stored = 0; stored < 3; ++cut) {
    sim::SimFs fs(cut);
    ASSERT_TRUE(make_directories(fs, "/p"));
    fs.cut_power_at(fs.ops() + cut, {}, sim::SimFs::Cut::during_call);
    stored = 0;
    if (write_temporary_cursor(fs, path, at(1), kParent) && install_temporary_cursor(fs, path)) {
      auto file = fs.open(path, OpenMode::read_write);
      stored = 1;
      while (file && stored < 3 && write_cursor_slot(*file.value(), at(stored + 1), kParent)) {
        ++stored;
      }
    }
    fs.cancel_cut();
    fs.power_cycle();
    const LinkRecords found = read_link(fs, "/p", kParent, "copy").value();
    EXPECT_TRUE(found.damaged.empty()) << "cut " << cut;
    const std::uint64_t sequence = found.cursors.empty() ? 0 : found.cursors[0].sequence;
    EXPECT_TRUE(sequence == stored || sequence == stored + 1) << "cut " << cut;
  }
}

TEST(Files, CursorThatCannotBeRead_IsAnErrorAndNotALostCursor) {
  sim::SimFs fs;
  ASSERT_TRUE(make_directories(fs, "/p"));
  const Bytes file = encode_cursor_file({1, 7, Offset(5), "copy"}, kParent);
  ASSERT_TRUE(replace_file(fs, "/p/fanout-copy.offset", file));
  fs.fail_call(sim::FsCall::pread, 1);
  EXPECT_FALSE(read_link(fs, "/p", kParent, "copy"));
  EXPECT_EQ(read_link(fs, "/p", kParent, "copy").value().cursors.size(), 1u);
}

TEST(Files, Range_IsKnownOnlyForTheExpectedLogAfterACleanClose) {
  sim::SimFs fs;
  ASSERT_TRUE(make_directories(fs, "/p"));
  EXPECT_FALSE(read_closed_range(fs, "/p", LogId(0)));
  seglog::SegmentedLog::OpenOptions options;
  options.directory = "/p";
  options.create_if_missing = true;
  options.fresh_id = LogId(5);
  const auto log = std::move(seglog::SegmentedLog::open(fs, options).value());
  seglog::AppendBatch batch;
  batch.records.assign(3, {Sequence(1), {"k", "v"}});
  ASSERT_TRUE(log->stage({batch}, UnixMillis(1)));
  log->publish();
  EXPECT_FALSE(read_closed_range(fs, "/p", LogId(0)));
  ASSERT_TRUE(log->close());
  EXPECT_EQ(read_closed_range(fs, "/p", LogId(0)).value().watermark, Offset(3));
  EXPECT_EQ(read_closed_range(fs, "/p", LogId(5)).value().oldest, Offset(0));
  EXPECT_FALSE(read_closed_range(fs, "/p", LogId(6)));
}

TEST(Messages, QueryAndReport_HaveAFixedForm) {
  const wire::FanoutQuery query{"orders", Incarnation(0xa1), RaftIndex(17)};
  const std::string asked = R"({"topic":"orders","incarnation":"00000000000000a1","applied":17})";
  EXPECT_EQ(wire::encode(query), asked);
  EXPECT_EQ(wire::decode_fanout_query(asked).value(), query);
  wire::FanoutReport report{{{PartitionId(1), RaftIndex(9), Offset(4), Offset(20)}},
                            {{PartitionId(1), 0xe1, 3}}};
  const std::string answered = R"({"ranges":[{"partition":1,"move":9,"oldest":4,"hwm":20}],)"
                               R"("cursors":[{"partition":1,"epoch":"00000000000000e1","lag":3}]})";
  EXPECT_EQ(wire::encode(report), answered);
  EXPECT_EQ(wire::decode_fanout_report(answered).value(), report);
  report.ranges[0].oldest = Offset(21);
  EXPECT_EQ(wire::decode_fanout_report(wire::encode(report)).error().code(),
            Errc::invalid_argument);
}

}  // namespace
}  // namespace narad::fanout
