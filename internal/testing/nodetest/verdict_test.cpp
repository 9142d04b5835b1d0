// What becomes of a staged copy whose source has removed its records meanwhile.
#include <gmock/gmock.h>

#include "internal/core/model/operations/presumed_note.h"
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class StagedVerdicts : public QueueTest {
 protected:
  // Node 3 copies some of the jobs of node 2, and is killed before it has recorded them as synced.
  void SetUp() override {
    options.log.segment_bytes = 8 << 10;
    padding = 500;
    begin(3);
    set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
    add_jobs();
    ASSERT_TRUE(c.on(1, c.admin(1).start_move({id, "n3", {}, 8 << 10})));
    wait_until([&] { return segments_in(c.machine(3), "/.moves/").size() >= 3; });
    c.machine(3).kill(sim::Machine::Kill::process_exit);
  }
  void add_jobs() {
    for (int i = 0; i < 20; ++i) produce(5);
  }
  void finish_jobs() {
    for (auto jobs = take(parent); !jobs.empty(); jobs = take(parent)) {
      for (const api::LeasedMessage& job : jobs) ASSERT_TRUE(settle(parent, job, SettleMode::ack));
    }
    c.sim.run_for(5s);
  }
  void abort_move() { ASSERT_TRUE(c.on(1, c.admin(1).abort_move({id, {}}, "a test"))); }
  // Returns the copies that node 3 has quarantined after its return.
  std::vector<QuarantinedCopy> return_of_destination() {
    c.machine(3).boot();
    c.sim.run_for(1min);
    return c.on(1, c.admin(1).quarantine({"n3"}, 5s)).at("n3").value().copies;
  }
  PartReport salvage(const QuarantinedCopy& copy) {
    const wire::CopyRequest request{.path = copy.path};
    const auto report = c.on(1, c.admin(1).work_on_quarantined("n3", request)).value();
    EXPECT_TRUE(report.complete);
    return report.parts.at(0);
  }
  void lose_oldest_segment() {
    restart(2, true, [&] {
      ASSERT_TRUE(c.machine(2).disk().remove(segments_in(c.machine(2), "/orders/").front()));
    });
  }

  const TopicPartition id{"orders", PartitionId(0)};
};

TEST_F(StagedVerdicts, SourceHasFreedThemUnderTheSameOpening_AnAbortRemovesTheCopy) {
  finish_jobs();
  abort_move();
  EXPECT_THAT(return_of_destination(), ::testing::IsEmpty());
  EXPECT_THAT(segments_in(c.machine(3), "/.moves/"), ::testing::IsEmpty());
}

TEST_F(StagedVerdicts, SourceHasRestartedAndFreedThem_TheMoveEndsAndKeepsTheCopy) {
  restart(2, true);
  finish_jobs();
  const std::vector<QuarantinedCopy> copies = return_of_destination();
  EXPECT_EQ(owner_of(c, parent), 3);
  ASSERT_EQ(copies.size(), 1U);
  EXPECT_GT(salvage(copies.front()).stranded, 0U) << "the new owner has no proof for them";
}

TEST_F(StagedVerdicts, SourceHasRestartedAndFreedThem_AfterAnAbortASalvageIsPartial) {
  restart(2, true);
  finish_jobs();
  abort_move();
  const PartReport part = salvage(return_of_destination().at(0));
  EXPECT_EQ(part.stranded, 0U);
  EXPECT_THAT(part.unreadable, ::testing::ElementsAre(kPresumedNote));
}

TEST_F(StagedVerdicts, SourceHasLostASegment_TheMoveKeepsTheCopy) {
  lose_oldest_segment();
  EXPECT_GT(salvage(return_of_destination().at(0)).stranded, 0U);
}

TEST_F(StagedVerdicts, SourceHasLostASegmentAndFreedTheRest_ASalvageReturnsItsJobs) {
  const std::string second = segments_in(c.machine(2), "/orders/").at(1);
  const Offset lost =
      seglog::parse_log_file_name(second.substr(second.rfind('/') + 1), seglog::kSegmentSuffix)
          .value();
  lose_oldest_segment();
  finish_jobs();
  abort_move();
  const PartReport part = salvage(return_of_destination().at(0));
  EXPECT_THAT(part.stranded_offsets, ::testing::ElementsAre(OffsetRange{Offset(0), lost}));
}

TEST_F(StagedVerdicts, SourceHasLostASegmentAndCannotMarkThat_ItFreesAndASalvageReturnsItsJobs) {
  lose_oldest_segment();
  c.machine(2).disk().fail_call(sim::FsCall::open, 1, true, ENOSPC, ".settled");
  const std::size_t segments = segments_in(c.machine(2), "/orders/").size();
  finish_jobs();
  EXPECT_LT(segments_in(c.machine(2), "/orders/").size(), segments);
  abort_move();
  const PartReport part = salvage(return_of_destination().at(0));
  ASSERT_FALSE(part.stranded_offsets.empty());
  EXPECT_EQ(part.stranded_offsets.front().from, Offset(0));
}

TEST_F(StagedVerdicts, AnOperatorHasGivenUpALostSegment_ASalvageReturnsItsJobs) {
  const std::vector<std::string> segments = segments_in(c.machine(2), "/orders/");
  const auto base_of = [](const std::string& path) {
    return seglog::parse_log_file_name(path.substr(path.rfind('/') + 1), seglog::kSegmentSuffix);
  };
  sim::SimFs& disk = c.machine(2).disk();
  restart(2, true, [&] { ASSERT_TRUE(disk.remove(segments.at(1))); });
  abort_move();
  finish_jobs();
  c.sim.run_for(1min);
  for (const std::string& path : disk.all_paths()) {
    if (path.ends_with(seglog::kUnreadableSuffix)) ASSERT_TRUE(disk.remove(path));
  }
  add_jobs();
  finish_jobs();
  wait_until([&] { return segments_in(c.machine(2), "/orders/").front() > segments.at(2); });
  const PartReport part = salvage(return_of_destination().at(0));
  ASSERT_FALSE(part.stranded_offsets.empty());
  EXPECT_LE(part.stranded_offsets.front().from, base_of(segments.at(1)));
  EXPECT_GE(part.stranded_offsets.front().to, base_of(segments.at(2)));
}

}  // namespace
}  // namespace narad::node
