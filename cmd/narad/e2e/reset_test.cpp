// Tests of `narad cluster reset-partition` and `narad cluster decommission --reset-partitions`.
#include <gmock/gmock.h>

#include <filesystem>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

Ran run_narad(const Broker& node, std::vector<std::string> words) {
  words.insert(words.begin(), narad_binary());
  ChildOptions options;
  options.env["NARAD_ADDR"] = cat("http://127.0.0.1:", node.port());
  return run(std::move(words), options);
}

bool shows(const Broker& node, const std::string& target, std::string_view text) {
  const auto answer = node.client().get(target);
  return answer && answer->body.find(text) != std::string::npos;
}

TEST(ResetPartition, FilesAreGoneOnASingleNode_TheCommandsOfTheManualServeItAgain) {
  const TempDir directory;
  Broker node(directory / "data");
  ASSERT_TRUE(node.start()) << node.why();
  node.create_topic("orders", 1);
  ASSERT_EQ(run_narad(node, {"pub", "orders", "lost"}).exit.code, 0);
  ASSERT_TRUE(await_records(node.port(), "orders", 1, 30s));
  const Ran healthy =
      run_narad(node, {"cluster", "reset-partition", "orders", "0", "--accept-loss"});
  EXPECT_EQ(healthy.exit.code, 1);
  EXPECT_THAT(healthy.err, HasSubstr("is alive and has its files"));

  node.terminate();
  std::filesystem::remove_all(directory / "data/topics/orders/p00000");
  ASSERT_TRUE(node.start()) << node.why();
  ASSERT_EQ(run_narad(node, {"pub", "orders", "waiting"}).exit.code, 0);
  const Ran asked = run_narad(node, {"cluster", "reset-partition", "orders", "0", "-o", "text"});
  EXPECT_EQ(asked.exit.code, 1);
  EXPECT_THAT(asked.out, HasSubstr("reports data_missing"));
  EXPECT_THAT(asked.err, HasSubstr("--accept-loss"));

  PageOptions options;
  options.env["NARAD_ADDR"] = cat("http://127.0.0.1:", node.port());
  options.sections = {"A partition has no copy left"};
  const Ran page = run_page("docs/operate/recovery.md", options);
  ASSERT_EQ(page.exit.code, 0) << page.out << page.err;
  ASSERT_TRUE(await_records(node.port(), "orders", 1, 30s));
  EXPECT_EQ(read_all(node.port(), "orders").at(0).payload, "waiting");
}

TEST(ResetPartition, DeadOwnerIsDecommissioned_ItsPartitionsAreResetOnlyIfItCanThenLeave) {
  Cluster cluster(ClusterOptions{
      .env = {{"NARAD_TIMING_HEARTBEAT", "200ms"}, {"NARAD_TIMING_DEAD_AFTER", "2s"}}});
  ASSERT_TRUE(cluster.start()) << cluster.why();
  const Broker& node = cluster.node(0);
  ASSERT_TRUE(soon([&] { return shows(node, "/v1/cluster/members", R"("id":"n2")"); }));
  cluster.create_topic("orders", 3);
  for (const char* partition : {"0", "1", "2"}) {
    ASSERT_EQ(run_narad(node, {"pub", "orders", "--partition", partition, "m"}).exit.code, 0);
  }
  ASSERT_TRUE(await_records(node.port(), "orders", 3, 30s));
  cluster.node(2).kill9();

  std::vector<std::string> words{"cluster", "decommission", "n2", "--reset-partitions",
                                 "--wal-lost"};
  const auto says = [&](std::string_view text) {
    const Ran ran = run_narad(node, words);
    return ran.exit.code == 1 && ran.err.find(text) != std::string::npos;
  };
  ASSERT_TRUE(soon([&] { return shows(node, "/v1/cluster/members", R"("status":"dead")"); }, 60s));
  ASSERT_TRUE(soon([&] { return says("would still be refused"); }, 60s, 200ms));
  const Ran listed = run_narad(node, {"cluster", "reset-partition", "--node", "n2", "-o", "text"});
  EXPECT_THAT(listed.out, HasSubstr("n2 is marked dead"));
  ASSERT_TRUE(cluster.add()) << cluster.why();
  ASSERT_TRUE(soon([&] { return says("--accept-loss"); }, 60s, 200ms));

  words.insert(words.end(), {"--accept-loss", "--wait"});
  const Ran done = run_narad(node, words);
  EXPECT_EQ(done.exit.code, 0) << done.err;
  EXPECT_THAT(done.out, HasSubstr("orders/2 was reset"));
  EXPECT_THAT(done.out, HasSubstr("n2 has left the cluster"));
  EXPECT_TRUE(await_records(node.port(), "orders", 2, 30s));
}

}  // namespace
}  // namespace narad::e2e
