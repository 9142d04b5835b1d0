// Runs the offline tools on the disks of three real nodes that hold the replicas of one partition.
#include <gmock/gmock.h>

#include "internal/offline/fsck/check.h"
#include "internal/offline/repair/files_for_test.h"
#include "internal/offline/repair/repair.h"
#include "internal/offline/salvage/dump.h"
#include "internal/testing/nodetest/traffic_for_test.h"
#include "pkg/seglog/control.h"

namespace narad::repair {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class StoppedReplicas : public testing::Test, public node::Cluster, public Operator {
 protected:
  StoppedReplicas() : Cluster(3) {}

  // The log has two epochs, and the second begins in the middle of a segment.
  void SetUp() override {
    ASSERT_TRUE(node::start_three(*this, node::with_small_segments()));
    metastore::TopicSpec spec = node::topic_spec("t", 1);
    spec.replication_factor = 3;
    topic = on(1, broker(1).create_topic(spec)).value();
    node::produce_some(*this, topic, 0, 90);
    stop_all();
    start_all();
    node::produce_some(*this, topic, 0, 1);
    sim.run_for(10s);
    follower = node::owner_of(*this, topic) % 3 + 1;
    stop_all();
    segments = node::segments_in(machine(follower), "/t/");
    directory = parent_path(segments.at(2));
  }
  void stop_all() {
    for (int i = 1; i <= 3; ++i) machine(i).kill(sim::Machine::Kill::power_cut);
  }
  void start_all() {
    for (int i = 1; i <= 3; ++i) machine(i).boot();
    ASSERT_TRUE(sim.run_until([&] { return all_ready(); }, 2min));
  }
  sim::SimFs& disk() { return machine(follower).disk(); }
  // Gives a frame of the follower another origin, with a valid checksum. Returns its offset.
  Offset change_a_frame() {
    Bytes bytes = disk().seen_bytes(segments[1]).value_or(Bytes());
    const seglog::ControlCheck first = seglog::decode_control_frame(bytes);
    const auto frame = std::span(bytes).subspan(first.frame_bytes);
    seglog::FrameHeader header = seglog::decode_header(frame, first.control.log).header;
    header.origin = OriginId(1);
    seglog::encode_header(header, first.control.log, frame);
    EXPECT_TRUE(replace_file(disk(), segments[1], bytes));
    return header.base;
  }

  // Checks all nodes, and returns the codes of the problems.
  std::vector<std::string> problems() {
    fsck::Report report;
    fsck::check_targets({{&machine(1).disk(), "/data"},
                         {&machine(2).disk(), "/data"},
                         {&machine(3).disk(), "/data"}},
                        report, {.payloads = true});
    text = report.text();
    std::vector<std::string> codes;
    for (const fsck::Finding& finding : report.findings()) {
      if (finding.kind != fsck::Kind::note) codes.emplace_back(to_string(finding.code));
    }
    return codes;
  }
  Result<bool> run_repair() {
    sim::Rng random(1);
    return repair(disk(), random, {{"/data"}, "a repair", UnixMillis(1)}, *this);
  }
  void show(const std::string& shown) override { text += shown; }
  void cannot_repair(const std::string& what, const std::string& advice) override {
    text += what + advice;
  }
  Result<void> confirm(const std::string&) override { return ok(); }
  void record(const std::string&, const std::string&, const Result<void>&) override {}

  Topic topic;
  int follower = 0;
  std::vector<std::string> segments;
  std::string directory;
  std::string text;  // what the tools have printed
};

TEST_F(StoppedReplicas, SoundReplicas_AreCleanAndDumpShowsTheirEpochs) {
  EXPECT_THAT(problems(), IsEmpty()) << text;
  EXPECT_THAT(text, testing::Not(HasSubstr("stale")));
  salvage::DumpOptions options;
  options.emit = [this](const std::string& lines) {
    text += lines;
    return true;
  };
  EXPECT_FALSE(salvage::dump(disk(), directory, options).value().damaged);
  EXPECT_THAT(text, HasSubstr("replicated=true"));
  EXPECT_THAT(text, testing::ContainsRegex("epoch owner_epoch=[0-9]+ offset=90 "));
  EXPECT_THAT(text, HasSubstr("epoch_marker=true"));
}

TEST_F(StoppedReplicas, FollowerWithoutItsLog_IsReported) {
  ASSERT_TRUE(remove_tree(disk(), directory));
  EXPECT_THAT(problems(), ElementsAre("replica_missing")) << text;
}

TEST_F(StoppedReplicas, IntactFrameThatDiffers_IsReported) {
  const Offset changed = change_a_frame();
  EXPECT_THAT(problems(), ElementsAre("replicas_differ")) << text;
  EXPECT_THAT(text, HasSubstr(cat("differ from offset ", changed, " on")));
}

TEST_F(StoppedReplicas, FrameThatOnlyTheAcksShowAsCommitted_IsComparedToo) {
  start_all();
  ASSERT_FALSE(node::consume_all(*this, 1, topic).empty());
  sim.run_for(5s);
  stop_all();
  ASSERT_TRUE(disk().remove(directory + "/hwm"));
  change_a_frame();
  EXPECT_THAT(problems(), testing::Contains("replicas_differ")) << text;
}

TEST_F(StoppedReplicas, DamagedFollower_RepairKeepsItsLogAndTheClusterRestoresIt) {
  ASSERT_TRUE(disk().corrupt(segments[1], 1000, std::byte{1}));
  EXPECT_THAT(problems(), ElementsAre("segment_corrupt"));
  EXPECT_THAT(text, HasSubstr("the running cluster restores this replica"));
  ASSERT_TRUE(replace_file(disk(), directory + "/hwm", as_bytes("damaged")));
  const std::string incarnation = parent_path(directory) + "/topic.incarnation";
  const auto before = live_files(disk());
  ASSERT_TRUE(disk().remove(incarnation));
  ASSERT_TRUE(run_repair()) << text;
  EXPECT_EQ(differences(before, live_files(disk())), "") << text;
  start_all();
  sim.run_for(130s);
  stop_all();
  EXPECT_THAT(problems(), IsEmpty()) << text;
}

TEST_F(StoppedReplicas, DamagedConsumerState_RepairLeavesItToTheCluster) {
  for (const char* name : {"/consumer.offset", "/consumer.deliveries", "/consumer.leases"})
    ASSERT_TRUE(replace_file(disk(), directory + name, as_bytes("damaged")));
  const auto before = live_files(disk());
  ASSERT_TRUE(run_repair()) << text;
  EXPECT_THAT(text, HasSubstr("from the other replicas"));
  EXPECT_EQ(differences(before, live_files(disk())), "") << text;
  start_all();
  node::produce_some(*this, topic, 0, 1);
  sim.run_for(130s);
  stop_all();
  EXPECT_THAT(problems(), IsEmpty()) << text;
}

}  // namespace
}  // namespace narad::repair
