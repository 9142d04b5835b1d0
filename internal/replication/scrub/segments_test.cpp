#include "internal/replication/scrub/segments.h"

#include <gtest/gtest.h>

#include <cerrno>

#include "pkg/seglog/test_log.h"

namespace narad::scrub {
namespace {

namespace logs = seglog::testing;
using seglog::Position;

// A replicated log of three segments. All instances have the same bytes.
struct TestReplica {
  explicit TestReplica(std::uint64_t seed = 1) : fs(logs::new_disk(seed)) {
    open();
    EXPECT_TRUE(log->append_marker(RaftIndex(5)));
    logs::fill(*log, 3);
    EXPECT_TRUE(log->append_marker(RaftIndex(9)));
    EXPECT_TRUE(logs::append(*log, logs::recs(2, 1, 3)));
    log->set_committed(log->hwm());
    EXPECT_TRUE(log->persist_hwm());
  }
  void open() {
    log.reset();
    auto how = logs::options(logs::small());
    how.replicated = true;
    log = seglog::SegmentedLog::open(*fs, how).value();
  }
  std::optional<LogRange> damage_in(Offset segment) const {
    return check_segment(*fs, logs::kDir, *log->view(), {segment, 0, segment}, 1u << 20)
        .value()
        .damage;
  }
  FetchCall call_for(LogRange wanted) const {
    return {{"orders", PartitionId(1)},   Incarnation(7), wanted, log->id(), *log->view()->markers,
            log->view()->may_lack_markers};
  }
  Fetched answer(const FetchCall& call, bool in_sync = true) const {
    const Offer offered =
        offer(*log->view(), log->committed(), decode_fetch_call(encode(call)).value(), in_sync);
    return decode_fetched(encode(read_intact(*fs, logs::kDir, *log->view(), offered, 300).value()))
        .value();
  }
  Result<void> repair_from(const TestReplica& other, Offset segment) const {
    while (const auto damage = damage_in(segment)) {
      const Fetched frames = other.answer(call_for(*damage));
      if (!frames) return Error(Errc::data_loss, "the other replica lacks the frames");
      NARAD_TRY(log->restore(*frames));
      log->check_invariants();
    }
    return ok();
  }
  Bytes bytes_of(Offset segment) const {
    return fs->durable_bytes(logs::file_path(segment)).value_or(Bytes());
  }

  std::unique_ptr<sim::SimFs> fs;
  std::unique_ptr<seglog::SegmentedLog> log;
};

class ReplicaSegments : public ::testing::Test {
 protected:
  TestReplica own, other;
  const Offset middle = own.log->view()->sealed->back().base;
  const Offset active = own.log->view()->active.base;
  const Position second_epoch = own.log->view()->markers->back().at;
};

TEST_F(ReplicaSegments, AnyDamagedByte_IsFoundAndRestored) {
  for (const Offset segment : {middle, active}) {
    const Bytes intact = other.bytes_of(segment);
    for (std::uint64_t byte = 0; byte < intact.size(); byte += 7) {
      ASSERT_TRUE(own.fs->corrupt(logs::file_path(segment), byte, std::byte{0x10}));
      ASSERT_TRUE(own.repair_from(other, segment)) << byte;
      ASSERT_EQ(own.bytes_of(segment), intact) << byte;
    }
  }
}

TEST_F(ReplicaSegments, PowerCutAtAnyStepOfARepair_NextRepairCompletesIt) {
  for (std::uint64_t n = 1;; ++n) {
    TestReplica cut(n);
    ASSERT_TRUE(cut.fs->open(logs::file_path(middle), OpenMode::read_write).value()->truncate(50));
    cut.fs->cut_power_at(cut.fs->ops() + n, {}, sim::SimFs::Cut::during_call);
    if (cut.repair_from(other, middle) && !cut.fs->frozen()) break;
    cut.log.reset();
    cut.fs->power_cycle();
    cut.open();
    ASSERT_TRUE(cut.repair_from(other, middle)) << n;
    ASSERT_EQ(cut.bytes_of(middle), other.bytes_of(middle)) << n;
  }
}

TEST_F(ReplicaSegments, MarkerHiddenByDamage_IsTakenOnlyFromAReplicaInSync) {
  ASSERT_TRUE(own.fs->corrupt(logs::file_path(active), second_epoch.byte + 10, std::byte{1}));
  own.open();
  ASSERT_TRUE(own.log->view()->may_lack_markers);
  EXPECT_FALSE(other.answer(own.call_for(own.damage_in(active).value_or(LogRange{})), false));
  ASSERT_TRUE(own.repair_from(other, active));
  EXPECT_FALSE(own.log->view()->may_lack_markers);
  EXPECT_EQ(*own.log->view()->markers, *other.log->view()->markers);
}

TEST_F(ReplicaSegments, BytesOfAnotherEpochOrLog_AreNotOffered) {
  FetchCall call = own.call_for({second_epoch, own.log->view()->end()});
  EXPECT_TRUE(other.answer(call));
  call.markers.back().epoch = RaftIndex(10);
  EXPECT_FALSE(other.answer(call));
  call.wanted.from = own.log->view()->start();
  EXPECT_TRUE(other.answer(call));
  call.log = LogId(1);
  EXPECT_FALSE(other.answer(call));
}

TEST_F(ReplicaSegments, MarkersInDoubt_UncommittedFramesAreOfferedOnlyLater) {
  FetchCall call = own.call_for({second_epoch, own.log->view()->end()});
  call.may_lack_markers = true;
  other.log->set_committed(second_epoch.offset);
  EXPECT_FALSE(other.answer(call));
  EXPECT_TRUE(offer(*other.log->view(), second_epoch.offset, call, true).more_later);
}

TEST_F(ReplicaSegments, ReadError_CountsAsDamageOnlyIfItRepeats) {
  own.fs->fail_call(sim::FsCall::pread, 1, false, EIO);
  EXPECT_FALSE(own.damage_in(middle));
  own.fs->fail_call(sim::FsCall::pread, 1, true, EIO);
  EXPECT_EQ(own.damage_in(middle), (LogRange{{middle, 0, middle}, {active, 0, active}}));
}

TEST_F(ReplicaSegments, OldestSegmentGone_IsDamageUnlessRetentionRemovedIt) {
  seglog::RetentionRule rule;
  rule.obsolete_below = middle;
  ASSERT_TRUE(other.log->retain(rule));
  ASSERT_TRUE(own.fs->remove(logs::file_path(Offset(0))));
  for (TestReplica* replica : {&own, &other}) {
    const Offset oldest = replica == &own ? Offset(0) : middle;
    EXPECT_EQ(view_of_files(*replica->fs, logs::kDir).value().oldest(), oldest);
    replica->open();
    EXPECT_EQ(replica->log->view()->oldest(), oldest);
  }
  EXPECT_TRUE(own.damage_in(Offset(0)));
}

TEST_F(ReplicaSegments, FramesThatDoNotVerify_AreNotWritten) {
  seglog::Chunk frames =
      other.answer(own.call_for({second_epoch, own.log->view()->end()})).value_or(seglog::Chunk{});
  ASSERT_FALSE(frames.bytes.empty());
  frames.bytes.back() ^= std::byte{1};
  EXPECT_EQ(own.log->restore(frames).error().code(), Errc::invalid_argument);
  EXPECT_FALSE(own.damage_in(active));
}

}  // namespace
}  // namespace narad::scrub
