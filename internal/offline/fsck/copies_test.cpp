// Staged, stale and quarantined copies, several nodes and disks, and checks that stop and resume.
#include <gmock/gmock.h>

#include "internal/offline/fsck/job.h"
#include "internal/offline/fsck/store_testing.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "internal/storage/datadir/quarantine_salvage.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/checksum.h"
#include "pkg/json/document.h"
#include "pkg/seglog/digest.h"
#include "pkg/sim/rng.h"

namespace narad::fsck {
namespace {

using testing::codes;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using testing::History;
using ::testing::IsEmpty;
using testing::kDisk1;
using testing::kIncarnation;
using testing::kPartition;
using testing::must;
using ::testing::Not;
using testing::put;
using testing::sound_store;

const std::string kQuarantined = kPartition + ".quarantine";
const std::string kStaging = "/data/.moves/orders-0";
const std::string kDisk2 = "00000000000000d2";
constexpr CheckOptions kFull{.payloads = true};

Report check_copies(const std::vector<Target>& targets) {
  Report report;
  check_targets(targets, report, kFull);
  return report;
}

void copy_files(sim::SimFs& from_fs, const std::string& from, sim::SimFs& to_fs,
                const std::string& to) {
  must(make_directories(to_fs, to));
  const std::vector<std::string> names = from_fs.list(from).value();
  for (const std::string& name : names) {
    must(replace_file(to_fs, join_path(to, name), *from_fs.seen_bytes(join_path(from, name))));
  }
}

void append(FileSystem& fs, std::size_t count, std::string_view payload) {
  auto log = testing::open_log(fs);
  testing::append_records(*log, count, payload);
  must(log->close());
}

std::string segment_in(const std::string& directory, std::uint64_t base) {
  return join_path(directory, seglog::segment_name(Offset(base)));
}

// Writes the marker of a move that has just installed the 60 records of kPartition.
void write_marker(sim::SimFs& fs, RaftIndex move_id, std::uint64_t digest_error = 0) {
  MoveMarker marker;
  marker.move_id = move_id;
  marker.source = "n1";
  marker.self = "n2";
  marker.incarnation = kIncarnation;
  marker.force_promoted = true;
  marker.promoted_hwm = marker.receipt.end = Offset(60);
  Bytes digests;
  for (const std::uint64_t base : {0, 25, 50}) {
    const Bytes bytes = fs.seen_bytes(segment_in(kPartition, base)).value();
    seglog::BlockDigester digester(testing::kLog);
    digester.update(bytes);
    ByteWriter(digests).u64(digester.digests().at(0));
    marker.receipt.bytes += bytes.size();
  }
  marker.receipt.digest = xxh3(digests, 0) + digest_error;
  put(fs, join_path(kPartition, kMoveMarkerFileName), encode_marker_file(marker));
}

// A staging directory with the first segment, synced, and a part of the second.
void write_staging(sim::SimFs& fs, const std::string& directory) {
  must(make_directories(fs, directory));
  const Bytes first = *fs.seen_bytes(segment_in(kPartition, 0));
  const Bytes second = *fs.seen_bytes(segment_in(kPartition, 25));
  must(replace_file(fs, segment_in(directory, 0), first));
  must(replace_file(fs, segment_in(directory, 25), ByteView(second).first(second.size() - 10)));
  transfer::StagingRecord record;
  record.partition = {"orders", PartitionId(0)};
  record.incarnation = kIncarnation;
  record.move_id = RaftIndex(9);
  record.source = "n7";
  record.highest_hwm = Offset(4001);
  record.synced = {{Offset(0), first.size()}};
  Listing& listing = record.newest.emplace().listing;
  listing.move_id = record.move_id;
  listing.incarnation = kIncarnation;
  listing.log = testing::kLog;
  listing.hwm = Offset(4001);
  listing.segments = {{Offset(0), first.size(), true, {}}, {Offset(25), 1u << 20, false, {}}};
  put(fs, join_path(directory, transfer::kStagingRecordName),
      transfer::encode_staging_record(record));
}

// Node n1 owns orders/0, and a move to n2 has installed its copy there.
struct Move {
  Move() {
    history.push_back(testing::member("n2", kDisk2));
    history.push_back(metastore::SetTarget{"orders", kIncarnation, PartitionId(0), "n1",
                                           RaftIndex(0), "n2", kDisk2, "operator"});
    id = RaftIndex(history.size());
    write_marker(*n2, id);
    testing::write_identity(*n2, "n2", {kDisk2});
    testing::write_metastore(*n1, "n1", history);
    testing::write_metastore(*n2, "n2", history);
  }
  // Only n2 learns of the flip.
  void flip() {
    history.push_back(metastore::ArmFreeze{"orders", kIncarnation, PartitionId(0), "n1", id});
    history.push_back(metastore::CompleteMove{"orders", kIncarnation, PartitionId(0), "n1", id, 1});
    testing::write_metastore(*n2, "n2", history);
  }
  Report check_both() { return check_copies({{n1.get(), "/data"}, {n2.get(), "/data"}}); }

  std::unique_ptr<sim::SimFs> n1 = sound_store();
  std::unique_ptr<sim::SimFs> n2 = sound_store();
  History history = testing::sound_history();
  RaftIndex id{0};
};

// n1's copy has 5 records that n2 lacks, and n2 has written 3 others at the same offsets.
struct Quarantine : Move {
  explicit Quarantine(std::string_view why) {
    flip();
    testing::write_metastore(*n1, "n1", history);
    append(*n1, 5, "stranded");
    append(*n2, 3, "later");
    must(n1->rename(kPartition, kQuarantined));
    datadir::note_quarantine(*n1, kQuarantined, why);
  }
};
constexpr std::string_view kWhy =
    "it extends to offset 65, but the owner confirms only up to 60; records stranded above that: 5";

// ---- quarantined copies ---------------------------------------------------------------------

TEST(Copies, QuarantinedPartitionWithItsOwner_ShowsTheStrandedRecords) {
  Quarantine q("a reason without figures");
  const Report report = q.check_both();
  EXPECT_THAT(codes(report, Kind::problem), ElementsAre("copy_stranded")) << report.text();
  EXPECT_EQ(report.result(), kProblems);
  EXPECT_FALSE(report.damaged());
  ASSERT_EQ(report.copies.size(), 1u);
  const Copy& copy = report.copies[0];
  EXPECT_EQ(copy.kind, CopyKind::quarantined_partition);
  EXPECT_EQ(copy.why, "a reason without figures");
  EXPECT_EQ(copy.records, 65u);
  EXPECT_EQ(copy.consumer_position, Offset(11));
  EXPECT_EQ(copy.acked_ahead, 12u);
  ASSERT_TRUE(copy.stranded);
  EXPECT_EQ(copy.stranded->records, 5u);
  EXPECT_THAT(copy.stranded->offsets, ElementsAre(Span{60, 65}));
  EXPECT_THAT(report.text(), HasSubstr("narad cluster quarantine salvage n1 " + kQuarantined));
}

TEST(Copies, RenamedCopyWithoutItsOwner_UsesTheNoteOrSaysHowToFindOut) {
  for (const bool figures : {true, false}) {
    Quarantine q(figures ? kWhy : "no figures\x1b[2J");
    copy_files(*q.n1, kQuarantined, *q.n1, "/else where/it's");
    const Report report = check_copies({{q.n1.get(), "/else where/it's/"}});
    EXPECT_THAT(codes(report, Kind::problem),
                ElementsAre(figures ? "copy_stranded" : "copy_unproven"));
    EXPECT_THAT(report.text(),
                HasSubstr(figures ? "5 records, offsets 60 to 64" : "give the owner's copy"));
    EXPECT_THAT(report.text(), HasSubstr("narad fsck salvage '/else where/it'\\''s'"));
    EXPECT_THAT(report.text(), Not(HasSubstr("\x1b")));
    const auto parsed = json::Document::parse(report.json(), 8);
    ASSERT_TRUE(parsed) << report.json();
    const json::Value copy = parsed.value().root().find("copies")->element(0);
    EXPECT_EQ(copy.find("path")->as_string(), "/else where/it's");
    EXPECT_EQ(copy.find("kind")->as_string(), "quarantined_partition");
    EXPECT_EQ(copy.find("first_offset")->as_int64(), 0);
    EXPECT_EQ(copy.find("end_offset")->as_int64(), 65);
    EXPECT_EQ(copy.find("records")->as_int64(), 65);
  }
}

TEST(Copies, OwnerHasEveryRecord_IsANoteUntilTheOwnersCopyIsDamaged) {
  auto fs = sound_store();
  copy_files(*fs, kPartition, *fs, kQuarantined);
  Report report = check_copies({{fs.get(), "/data"}});
  EXPECT_THAT(codes(report, Kind::note), ElementsAre("copy_redundant"));
  EXPECT_EQ(report.result(), kClean) << report.text();
  EXPECT_THAT(report.text(), EndsWith("no problems; 1 copy that no node serves\n"));
  ASSERT_TRUE(fs->corrupt(segment_in(kPartition, 25), 200, std::byte{1}));
  report = check_copies({{fs.get(), "/data"}});
  EXPECT_THAT(codes(report, Kind::problem), ElementsAre("segment_corrupt", "copy_stranded"));
  EXPECT_THAT(report.copies.at(0).stranded->offsets, ElementsAre(Span{25, 30}));
}

TEST(Copies, RecordsThatRetentionRemovedAtTheOwner_AreNotStranded) {
  Quarantine q(kWhy);
  must(q.n2->remove(segment_in(kPartition, 0)));
  // Retention would have removed the segment's digests too, so the owner has lost these records.
  const Report lost = check_copies({{q.n1.get(), kQuarantined}, {q.n2.get(), kPartition}});
  EXPECT_EQ(lost.copies.at(0).stranded->records, 30u) << lost.text();
  must(q.n2->remove(join_path(kPartition, "00000000000000000000.sum")));
  const Report report = check_copies({{q.n1.get(), kQuarantined}, {q.n2.get(), kPartition}});
  EXPECT_EQ(report.copies.at(0).stranded->records, 5u) << report.text();
  EXPECT_THAT(report.copies.at(1).marker->receipt_why, HasSubstr("retention"));
  EXPECT_FALSE(report.damaged());
}

TEST(Copies, OnlyACompletedSalvage_SettlesACopy) {
  for (const bool completed : {false, true}) {
    Quarantine q(kWhy);
    datadir::SalvageRecord record;
    record.completed_at = UnixMillis(completed ? 1'700'000'000'000 : 0);
    record.parts.emplace_back().done = completed;
    record.parts[0].report.stranded = 5;
    must(datadir::write_salvage_record(*q.n1, kQuarantined, record));
    const Report report = check_copies({{q.n1.get(), "/data"}});
    EXPECT_EQ(report.result(), completed ? kClean : kProblems) << report.text();
    EXPECT_THAT(report.text(),
                HasSubstr(completed ? "returned 5 records to the topic" : "interrupted"));
  }
}

TEST(Copies, SalvageFromBeforeTheLatestResetOrPromotion_SettlesNoCopy) {
  for (const bool is_current : {true, false}) {
    Quarantine q(kWhy);
    datadir::SalvageRecord record;
    record.completed_at = UnixMillis(1'700'000'000'000);
    record.parts.emplace_back().done = true;
    record.parts[0].reset_id = RaftIndex(is_current ? 0 : 1);
    must(datadir::write_salvage_record(*q.n1, kQuarantined, record));
    const Report report = q.check_both();
    EXPECT_EQ(report.result(), is_current ? kClean : kProblems) << report.text();
  }
}

TEST(Copies, QuarantinedTopic_IsRecognisedInPlaceAndRenamed) {
  auto fs = sound_store();
  const std::string topic = "/data/.quarantine/old@0000000000000abc";
  copy_files(*fs, kPartition, *fs, topic + "/p00000");
  put(*fs, topic + "/topic.incarnation", "0000000000000abc\n");
  datadir::note_quarantine(*fs, topic, "unknown topic");
  const Report in_place = check_copies({{fs.get(), "/data"}});
  EXPECT_EQ(in_place.copies.at(0).kind, CopyKind::quarantined_topic);
  EXPECT_EQ(in_place.copies.at(0).topic, "old");
  must(fs->rename(topic, "/x"));
  for (const char* path : {"/x", "/x/p00000"}) {
    const Report report = check_copies({{fs.get(), path}});
    EXPECT_THAT(codes(report, Kind::problem), ElementsAre("copy_unproven")) << report.text();
    EXPECT_EQ(report.copies.at(0).kind, CopyKind::quarantined_topic);
    EXPECT_EQ(report.copies.at(0).why, "unknown topic");
  }
}

TEST(Copies, OnlyCutBytesAreLeft_TheirRecordsCountAndTheLogIsNotMissing) {
  auto fs = sound_store();
  must(make_directories(*fs, kQuarantined));
  must(replace_file(*fs, kQuarantined + "/hwm", *fs->seen_bytes(kPartition + "/hwm")));
  const std::string cut =
      join_path(kQuarantined, seglog::log_file_name(Offset(50), seglog::kCutSuffix));
  must(replace_file(*fs, cut, *fs->seen_bytes(segment_in(kPartition, 50))));
  EXPECT_THAT(codes(check_copies({{fs.get(), kQuarantined}}), Kind::problem),
              ElementsAre("copy_unproven"));
  put(*fs, cut, "no frame");
  EXPECT_THAT(codes(check_copies({{fs.get(), kQuarantined}}), Kind::note), Contains("copy_empty"));
}

TEST(Copies, NodeIsRunning_OnlyAQuarantinedCopyIsChecked) {
  auto fs = sound_store();
  copy_files(*fs, kPartition, *fs, kQuarantined);
  auto lock = fs->open("/data/LOCK", OpenMode::read_write).value();
  ASSERT_TRUE(lock->try_lock().value());
  EXPECT_THAT(codes(check_copies({{fs.get(), kQuarantined}}), Kind::unchecked), IsEmpty());
  for (const char* path : {"/data/topics", "/data/topics/orders", "/data/metastore"}) {
    EXPECT_THAT(codes(check_copies({{fs.get(), path}}), Kind::unchecked), ElementsAre("in_use"))
        << path;
  }
}

// ---- staged copies, markers and cursors -----------------------------------------------------

TEST(Staged, UnfinishedCopy_IsANoteInADataDirectoryAndNeverClean) {
  auto fs = sound_store();
  write_staging(*fs, kStaging);
  const Report report = check_copies({{fs.get(), "/data"}});
  EXPECT_EQ(report.result(), kClean) << report.text();
  EXPECT_THAT(report.text(), HasSubstr("45 of 4,001 records"));
  EXPECT_THAT(report.text(), Not(HasSubstr("clean")));
  must(fs->rename(kStaging, "/renamed"));
  for (const CopyKind kind : {CopyKind::staging, CopyKind::quarantined_staging}) {
    if (is_quarantined(kind)) datadir::note_quarantine(*fs, "/renamed", "its move ended");
    const Report alone = check_copies({{fs.get(), "/renamed"}});
    EXPECT_THAT(codes(alone, Kind::problem), ElementsAre("copy_unfinished")) << alone.text();
    EXPECT_EQ(alone.copies.at(0).kind, kind);
    EXPECT_EQ(alone.copies.at(0).end_offset, Offset(45));
  }
}

TEST(Staged, Damage_IsAProblemOnlyInSyncedBytes) {
  for (const std::uint64_t base : {0, 25}) {
    auto fs = sound_store();
    write_staging(*fs, kStaging);
    ASSERT_TRUE(fs->corrupt(segment_in(kStaging, base), 200, std::byte{1}));
    const Report report = check_copies({{fs.get(), "/data"}});
    EXPECT_EQ(report.damaged(), base == 0) << report.text();
    EXPECT_EQ(report.copies.at(0).records, 40u);
    for (const Finding& finding : report.findings()) EXPECT_TRUE(finding.in_copy);
  }
}

TEST(Staged, WorkDirectoryOnTheTopicsOwnVolume_IsFound) {
  auto fs = sound_store();
  must(make_directories(*fs, "/data/topics/big"));
  fs->make_mount_point("/data/topics/big");
  write_staging(*fs, "/data/topics/big/@moves/big-0");
  const Report report = check_copies({{fs.get(), "/data"}});
  EXPECT_EQ(report.result(), kClean) << report.text();
  EXPECT_EQ(report.copies.at(0).path, "/data/topics/big/@moves/big-0");
}

TEST(Marker, Receipt_IsHeldAgainstTheBytes) {
  auto fs = sound_store();
  write_marker(*fs, RaftIndex(9));
  append(*fs, 1, "written after the move");
  EXPECT_EQ(check_copies({{fs.get(), kPartition}}).copies.at(0).marker->receipt,
            ReceiptState::matches);

  fs = sound_store();
  write_marker(*fs, RaftIndex(9), 1);
  EXPECT_THAT(codes(check_copies({{fs.get(), kPartition}}), Kind::problem),
              ElementsAre("receipt_mismatch"));
  ASSERT_TRUE(fs->corrupt(join_path(kPartition, kMoveMarkerFileName), 20, std::byte{1}));
  EXPECT_THAT(codes(check_copies({{fs.get(), kPartition}}), Kind::problem),
              ElementsAre("marker_damaged"));
}

TEST(Cursor, DamagedOrAheadOfTheLog_IsAProblem) {
  auto fs = sound_store();
  const std::string path = join_path(kPartition, fanout::cursor_file_name("child"));
  const auto with = [&](std::uint64_t next, Incarnation parent) {
    must(
        replace_file(*fs, path, fanout::encode_cursor_file({1, 1, Offset(next), "child"}, parent)));
    return codes(check_copies({{fs.get(), "/data"}}), Kind::problem);
  };
  EXPECT_THAT(with(60, kIncarnation), IsEmpty());
  EXPECT_THAT(with(61, kIncarnation), ElementsAre("cursor_ahead_of_log"));
  EXPECT_THAT(with(60, Incarnation(1)), ElementsAre("cursor_damaged"));
}

TEST(Copies, RandomFilesReplacedByGarbage_NeverCrashTheCheck) {
  Quarantine q(kWhy);
  copy_files(*q.n2, kPartition, *q.n1, kPartition);
  write_staging(*q.n1, kStaging);
  const std::vector<std::string> paths = q.n1->all_paths();
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    sim::Rng random(seed);
    auto fs = q.n1->clone();
    for (int n = 0; n < 4; ++n) {
      const std::string& path = paths[random.below(paths.size())];
      auto bytes = fs->seen_bytes(path);
      if (!bytes || bytes->empty()) continue;
      bytes->resize(random.below(2 * bytes->size()), std::byte{0xa5});
      must(replace_file(*fs, path, *bytes));
    }
    const Report report = check_copies({{fs.get(), "/data"}});
    ASSERT_NE(report.result(), kClean) << "seed " << seed << "\n" << report.text();
    ASSERT_TRUE(json::Document::parse(report.json(), 8)) << "seed " << seed;
  }
}

// ---- metastores against directories ---------------------------------------------------------

TEST(Ownership, EachStageOfAMove_GivesNotesOnly) {
  Move move;
  Report report = move.check_both();
  EXPECT_EQ(report.result(), kClean) << report.text();
  EXPECT_THAT(codes(report, Kind::note), ElementsAre("move_half_installed"));
  move.flip();
  report = move.check_both();
  EXPECT_EQ(report.result(), kClean) << report.text();
  EXPECT_THAT(codes(report, Kind::note), ElementsAre("two_owners", "stale_copy"));
  EXPECT_EQ(report.copies.at(0).node, "n1");
}

TEST(Ownership, StaleCopyAheadOfItsOwner_IsAProblem) {
  Move move;
  move.flip();
  append(*move.n1, 2, "committed after the last listing");
  const Report report = move.check_both();
  EXPECT_THAT(codes(report, Kind::problem), ElementsAre("stale_copy_ahead")) << report.text();
  EXPECT_THAT(report.copies.at(0).stranded->offsets, ElementsAre(Span{60, 62}));
}

TEST(Ownership, SweptCopyAndAFlipThatIsOnlyInTheLog_IsNotMissing) {
  Move move;
  const std::size_t before_flip = move.history.size();
  move.flip();
  testing::write_metastore(*move.n1, "n1", move.history, before_flip);
  must(remove_tree(*move.n1, kPartition));
  const Report report = check_copies({{move.n1.get(), "/data"}});
  EXPECT_THAT(report.findings(), IsEmpty()) << report.text();
}

TEST(Ownership, OwnerLacksAUsedPartition_IsAProblemAlsoIfTheStateDatabaseLags) {
  auto fs = sound_store();
  must(remove_tree(*fs, kPartition));
  History history = testing::sound_history();
  testing::write_metastore(*fs, "n1", history, history.size(), 1);
  const Report report = check_copies({{fs.get(), "/data"}});
  EXPECT_THAT(codes(report, Kind::problem), ElementsAre("partition_missing"));
  EXPECT_THAT(report.text(), HasSubstr("narad cluster reset-partition orders 0"));
  history.pop_back();
  testing::write_metastore(*fs, "n1", history);
  EXPECT_EQ(check_copies({{fs.get(), "/data"}}).result(), kClean) << "it was never used";
}

TEST(Ownership, CopyThatNoMoveExplainsOrAClonedNode_IsTwoOwners) {
  Move move;
  move.history.pop_back();
  must(move.n2->remove(join_path(kPartition, kMoveMarkerFileName)));
  testing::write_metastore(*move.n1, "n1", move.history);
  testing::write_metastore(*move.n2, "n2", move.history);
  EXPECT_THAT(codes(move.check_both(), Kind::problem), ElementsAre("two_owners"));
  move.n2 = move.n1->clone();
  EXPECT_THAT(codes(move.check_both(), Kind::problem), ElementsAre("two_owners"));
}

TEST(Ownership, DivergedMetastores_AreTwoOwners) {
  Move move;
  History other = move.history;
  other.insert(other.end(), 2, testing::member("n1", kDisk1));
  move.flip();
  move.history.push_back(testing::member("n2", kDisk2));
  testing::write_metastore(*move.n1, "n1", other);
  testing::write_metastore(*move.n2, "n2", move.history);
  const Report report = move.check_both();
  EXPECT_THAT(codes(report, Kind::problem), ElementsAre("two_owners"));
  EXPECT_THAT(report.text(), HasSubstr("have diverged"));
}

TEST(Ownership, AssignmentNamesARemovedNode_IsAProblem) {
  Move move;
  metastore::State state = testing::state_after(move.history, move.history.size());
  state.members.erase("n2");
  state.tombstones.put(
      std::make_shared<const metastore::Tombstone>(metastore::Tombstone{"n2", state.applied}));
  testing::write_metastore(*move.n1, "n1", move.history, state, move.history.size());
  const Report report = check_copies({{move.n1.get(), "/data"}});
  EXPECT_THAT(codes(report, Kind::problem), ElementsAre("removed_node"));
  EXPECT_THAT(report.text(), HasSubstr("names node n2 as the move target of orders/0"));
}

TEST(Ownership, MetastoreOlderThanTheTopicEmptyOrForeign_IsAProblem) {
  auto fs = sound_store();
  History history = testing::sound_history();
  testing::write_metastore(*fs, "n9", history);
  EXPECT_THAT(codes(check_copies({{fs.get(), "/data"}}), Kind::problem),
              ElementsAre("metastore_foreign"));
  history.resize(2);
  testing::write_metastore(*fs, "n1", history);
  EXPECT_THAT(codes(check_copies({{fs.get(), "/data"}}), Kind::problem),
              ElementsAre("topic_unknown"));
  must(remove_tree(*fs, "/data/metastore"));
  EXPECT_THAT(codes(check_copies({{fs.get(), "/data"}}), Kind::problem),
              ElementsAre("metastore_empty"));
}

// ---- further disks --------------------------------------------------------------------------

// The node's only partition is on a further disk at `path`.
std::unique_ptr<sim::SimFs> store_with_disk(const std::string& path) {
  auto fs = sound_store();
  testing::write_identity(*fs, "n1", {kDisk1, kDisk2});
  testing::write_metastore(*fs, "n1", testing::sound_history(kDisk2));
  must(make_directories(*fs, path));
  fs->make_mount_point(path);
  put(*fs, path + "/disk.id", kDisk2 + "\n");
  copy_files(*fs, kPartition, *fs, path + "/topics/orders/p00000");
  put(*fs, path + "/topics/orders/topic.incarnation", "0000000000000abc\n");
  must(remove_tree(*fs, "/data/topics/orders"));
  return fs;
}

TEST(Disks, FurtherDisk_IsFoundGivenInAnyOrderOrUnchecked) {
  auto near = store_with_disk("/data2");
  const Report found = check_copies({{near.get(), "/data"}});
  EXPECT_EQ(found.result(), kClean) << found.text();
  EXPECT_THAT(codes(found, Kind::note), ElementsAre("disk_found"));

  const std::string disk = "/far/away/disk";
  auto fs = store_with_disk(disk);
  const Report without = check_copies({{fs.get(), "/data"}});
  EXPECT_EQ(without.result(), kUnchecked) << without.text();
  EXPECT_THAT(codes(without, Kind::unchecked), ElementsAre("disk_not_given"));
  EXPECT_THAT(codes(check_copies({{fs.get(), disk}}), Kind::note), ElementsAre("disk_alone"));
  const std::vector<Target> targets{{fs.get(), disk}, {fs.get(), "/data"}, {fs.get(), disk + "/"}};
  const Report both = check_copies(targets);
  EXPECT_THAT(both.findings(), IsEmpty()) << both.text();
  EXPECT_EQ(both.counters.partitions, 1u);
  EXPECT_EQ(Job(targets, kFull).disks(), 2u);
}

TEST(Disks, ReplicaMovingToAnotherDiskOfItsNode_IsACopyInProgress) {
  auto fs = store_with_disk("/data2");
  copy_files(*fs, "/data2/topics/orders/p00000", *fs, kPartition);
  put(*fs, "/data/topics/orders/topic.incarnation", "0000000000000abc\n");
  const auto check_with_goal = [&](const std::string& disk) {
    const History history = testing::sound_history();
    metastore::State state = testing::state_after(history, history.size());
    auto topic = std::make_shared<metastore::TopicRow>(*state.topics.find("orders"));
    Assignment row = topic->assignments[0];
    row.replicas = row.in_sync = {{"n1", kDisk1}};
    row.goal = {{"n1", disk}};
    row.move_id = row.owner_epoch = state.applied;
    topic->assignments = {row};
    state.topics.put(topic);
    testing::write_metastore(*fs, "n1", history, state, history.size());
    return check_copies({{fs.get(), "/data"}, {fs.get(), "/data2"}});
  };
  const Report moving = check_with_goal(kDisk2);
  EXPECT_EQ(moving.result(), kClean) << moving.text();
  EXPECT_THAT(codes(moving, Kind::note), ElementsAre("move_staged"));
  EXPECT_THAT(moving.json(), HasSubstr(R"("kind":"incoming")"));
  EXPECT_THAT(codes(check_with_goal(""), Kind::note), ElementsAre("stale_copy"));
}

// ---- stopping and resuming ------------------------------------------------------------------

// Runs a job that stops as early as it can, and passes its state through the encoding.
Report run_briefly(FileSystem& fs, ResumeState& state) {
  Job job({{&fs, "/data"}}, kFull, state.segments);
  std::uint64_t advanced = 0;
  job.run(0, {[&](std::uint64_t bytes, bool) { advanced += bytes; }, [] { return true; }});
  EXPECT_EQ(advanced == job.bytes(), !job.stopped());
  state.segments = job.intact();
  state = decode_resume_state(encode_resume_state(state)).value();
  return job.finish();
}

TEST(Resume, ShortestRuns_FinishAndOnlyTheLastHasAVerdict) {
  auto fs = sound_store();
  write_marker(*fs, RaftIndex(0));
  ResumeState state;
  for (int run = 0; run < 2; ++run) {
    EXPECT_THAT(codes(run_briefly(*fs, state), Kind::unchecked), ElementsAre("stopped_early"));
  }
  const Report last = run_briefly(*fs, state);
  EXPECT_THAT(last.findings(), IsEmpty()) << last.text();
  EXPECT_THAT(last.text(),
              EndsWith("2 segments were verified by an earlier run and not read again\n"));
  EXPECT_THAT(last.text(), Not(HasSubstr("clean")));
}

TEST(Resume, DamageThatAnEarlierRunFound_IsInTheLastReport) {
  auto fs = sound_store();
  ASSERT_TRUE(fs->corrupt(segment_in(kPartition, 0), 200, std::byte{1}));
  ResumeState state;
  EXPECT_EQ(run_briefly(*fs, state).result(), kProblems | kUnchecked);
  EXPECT_EQ(run_briefly(*fs, state).result(), kProblems);
}

TEST(Resume, SegmentChangedSinceTheEarlierRun_IsReadAgain) {
  auto fs = sound_store();
  ResumeState state;
  run_briefly(*fs, state);
  Bytes bytes = *fs->seen_bytes(segment_in(kPartition, 0));
  bytes[200] ^= std::byte{1};
  must(replace_file(*fs, segment_in(kPartition, 0), bytes));
  EXPECT_TRUE(run_briefly(*fs, state).damaged());
}

TEST(Resume, DamagedState_IsRefused) {
  ResumeState state;
  state.segments[{}].digests = {1, 2};
  Bytes bytes = encode_resume_state(state);
  ASSERT_TRUE(decode_resume_state(bytes));
  for (std::byte& byte : bytes) {
    byte ^= std::byte{1};
    EXPECT_FALSE(decode_resume_state(bytes));
    byte ^= std::byte{1};
  }
}

}  // namespace
}  // namespace narad::fsck
