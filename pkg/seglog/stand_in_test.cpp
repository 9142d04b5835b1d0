// Frames of stand-ins: their tables, their chain, and the marks that go with them.
#include "pkg/seglog/stand_in.h"

#include <gmock/gmock.h>

#include <cerrno>

#include "pkg/seglog/control.h"
#include "pkg/seglog/replica.h"
#include "pkg/seglog/test_log.h"

namespace narad::seglog {
namespace {

using namespace testing;
using ::testing::ElementsAre;
using Link = StandInTable::Link;

// Returns the first offsets that the chain names, newest frame first.
std::vector<std::uint64_t> chained_offsets(sim::SimFs& fs, const LogView& view) {
  std::vector<std::uint64_t> offsets;
  for (std::optional<Position> at = view.last_stand_ins; at;) {
    const Bytes bytes = fs.seen_bytes(file_path(at->segment)).value();
    MemorySource source(bytes);
    const StandInTable table = read_stand_in_frame(source, kLog, *at).value().value().table;
    for (const Original& original : table.originals) offsets.push_back(original.offset.value());
    at = table.link == Link::frame ? std::optional(table.previous) : std::nullopt;
  }
  return offsets;
}

TEST(StandIns, ChainAcrossFramesAndSegments_SurvivesAClosingAndACrash) {
  for (const Codec codec : {Codec::none, Codec::zstd}) {
    auto fs = new_disk();
    Knobs knobs{
        .segment_bytes = 600, .frame_raw_bytes = 150, .compression = {codec}, .padding = {}};
    auto log = SegmentedLog::open(*fs, options(knobs)).value();
    ASSERT_TRUE(append(*log, recs(1, 1, 9)));
    ASSERT_TRUE(append_stand_ins(*log, {1, 2}));
    for (std::uint64_t n = 10; n < 40; n += 10) ASSERT_TRUE(append(*log, recs(1, n, n + 9)));
    ASSERT_TRUE(append_stand_ins(*log, {5}));
    ASSERT_TRUE(log->seal());
    for (const bool clean : {false, true}) {
      EXPECT_THAT(chained_offsets(*fs, *log->view()), ElementsAre(5, 2, 1));
      if (clean) ASSERT_TRUE(log->close());
      log = SegmentedLog::open(*fs, options(knobs)).value();
    }
    EXPECT_THAT(chained_offsets(*fs, *log->view()), ElementsAre(5, 2, 1));
  }
}

TEST(StandIns, Reads_HideThemUnlessAskedAndThenGiveTheOriginalsTime) {
  auto fs = new_disk();
  auto log = SegmentedLog::open(*fs, options()).value();
  ASSERT_TRUE(append(*log, recs(1, 1, 3)));
  ASSERT_TRUE(append_stand_ins(*log, {1}));
  EXPECT_EQ(log->stats().records, 3U);
  for (const bool with_stand_ins : {false, true}) {
    ReadRequest request;
    request.from = Offset(3);
    request.with_stand_ins = with_stand_ins;
    std::vector<std::int64_t> times;
    const auto sink = [&](Offset, UnixMillis time, const RecordView&) {
      times.push_back(time.value());
    };
    const ReadOutcome outcome = read_records(*fs, kDir, *log->view(), request, sink).value();
    EXPECT_THAT(outcome.stand_ins, ElementsAre(LostRange{Offset(3), Offset(4)}));
    EXPECT_EQ(times,
              with_stand_ins ? std::vector<std::int64_t>{1001} : std::vector<std::int64_t>());
  }
}

TEST(StandIns, Replica_HasTheSameChainAndLosesItsEndWithACut) {
  auto fs = new_disk(), other = new_disk();
  SegmentedLog::OpenOptions replicated = options();
  replicated.replicated = true;
  auto log = SegmentedLog::open(*fs, replicated).value();
  ASSERT_TRUE(log->append_marker(RaftIndex(5)));
  ASSERT_TRUE(append(*log, recs(1, 1, 3)));
  ASSERT_TRUE(
      create_replica(*other, kDir, kLog, read_chunk(*fs, kDir, *log->view(), {}, 1 << 20).value()));
  auto follower = SegmentedLog::open(*other, replicated).value();
  for (const std::uint64_t first : {0U, 2U}) {
    ASSERT_TRUE(append_stand_ins(*log, {first}));
    ASSERT_TRUE(follower->append_chunk(log->take_published()));
  }
  ASSERT_TRUE(follower->append_marker(RaftIndex(6)));
  EXPECT_THAT(chained_offsets(*other, *follower->view()), ElementsAre(2, 0));
  ASSERT_TRUE(follower->close());
  ASSERT_TRUE(cut_log(*other, kDir, log->view()->last_stand_ins.value()));
  follower = SegmentedLog::open(*other, replicated).value();
  EXPECT_THAT(chained_offsets(*other, *follower->view()), ElementsAre(0));
}

TEST(StandIns, MarkCannotBeStored_OnlyAFreeingWithoutStragglersGoesOn) {
  auto fs = new_disk();
  auto log = SegmentedLog::open(*fs, options()).value();
  ASSERT_TRUE(append(*log, recs(1, 1, 3)));
  ASSERT_TRUE(log->seal());
  ASSERT_TRUE(append_stand_ins(*log, {1}));
  fs->fail_call(sim::FsCall::any, 1, true, ENOSPC, std::string(kStandInsSuffix));
  EXPECT_FALSE(log->retain({.settled_below = Offset(3), .stand_ins_end = Offset(4)}));
  EXPECT_EQ(log->view()->oldest(), Offset(0));
  EXPECT_TRUE(log->retain({.settled_below = Offset(3), .stand_ins_end = Offset(0)}));
  EXPECT_EQ(log->view()->oldest(), Offset(3));
}

TEST(StandIns, MarkOfAnEarlierFreeing_DoesNotReplaceThatOfALaterOne) {
  auto fs = new_disk();
  auto log = SegmentedLog::open(*fs, options()).value();
  ASSERT_TRUE(append(*log, recs(1, 1, 3)));
  ASSERT_TRUE(log->seal());
  ASSERT_TRUE(log->retain({.settled_below = Offset(3), .stand_ins_end = Offset(9)}));
  ASSERT_TRUE(log->retain({.settled_below = Offset(2), .stand_ins_end = Offset(0)}));
  log = SegmentedLog::open(*fs, options()).value();
  EXPECT_TRUE(log->view()->lacks_stand_ins());
}

TEST(StandIns, AnyDamagedByteOfATable_IsNoticed) {
  const StandInTable table{
      Link::frame, {Offset(0), 76, Offset(2)}, {{Offset(1), UnixMillis(5), 7, 9}}};
  const FrameHeader header{.flags = kFlagStandIns, .base = Offset(3), .records = 1};
  Bytes bytes = encode_stand_in_table(table, kLog);
  ASSERT_EQ(decode_stand_in_table(header, bytes, kLog), table);
  for (std::byte& byte : bytes) {
    byte ^= std::byte{1};
    EXPECT_FALSE(decode_stand_in_table(header, bytes, kLog));
    byte ^= std::byte{1};
  }
}

}  // namespace
}  // namespace narad::seglog
