// Applying and undoing a plan, with a crash or an error at every disk operation.
#include "internal/offline/repair/transaction.h"

#include <gtest/gtest.h>

#include <functional>

#include "internal/offline/repair/files_for_test.h"
#include "internal/storage/datadir/data_dir.h"

namespace narad::repair {
namespace {

using sim::SimFs;

const std::vector<std::string> kDisks{"/data", "/disk2"};
constexpr UnixMillis kNow{1'798'290'000'000};
constexpr UnixMillis kOldTime{1'700'000'000'000};

void put(FileSystem& fs, const std::string& path, std::string_view text) {
  ASSERT_TRUE(make_directories(fs, parent_path(path)));
  ASSERT_TRUE(replace_file(fs, path, as_bytes(text)));
}

std::unique_ptr<SimFs> make_store() {
  auto fs = std::make_unique<SimFs>(1);
  put(*fs, "/data/node.json", "damaged");
  put(*fs, "/data/ingress/1.wal", "head|good|BAD|more");
  put(*fs, "/data/ingress/checkpoint", "checkpoint");
  put(*fs, "/data/metastore/raft.1.db", std::string(2000, 'r'));
  put(*fs, "/disk2/topics/t/p00000/0.log", "segment");
  EXPECT_TRUE(fs->set_mtime("/disk2/topics/t/p00000/0.log", kOldTime));
  EXPECT_TRUE(fs->open("/disk2/topics/t/p00000/0.log", OpenMode::read_write).value()->sync());
  fs->make_mount_point("/disk2");
  fs->make_mount_point("/data/ingress");
  return fs;
}

// Replaces, rewrites, creates and removes files on two disks.
Plan make_test_plan() {
  Step step{"problem", "action", {}, {}};
  step.changes = {
      {{0, "node.json"}, Content{to_bytes("rebuilt")}},
      {{0, "ingress/1.wal"}, Content{to_bytes("HEAD|"), "ingress/1.wal", {{5, 10}, {14, 18}}}},
      {{0, "metastore/raft.1.db"}, std::nullopt},
      {{1, "disk.id"}, Content{to_bytes("id")}},
      {{1, "topics/t/p00000/0.log"}, std::nullopt}};
  return {{step}, {}};
}

Result<void> apply(SimFs& fs) {
  NARAD_TRY(apply_plan(fs, kDisks, make_test_plan(), kNow));
  return ok();
}

Result<void> undo_latest(SimFs& fs, const std::vector<std::string>& disks = kDisks) {
  NARAD_TRY(const Undo latest, prepare_undo(fs, disks));
  return apply_undo(fs, latest);
}

bool node_may_start(SimFs& fs) {
  return datadir::check_no_repair_in_progress(fs, "/data").has_value();
}

enum class Failure : std::uint8_t { power_cut, torn_power_cut, kill, disk_error };
constexpr Failure kFailures[] = {Failure::power_cut, Failure::torn_power_cut, Failure::kill,
                                 Failure::disk_error};

// Runs `work` on copies of `start`, failing operation 1, 2, ... and passes each copy to `check`.
// Returns the number of operations.
std::uint64_t fail_everywhere(const SimFs& start, Failure failure,
                              const std::function<void(SimFs&)>& work,
                              const std::function<void(SimFs&)>& check) {
  for (std::uint64_t n = 1; !testing::Test::HasFailure(); ++n) {
    SCOPED_TRACE(cat("failure ", static_cast<int>(failure), " at operation ", n));
    const auto fs = start.clone();
    fs->reseed(n);
    if (failure == Failure::disk_error) {
      fs->fail_call(sim::FsCall::any, n);
    } else {
      fs->cut_power_at(
          fs->ops() + n, {},
          failure == Failure::power_cut ? SimFs::Cut::before_call : SimFs::Cut::during_call);
    }
    work(*fs);
    if (!fs->frozen() && !fs->failure_fired()) return n;
    fs->clear_failures();
    if (failure == Failure::kill || failure == Failure::disk_error) {
      fs->process_restart();
    } else {
      fs->power_cycle();
    }
    check(*fs);
  }
  return 0;
}

class Transaction : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(apply(*repaired));
    after = live_files(*repaired);
  }

  // A node starts only on the state before or after the repair, and an undo durably restores the
  // state before it.
  void expect_whole_and_undoable(SimFs& fs) {
    const auto found = live_files(fs);
    EXPECT_TRUE(!node_may_start(fs) || found == before || found == after)
        << differences(found, before);
    const auto undone = undo_latest(fs);
    ASSERT_TRUE(undone || undone.error().code() == Errc::not_found) << undone.error().text();
    fs.freeze();
    fs.power_cycle();
    EXPECT_EQ(differences(live_files(fs), before), "");
    EXPECT_EQ(fs.stat("/disk2/topics/t/p00000/0.log").value().mtime, kOldTime);
  }

  const std::unique_ptr<SimFs> damaged = make_store();
  const std::unique_ptr<SimFs> repaired = make_store();
  const std::map<std::string, Bytes> before = live_files(*damaged);
  std::map<std::string, Bytes> after;
};

TEST_F(Transaction, Applied_IsDurableAndEachOldFileIsSavedOnItsDisk) {
  repaired->freeze();
  repaired->power_cycle();
  EXPECT_EQ(differences(live_files(*repaired), after), "");
  EXPECT_EQ(to_text(after.at("/data/ingress/1.wal")), "HEAD|good|more");
  EXPECT_EQ(to_text(after.at("/disk2/disk.id")), "id");
  EXPECT_FALSE(after.contains("/data/metastore/raft.1.db"));
  const std::string undo = "/.undo/0001-20261226T130000Z";
  EXPECT_EQ(repaired->seen_bytes("/data" + undo + "/disk0/node.json"), to_bytes("damaged"));
  EXPECT_EQ(repaired->seen_bytes("/disk2" + undo + "/disk1/topics/t/p00000/0.log"),
            to_bytes("segment"));
}

TEST_F(Transaction, Undone_LeavesNoTrace) {
  ASSERT_TRUE(undo_latest(*repaired));
  EXPECT_EQ(repaired->all_paths(), damaged->all_paths());
  EXPECT_EQ(undo_latest(*repaired).error().code(), Errc::not_found);
}

TEST_F(Transaction, RepairFailsAtAnyOperation_CanBeUndoneAndRepeated) {
  for (const Failure failure : kFailures) {
    const auto check = [&](SimFs& fs) {
      expect_whole_and_undoable(fs);
      ASSERT_TRUE(apply(fs));
      EXPECT_EQ(differences(live_files(fs), after), "");
    };
    EXPECT_GT(fail_everywhere(*damaged, failure, [](SimFs& fs) { (void)apply(fs); }, check), 60u);
  }
}

TEST_F(Transaction, UndoFailsAtAnyOperation_CanBeRepeated) {
  for (const Failure failure : kFailures) {
    const auto work = [](SimFs& fs) { (void)undo_latest(fs); };
    const auto check = [&](SimFs& fs) { expect_whole_and_undoable(fs); };
    EXPECT_GT(fail_everywhere(*repaired, failure, work, check), 40u);
  }
}

TEST_F(Transaction, RepairIsKilledAndThePowerIsCutDuringItsUndo_CanStillBeUndone) {
  std::uint64_t half_applied = 0;
  const auto cut_the_undo = [&](SimFs& killed) {
    if (node_may_start(killed)) return;
    ++half_applied;
    fail_everywhere(
        killed, Failure::torn_power_cut, [](SimFs& fs) { (void)undo_latest(fs); },
        [&](SimFs& fs) { expect_whole_and_undoable(fs); });
  };
  fail_everywhere(*damaged, Failure::kill, [](SimFs& fs) { (void)apply(fs); }, cut_the_undo);
  EXPECT_GT(half_applied, 15u);
}

TEST_F(Transaction, AnythingWrittenSince_RefusesTheUndo) {
  for (const char* path : {"/data/node.json", "/data/ingress/checkpoint", "/data/ingress/2.wal",
                           "/data/metastore/raft.1.db", "/disk2/topics/t/p00000/hwm"}) {
    const auto fs = repaired->clone();
    put(*fs, path, "CHECKPOINT");
    const std::uint64_t digest = fs->digest();
    const auto undone = undo_latest(*fs);
    ASSERT_FALSE(undone) << path;
    EXPECT_EQ(undone.error().code(), Errc::conflict) << path;
    EXPECT_EQ(fs->digest(), digest) << path;
  }
}

TEST_F(Transaction, TwoRepairs_AreUndoneNewestFirstWhateverTheClockSays) {
  const Plan second{{{"problem", "action", {}, {{{0, "ingress/checkpoint"}, std::nullopt}}}}, {}};
  ASSERT_TRUE(apply_plan(*repaired, kDisks, second, kOldTime));
  ASSERT_TRUE(undo_latest(*repaired));
  EXPECT_EQ(differences(live_files(*repaired), after), "");
  ASSERT_TRUE(undo_latest(*repaired));
  EXPECT_EQ(differences(live_files(*repaired), before), "");
}

TEST_F(Transaction, UnknownContentAfterAnInterruption_IsKept) {
  put(*repaired, "/data/REPAIRING", "");
  put(*repaired, "/data/node.json", "edited by hand");
  ASSERT_TRUE(undo_latest(*repaired));
  EXPECT_EQ(differences(live_files(*repaired), before), "");
  EXPECT_EQ(repaired->seen_bytes("/data/.undo/0001-20261226T130000Z.found/disk0/node.json"),
            to_bytes("edited by hand"));
}

TEST_F(Transaction, UndoWithoutOneOfTheDisks_NamesIt) {
  const auto undone = undo_latest(*repaired, {"/data"});
  ASSERT_FALSE(undone);
  EXPECT_EQ(undone.error().code(), Errc::invalid_argument);
  EXPECT_NE(undone.error().text().find("/disk2"), std::string::npos);
}

TEST_F(Transaction, DamagedSavedFileOrJournal_RefusesTheUndo) {
  for (const std::string name : {"disk0/node.json", "journal"}) {
    const std::string path = "/data/.undo/0001-20261226T130000Z/" + name;
    for (std::uint64_t at = 0; at < repaired->seen_size(path); ++at) {
      const auto fs = repaired->clone();
      ASSERT_TRUE(fs->corrupt(path, at, std::byte{4}));
      ASSERT_EQ(undo_latest(*fs).error().code(), Errc::data_loss) << path << " at " << at;
      ASSERT_EQ(differences(live_files(*fs), after), "");
    }
  }
}

TEST(RepairJournal, PathThatLeavesItsDisk_IsRejected) {
  Journal journal{1, {"/data"}, {{{0, "a/b"}, FileDigest{1, 2}, std::nullopt, kNow}}};
  EXPECT_EQ(decode_journal(encode_journal(journal)).value(), journal);
  for (const FileRef& file : {FileRef{0, ""}, FileRef{0, "/etc"}, FileRef{0, "../x"},
                              FileRef{0, "a/../../x"}, FileRef{0, "a/.."}, FileRef{1, "a"}}) {
    journal.entries[0].file = file;
    EXPECT_EQ(decode_journal(encode_journal(journal)).error().code(), Errc::data_loss) << file.path;
  }
}

TEST(RepairJournal, Encoding_IsStable) {
  const Journal journal{7, {"/d"}, {{{0, "a/b"}, FileDigest{1, 2}, std::nullopt, UnixMillis(3)}}};
  const Bytes bytes = encode_journal(journal);
  EXPECT_EQ(to_hex(ByteView(bytes).first(bytes.size() - 8)),
            "4e52524a010000000700000000000000"
            "01022f64"
            "010003612f62"
            "0101000000000000000200000000000000"
            "00"
            "0300000000000000");
}

}  // namespace
}  // namespace narad::repair
