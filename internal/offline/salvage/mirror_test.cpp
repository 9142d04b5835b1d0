// Tests of reading mirror files, and of telling damage in them from an incomplete write.
#include <gmock/gmock.h>

#include <numeric>

#include "internal/offline/salvage/mirror_scan.h"
#include "internal/offline/salvage/store_for_test.h"
#include "internal/replication/mirror/store.h"
#include "pkg/sim/solo.h"

namespace narad::salvage::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

Read read_mirrored(FileSystem& fs, Position from = {}) {
  return Read(read_wal(fs, *must(describe_source(fs, kMirror)).wal, {.from = from}));
}

std::string origins_and_sequences(const Read& read) {
  std::string out;
  for (const Record& record : read.records)
    out += cat(record.origin.value(), ":", record.number, " ");
  return out;
}

std::vector<bool> proven(const std::string& file) {
  const MirrorScan scan = must(scan_mirror_file(kOrigin, as_bytes(file)));
  std::vector<bool> out;
  out.reserve(scan.bad.size());
  for (const BadRange& bad : scan.bad) out.push_back(bad.damaged);
  return out;
}

TEST(MirrorReader, RecordStoredTwice_IsReturnedOnceForEachOrigin) {
  sim::SimFs fs;
  fill_mirror(fs);
  const Read all = read_mirrored(fs);
  EXPECT_EQ(origins_and_sequences(all), "77:1 77:2 77:3 5:2 5:3 77:4 ");
  EXPECT_THAT(all.gaps, IsEmpty());
  EXPECT_EQ(origins_and_sequences(read_mirrored(fs, all.records.at(3).position.next())),
            "5:3 77:4 ");
}

TEST(MirrorReader, SelectionAndDump_WorkAsForAWal) {
  sim::SimFs fs;
  fill_mirror(fs);
  const Source source = must(describe_source(fs, kMirror));
  EXPECT_EQ(count_topics(fs, source, {.unacked = true}),
            (std::map<std::string, std::uint64_t>{{"events", 3}, {"orders", 3}}));
  const std::string text = dump_text(fs, kMirror, {.numbers = {2, 3}});
  EXPECT_THAT(text, HasSubstr("mirror_file file=0000000000000005-0000000000000002.mirror "
                              "origin=0000000000000005\n"));
  EXPECT_THAT(text, HasSubstr("record sequence=2 origin=0000000000000005 "));
  EXPECT_THAT(text, ::testing::Not(HasSubstr("sequence=3")));
}

TEST(MirrorReader, DamageAndReadErrors_AreGapsThatMayHideRecords) {
  sim::SimFs fs;
  fill_mirror(fs);
  const Wal files = *must(describe_source(fs, kMirror)).wal;
  const std::string first = files.segments.at(0).path;
  ASSERT_TRUE(fs.corrupt(first, get(fs, first).find(payload_of(1)), std::byte{1}));
  fs.fail_call(sim::FsCall::pread, 1, true, 5, files.segments.at(1).path);
  const Read all = read_mirrored(fs);
  EXPECT_EQ(origins_and_sequences(all), "77:2 77:3 77:4 ");
  ASSERT_EQ(all.gaps.size(), 2u);
  EXPECT_EQ(all.gaps[0].kind, Gap::Kind::damaged);
  EXPECT_EQ(all.gaps[1].kind, Gap::Kind::unreadable);
  EXPECT_TRUE(all.gaps[0].may_hide_records() && all.gaps[1].may_hide_records());
}

TEST(MirrorScan, LostSector_IsProvenDamageOnlyBeforeTheLastPaddedWrite) {
  std::vector<std::uint64_t> sequences(5000);
  std::iota(sequences.begin(), sequences.end(), 1);
  std::string file = mirror_file(kOrigin, sequences);
  file.replace(1024, 512, 512, '\0').replace(300u << 10, 512, 512, '?');
  EXPECT_THAT(proven(file), ElementsAre(false, false)) << "one write may hold the whole file";
  ASSERT_LT(file.size(), 512u << 10);
  file.resize(512u << 10);
  EXPECT_THAT(proven(file), ElementsAre(true, false));
  EXPECT_THAT(proven(std::string(512u << 10, '\0')), ElementsAre(true));
  EXPECT_THAT(proven(std::string(256u << 10, '\0')), IsEmpty());
}

// Writes small and large batches until the disk fails.
Task<void> write_until_failure(mirror::Store* store, sim::Rng random) {
  if (!co_await store->open()) co_return;
  for (std::uint64_t sequence = 1; sequence < 100;) {
    std::string body;
    const std::string payload(random.below(random.below(4) == 0 ? 200'000 : 20'000), 'x');
    for (std::uint64_t left = 1 + random.below(4); left > 0; --left) {
      mirror::add_to_write(body, kOrigin, Sequence(sequence++),
                           {kIncarnation, "orders", PartitionId(0), "key", UnixMillis(5), payload});
    }
    if (!co_await store->write("n1", std::move(body))) co_return;
  }
}

TEST(MirrorScan, PowerCutAtAnyOperationOfTheStore_IsNeverDamage) {
  std::size_t torn = 0;
  for (std::uint64_t run = 0; run < 300; ++run) {
    sim::Solo solo(run);
    sim::SimFs& fs = solo.machine.disk();
    mirror::Store store(solo.env(), {.directory = kMirror}, [](mirror::Store::Stream&) {});
    fs.cut_power_at(fs.ops() + 1 + run % 50);
    solo.run([&](Env&) { return write_until_failure(&store, sim::Rng(run)); });
    solo.run([&](Env&) { return store.stop(); });
    fs.power_cycle();
    if (!fs.stat(kMirror)) continue;
    for (const Gap& gap : read_mirrored(fs).gaps) {
      EXPECT_EQ(gap.kind, Gap::Kind::torn) << "run " << run;
      ++torn;
    }
  }
  EXPECT_GT(torn, 0u);
}

}  // namespace
}  // namespace narad::salvage::testing
