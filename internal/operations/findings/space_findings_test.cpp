#include "internal/operations/findings/space_findings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::findings {
namespace {

// One disk of 1,000 bytes, with the topic "jobs", which keeps its finished work.
class DiskSpaceFindings : public ::testing::Test {
 protected:
  DiskSpaceFindings() {
    facts.disks.push_back({"n1", "/d", "", 1000, 500, "d"});
    add_topic("jobs", {"n1", "d", 300});
  }
  void add_topic(std::string name, DiskShare share) {
    facts.queues.push_back({.topic = std::move(name),
                            .keeps_finished = share.freeable_bytes == 0,
                            .on_disks = {share}});
  }
  // Returns one line for each finding, with "!" if it is critical.
  std::string found() {
    Collector out;
    check_space(facts, out);
    std::string lines;
    for (const Finding& f : std::move(out).take()) {
      EXPECT_THAT(kChecks, ::testing::Contains(f.check));
      lines += cat(f.severity == Severity::critical ? "! " : "", f.check, " [",
                   joined(f.affected, "; "), "]\n");
      remedy = f.remedy;
    }
    return lines;
  }
  QueueFacts& jobs() { return facts.queues.front(); }

  Facts facts;
  std::string remedy;  // of the last finding
};

TEST_F(DiskSpaceFindings, FinishedWorkOnADiskWithRoom_IsNoFinding) { EXPECT_EQ(found(), ""); }

TEST_F(DiskSpaceFindings, NearlyFullDisk_NamesTheTopicsThatKeepFinishedWorkLargestFirst) {
  facts.disks[0].available_bytes = 60;
  add_topic("mail", {"n1", "d", 400});
  add_topic("frees", {"n1", "d", 10, 10});
  add_topic("tiny", {"n1", "d", 1});
  add_topic("", {"n1", "d", 100});
  add_topic("elsewhere", {"n2", "d", 900});
  EXPECT_EQ(found(),
            "! disk_filling [n1: /d has 60 B of 1000 B free, and 811 B is finished work]\n"
            "finished_kept [mail: 400 B in /d on n1; jobs: 300 B in /d on n1]\n");
  EXPECT_THAT(remedy, ::testing::HasSubstr("narad topic edit mail --keep-acked 1h"));
}

TEST_F(DiskSpaceFindings, ReplicaThatIsBehind_HasAtMostWhatTheDiskHolds) {
  facts.disks[0].available_bytes = 60;
  add_topic("mail", {.node = "n1", .disk = "d", .unconfirmed_bytes = 5000});
  EXPECT_EQ(found(),
            "! disk_filling [n1: /d has 60 B of 1000 B free, and 300 B is finished work]\n"
            "finished_kept [mail: up to 640 B in /d on n1; jobs: 300 B in /d on n1]\n");
}

TEST_F(DiskSpaceFindings, DiskThatCanFreeEnough_IsCriticalOnlyOnceItRefuses) {
  facts.queues.clear();
  add_topic("frees", {"n1", "d", 800, 800});
  facts.disks[0].available_bytes = 70;
  EXPECT_THAT(found(), ::testing::StartsWith("disk_filling"));
  facts.disks[0].available_bytes = 49;
  EXPECT_THAT(found(), ::testing::StartsWith("! disk_filling"));
}

TEST_F(DiskSpaceFindings, Growth_CountsOnceItExceedsTheFreeAndTheFreeableSpace) {
  add_topic("frees", {"n1", "d", 100, 100, {0, 0, 50, 0}});
  jobs().on_disks[0].growth = {1, 30, 500, 500};
  EXPECT_EQ(found(), "");
  ++jobs().on_disks[0].growth[2];
  EXPECT_EQ(found(),
            "disk_growth [n1: /d has room for 550 B, and would grow by 551 B within 7 days, most "
            "of all in jobs]\nfinished_kept [jobs: 300 B in /d on n1]\n");
}

TEST_F(DiskSpaceFindings, Obstacle_IsNamedOnceItHoldsMuch) {
  jobs().keeps_finished = false;
  jobs().held_in = PartitionId(2);
  jobs().held_on = "n1";
  jobs().held = {HeldSpace::By::message, Offset(17), "", 50};
  EXPECT_EQ(found(), "");
  facts.disks[0].available_bytes = 100;
  EXPECT_THAT(found(), ::testing::HasSubstr("[jobs/2: the message at offset 17 holds 50 B]"));
  facts.disks[0].available_bytes = 500;
  jobs().held = {HeldSpace::By::child, Offset(17), "audit", 51};
  EXPECT_EQ(found(), "finished_held [jobs/2: the child audit at offset 17 holds 51 B]\n");
  jobs().held.by = HeldSpace::By::unreadable;
  EXPECT_THAT(found(), ::testing::HasSubstr("(00000000000000000017.unreadable on n1) holds 51 B"));
}

TEST_F(DiskSpaceFindings, FullTopic_IsNamedWithTheRemedyForItsLimit) {
  jobs().full = "max_backlog_messages";
  EXPECT_EQ(found(), "topic_full [jobs: max_backlog_messages is reached]\n");
  EXPECT_THAT(remedy, ::testing::HasSubstr("Add consumers"));
  jobs().full = "max_size_bytes";
  EXPECT_EQ(found(), "topic_full [jobs: max_size_bytes is reached]\n");
  EXPECT_THAT(remedy, ::testing::HasSubstr("--keep-acked"));
}

}  // namespace
}  // namespace narad::findings
