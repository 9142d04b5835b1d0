#include "internal/operations/quarantine/rules.h"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "internal/storage/datadir/quarantine_salvage.h"

namespace narad::quarantine {
namespace {

constexpr LogId kLog{7};

std::string golden(const char* path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

PartReport some_part() {
  return {"p00003", PartitionId(3),    "n2", "", 1001, 2, 25, 3072, {{Offset(1001), Offset(1026)}},
          4,        {"0.log: damaged"}};
}

TEST(RemovalRule, RecordsThatOnlyTheCopyHolds_NeedACompleteSalvageOrAcceptedLoss) {
  std::vector<PartReport> blocking(3);
  blocking[0].stranded = 1;
  blocking[1].acked = 1;
  blocking[2].unreadable = {"damaged"};
  PartReport held;
  held.at_owner = 9;
  EXPECT_TRUE(may_remove({false, SalvageState::none, std::vector{held}}));
  EXPECT_FALSE(may_remove({false, SalvageState::started, std::nullopt}));
  for (const PartReport& part : blocking) {
    const std::vector parts{held, part};
    for (const SalvageState state : kSalvageStates) {
      EXPECT_EQ(may_remove({false, state, parts}), state == SalvageState::complete);
      EXPECT_TRUE(may_remove({true, state, parts}));
    }
  }
}

TEST(OwnerRule, Segment_IsAtTheOwnerOnlyWithTheSameLogAndDigests) {
  Listing owner;
  owner.log = kLog;
  owner.hwm = Offset(30);
  owner.segments = {{Offset(10), 500, true, {}}, {Offset(20), 300, false, {}}};
  const SegmentExtent sealed{Offset(10), Offset(20), 500};
  EXPECT_EQ(segment_at_owner(owner, kLog, Offset(10)), sealed);
  EXPECT_EQ(segment_at_owner(owner, kLog, Offset(20))->end, Offset(30));
  EXPECT_FALSE(segment_at_owner(owner, kLog, Offset(0)));  // expired
  EXPECT_FALSE(segment_at_owner(owner, LogId(8), Offset(10)));
  EXPECT_TRUE(holds_segment(sealed, {500, {1, 2}}, sealed, {1, 2}));
  EXPECT_FALSE(holds_segment(sealed, {500, {1, 3}}, sealed, {1, 2}));
  EXPECT_FALSE(holds_segment(sealed, {500, {1, std::nullopt}}, sealed, {1, std::nullopt}));
  EXPECT_FALSE(holds_segment(sealed, {500, {1, 2}}, {Offset(10), Offset(21), 500}, {1, 2}));
}

TEST(OwnerRule, Frame_IsAtTheOwnerOnlyIfEveryByteIsAndItsLogIncludesIt) {
  const auto write = [](Bytes& out, std::int64_t commit_time) {
    seglog::FrameWriter writer(out, kLog, {});
    writer.begin();
    writer.add({"key", "payload"});
    seglog::FrameHeader header;
    header.base = Offset(12);
    header.commit_time = UnixMillis(commit_time);
    return writer.end(header);
  };
  Bytes bytes, later;
  const seglog::FrameHeader frame = write(bytes, 1);
  const std::string same = to_text(bytes);
  const SegmentExtent there{Offset(10), Offset(13), 500};
  EXPECT_TRUE(holds_frame(there, same + "next frame", kLog, frame));
  EXPECT_FALSE(holds_frame({Offset(10), Offset(12), 500}, same, kLog, frame));
  EXPECT_FALSE(holds_frame(there, same, kLog, write(later, 2)));
  for (std::size_t i = 0; i < same.size(); ++i) {
    std::string damaged = same;
    damaged[i] ^= 1;
    EXPECT_FALSE(holds_frame(there, damaged, kLog, frame)) << i;
    EXPECT_FALSE(holds_frame(there, same.substr(0, i), kLog, frame)) << i;
  }
}

TEST(CopyReport, ManyFindings_AreAllCountedAndStillDecode) {
  wire::CopyReport report;
  PartReport& part = report.parts.emplace_back();
  for (std::uint64_t i = 0; i < 60; ++i) {
    if (i % 3 != 2) count_stranded(part, Offset(i), 10);
    count_unreadable(part, std::string(1000, 'x'), 1);
  }
  EXPECT_EQ(part.stranded, 40u);
  EXPECT_EQ(part.unreadable_records, 60u);
  EXPECT_EQ(part.stranded_offsets[1], (OffsetRange{Offset(3), Offset(5)}));
  EXPECT_EQ(wire::decode_copy_report(wire::encode(report)).value(), report);
}

TEST(CopyReport, GoldenFile_IsWhatWeWriteAndRead) {
  const wire::CopyRequest request{wire::CopyAction::remove, "/d/p00003.quarantine", true, true};
  const wire::CopyReport report{"orders", true, 25, UnixMillis(9), true, false, {some_part()}};
  EXPECT_EQ(golden("testdata/wire/quarantine_messages.ndjson"),
            wire::encode(request) + "\n" + wire::encode(report) + "\n");
  EXPECT_EQ(wire::decode_copy_request(wire::encode(request)).value(), request);
  EXPECT_EQ(wire::decode_copy_report(wire::encode(report)).value(), report);
}

TEST(SalvageRecord, GoldenFile_IsReadAndAnyChangeMakesItCountAsAbsent) {
  const datadir::SalvageRecord record{
      0xabc, UnixMillis(9), {{some_part(), OriginId(5), RaftIndex(6), 0, 1026, true}}};
  const std::string file = golden("testdata/fuzz/quarantine_salvage_fuzz/complete");
  EXPECT_EQ(datadir::encode_salvage_record(record), file);
  EXPECT_EQ(datadir::decode_salvage_record(file), record);
  EXPECT_EQ(record.state(), SalvageState::partial);
  for (std::size_t i = 0; i < file.size(); ++i) {
    std::string damaged = file;
    damaged[i] ^= 1;
    EXPECT_FALSE(datadir::decode_salvage_record(damaged)) << i;
    EXPECT_FALSE(datadir::decode_salvage_record(file.substr(0, i))) << i;
  }
}

}  // namespace
}  // namespace narad::quarantine
