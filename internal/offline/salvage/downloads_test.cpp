// Segments that were downloaded from the object store.
#include "internal/offline/salvage/downloads.h"

#include <gmock/gmock.h>

#include "internal/offline/salvage/store_for_test.h"
#include "pkg/sim/rng.h"

namespace narad::salvage {
namespace {

class Downloads : public ::testing::Test {
 protected:
  using Object = testing::Object;

  // The log has the segments 0 to 19, 20 to 39 and 40 to 59.
  Downloads() {
    testing::fill_copy(fs);
    testing::must(make_directories(fs, "/in"));
  }

  Object object(std::uint64_t base, std::uint64_t records = 20) {
    return testing::object_of(fs, base, records);
  }
  std::string save(const Object& object, const std::string& name = {}) {
    const std::string path = "/in/" + (name.empty() ? object.name : name);
    testing::put(fs, path, object.bytes);
    return path;
  }

  // Returns the runs of records as "0-20", and the gaps as "(20-25)" or, if open-ended, "(20-)".
  std::string read(const std::string& path, std::uint64_t from = 0) {
    const auto reader =
        read_copy(fs, testing::must(describe_partition(fs, path)), {.from = {0, from}});
    std::string text;
    Range run;
    const auto end_run = [&] {
      if (run.count() > 0) text += cat(run.from, "-", run.to, " ");
      run = {};
    };
    while (const std::optional<Item> item = reader->next()) {
      if (const auto* record = std::get_if<Record>(&*item)) {
        EXPECT_EQ(record->payload, testing::payload_of(record->number));
        if (run.to != record->number) end_run();
        run = {run.count() > 0 ? run.from : record->number, record->number + 1};
        continue;
      }
      end_run();
      const Gap& gap = std::get<Gap>(*item);
      text += cat("(", gap.numbers.from, "-", gap.open_ended ? "" : cat(gap.numbers.to), ") ");
    }
    end_run();
    return text.substr(0, text.size() - 1);
  }

  sim::SimFs fs{1};
};

TEST_F(Downloads, ObjectUnderAnyName_GivesItsRecordsAndItsIndexIsNoDamage) {
  for (const char* name : {"", "download", "00000000000000000020.log"}) {
    const std::string path = save(object(20), name);
    for (const std::string& source : {path, std::string("/in")}) {
      EXPECT_EQ(read(source), "20-40") << source;
      std::string text;
      DumpOptions options;
      options.emit = [&](const std::string& lines) { return !(text += lines).empty(); };
      const DumpOutcome outcome = testing::must(dump(fs, source, options));
      EXPECT_FALSE(outcome.damaged || outcome.unreadable) << text;
      EXPECT_THAT(text, ::testing::ContainsRegex("object file=.* first_offset=20 end_offset=40"));
    }
    testing::must(fs.remove(path));
  }
}

TEST_F(Downloads, TruncatedAtAnyByte_GivesItsWholeFrames) {
  const Object whole = object(0);
  for (std::size_t size = testing::kControlBytes; size < whole.bytes.size(); ++size) {
    const Object part{whole.name, whole.bytes.substr(0, size)};
    const std::uint64_t end = (size - testing::kControlBytes) / testing::kFrameBytes * 5;
    const std::string records = end > 0 ? cat("0-", end, " ") : "";
    ASSERT_EQ(read(save(part)), end == 20 ? "0-20" : cat(records, "(", end, "-20)")) << size;
    ASSERT_EQ(read(save(part, "renamed")), cat(records, "(", end, "-)")) << size;
  }
}

TEST_F(Downloads, AnyFlippedByte_LosesAtMostItsFrame) {
  const Object whole = object(0);
  for (std::size_t at = 0; at < whole.bytes.size(); ++at) {
    Object damaged = whole;
    damaged.bytes[at] ^= 1;
    const bool in_records =
        at >= testing::kControlBytes && at < testing::kControlBytes + 4 * testing::kFrameBytes;
    for (const char* name : {"", "renamed"}) {
      Selection selection(fs, testing::must(describe_source(fs, save(damaged, name))), {});
      while (selection.next()) {
      }
      ASSERT_EQ(selection.tally().selected, in_records ? 15u : 20u) << at << name;
      ASSERT_TRUE(!in_records || selection.tally().damaged_gaps == 1) << at << name;
    }
  }
}

TEST_F(Downloads, Directory_IsReadInOffsetOrderWithOverlapsOnce) {
  save(object(40), "a");
  save(object(0), "b");
  save(object(20, 10), "c");
  save(object(20), "d");
  save(object(20));
  EXPECT_EQ(read("/in"), "0-60");
  EXPECT_EQ(read("/in", 33), "33-60");
}

TEST_F(Downloads, TwoHistoriesOfOneLog_AreBothReadAlsoAfterAResumption) {
  testing::Fill other{.directory = "/other"};
  other.later_ms = 1;
  testing::fill_copy(fs, other);
  save(object(0), "a");
  save(object(20), "b");
  save(testing::object_of(fs, 20, 10, other), "c");
  EXPECT_EQ(read("/in"), "0-40 20-30");
  EXPECT_EQ(read("/in", 35), "35-40 20-30");
}

TEST_F(Downloads, DamageInAnOverlap_IsFilledFromTheOtherFile) {
  Object longer = object(0);
  longer.bytes[testing::kControlBytes + testing::kFrameBytes + 100] ^= 1;
  longer.bytes[testing::kControlBytes + 2 * testing::kFrameBytes + 100] ^= 1;
  save(longer, "a");
  save(object(0, 10), "b");
  EXPECT_EQ(read("/in"), "0-5 (5-5) 5-10 (10-15) 15-20");
}

TEST_F(Downloads, MissingObjectAndForeignFile_AreReported) {
  save(object(0));
  save(object(40));
  save({tiering::name_of({Offset(20), Offset(40)}), ""});
  const std::string foreign = save({"notes.txt", std::string(100, 'x')});
  EXPECT_EQ(read("/in"), "0-20 (20-40) 40-60");
  EXPECT_THAT(testing::must(describe_source(fs, "/in")).remarks(),
              ::testing::ElementsAre(::testing::StartsWith(foreign)));
  EXPECT_EQ(describe_source(fs, foreign).error().code(), Errc::invalid_argument);
}

TEST_F(Downloads, SegmentsOfTwoLogs_AreRefusedOnlyIfTheyOverlap) {
  const testing::Fill other{.directory = "/other", .log = LogId(7)};
  testing::fill_copy(fs, other);
  save(object(0));
  save(testing::object_of(fs, 20, 20, other));
  EXPECT_EQ(read("/in"), "0-40");
  save(object(20));
  EXPECT_THAT(describe_source(fs, "/in").error().text(), ::testing::HasSubstr("different logs"));
}

TEST_F(Downloads, RandomDamage_GivesOnlyGenuineRecordsAndAccountsForEveryOffset) {
  testing::fill_downloads(fs);
  testing::must(remove_tree(fs, testing::kCopy));
  sim::Rng random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string script(5 * (1 + random.below(8)), '\0');
    for (char& byte : script) byte = static_cast<char>(random.below(256));
    const auto damaged = fs.clone();
    testing::damage(*damaged, script, {testing::kDownloads});
    testing::check_readers(*damaged);
  }
  EXPECT_EQ(read(testing::kDownloads), "0-60");
}

TEST_F(Downloads, AsTheOtherCopy_HoldTheirRecords) {
  save(object(0));
  save(object(20));
  Selection selection(fs, testing::must(describe_source(fs, testing::kCopy)),
                      {.against = testing::must(describe_partition(fs, "/in"))});
  EXPECT_EQ(selection.next().value().number, 40u);
  EXPECT_EQ(selection.tally().held, 40u);
}

}  // namespace
}  // namespace narad::salvage
