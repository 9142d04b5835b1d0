// A byte of a database or of its log is damaged: all rows are read as they were written, or the
// database is refused.
#include "pkg/sqlite/damage.h"

#include <gtest/gtest.h>

#include <fstream>

#include "pkg/base/text.h"
#include "pkg/sim/sim_fs.h"
#include "pkg/sqlite/generation_store.h"

namespace narad::sqlite {
namespace {

using sim::SimFs;

constexpr const char* kFile = "/m/a.1.db";
constexpr const char* kLog = "/m/a.1.db-wal";

GenerationStore open_store_of_one(SimFs& fs) {
  return GenerationStore::open(fs, "/m", {"a"}).value();
}

Result<std::string> read_rows(SimFs& fs) {
  NARAD_TRY(Database db, open_store_of_one(fs).open_database("a", {}));
  NARAD_TRY(db.quick_check());
  return db.query_text("SELECT group_concat(v) FROM t");
}

class Damage : public testing::Test {
 protected:
  enum class End { closed, killed_after_checkpoint, killed_with_folded_log, killed };

  void write(End end) {
    ASSERT_TRUE(make_directories(fs, "/m"));
    GenerationStore store = open_store_of_one(fs);
    std::vector<Database> all;
    const auto fill = [](Database& db) { return db.exec("CREATE TABLE t(v)"); };
    Database& db = all.emplace_back(store.create_database("a", {}, fill).value());
    for (int v = 1001; v <= 1004; ++v) {
      commit_starts.push_back(fs.stat(kLog).value().size);
      ASSERT_TRUE(db.exec(cat("INSERT INTO t VALUES(", v, ")")));
    }
    if (end == End::killed_after_checkpoint) ASSERT_TRUE(db.checkpoint());
    if (end == End::killed_with_folded_log) ASSERT_TRUE(db.exec("PRAGMA wal_checkpoint(PASSIVE)"));
    if (end == End::closed) ASSERT_TRUE(store.close_clean(std::move(all)));
    all.clear();
    fs.process_restart();
    ASSERT_EQ(read_rows(*fs.clone()).value(), "1001,1002,1003,1004");
  }

  void expect_refusal(const std::string& file, std::uint64_t at, std::byte mask) {
    const auto damaged = fs.clone();
    ASSERT_TRUE(damaged->corrupt(file, at, mask));
    const Bytes before = *damaged->seen_bytes(file);
    const auto rows = read_rows(*damaged);
    ASSERT_FALSE(rows) << "byte " << at << " went unseen: " << rows.value();
    ASSERT_EQ(rows.error().code(), Errc::data_loss) << at << ": " << rows.error().text();
    ASSERT_EQ(damaged->seen_bytes(file), before) << at;
  }

  void damage_every_byte_of_the_database() {
    ASSERT_EQ(fs.stat(kFile).value().size, 2 * kPageBytes);
    for (std::uint64_t at = 0; at < 2 * kPageBytes; ++at) {
      // Each bit of the header, which says how the rest is read.
      for (unsigned bit = 0; bit < 8; ++bit) {
        if (at >= 100 && bit != at % 8) continue;
        ASSERT_NO_FATAL_FAILURE(expect_refusal(kFile, at, std::byte{1} << bit));
      }
    }
  }

  SimFs fs;
  std::vector<std::uint64_t> commit_starts;  // in the log
};

TEST_F(Damage, AnyByteOfAClosedDatabase_IsRefusedUnchanged) {
  write(End::closed);
  damage_every_byte_of_the_database();
}

TEST_F(Damage, AnyByteAfterAKill_IsNotCopiedIntoTheNextGeneration) {
  write(End::killed_after_checkpoint);
  damage_every_byte_of_the_database();
}

TEST_F(Damage, AnyByteOfTheLogBeforeItsLastTwoCommits_IsRefusedUnchanged) {
  write(End::killed);
  ASSERT_GT(commit_starts[2], 2 * kPageBytes);
  for (std::uint64_t at = 0; at < commit_starts[2]; ++at) {
    ASSERT_NO_FATAL_FAILURE(expect_refusal(kLog, at, std::byte{1} << (at % 8)));
  }
}

TEST_F(Damage, LastCommitOfTheLog_IsTakenForTorn) {
  write(End::killed);
  ASSERT_TRUE(fs.corrupt(kLog, commit_starts[3] + 100, std::byte{1}));
  EXPECT_EQ(read_rows(fs).value(), "1001,1002,1003");
}

// As when the log begins anew, and only a part of its new header is written.
TEST_F(Damage, HeaderOfALogThatTheDatabaseHasInFull_IsHarmless) {
  write(End::killed_with_folded_log);
  for (std::uint64_t at = 12; at < 32; ++at) {
    ASSERT_TRUE(fs.corrupt(kLog, at, std::byte{1}));
    const auto rows = read_rows(*fs.clone());
    ASSERT_TRUE(rows) << rows.error().text();
    EXPECT_EQ(rows.value(), "1001,1002,1003,1004");
  }
}

TEST_F(Damage, DatabaseCutShort_IsRefused) {
  write(End::killed_after_checkpoint);
  for (const std::uint64_t bytes : {0u, 1u, 4095u, 4096u, 8191u}) {
    const auto damaged = fs.clone();
    ASSERT_TRUE(damaged->open(kFile, OpenMode::read_write).value()->truncate(bytes));
    const auto rows = read_rows(*damaged);
    ASSERT_FALSE(rows) << bytes;
    EXPECT_EQ(rows.error().code(), Errc::data_loss) << rows.error().text();
  }
}

// Its pages are then written before its header, which says that they have checksums.
TEST_F(Damage, CopyLargerThanTheCache_Verifies) {
  write(End::closed);
  ASSERT_TRUE(open_store_of_one(fs).open_database("a", {}).value().exec(
      "CREATE TABLE large AS SELECT zeroblob(5000000)"));
  const auto rows = read_rows(fs);
  EXPECT_TRUE(rows) << rows.error().text();
}

TEST_F(Damage, DatabaseWithoutChecksums_IsWrittenAsItIsAndItsCopyHasThem) {
  write(End::closed);
  std::ifstream golden("testdata/golden/metastore/v1/state.1.db", std::ios::binary);
  const std::string old(std::istreambuf_iterator<char>(golden), {});
  ASSERT_FALSE(old.empty());
  ASSERT_TRUE(replace_file(fs, kFile, as_bytes(old)));
  {
    Database db = open_store_of_one(fs).open_database("a", {}).value();
    ASSERT_TRUE(db.exec("CREATE TABLE t AS SELECT 'at the end of its page' AS v"));
    ASSERT_TRUE(db.checkpoint());
  }
  EXPECT_FALSE(has_page_checksums(*fs.seen_bytes(kFile)));
  EXPECT_EQ(read_rows(fs).value(), "at the end of its page");
  EXPECT_TRUE(has_page_checksums(*fs.seen_bytes("/m/a.2.db")));
}

}  // namespace
}  // namespace narad::sqlite
