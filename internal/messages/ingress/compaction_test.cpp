// Compaction on a simulated disk: what is kept, what a crash or a failing call leaves at each of
// its steps, and what damage to a compacted segment means.
#include "internal/messages/ingress/compaction.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>

#include "internal/messages/ingress/wal.h"
#include "pkg/base/text.h"
#include "pkg/sim/sim_fs.h"

namespace narad::ingress {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::IsSupersetOf;

const WalOptions kOptions{"/data/ingress", 4096, 0, 5};
const std::string& kCompactedDir = kOptions.directory;
const Backlog::Home kStuck{Incarnation(7), PartitionId(0), "orders"};

Message numbered_message(std::uint64_t sequence) {
  const PartitionId home(sequence % 5 == 0 ? 0 : 1);
  return {Incarnation(7), "orders", home, "k", UnixMillis(5), cat("p", sequence)};
}

// As a start of the node does it.
std::unique_ptr<WalWriter> start(FileSystem& fs, OriginId origin) {
  const Inspection found = inspect_wal(fs, kCompactedDir).value();
  recover_wal(fs, kOptions, found).value();
  return WalWriter::create(fs, kOptions, origin, found.next).value();
}

// The sequences of all that `segments` hold, read one at a time.
Result<std::vector<std::uint64_t>> read(FileSystem& fs, const std::vector<SegmentInfo>& segments) {
  std::vector<std::uint64_t> out;
  for (const SegmentInfo& segment : segments) {
    for (ReadPosition at{segment.first}; at.sequence < segment.end;) {
      NARAD_TRY(auto got,
                read_records(fs, kCompactedDir, segment, at.sequence, segment.end, 1, 1, at));
      for (const DurableRecord& record : got.records) {
        EXPECT_EQ(record.message->payload, cat("p", record.sequence));
        EXPECT_EQ(record.origin, OriginId(11));
        out.push_back(record.sequence.value());
      }
      at = got.next;
    }
  }
  return out;
}

std::vector<SegmentInfo> segments(FileSystem& fs) {
  return inspect_wal(fs, kCompactedDir).value().segments;
}
std::vector<std::uint64_t> kept(FileSystem& fs) { return read(fs, segments(fs)).value(); }

// Records 1 to 24 in four sealed segments; 10, 15 and 20 are not dispatched.
class WalCompaction : public testing::Test {
 protected:
  WalCompaction() {
    const auto writer = start(fs, OriginId(11));
    for (std::uint64_t sequence = 1; sequence <= 24; ++sequence) {
      Bytes frame(frame_bytes(numbered_message(sequence)).value());
      encode_frame(frame.data(), frame.size(), numbered_message(sequence));
      writer->append(frame, 1).value();
      if (sequence % 6 == 0) writer->roll().value();
    }
    run = segments(fs);
    backlog.end = Sequence(25);
    backlog.homes[kStuck] = {Sequence(10), 3, 12};
  }

  Result<void> compact(FileSystem& disk) const {
    NARAD_TRY(const Compaction done, compact_segments(disk, kOptions, run, backlog));
    if (done.in_doubt) return Error(Errc::internal, "a sync failed");
    std::vector<Sequence> superseded;
    for (std::size_t i = 1; i < done.segments; ++i) superseded.push_back(run[i].first);
    return remove_segments(disk, kCompactedDir, superseded);
  }
  static void expect_nothing_lost_by_a_power_cut(sim::SimFs& disk) {
    disk.clear_failures();
    disk.power_cycle();
    EXPECT_EQ(start(disk, OriginId(12))->segment().first, Sequence(25));
    EXPECT_THAT(kept(disk), IsSupersetOf({10, 15, 20}));
    EXPECT_THAT(inspect_wal(disk, kCompactedDir).value().superseded, IsEmpty());
  }
  bool worth(std::uint64_t gain_bytes_min) {
    const auto all = segments(fs);
    return worth_compacting({all.begin(), all.end()}, backlog, gain_bytes_min);
  }

  sim::SimFs fs;
  std::vector<SegmentInfo> run;
  Backlog backlog;
  const std::string first = segment_path(kCompactedDir, Sequence(1));
};

TEST_F(WalCompaction, SettledRecords_GoAndTheOthersShareOneFile) {
  EXPECT_FALSE(worth(4096));
  EXPECT_TRUE(worth(0));
  ASSERT_TRUE(compact(fs));
  EXPECT_THAT(kept(fs), ElementsAre(10, 15, 20));
  EXPECT_FALSE(worth(0));
  run = segments(fs);
  ASSERT_EQ(run.size(), 1u);
  EXPECT_FALSE(compact_segments(fs, kOptions, run, backlog).value().replacement);
  backlog.homes[kStuck].from = Sequence(11);
  ASSERT_TRUE(compact(fs));
  EXPECT_THAT(kept(fs), ElementsAre(15, 20));
}

TEST_F(WalCompaction, Run_HasOneOriginAndNothingUnknown) {
  std::deque<SegmentInfo> sealed(run.begin(), run.end());
  EXPECT_EQ(next_run(sealed, backlog, Sequence(7), 1 << 20).size(), 3u);
  EXPECT_EQ(next_run(sealed, backlog, Sequence(1), 1).size(), 1u);
  backlog.end = Sequence(24);
  EXPECT_EQ(next_run(sealed, backlog, Sequence(1), 1 << 20).size(), 3u);
  sealed[2].origin = OriginId(12);
  EXPECT_EQ(next_run(sealed, backlog, Sequence(1), 1 << 20).size(), 2u);
}

TEST_F(WalCompaction, LastSegmentWithoutAnyRecord_StillSaysWhereSequencesGoOn) {
  backlog.homes.clear();
  ASSERT_TRUE(compact(fs));
  ASSERT_TRUE(
      remove_segments(fs, kCompactedDir, {Sequence(25)}));  // by a start that did not get further
  EXPECT_EQ(start(fs, OriginId(12))->segment().first, Sequence(25));
  EXPECT_THAT(kept(fs), IsEmpty());
}

TEST_F(WalCompaction, SupersededSegmentBelowTheCheckpoint_DoesNotEndTheCompactedOne) {
  ASSERT_TRUE(compact_segments(fs, kOptions, run, backlog));
  ASSERT_TRUE(remove_segments(fs, kCompactedDir, {Sequence(13), Sequence(19)}));
  ASSERT_TRUE(CheckpointFile(fs, kCompactedDir, 1).store({Sequence(10)}));
  expect_nothing_lost_by_a_power_cut(fs);
}

TEST_F(WalCompaction, PowerCutAtEachCall_LosesNothing) {
  for (std::uint64_t luck = 1; luck <= 20; ++luck) {
    bool through = false;
    for (std::uint64_t call = 1; !through; ++call) {
      const auto disk = fs.clone();
      disk->reseed(luck);
      disk->cut_power_at(disk->ops() + call, {}, sim::SimFs::Cut::during_call);
      through = compact(*disk).has_value();
      expect_nothing_lost_by_a_power_cut(*disk);
    }
  }
}

TEST_F(WalCompaction, EachCallFailing_LosesNothingAndLeavesNoTemporary) {
  bool fired = true;
  for (std::uint64_t call = 1; fired; ++call) {
    const auto disk = fs.clone();
    disk->fail_call(sim::FsCall::any, call);
    const bool through = compact(*disk).has_value();
    fired = disk->failure_fired();
    EXPECT_TRUE(through || fired);
    EXPECT_FALSE(disk->seen_bytes(first + ".tmp"));
    expect_nothing_lost_by_a_power_cut(*disk);
  }
}

TEST_F(WalCompaction, FailedRenameThatMayHaveHappened_IsInDoubt) {
  fs.fail_call(sim::FsCall::rename, 1, true);
  EXPECT_FALSE(compact_segments(fs, kOptions, run, backlog));
  fs.fail_call(sim::FsCall::remove, 1, false, ENOENT);
  EXPECT_TRUE(compact_segments(fs, kOptions, run, backlog).value().in_doubt);
}

TEST_F(WalCompaction, DamagedSegment_IsLeftAsItIs) {
  ASSERT_TRUE(fs.corrupt(segment_path(kCompactedDir, Sequence(13)), 250, std::byte{1}));
  const Compaction done = compact_segments(fs, kOptions, run, backlog).value();
  ASSERT_EQ(done.segments, 2u);
  EXPECT_THAT(read(fs, {*done.replacement}).value(), ElementsAre(10));
  const std::uint64_t before = fs.digest();
  EXPECT_EQ(compact_segments(fs, kOptions, {run[2], run[3]}, backlog).error().code(),
            Errc::data_loss);
  EXPECT_EQ(fs.digest(), before);
}

TEST_F(WalCompaction, AnyByteChangedOrCutOff_IsNeverTakenForASettledRecord) {
  ASSERT_TRUE(compact(fs));
  const auto compacted = segments(fs);
  const Bytes whole = *fs.seen_bytes(first);
  for (std::size_t at = 0; at < whole.size(); ++at) {
    Bytes changed = whole;
    changed[at] ^= std::byte{3};
    for (const ByteView content : {ByteView(changed), ByteView(whole).first(at)}) {
      ASSERT_TRUE(replace_file(fs, first, content));
      EXPECT_FALSE(inspect_wal(fs, kCompactedDir)) << at;
      EXPECT_FALSE(read(fs, compacted)) << at;
    }
  }
}

}  // namespace
}  // namespace narad::ingress
