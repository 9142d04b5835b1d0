// Binary and absent keys along their whole path, and the commands of the HTTP API's manual page.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

constexpr auto kPatience = std::chrono::seconds(60);

// Three messages without a key, and one whose key is the bytes FF 00.
constexpr const char* kBatch = R"({"messages":[{"payload":1},{"payload":2},{"payload":3},)"
                               R"({"payload":4,"key":"/wA=","key_encoding":"base64"}]})";

// Consumes the messages of kBatch, and checks their keys.
void expect_keys(Broker& node, const std::string& topic) {
  ASSERT_TRUE(await_records(node.port(), topic, 4, kPatience)) << topic;
  Http http = node.client();
  std::string all;
  for (int i = 0; i < 4; ++i) {
    all += http.get(cat("/v1/topics/", topic, "/consume?wait=10s")).value().body;
  }
  for (const int n : {1, 2, 3}) {
    EXPECT_THAT(all, ContainsRegex(cat(R"("offset":[0-9]+,"payload":)", n))) << topic;
  }
  EXPECT_THAT(all, HasSubstr(R"("key":"/wA=","key_encoding":"base64","payload":4)")) << topic;
}

TEST(ExactKeys, InACluster_ReachOtherOwnersAndChildren) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  cluster.create_topic("parent", 3);
  cluster.create_topic("child", 4);
  Http http = cluster.node(0).client();
  ASSERT_EQ(http.post("/v1/topics/parent/children", R"({"child":"child"})").value().status, 200);
  ASSERT_EQ(http.post("/v1/topics/parent/produce/batch", kBatch).value().status, 202);
  expect_keys(cluster.node(1), "parent");
  expect_keys(cluster.node(2), "child");
}

TEST(ExactKeys, AfterACrash_AreCheckedDumpedAndSalvaged) {
  const TempDir directory;
  Broker broker(directory / "data");
  ASSERT_TRUE(broker.start()) << broker.why();
  for (const char* topic : {"source", "sent", "loaded"}) broker.create_topic(topic, 1);
  ASSERT_EQ(broker.client().post("/v1/topics/source/produce/batch", kBatch).value().status, 202);
  broker.kill9();
  ASSERT_TRUE(broker.start()) << broker.why();
  expect_keys(broker, "source");

  const std::string copy = directory / "data/topics/source/p00000";
  EXPECT_THAT(run({narad_binary(), "fsck", "dump", copy}).out, HasSubstr("key_base64=/wA="));
  const Ran sent =
      run({narad_binary(), "fsck", "salvage", copy, "--produce", "--topic", "sent", "--progress",
           directory / "progress", "--server", cat("http://127.0.0.1:", broker.port())});
  ASSERT_EQ(sent.exit.code, 0) << sent.err;
  expect_keys(broker, "sent");
  const Ran lines = run({narad_binary(), "fsck", "salvage", copy, "--to", "-"});
  const auto loaded = broker.client().request("POST", "/v1/topics/loaded/produce:batch", lines.out,
                                              {{"Content-Type", "application/x-ndjson"}});
  ASSERT_EQ(loaded.value().status, 202) << lines.out << lines.err;
  expect_keys(broker, "loaded");

  ASSERT_TRUE(broker.terminate());
  const Ran checked = run({narad_binary(), "fsck", directory / "data"});
  EXPECT_EQ(checked.exit.code, 0) << checked.out << checked.err;
}

TEST(HttpApiPage, EveryCommand_Works) {
  const Ran ran = run_on_manual_cluster("docs/http-api.md");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr(R"("key":"customer-42","payload":{"id":1})"));
  EXPECT_THAT(ran.out,
              ContainsRegex("\"accepted\":2,[^\n]*\n[{]\"accepted\":3,[^\n]*\n[{]\"accepted\":1,"));
}

}  // namespace
}  // namespace narad::e2e
