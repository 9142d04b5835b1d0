// `narad fsck --repair` and `--undo` with the real binary and real files.
#include <gmock/gmock.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "cmd/narad/e2e/broker.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/manual_page_for_test.h"

namespace narad::e2e {
namespace {

using ::testing::HasSubstr;

// A stopped node with three records, of which the second is damaged in the WAL.
class Repair : public ::testing::Test {
 protected:
  void SetUp() override {
    Broker broker(data);
    ASSERT_TRUE(broker.start()) << broker.why();
    broker.create_topic("t", 1);
    for (const char* payload : {"first", "second", "third"}) {
      ASSERT_EQ(broker.client().post("/v1/topics/t/produce", payload)->status, 202);
    }
    ASSERT_TRUE(await_records(broker.port(), "t", 3, std::chrono::seconds(10)));
    ASSERT_EQ(broker.terminate()->code, 0);
    damaged = read_text(wal);
    damaged.at(damaged.find("second")) = 'S';
    write_text(wal, damaged);
  }

  Ran fsck(std::vector<std::string> flags) const {
    flags.insert(flags.begin(), {narad_binary(), "fsck", data});
    return run(std::move(flags));
  }

  TempDir dir;
  const std::string data = dir / "data";
  const std::string wal = data + "/ingress/00000000000000000001.wal";
  std::string damaged;
};

TEST_F(Repair, ManualPage_RepairsAndUndoes) {
  const Ran ran =
      run_page("docs/operate/recovery.md",
               {.setup = "", .env = {{"data", data}}, .sections = {"A node does not start"}});
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("rewrite it with its 2 intact records"));
  EXPECT_THAT(ran.out, HasSubstr("is undone"));
  EXPECT_TRUE(read_text(wal) == damaged);
}

TEST_F(Repair, RefusedNode_StartsAfterAConfirmedAndAuditedRepair) {
  Broker broker(data);
  ASSERT_FALSE(broker.start());
  EXPECT_THAT(broker.why(), HasSubstr("narad fsck --repair " + data));
  EXPECT_EQ(fsck({"--repair", "--undo"}).exit.code, 16);
  EXPECT_EQ(fsck({"--yes"}).exit.code, 16);

  const Ran unconfirmed = fsck({"--repair"});
  EXPECT_EQ(unconfirmed.exit.code, 4);
  EXPECT_THAT(unconfirmed.out, HasSubstr("Repair plan"));
  EXPECT_THAT(unconfirmed.err, HasSubstr("--yes"));
  EXPECT_EQ(fsck({"--repair", "--yes", "--audit-file", dir / "absent/audit"}).exit.code, 8);
  EXPECT_TRUE(read_text(wal) == damaged);

  const Ran repaired = fsck({"--repair", "--yes", "-o", "json", "--audit-file", dir / "audit"});
  EXPECT_EQ(repaired.exit.code, 1) << repaired.out << repaired.err;
  EXPECT_THAT(repaired.out,
              ::testing::AllOf(::testing::StartsWith("{"), HasSubstr("\"result\":1")));
  EXPECT_THAT(read_text(dir / "audit"), HasSubstr("\"action\":\"repair\""));
  EXPECT_EQ(read_text(data + "/audit/offline.log"), read_text(dir / "audit"));

  ASSERT_TRUE(broker.start()) << broker.why();
  EXPECT_EQ(read_all(broker.port(), "t").size(), 3u);
  EXPECT_THAT(fsck({"--undo", "--yes"}).err, HasSubstr("is in use"));
  ASSERT_EQ(broker.terminate()->code, 0);
  const Ran late = fsck({"--undo", "--yes"});
  EXPECT_EQ(late.exit.code, 8);
  EXPECT_THAT(late.err, HasSubstr("the node has run"));
}

TEST_F(Repair, ObstacleThatTheCheckDoesNotSee_IsNeverClean) {
  ASSERT_EQ(fsck({"--repair", "--yes"}).exit.code, 1);
  std::filesystem::create_directories(dir / "foreign/topics/t");
  ASSERT_EQ(run({"sh", "-c", "echo 00000000000000ff >\"$0\"", dir / "foreign/disk.id"}).exit.code,
            0);
  const Ran ran = fsck({"--repair", "--yes", dir / "foreign"});
  EXPECT_EQ(ran.exit.code, 4) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("is not repaired"));
}

TEST_F(Repair, RunAsRoot_LeavesEveryFileToTheOwner) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root";
  constexpr uid_t kOwner = 12345;
  std::filesystem::remove(data + "/LOCK");
  ASSERT_EQ(run({"chown", "-R", "12345:12345", dir.path()}).exit.code, 0);
  EXPECT_EQ(fsck({}).exit.code, 4);
  const Ran repaired = fsck({"--repair", "--yes"});
  EXPECT_EQ(repaired.exit.code, 1) << repaired.out << repaired.err;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(data)) {
    struct stat file{};
    ASSERT_EQ(::lstat(entry.path().c_str(), &file), 0);
    EXPECT_TRUE(file.st_uid == kOwner && file.st_gid == kOwner) << entry.path();
  }
}

}  // namespace
}  // namespace narad::e2e
