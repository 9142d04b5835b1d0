// `narad fsck dump`, `diff` and `salvage` with the real binary.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "cmd/narad/e2e/broker.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using ::testing::HasSubstr;

// Makes two copies of one log that share 3 records. The old one has 2 more, and the owner's has 1
// other. The node `n1` is left running, with the old copy in quarantine.
constexpr const char* kStrandedRecords = R"(
mkdir -p /tmp/narad-tour && cd /tmp/narad-tour
start() {
  NARAD_NODE_ID=n1 narad server start --dev --port 7942 --data-dir "$PWD/n1" >>n1.log 2>&1 & broker=$!
  until curl -sf http://127.0.0.1:7942/readyz >/dev/null; do sleep 0.05; done
}
stop() { kill $broker; wait $broker; }
fill() {
  for id in "${@:2}"; do narad pub orders --key customer-42 --partition 0 "{\"order\":$id}"; done
  until curl -sf "http://127.0.0.1:7942/v1/topics/orders/consume?partition=0&offset=$1" |
    grep -q payload; do sleep 0.05; done
}
start; narad topic add orders --partitions 3; fill 2 1 2 3; stop
cp -a n1 snapshot
start; fill 4 4 5; stop
mv n1 old-n1; mv snapshot n1
start; fill 3 6
cp -a old-n1/topics/orders/p00000 n1/topics/orders/p00000.quarantine
cp -a n1/topics/orders/p00000 owner-p00000
NODE=n1 COPY=$PWD/n1/topics/orders/p00000.quarantine
copy=$COPY owner=owner-p00000
)";

TEST(SalvagePage, EveryCommand_Works) {
  const Ran ran = run_with_own_ports(
      kStrandedRecords + commands_of("docs/operate/fsck.md", {"Salvage"}) +
      commands_of("docs/operate/recovery.md", {"Salvage from files"}) + "cat stranded.ndjson\n" +
      commands_of("docs/operate/recovery.md", {"On a running node"}));
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("B lacks 2 records of A. A lacks 1 record of B."));
  EXPECT_THAT(ran.out, HasSubstr(R"({"key":"customer-42","value":{"order":5},"id":")"));
  EXPECT_THAT(ran.out, HasSubstr(R"({"accepted":2,)"));
  EXPECT_THAT(ran.out, HasSubstr("Sent 2 records to topic orders."));
  EXPECT_THAT(ran.out, HasSubstr("record offset=3 "));
  EXPECT_THAT(ran.out, HasSubstr("\"op\":\"create_topic\""));
}

TEST(SalvageProduce, SchemaRefusal_StopsInOrderAndASecondRunContinues) {
  const TempDir directory;
  Broker broker(directory / "data");
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("source", 3);
  constexpr int kRecords = 2500;
  constexpr int kRefused = 1500;
  std::string batch;
  for (int n = 0; n < kRecords; ++n) {
    batch += cat(R"({"key":"k\u0000","value":)", n == kRefused ? "7" : cat("[", n, "]"), "}\n");
  }
  Http http = broker.client();
  ASSERT_EQ(http.request("POST", "/v1/topics/source/produce:batch?partition=0", batch,
                         {{"Content-Type", "application/x-ndjson"}})
                .value()
                .status,
            202);
  ASSERT_EQ(
      http.post("/v1/topics", R"({"name":"arrays","schema":{"type":"array"}})").value().status,
      201);
  ASSERT_TRUE(await_records(broker.port(), "source", kRecords, std::chrono::seconds(60)));
  const std::string copy = directory / "data/topics/source/p00000";
  const auto salvage = [&](const std::string& progress, bool skip) {
    std::vector<std::string> argv = {narad_binary(), "fsck", "salvage", copy, "--produce"};
    argv.insert(argv.end(), {"--topic", "arrays", "--progress", progress, "--server",
                             cat("http://127.0.0.1:", broker.port())});
    if (skip) argv.emplace_back("--skip-refused");
    return run(argv);
  };

  EXPECT_EQ(salvage(copy + "/progress", false).exit.code, 16);
  EXPECT_FALSE(std::filesystem::exists(copy + "/progress"));
  const Ran stopped = salvage(directory / "progress", false);
  EXPECT_EQ(stopped.exit.code, 4);
  EXPECT_THAT(stopped.err, HasSubstr("refused the record at offset 1500"));
  EXPECT_THAT(stopped.out, HasSubstr("Sent 1500 records"));
  EXPECT_THAT(salvage(directory / "progress", true).out, HasSubstr("Sent 999 records"));
  EXPECT_THAT(salvage(directory / "progress", true).out, HasSubstr("Sent 0 records"));

  ASSERT_TRUE(await_records(broker.port(), "arrays", kRecords - 1, std::chrono::seconds(60)));
  const std::vector<Record> records = read_all(broker.port(), "arrays");
  ASSERT_EQ(records.size(), std::size_t{kRecords - 1});
  for (int n = 0; n < kRecords - 1; ++n) {
    const Record& record = records[static_cast<std::size_t>(n)];
    ASSERT_EQ(record.payload, cat("[", n < kRefused ? n : n + 1, "]"));
    ASSERT_EQ(record.key, std::string("k\0", 2));
  }
}

// Starts a node, and defines functions that add a topic, send NDJSON and wait for an offset.
constexpr const char* kOneNode = R"sh(
mkdir -p /tmp/narad-tour && cd /tmp/narad-tour
narad server start --dev --port 7942 --data-dir "$PWD/n1" >n1.log 2>&1 &
until curl -sf http://127.0.0.1:7942/readyz >/dev/null; do sleep 0.05; done
topics=http://127.0.0.1:7942/v1/topics
add() { curl -sf $topics -H 'Content-Type: application/json' -d "{\"partitions\":1,$1}" >/dev/null; }
lines() { curl -sf $topics/$1/produce:batch -H 'Content-Type: application/x-ndjson' --data-binary @-; }
await() { until curl -sf "$topics/$1/consume?partition=0&offset=$2" | grep -q payload; do sleep 0.05; done; }
)sh";

TEST(SalvageProduce, MessagesThatShareAnId_AllReturnOnceFromAnyCopy) {
  const Ran ran = run_with_own_ports(std::string(kOneNode) + R"sh(
add '"name":"source","ordered":true'; add '"name":"rescued","ordered":true'; add '"name":"plain"'
for event in created paid shipped; do
  echo '{"key":"k","value":1,"id":"11111111-1111-4111-8111-111111111111","deduplication_id":"'$event'"}'
done | lines source
cp -a n1/topics/source/p00000 elsewhere
narad fsck salvage n1/topics/source/p00000 --produce --topic rescued --progress first -o json
narad fsck salvage elsewhere --produce --topic rescued --progress second -o text
narad fsck salvage elsewhere --to file
lines rescued <file
lines plain <file
)sh");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out,
              HasSubstr(R"("records":3,"sent_earlier":0,"possibly_repeated":0,"duplicates":0)"));
  EXPECT_THAT(ran.out, HasSubstr("The topic dropped 3 records"));
  EXPECT_THAT(ran.out, HasSubstr(R"("duplicates":[0,1,2])"));
}

TEST(SalvageProduce, OrderedChildWithAKeylessMessage_IsRestoredToItsOwnTopicOrOnRequest) {
  const Ran ran = run_with_own_ports(std::string(kOneNode) + R"sh(
add '"name":"parent"'; add '"name":"child","parent":"parent","ordered":true'
add '"name":"other","ordered":true'
echo '{"key_base64":"","value":1}' | lines parent
await child 0
salvage() { narad fsck salvage n1/topics/child/p00000 --produce --progress "to-$1" --topic "$@"; }
salvage other || echo "refused with $?"
salvage other --restore
await other 0
salvage child
)sh");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("refused with 4"));
  EXPECT_THAT(ran.out, HasSubstr("Sent 1 record to topic child."));
}

TEST(SalvageProduce, TopicWasCreatedAgain_EarlierProgressDoesNotCount) {
  const TempDir directory;
  Broker broker(directory / "data");
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("source", 1);
  broker.create_topic("rescued", 1);
  Http http = broker.client();
  ASSERT_EQ(http.post("/v1/topics/source/produce", "1").value().status, 202);
  ASSERT_TRUE(await_records(broker.port(), "source", 1, std::chrono::seconds(60)));
  const auto salvage = [&](const std::string& progress) {
    return run({narad_binary(), "fsck", "salvage", directory / "data/topics/source/p00000",
                "--produce", "--topic", "rescued", "--progress", directory / progress, "--server",
                cat("http://127.0.0.1:", broker.port())});
  };
  ASSERT_EQ(salvage("first").exit.code, 0);
  ASSERT_EQ(http.request("DELETE", "/v1/topics/rescued", "", {}).value().status, 204);
  broker.create_topic("rescued", 1);
  const Ran refused = salvage("first");
  EXPECT_EQ(refused.exit.code, 16);
  EXPECT_THAT(refused.err, HasSubstr("deleted and created again"));
  EXPECT_THAT(salvage("second").out, HasSubstr("Sent 1 record "));
}

}  // namespace
}  // namespace narad::e2e
