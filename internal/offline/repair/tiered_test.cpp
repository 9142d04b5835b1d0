// Runs the offline tools on the disks of three real nodes that hold a tiered partition.
#include <gmock/gmock.h>

#include "internal/offline/fsck/job.h"
#include "internal/offline/fsck/store_check.h"
#include "internal/offline/repair/repair.h"
#include "internal/testing/nodetest/tiered_nodes_for_test.h"
#include "pkg/objstore/open.h"

namespace narad::repair {
namespace {

class StoppedTieredReplicas : public node::TieredNodes, public Operator {
 protected:
  void SetUp() override {
    TieredNodes::SetUp();
    ASSERT_NO_FATAL_FAILURE(fill({"n2", "n3", "n4"}));
    ASSERT_NO_FATAL_FAILURE(upload());
    remote = row().remote;
    for (int i = 2; i <= 4; ++i) kill(i);
  }

  Result<bool> run_repair() {
    sim::Rng random(1);
    return repair(machine(2).disk(), random, {{"/data"}, "a repair", UnixMillis(1)}, *this);
  }
  void show(const std::string& shown) override { text += shown; }
  void cannot_repair(const std::string& what, const std::string& advice) override {
    text += what + advice;
  }
  Result<void> confirm(const std::string&) override { return ok(); }
  void record(const std::string&, const std::string&, const Result<void>&) override {}

  RemoteLog remote;
  std::string text;  // what the repair has printed
};

TEST_F(StoppedTieredReplicas, AllReplicas_AreCleanAndTheirObjectsAreCheckedOnce) {
  Env& env = machine(1).env();
  fsck::Job job(
      {{&machine(2).disk(), "/data"}, {&machine(3).disk(), "/data"}, {&machine(4).disk(), "/data"}},
      {.payloads = true, .now = env.clock.wall_millis()});
  for (std::size_t disk = 0; disk < job.disks(); ++disk) job.run(disk);
  fsck::Report report = job.finish();
  const auto store = objstore::open_store(env, bucket.settings("s3")).value();
  report.merge(on(1, fsck::check_store(env, *store, job.remote_plan())));
  EXPECT_EQ(report.result(), fsck::kClean) << report.text();
  EXPECT_EQ(report.counters.remote_segments, remote.segments);
  EXPECT_EQ(report.counters.objects, remote.segments);

  bucket.faults.down = true;
  const fsck::Report failed = on(1, fsck::check_store(env, *store, job.remote_plan()));
  EXPECT_EQ(failed.findings().at(0).code, fsck::Code::store_unreachable);
  EXPECT_EQ(failed.result(), fsck::kUnchecked);
}

TEST_F(StoppedTieredReplicas, Repair_ChangesNothing) {
  EXPECT_FALSE(run_repair().value()) << text;
  EXPECT_THAT(text, ::testing::Not(::testing::HasSubstr("p00000")));
}

}  // namespace
}  // namespace narad::repair
