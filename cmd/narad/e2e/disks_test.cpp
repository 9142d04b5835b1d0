// Tests of `narad cluster disks`, of draining and replacing a disk, and of docs/operate/disks.md.
#include <gmock/gmock.h>

#include <filesystem>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;

Ran disks(const Broker& node, std::vector<std::string> words) {
  words.insert(words.begin(), {narad_binary(), "cluster", "disks"});
  words.insert(words.end(), {"-o", "text"});
  ChildOptions options;
  options.env["NARAD_ADDR"] = cat("http://127.0.0.1:", node.port());
  return run(std::move(words), options);
}

void expect_refusal(const Ran& ran, const std::string& text, int status = 1) {
  EXPECT_EQ(ran.exit.code, status) << ran.out;
  EXPECT_THAT(ran.err, HasSubstr(text));
}

TEST(Disks, CommandsOfTheManual_ReplaceBothDisksOfANode) {
  const Ran page = run_on_manual_cluster("docs/operate/disks.md");
  ASSERT_EQ(page.exit.code, 0) << page.out << page.err;
  EXPECT_THAT(page.out, HasSubstr("/disk2 of n1 is drained: it holds no data."));
  EXPECT_THAT(page.out, HasSubstr("It still holds the node's identity, ingress WAL and metastore"));
  for (int p = 0; p < 4; ++p) EXPECT_THAT(page.out, HasSubstr(cat("scan ", p)));
}

TEST(Disks, DrainedUnderLoadAndSwapped_NoMessageIsLost) {
  Cluster cluster(ClusterOptions{.env = {{"NARAD_MOVES_MAX_DISK_PERCENT", "100"}}});
  const std::string volume = cluster.directory() + "/volume";
  cluster.node(1).env()["NARAD_STORAGE_DATA_DIRS"] = volume + "/";
  ASSERT_TRUE(cluster.start()) << cluster.why();
  const Broker& asked = cluster.node(0);
  ASSERT_TRUE(soon([&] {
    const Ran list = disks(asked, {});
    return list.exit.code == 0 && list.out.find(volume) != std::string::npos &&
           list.out.find("\nn2 ") != std::string::npos &&
           disks(asked, {"drain", "n1", volume, "--dry-run"}).exit.code == 0;
  }));
  expect_refusal(disks(asked, {"drain", "n9", volume}), "member not found: n9");
  expect_refusal(disks(asked, {"drain", "n1", "/nowhere"}), volume + " (");
  expect_refusal(disks(asked, {"drain", "n1", volume, "--wait", "--cancel"}), "at most one", 2);

  cluster.create_topic("orders", 12);
  Producers producers(cluster, "orders");
  producers.hold_to(300);
  ASSERT_TRUE(soon([&] { return producers.accepted() >= 200; }));
  EXPECT_THAT(disks(asked, {"--node", "n1"}).out, ContainsRegex("volume .* 2  active"));

  const std::string kept = volume + "/topics/orders/p00099.quarantine";
  std::filesystem::create_directories(kept);
  expect_refusal(disks(asked, {"drain", "n1", volume + "//", "--wait"}), "1 quarantined copy");
  std::filesystem::remove(kept);
  const Ran drained = disks(asked, {"drain", "n1", volume, "--wait"});
  ASSERT_EQ(drained.exit.code, 0) << drained.out << drained.err;
  producers.stop();

  cluster.node(1).kill9();
  const Ran partial = disks(asked, {});
  expect_refusal(partial, "the list is incomplete", 3);
  EXPECT_THAT(partial.out, ContainsRegex("volume .* - +- +0  draining"));

  std::filesystem::remove_all(volume);
  ASSERT_TRUE(cluster.node(1).start()) << cluster.why();
  EXPECT_TRUE(soon([&] {
    const Ran list = disks(asked, {"--node", "n1"});
    return ::testing::Value(list.out, ContainsRegex("volume .* 0  active\n$"));
  }));
  EXPECT_THAT(consume_all(cluster, "orders", producers.accepted_payloads(), 20s),
              ::testing::IsEmpty());
}

}  // namespace
}  // namespace narad::e2e
