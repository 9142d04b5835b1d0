// `narad fsck` on copies that real nodes quarantined, and on a real node's data directory.
#include <gmock/gmock.h>

#include <filesystem>

#include "cmd/narad/e2e/broker.h"
#include "cmd/narad/e2e/manual_page_for_test.h"

namespace narad::e2e {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

class Fsck : public ::testing::Test {
 protected:
  void SetUp() override {
    const std::string archive =
        std::filesystem::absolute("testdata/fsck/quarantined-copies.tar.gz");
    ASSERT_EQ(run({"/usr/bin/env", "tar", "-xzf", archive, "-C", data.path()}).exit.code, 0);
  }
  Ran fsck(std::vector<std::string> words) {
    words.insert(words.begin(), {narad_binary(), "fsck"});
    ChildOptions options;
    options.cwd = data.path();
    options.env["HOME"] = home.path();
    return run(std::move(words), options);
  }
  TempDir data;
  TempDir home;
};

TEST_F(Fsck, EveryCommandOfThePage_Works) {
  Broker broker(data / "n1");
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("orders", 2);
  ASSERT_EQ(broker.client().post("/v1/topics/orders/produce", "one")->status, 202);
  ASSERT_EQ(broker.client().get("/v1/topics/orders/consume?wait=10s")->status, 200);
  broker.kill9();
  PageOptions options;
  options.setup = "cd '" + data.path() + "'; data=n1";
  options.sections = {"Checking data with `narad fsck`", "Quarantined copies", "The JSON report"};
  const Ran ran = run_page("docs/operate/fsck.md", options);
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  for (const char* words :
       {"\nclean\n", "25 records, offsets 1001 to 1025 (compared with new-owner-n2/p00000)",
        "force-promoted at high watermark 1001", "matches the bytes", "601 of 4,001 records",
        "exit status 4", R"("first_offset":0,"end_offset":1041,"records":1041)"}) {
    EXPECT_THAT(ran.out, HasSubstr(words));
  }
}

TEST_F(Fsck, RenamedCopiesWithoutTheirOwner_AreRecognisedAndNeverClean) {
  std::filesystem::rename(data / "old-owner-n1/p00000.quarantine", data / "a");
  std::filesystem::rename(data / "staged-then-aborted/orders-0.quarantine", data / "b");
  const Ran a = fsck({"a"}), b = fsck({"b"});
  EXPECT_EQ(a.exit.code, 4);
  EXPECT_THAT(a.out, AllOf(HasSubstr("quarantined partition"), HasSubstr("1,026 records"),
                           HasSubstr("25 records, offsets 1001 to 1025"),
                           HasSubstr("narad fsck salvage a"), Not(HasSubstr("clean"))));
  EXPECT_EQ(b.exit.code, 4);
  EXPECT_THAT(b.out, AllOf(HasSubstr("quarantined staging directory"), HasSubstr("topic orders"),
                           HasSubstr("601 of 4,001 records"), Not(HasSubstr("clean"))));
}

TEST_F(Fsck, StoppedCheck_KeepsItsStateOutsideTheDataAndResumes) {
  // Many small partitions, so that no machine reads them all within the limit.
  constexpr int kPartitions = 200;
  for (int n = 1; n < kPartitions; ++n) {
    const std::string digits = std::to_string(100'000 + n).substr(1);
    std::filesystem::create_directory(data / ("new-owner-n2/p" + digits));
    std::filesystem::copy(data / "new-owner-n2/p00000", data / ("new-owner-n2/p" + digits));
  }
  const Ran inside = fsck({"--resume", "--state-file", "new-owner-n2/state", "new-owner-n2"});
  EXPECT_EQ(inside.exit.code, 16);
  EXPECT_THAT(inside.err, HasSubstr("must not change"));
  write_text(home / "precious", "not a state");
  EXPECT_EQ(
      fsck({"--max-duration", "1h", "--state-file", home / "precious", "new-owner-n2"}).exit.code,
      16);
  EXPECT_EQ(read_text(home / "precious"), "not a state");

  const Ran stopped = fsck({"--max-duration", "1ms", "new-owner-n2"});
  EXPECT_EQ(stopped.exit.code, 8) << stopped.err;
  EXPECT_THAT(stopped.out, AllOf(HasSubstr("--resume"), Not(HasSubstr("clean"))));
  EXPECT_EQ(fsck({"--resume", "--quick", "new-owner-n2"}).exit.code, 16);
  const Ran resumed = fsck({"--resume", data / "new-owner-n2/"});
  EXPECT_EQ(resumed.exit.code, 0) << resumed.err;
  EXPECT_THAT(resumed.out, AllOf(HasSubstr("200 partitions"), HasSubstr("by an earlier run")));
  EXPECT_TRUE(std::filesystem::is_empty(home / ".local/state/narad"));
}

}  // namespace
}  // namespace narad::e2e
