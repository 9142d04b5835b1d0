// The objects of a tiered partition, in a directory store on a simulated disk.
#include "internal/offline/fsck/store_check.h"

#include <gmock/gmock.h>

#include "internal/offline/fsck/job.h"
#include "internal/offline/fsck/tiered_for_test.h"
#include "internal/storage/tiering/format/settled.h"
#include "pkg/objstore/directory_store.h"
#include "pkg/sim/solo.h"

namespace narad::fsck {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class StoredObjects : public testing::TieredNode {
 protected:
  void SetUp() override {
    testing::must(make_directories(disk(), directory));
    testing::put(disk(), marker, "");
    for (std::size_t n = 0; n < segments.size(); ++n) testing::put(disk(), object(n), objects[n]);
    remove_below(Offset(50));
  }

  sim::SimFs& disk() { return solo.machine.disk(); }
  std::string object(std::size_t n) const {
    return directory + "/" + tiering::name_of(segments[n]);
  }
  void give_up(std::size_t n) {
    testing::put(disk(), directory + "/" + tiering::name_of({segments[n].base, segments[n].end}),
                 "");
  }
  void remove_list() { testing::must(fs->remove(testing::kPartition + "/remote.list")); }
  // Gives the object of the second segment the name that `change` leads to, and records it.
  void rename_last(const std::function<void(tiering::RemoteSegment&)>& change) {
    testing::must(disk().remove(object(1)));
    change(segments[1]);
    testing::put(disk(), object(1), objects[1]);
    record(2);
  }

  Report check_objects(const std::vector<Target>& targets) {
    Job job(targets, {});
    for (std::size_t n = 0; n < job.disks(); ++n) job.run(n);
    (void)job.finish();
    const auto store = objstore::make_directory_store(solo.env(), "/store");
    return solo.run([&](Env& env) { return check_store(env, *store, job.remote_plan(), options); });
  }
  Report check_objects() { return check_objects({{fs.get(), testing::kData}}); }
  // Returns each finding as its kind, its code and its offsets.
  std::vector<std::string> findings() {
    const Report report = check_objects();
    std::vector<std::string> found;
    for (const Finding& f : report.findings()) {
      found.push_back(cat(to_string(f.kind), " ", to_string(f.code),
                          f.offsets ? cat(" ", f.offsets->from, "-", f.offsets->to) : ""));
    }
    return found;
  }

  sim::Solo solo;
  StoreCheckOptions options{.now = UnixMillis(kCommittedAt), .read_bytes_max = 300};
  const std::string marker = "/store/" + tiering::marker_key(kStoreId);
  const std::string directory =
      cat("/store/", tiering::topic_prefix(kStoreId, testing::kIncarnation), "0/0");
};

TEST_F(StoredObjects, IntactObjects_AreReadOnceAndAreClean) {
  const Report report = check_objects();
  EXPECT_THAT(report.findings(), IsEmpty()) << report.text();
  EXPECT_EQ(report.counters.objects, 2u);
  EXPECT_EQ(report.counters.bytes_read, remote.bytes);
}

TEST_F(StoredObjects, AnyFlippedByte_IsAProblemThatCoversIt) {
  for (std::uint64_t at = 0; at < objects[1].size(); at += 13) {
    ASSERT_TRUE(disk().corrupt(object(1), at, std::byte{4}));
    const Report report = check_objects();
    ASSERT_THAT(testing::codes(report, Kind::problem), ElementsAre("object_damaged")) << at;
    const Finding& finding = report.findings().at(0);
    EXPECT_EQ(finding.where, object(1));
    EXPECT_TRUE(finding.bytes->from <= at && at < finding.bytes->to) << at;
    ASSERT_TRUE(disk().corrupt(object(1), at, std::byte{4}));
  }
}

TEST_F(StoredObjects, Quick_ChecksOnlySizesAndIndexes) {
  options.payloads = false;
  ASSERT_TRUE(disk().corrupt(object(0), 200, std::byte{1}));
  testing::put(disk(), object(1), objects[1].substr(1));
  EXPECT_THAT(findings(), ElementsAre("problem object_damaged 25-50"));
  EXPECT_EQ(check_objects().counters.bytes_read, segments[0].index_bytes);
}

TEST_F(StoredObjects, NameWithAnotherDigest_IsAProblem) {
  rename_last([](tiering::RemoteSegment& segment) { segment.sha256[0] ^= 1; });
  EXPECT_THAT(findings(), ElementsAre("problem object_damaged 25-50"));
  EXPECT_THAT(check_objects().text(), HasSubstr("SHA-256"));
}

TEST_F(StoredObjects, SegmentWasCorruptBeforeItsUpload_NamesTheLostRecords) {
  std::string bytes = objects[1].substr(0, segments[1].segment_bytes);
  bytes.back() ^= 1;
  testing::put(*fs, segment_path(25), bytes);
  testing::must(disk().remove(object(1)));
  segments.pop_back();
  objects.pop_back();
  upload(Offset(25), Offset(50));
  testing::put(disk(), object(1), objects[1]);
  record(2);
  EXPECT_THAT(findings(), ElementsAre("problem segment_corrupt 45-50"));
}

TEST_F(StoredObjects, MissingObject_IsAProblemUntilItIsGivenUp) {
  testing::must(disk().remove(object(1)));
  EXPECT_THAT(findings(), ElementsAre("problem object_missing 25-50"));
  EXPECT_EQ(check_objects().findings().at(0).where, object(1));
  give_up(1);
  EXPECT_THAT(findings(), ElementsAre("note offsets_given_up 25-50"));
}

TEST_F(StoredObjects, MissingObject_IsANoteIfItWasFreed) {
  for (const std::size_t n : {0U, 1U}) testing::must(disk().remove(object(n)));
  testing::put(disk(), directory + "/" + tiering::settled_name({Offset(25)}), "");
  EXPECT_THAT(findings(), ::testing::UnorderedElementsAre("note object_missing 0-25",
                                                          "problem object_missing 25-50"));
}

TEST_F(StoredObjects, MissingObjectThatNoListNames_DoesNotHideTheOlderOnes) {
  remove_list();
  testing::must(disk().remove(object(1)));
  testing::put(disk(), object(0), "");
  EXPECT_THAT(findings(),
              ElementsAre("problem object_missing 25-50", "problem object_damaged 0-25"));
  EXPECT_THAT(check_objects().text(), HasSubstr(tiering::name_of({Offset(25), Offset(50)})));
  give_up(0);
  give_up(1);
  EXPECT_THAT(findings(), ElementsAre("note offsets_given_up 0-25", "note offsets_given_up 25-50"));
}

TEST_F(StoredObjects, MissingObjectWouldHaveExpired_IsANote) {
  testing::must(disk().remove(object(0)));
  options.now = UnixMillis(kCommittedAt + kRetentionMs + 1);
  EXPECT_THAT(findings(), ElementsAre("note object_missing 0-25"));
  remove_list();
  EXPECT_THAT(findings(), ElementsAre("note object_missing 0-25"));
  options.now = UnixMillis(kCommittedAt + kRetentionMs);
  EXPECT_THAT(findings(), ElementsAre("problem object_missing 0-25"));
}

TEST_F(StoredObjects, ObjectsOutsideTheChain_AreNotes) {
  tiering::RemoteSegment other = segments[1];
  other.written = UnixMillis(1);
  testing::put(disk(), directory + "/" + tiering::name_of(other), "an unrecorded upload");
  testing::put(disk(), object(0) + ".tmp-0123456789abcdef", "");
  EXPECT_THAT(findings(), ElementsAre("note object_unused", "note object_unused"));
}

TEST_F(StoredObjects, MetastoreLacksAnUpload_TheGapIsALossOnlyWithoutItsObject) {
  record(1);
  EXPECT_THAT(findings(), IsEmpty());
  EXPECT_EQ(check_objects().counters.objects, 2u);
  testing::must(disk().remove(object(1)));
  EXPECT_THAT(findings(), ElementsAre("problem object_missing 25-50"));
}

TEST_F(StoredObjects, DirectoryOfThePartitionIsLost_ItsObjectsAreStillChecked) {
  testing::must(remove_tree(*fs, testing::kPartition));
  EXPECT_EQ(check_objects().counters.objects, 2u);
}

TEST_F(StoredObjects, WrongOrUnreachableStore_IsNeverClean) {
  testing::must(disk().remove(marker));
  EXPECT_THAT(findings(), ElementsAre("unchecked store_marker_missing"));
  testing::must(remove_tree(disk(), "/store"));
  EXPECT_THAT(findings(), ElementsAre("unchecked store_unreachable"));
  testing::write_metastore(*fs, "n1", testing::sound_history());
  EXPECT_THAT(findings(), ElementsAre("unchecked store_unreachable"));
}

TEST_F(StoredObjects, PartitionWithoutItsMetastore_IsUnchecked) {
  EXPECT_THAT(testing::codes(check_objects({{fs.get(), testing::kPartition}}), Kind::unchecked),
              ElementsAre("nothing_checked"));
}

}  // namespace
}  // namespace narad::fsck
