// The salvage of a copy whose records the owner keeps only in the object store.
#include <gmock/gmock.h>

#include "internal/storage/datadir/quarantine.h"
#include "internal/storage/tiering/format/remote_segment.h"
#include "internal/testing/nodetest/tiered_nodes_for_test.h"

namespace narad::node {
namespace {

using ::testing::HasSubstr;
using wire::CopyAction;

// Node 4 has no replica, and a quarantined copy of the whole log.
class TieredSalvage : public TieredNodes {
 protected:
  void SetUp() override {
    TieredNodes::SetUp();
    ASSERT_NO_FATAL_FAILURE(fill({"n2", "n3"}));
    sim::SimFs& disk = machine(4).disk();
    ASSERT_TRUE(datadir::make_topic_directory(disk, {"", "/data", ""}, "t", topic.incarnation));
    ASSERT_TRUE(make_directories(disk, path));
    for (const std::string& segment : segments_in(machine(2), "/t/")) {
      const std::string name = segment.substr(segment.rfind('/') + 1);
      ASSERT_TRUE(
          replace_file(disk, join_path(path, name), machine(2).disk().seen_bytes(segment).value()));
    }
    ASSERT_NO_FATAL_FAILURE(upload());
  }

  // Repeats a request until it fails or is complete.
  Result<wire::CopyReport> finish(CopyAction action) {
    for (int requests = 0; requests < 100; ++requests) {
      auto report = on(1, admin(1).work_on_quarantined("n4", {action, path, false, false}));
      if (!report || report.value().complete) return report;
    }
    return Error(Errc::internal, "it did not complete");
  }

  const std::string path = "/data/topics/t/p00000.quarantine";
};

TEST_F(TieredSalvage, RecordsInTheStore_CountAsAtTheOwner) {
  const PartReport part = finish(CopyAction::salvage).value().parts.at(0);
  EXPECT_EQ(part.at_owner, sent.size());
  EXPECT_EQ(part.stranded, 0u);
}

TEST_F(TieredSalvage, StoreIsDown_NothingIsSentOrRemoved) {
  bucket.faults.down = true;
  const auto salvaged = finish(CopyAction::salvage);
  ASSERT_FALSE(salvaged);
  EXPECT_EQ(salvaged.error().code(), Errc::unavailable);
  EXPECT_THAT(salvaged.error().text(), HasSubstr("object store"));
  EXPECT_THAT(finish(CopyAction::remove).value().parts.at(0).unconfirmed,
              HasSubstr("object store"));
  EXPECT_TRUE(has_files(4));
  bucket.faults.down = false;
  sim.run_for(2min);
  EXPECT_EQ(finish(CopyAction::salvage).value().parts.at(0).stranded, 0u);
}

TEST_F(TieredSalvage, ObjectIsLostAndGivenUp_ExactlyItsRecordsReturn) {
  const std::string key = bucket.objects.begin()->first.ends_with(".seg")
                              ? bucket.objects.begin()->first
                              : std::next(bucket.objects.begin())->first;
  const std::string prefix = key.substr(0, key.rfind('/') + 1);
  const tiering::RemoteSegment lost = tiering::parse_name(key.substr(prefix.size())).value();
  const std::string statement = prefix + tiering::name_of({lost.base, lost.end});
  bucket.objects.erase(key);
  EXPECT_THAT(finish(CopyAction::salvage).error().text(), HasSubstr(statement));
  bucket.objects[statement] = "";
  sim.run_for(1min);
  EXPECT_EQ(finish(CopyAction::salvage).value().parts.at(0).stranded_offsets,
            (std::vector<OffsetRange>{{lost.base, lost.end}}));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

}  // namespace
}  // namespace narad::node
