// Tests of the readers and of the comparison.
#include <gtest/gtest.h>

#include "internal/offline/salvage/store_for_test.h"
#include "internal/storage/delivery/consumer_files.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/checksum.h"
#include "pkg/seglog/replica.h"

namespace narad::salvage::testing {
namespace {

using Texts = std::vector<std::string>;

// Returns the records' numbers as inclusive runs, such as "0-4 10-59". A star marks detached ones.
std::string runs(const std::vector<Record>& records) {
  std::string out;
  for (std::size_t i = 0; i < records.size();) {
    const Record& first = records[i];
    std::uint64_t last = first.number;
    while (++i < records.size() && records[i].number == last + 1 &&
           records[i].detached == first.detached) {
      ++last;
    }
    out += cat(out.empty() ? "" : " ", first.detached ? "*" : "", first.number, "-", last);
  }
  return out;
}

Texts texts(const std::vector<Gap>& gaps) {
  Texts out;
  for (const Gap& gap : gaps) {
    out.push_back(cat(to_string(gap.kind), " ", gap.numbers.from, "..", gap.numbers.to,
                      gap.open_ended ? "+" : ""));
  }
  return out;
}

constexpr std::uint64_t frame_at(std::uint64_t n) { return kControlBytes + n * kFrameBytes; }

class Disk : public ::testing::Test {
 protected:
  Copy copy(const std::string& directory = kCopy) { return must(describe_copy(fs, directory)); }
  Read read(CopyReadOptions options = {}) {
    return Read(read_copy(fs, copy(), std::move(options)));
  }
  Read wal(WalReadOptions options = {}) {
    return Read(read_wal(fs, must(describe_wal(fs, kWal)), options));
  }
  void flip(const std::string& path, std::uint64_t at) {
    ASSERT_TRUE(fs.corrupt(path, at, std::byte{0x10}));
  }
  void cut(const std::string& path, std::uint64_t bytes) {
    put(fs, path, get(fs, path).substr(0, bytes));
  }
  Texts diff(const std::string& a, const std::string& b) {
    Texts out;
    compare_copies(fs, copy(a), copy(b), [&](const ComparedRange& r) {
      out.push_back(cat(r.from, "..", r.to, " ", to_string(r.verdict), " ", to_string(r.a), "/",
                        to_string(r.b)));
    });
    return out;
  }
  sim::SimFs fs;
};
using CopyReader = Disk;
using WalReader = Disk;
using CompareCopies = Disk;

TEST_F(CopyReader, SoundCopy_IsDescribedAndReadWithoutWriting) {
  fill_copy(fs);
  put(fs, "/data/topics/orders/topic.incarnation", "0000000000000abc\n");
  {
    auto opened = must(delivery::ConsumerFiles::open(fs, kCopy, kIncarnation.value(), Offset(60)));
    must(opened.files->snapshot({Offset(10), {{Offset(12), Offset(14)}}}));
    must(opened.files->append({{Offset(20), Offset(30)}}));
  }
  const std::uint64_t before = fs.digest();
  const Copy found = copy();
  EXPECT_EQ(found.log, kLog);
  EXPECT_EQ(found.end, Offset(60));
  EXPECT_EQ(found.stored_hwm, Offset(60));
  EXPECT_EQ(found.topic, "orders");
  EXPECT_EQ(found.partition, PartitionId(3));
  ASSERT_TRUE(found.acks);
  EXPECT_EQ(found.acks->frontier, Offset(10));
  EXPECT_EQ(found.acks->ahead, (std::vector<Range>{{12, 14}, {20, 30}}));
  EXPECT_EQ(runs(read().records), "0-59");
  EXPECT_EQ(runs(read({.from = {0, 27}}).records), "27-59");
  EXPECT_EQ(texts(read().gaps), Texts{});
  EXPECT_EQ(fs.digest(), before);
}

TEST_F(CopyReader, CompressedFramesAboveTheStoredWatermark_AreOrdinaryRecords) {
  fill_copy(fs, {.clean = false, .codec = seglog::Codec::zstd});
  ASSERT_LT(copy().stored_hwm, Offset(60));
  const Read all = read();
  EXPECT_EQ(runs(all.records), "0-59");
  EXPECT_EQ(all.records.back().payload, payload_of(59));
}

TEST_F(CopyReader, AcksAboveTheStoredWatermark_ProveThatTheirRecordsWereCommitted) {
  fill_copy(fs, {.clean = false});
  put(fs, "/data/topics/orders/topic.incarnation", "0000000000000abc\n");
  ASSERT_LT(copy().committed_end, Offset(59));
  auto opened = must(delivery::ConsumerFiles::open(fs, kCopy, kIncarnation.value(), Offset(60)));
  must(opened.files->snapshot({Offset(0), {{Offset(58), Offset(59)}}}));
  EXPECT_EQ(copy().committed_end, Offset(59));
}

TEST_F(CopyReader, DamagedFramesAndAMissingSegment_AreGapsWithTheirOffsets) {
  fill_copy(fs, {.end = 80});
  flip(segment(0), frame_at(1) + 100);
  must(fs.remove(segment(20)));
  flip(segment(60), frame_at(0) + 9);
  const Read all = read();
  EXPECT_EQ(runs(all.records), "0-4 10-19 40-59 65-79");
  EXPECT_EQ(texts(all.gaps), (Texts{"damaged 5..10", "damaged 20..40", "damaged 60..65"}));
  EXPECT_EQ(all.gaps.at(0).bytes, (Range{frame_at(1), frame_at(2)}));
  EXPECT_EQ(texts(read({.from = {0, 30}}).gaps), (Texts{"damaged 30..40", "damaged 60..65"}));
}

TEST_F(CopyReader, ShortLastFrame_IsTornAboveTheWatermarkAndDamageBelowIt) {
  for (const bool clean : {false, true}) {
    fs.wipe();
    fill_copy(fs, {.clean = clean});
    cut(segment(40), frame_at(3) + 100);
    const Read all = read();
    EXPECT_EQ(runs(all.records), "0-54");
    EXPECT_EQ(texts(all.gaps), Texts{clean ? "damaged 55..60+" : "torn 0..0"});
  }
}

TEST_F(CopyReader, Padding_IsNoGapUnlessItCannotBeRead) {
  fill_copy(fs, {.clean = false});
  put(fs, segment(40), get(fs, segment(40)) + std::string(10'000, '\0'));
  EXPECT_EQ(runs(read().records), "0-59");
  EXPECT_EQ(texts(read().gaps), Texts{});
  const Copy sound = copy();
  // The first reads are those of the control frame.
  fs.fail_call(sim::FsCall::pread, 2, true, 5, segment(40));
  const Copy unreadable = copy();
  EXPECT_FALSE(unreadable.end_known);
  ASSERT_EQ(unreadable.detached.size(), 1u);
  EXPECT_EQ(unreadable.detached[0].bytes.to, sound.segments.back().bytes + 10'000);
}

TEST_F(CopyReader, AnyDamagedByteOfTheOnlyControlFrame_CostsNoRecord) {
  fill_copy(fs, {.end = 20});
  must(fs.remove(kCopy + "/hwm"));
  for (std::uint64_t at = 0; at < kControlBytes; ++at) {
    flip(segment(0), at);
    EXPECT_EQ(runs(read().records), "0-19") << "byte " << at;
    flip(segment(0), at);
  }
}

TEST_F(CopyReader, NoLogId_IsReportedUnlessAHintSuppliesIt) {
  fill_copy(fs, {.end = 20});
  must(fs.remove(kCopy + "/hwm"));
  put(fs, segment(0), get(fs, segment(0)).replace(0, kControlBytes, kControlBytes, '\0'));
  EXPECT_EQ(texts(read().gaps), Texts{"damaged 0..0+"});
  EXPECT_FALSE(copy().end_known);
  EXPECT_EQ(runs(Read(read_copy(fs, must(describe_copy(fs, kCopy, kLog)))).records), "0-19");
}

TEST_F(CopyReader, CutAndStrayFiles_YieldDetachedRecordsAfterTheLog) {
  fill_copy(fs);
  const std::string tail = get(fs, segment(40)).substr(frame_at(1) + 10);
  put(fs, kCopy + "/00000000000000000040.cut", tail + tail);
  put(fs, segment(45), "not a segment");
  fill_copy(fs, {.directory = "/other", .end = 5, .log = LogId(9)});
  put(fs, segment(50) + ".stray", get(fs, segment(0, "/other")));
  const Read all = read();
  EXPECT_EQ(runs(all.records), "0-59 *50-59 *50-59 *0-4");
  EXPECT_EQ(all.records.back().log, LogId(9));
  EXPECT_EQ(runs(read({.detached = false}).records), "0-59");
  for (std::size_t n = 0; n < all.records.size(); ++n) {
    EXPECT_EQ(read({.from = all.records[n].position.next()}).records.size(),
              all.records.size() - n - 1);
  }
}

TEST_F(CopyReader, TailsThatFailoversCut_AreSalvagedAndDumpedWithTheirEpochMarkers) {
  // Begins an epoch at the end of the log, and then appends records.
  const auto write_epoch = [&](std::uint64_t epoch, std::uint64_t end) {
    const auto log = open_copy(fs, {.replicated = true});
    must(log->append_marker(RaftIndex(epoch)));
    append_until(*log, end);
    must(log->close());
  };
  write_epoch(1, 10);
  write_epoch(2, 30);
  write_epoch(3, 50);
  must(seglog::cut_log(fs, kCopy, copy().markers.at(1).at));
  write_epoch(4, 30);
  must(seglog::cut_log(fs, kCopy, copy().markers.at(1).at));
  ASSERT_GE(copy().detached.size(), 3u);

  std::map<std::uint64_t, int> times;
  Selection selection(fs, must(describe_source(fs, kCopy)),
                      {.on_gap = [](const Gap& gap) { ADD_FAILURE() << describe(gap, "offset"); }});
  while (const auto record = selection.next()) {
    EXPECT_EQ(record->payload, payload_of(record->number));
    EXPECT_EQ(record->detached, record->number >= 10);
    ++times[record->number];
  }
  for (std::uint64_t n = 0; n < 50; ++n) EXPECT_EQ(times[n], n >= 10 && n < 30 ? 2 : 1) << n;

  const std::string text = dump_text(fs, kCopy, {.markers = false});
  const std::string_view flag = "epoch_marker=true owner_epoch=";
  std::string epochs;
  for (auto at = text.find(flag); at != text.npos; at = text.find(flag, at + 1)) {
    epochs += text[at + flag.size()];
  }
  EXPECT_EQ(epochs, "1243") << text;
  EXPECT_NE(text.find("record offset=49 "), text.npos);
}

TEST_F(CopyReader, UnfinishedCopyOfAMove_EndsWithUncopiedGaps) {
  fill_copy(fs);
  transfer::StagingRecord staging{
      {"events", PartitionId(7)}, kIncarnation, RaftIndex(4), "n1", Offset(400), {}, {}};
  put(fs, kCopy + "/staging.json", transfer::encode_staging_record(staging));
  must(fs.remove(kCopy + "/hwm"));
  cut(segment(20), frame_at(2) + 70);
  cut(segment(40), frame_at(1) + 70);
  EXPECT_EQ(copy().topic, "events");
  EXPECT_EQ(copy().source_hwm, Offset(400));
  const Read all = read();
  EXPECT_EQ(runs(all.records), "0-29 40-44");
  EXPECT_EQ(texts(all.gaps), (Texts{"uncopied 30..40", "uncopied 45..400", "uncopied 0..0"}));
}

TEST_F(CopyReader, ReadErrors_AreRetriedAndThenReportedAsUnreadable) {
  fill_copy(fs);
  const Copy described = copy();
  fs.fail_call(sim::FsCall::pread, 1, false, 5, segment(0));
  fs.fail_call(sim::FsCall::pread, 1, true, 5, segment(20));
  fs.fail_call(sim::FsCall::open, 1, true, 13, segment(40));
  const Read all(read_copy(fs, described));
  EXPECT_EQ(runs(all.records), "0-19");
  EXPECT_EQ(texts(all.gaps), (Texts{"unreadable 20..40", "unreadable 40..60+"}));
}

TEST_F(WalReader, SoundWal_ReturnsAllOrPendingRecordsWithTheirTopics) {
  fill_wal(fs);
  const Read all = wal();
  EXPECT_EQ(runs(all.records), "1-30");
  EXPECT_EQ(texts(all.gaps), Texts{});
  EXPECT_EQ(all.records.at(3).topic, "events");
  EXPECT_TRUE(all.records.at(3).dispatched);
  EXPECT_FALSE(all.records.at(4).dispatched);
  EXPECT_EQ(runs(wal({.pending_only = true}).records), "5-30");
  EXPECT_EQ(runs(wal({.from = {0, 25}}).records), "25-30");
}

TEST_F(WalReader, DamagedHeaderFrameAndMissingSegment_CostOnlyTheirRecords) {
  fill_wal(fs);
  const Wal described = must(describe_wal(fs, kWal));
  ASSERT_EQ(described.segments.size(), 3u);
  flip(described.segments[0].path, 100);
  must(fs.remove(described.segments[1].path));
  flip(described.segments[2].path, 20);
  const Read all = wal();
  EXPECT_EQ(runs(all.records), "2-10 21-30");
  EXPECT_EQ(texts(all.gaps), (Texts{"damaged 1..2", "damaged 11..21", "damaged 21..21"}));
  EXPECT_EQ(wal({.pending_only = true}).gaps.size(), 2u);
}

TEST_F(WalReader, DamageInTheLastGroup_IsTornUnlessTheCheckpointShowsItWasDurable) {
  fill_wal(fs);
  const std::string last = must(describe_wal(fs, kWal)).segments.back().path;
  flip(last, get(fs, last).find(payload_of(29)));
  EXPECT_EQ(runs(wal().records), "1-28 *30-30");
  EXPECT_EQ(texts(wal().gaps), Texts{"torn 29..30"});
  must(ingress::CheckpointFile(fs, kWal, 1).store({Sequence(5), Sequence(31)}));
  EXPECT_EQ(runs(wal().records), "1-28 30-30");
  EXPECT_EQ(texts(wal().gaps), Texts{"damaged 29..30"});
}

TEST_F(WalReader, CompactedSegment_HasNoGapsAndHidesTheSegmentsThatItReplaces) {
  fill_wal(fs);
  const std::string first = ingress::segment_path(kWal, Sequence(1));
  std::string frames;
  const std::string before = get(fs, first);
  ingress::scan_segment(as_bytes(before), [&](const ingress::Frame& frame, ByteView bytes) {
    if (frame.sequence == Sequence(6) || frame.sequence == Sequence(9)) frames += as_chars(bytes);
  });
  const ingress::SegmentHeader header{
      kOrigin, Sequence(1), {{Sequence(21), ingress::kSegmentHeaderBytes + frames.size()}}};
  put(fs, first, to_text(ingress::encode_header(header)) + frames);
  EXPECT_EQ(runs(wal().records), "6-6 9-9 21-30");
  EXPECT_EQ(texts(wal().gaps), Texts{});
  cut(first, header.compacted->bytes - 1);
  EXPECT_EQ(texts(wal().gaps), Texts{"damaged 7..21"});
}

TEST(Readers, RandomDamage_NeverYieldsAFalseRecordOrSkipsAnOffset) {
  const auto store = make_store();
  auto draw = [n = std::uint64_t{0}]() mutable { return xxh3(as_bytes("damage"), ++n); };
  for (int run = 0; run < 400; ++run) {
    std::string script(5 * (1 + draw() % 6), '\0');
    for (char& c : script) c = static_cast<char>(draw());
    const auto fs = store->clone();
    damage(*fs, script, {kMirror});
    damage(*fs, script, {kCopy, kWal});
    check_readers(*fs);
  }
}

TEST_F(CompareCopies, DivergedDamagedAndExpiredOffsets_AreToldApart) {
  fill_copy(fs, {.directory = "/a", .end = 70});
  fill_copy(fs, {.directory = "/b", .end = 50});
  fill_copy(fs, {.directory = "/b", .end = 80, .fill = 'y'});
  must(fs.remove(segment(0, "/b")));
  flip(segment(20, "/b"), frame_at(1) + 100);
  EXPECT_EQ(diff("/a", "/b"),
            (Texts{"0..20 only_a record/expired", "20..25 equal record/record",
                   "25..30 unreadable record/unreadable", "30..50 equal record/record",
                   "50..70 differ record/record", "70..80 only_b absent/record"}));
}

TEST_F(CompareCopies, SameRecordsInAnotherLog_Differ) {
  fill_copy(fs, {.directory = "/a"});
  fill_copy(fs, {.directory = "/b", .log = LogId(9)});
  EXPECT_EQ(diff("/a", "/b"), Texts{"0..60 differ record/record"});
}

TEST(Comparison, PagesOfDifferentSizes_MergeIntoOneRangeAndBadPagesAreRefused) {
  const Extent extent{kLog, Offset(3), Offset(40)};
  Comparison comparison(extent, extent);
  EXPECT_FALSE(comparison.feed({Offset(4), Offset(9), {}}));
  EXPECT_FALSE(comparison.feed({Offset(3), Offset(9), {{Offset(5), {}}, {Offset(4), {}}}}));
  std::vector<ComparedRange> ranges;
  while (const auto need = comparison.need()) {
    FingerprintPage page{need->from, need->from.plus(need->side == Side::a ? 7 : 4), {}};
    for (Offset at = page.from; at < page.to; at = at.next()) {
      page.records.push_back({at, {at.value(), 1}});
    }
    must(comparison.feed(std::move(page)));
    comparison.check_invariants();
    for (const ComparedRange& range : comparison.take()) ranges.push_back(range);
  }
  EXPECT_EQ(ranges, (std::vector<ComparedRange>{{Offset(3), Offset(40)}}));
}

TEST(Fingerprint, KeyPayloadAndCommitTime_AllCount) {
  const Fingerprint base = fingerprint("ab", "c", UnixMillis(1));
  EXPECT_EQ(base, fingerprint("ab", "c", UnixMillis(1)));
  EXPECT_NE(base, fingerprint("a", "bc", UnixMillis(1)));
  EXPECT_NE(base, fingerprint("ab", "c", UnixMillis(2)));
}

}  // namespace
}  // namespace narad::salvage::testing
