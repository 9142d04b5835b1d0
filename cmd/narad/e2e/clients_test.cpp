// Runs docs/clients.md, and the CLI's commands for topics and messages.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <cstdlib>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using std::chrono::seconds;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(ClientsPage, EveryCommand_Works) {
  PageOptions options;
  options.sections = {"Python", "One request for each batch", "The command line"};
  const Ran ran = run_on_manual_cluster("docs/clients.md", options);
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  for (const char* expected :
       {"charged 25 for order 2", "charged 40 for order 3", "delivery 3 failed",
        R"("payload":{"order": 4})", R"("detail":"KeyError)", R"("payload":{"order":7})",
        "shipped {\"order\":8}\nacked 1\n"}) {
    EXPECT_THAT(ran.out, HasSubstr(expected));
  }
}

TEST(ClientsPage, ProducersAndApplicationsInThreeLanguages_Work) {
  PageOptions options;
  options.sections = {"An application for `narad work`", "In Python", "In JavaScript", "In Go"};
  // Node.js and Go may be installed anywhere.
  options.env = {{"PATH", std::getenv("PATH")},
                 {"GOCACHE", build_directory() + "/go-cache"},
                 {"GOTOOLCHAIN", "local"},
                 {"CGO_ENABLED", "0"}};
  options.setup = "trap 'go vet send.go && go vet app.go && echo vetted; kill -9 $(jobs -p)' EXIT";
  const Ran ran = run_on_manual_cluster("docs/clients.md", options);
  for (const char* expected : {"Python has sent invoice 1", "JavaScript has sent invoice 2",
                               "Go has sent invoice 3", "vetted"})
    EXPECT_THAT(ran.out, HasSubstr(expected)) << ran.err;
}

// Runs shell commands against a broker.
class Commands : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(broker_.start()) << broker_.why(); }

  ChildOptions options() const {
    ChildOptions o;
    o.env = {{"NARAD_ADDR", cat("http://127.0.0.1:", broker_.port())},
             {"NARAD_CONFIG_DIR", directory_ / "config"}};
    o.cwd = directory_.path();
    return o;
  }
  static std::vector<std::string> shell(const std::string& script) {
    return {"/usr/bin/env", "bash", "-ec",
            cat("narad() { '", narad_binary(), "' \"$@\"; }\n", script)};
  }
  Ran sh(const std::string& script) const { return run(shell(script), options()); }
  std::string good(const std::string& script) const {
    const Ran ran = sh(script);
    EXPECT_EQ(ran.exit.code, 0) << script << "\n" << ran.out << ran.err;
    return ran.out;
  }
  bool holds(const std::string& topic, int records) const {
    return await_records(broker_.port(), topic, records, seconds(20));
  }

  TempDir directory_;
  Broker broker_{directory_ / "data"};
};

TEST_F(Commands, TopicSettings_AreChangedByTheirFlags) {
  const auto retention = [](std::int64_t ms) {
    return HasSubstr(cat("\"retention_ms\": ", ms, ','));
  };
  EXPECT_THAT(good("narad topic add t --retention 0"), retention(0));
  EXPECT_THAT(good("narad topic edit t --retention 7d"), retention(604'800'000));
  EXPECT_THAT(good("narad topic edit t --retention 0"), retention(0));
  EXPECT_THAT(good("narad topic add dlq --retention forever"), retention(0));

  good("narad topic edit t --max-deliveries 4 --dead-letter-topic dlq --redelivery-backoff 2s");
  EXPECT_EQ(good("narad topic schema t --current"), "no schema\n");
  good(R"(echo '{"type":"integer"}' | narad topic edit t --schema - --schema-base-version 0)");
  write_text(directory_ / "s.json", R"({"type":"number"})");
  EXPECT_THAT(sh("narad topic edit t --schema @s.json --schema-base-version 7").err,
              HasSubstr("409"));
  good("narad topic edit t --schema @s.json --schema-base-version 1");
  EXPECT_EQ(good("narad topic schema t --current"), "{\n  \"type\": \"number\"\n}\n");
  EXPECT_THAT(good("narad topic schema t"), HasSubstr("integer"));
  EXPECT_THAT(sh("narad topic edit t --schema s.json").err, HasSubstr("@FILE"));
  const std::string info = good("narad topic info t");
  for (const char* setting :
       {R"("schema_version": 2)", R"("max_deliveries": 4)", R"("redelivery_backoff_ms": 2000)",
        R"("dead_letter_topic": "dlq")"}) {
    EXPECT_THAT(info, HasSubstr(setting));
  }
  EXPECT_THAT(good("narad topic edit t --max-deliveries 0"), Not(HasSubstr("dlq")));
}

TEST_F(Commands, BodylessAndBatchRequests_PassTheGuards) {
  good("narad topic add t; narad bench t --count 200 --batch 50 --workers 2");
  EXPECT_THAT(good("narad cluster rebalance --dry-run; narad cluster members --detail -o text"),
              HasSubstr("TO DISPATCH"));
  EXPECT_THAT(sh("narad cluster members forget nobody").err, HasSubstr("http 404"));
}

TEST_F(Commands, PubLines_StopsAtTheRefusedLineAndSubTakesOnlyItsCount) {
  good(R"(narad topic add t --partitions 1 --schema '{"type":"integer"}')");
  const Ran pub = sh("(seq 1500; echo; echo x; echo 9) >in; narad pub t --lines in");
  EXPECT_EQ(pub.exit.code, 1);
  EXPECT_THAT(pub.err, HasSubstr("refused line 1502: "));
  EXPECT_THAT(pub.err, HasSubstr("accepted lines 1 to 1500 (1500 messages); nothing after"));
  ASSERT_TRUE(holds("t", 1500));
  EXPECT_EQ(good("narad sub t --count 2 --raw"), "1\n2\n");
  EXPECT_THAT(good("narad sub t --count 1 -o jsonl"),
              ContainsRegex(R"("payload":3,"timestamp":[0-9]+,"delivery_count":1)"));
}

TEST_F(Commands, PubLines_SendsALineWhileThePipeStaysOpen) {
  good("narad topic add t");
  // The writer continues only after its first line has been consumed.
  good("(echo first; narad sub t --count 1 --raw >got; printf last) | narad pub t --lines");
  EXPECT_EQ(read_text(directory_ / "got"), "\"first\"\n");
  EXPECT_EQ(good("narad sub t --count 1 --raw"), "\"last\"\n");
}

TEST_F(Commands, Redrive_KeepsKeysAndBytesAndPassesARefusedMessage) {
  good(R"(narad topic add dlq --partitions 1 --max-acked-ahead 5
          narad topic add t --partitions 1 --schema '{"type":"integer"}')");
  const auto produce = [&](const std::string& query, const std::string& payload) {
    const auto answer = broker_.client().post("/v1/topics/dlq/produce" + query, payload);
    ASSERT_TRUE(answer && answer->status == 202);
  };
  produce("?key=bad", "\xff");
  produce("?key=%FF%00", " 1 ");
  produce("", "2");
  good("seq 3 250 | narad pub dlq --lines");
  ASSERT_TRUE(holds("dlq", 251));
  const Ran redrive = sh("narad topic redrive dlq --to t");
  EXPECT_EQ(redrive.exit.code, 1);
  EXPECT_EQ(redrive.out, "moved 250 messages from dlq to t; 1 was refused and stays in dlq\n");
  ASSERT_TRUE(holds("t", 250));
  EXPECT_THAT(good("narad replay t --partition 0 --to 1"), HasSubstr("key=ff00 (binary)"));
  const std::string moved = good("narad sub t --count 2 -o jsonl");
  EXPECT_THAT(moved, HasSubstr(R"("key":"/wA=","key_encoding":"base64","payload": 1 ,)"));
  EXPECT_THAT(moved, HasSubstr(R"("offset":1,"payload":2,)"));
  EXPECT_THAT(good("narad sub dlq --count 1 -o jsonl"),
              HasSubstr(R"("key":"bad","payload":"/w==")"));
}

TEST_F(Commands, Redrive_EndsWhileMessagesReturnAndLosesNoneIfTheTargetFails) {
  good("narad topic add dlq --partitions 1; narad topic add t; seq 300 | narad pub dlq --lines");
  good("narad topic add closed --parent t --delay 1h; narad topic attach t dlq");
  ASSERT_TRUE(holds("dlq", 300));
  const Ran failed = sh("narad topic redrive dlq --to closed");
  EXPECT_EQ(failed.exit.code, 1);
  EXPECT_EQ(failed.out, "moved 0 messages from dlq to closed; 300 were refused and stay in dlq\n");
  // The fan-out copies every message back.
  const Ran moved = sh("narad topic redrive dlq --to t");
  EXPECT_EQ(moved.exit.code, 0);
  EXPECT_EQ(moved.out, "moved 300 messages from dlq to t\n");
  EXPECT_THAT(moved.err, HasSubstr("also copied to its children closed, dlq"));
}

TEST_F(Commands, DeadLetter_ShowsItsOriginAndReturnsWithItsIdAndHeaders) {
  good(
      R"(narad topic add dlq; narad topic add t --partitions 1 --max-deliveries 1 --dead-letter-topic dlq
          narad topic add child --parent t)");
  const std::string accepted = sh("narad pub t -H 'Tenant= a,b=c' --binary-header sum=/w== 7").err;
  const std::string attributes = cat(R"("id":")", accepted.substr(accepted.find("id=") + 3, 36),
                                     R"(","headers":{"Tenant":" a,b=c","sum":{"base64":"/w=="}})");
  EXPECT_THAT(good("narad sub t --count 1 --no-ack --visibility 50ms -o jsonl"),
              HasSubstr(attributes));
  ASSERT_TRUE(holds("dlq", 1));
  EXPECT_THAT(good("narad topic peek dlq"), HasSubstr("dead letter of t [p0 @0]: max_deliveries"));
  EXPECT_THAT(good("narad topic peek dlq -o json"),
              HasSubstr(attributes + R"(,"dead_letter":{"topic":"t")"));
  EXPECT_THAT(good("for p in data/topics/dlq/p*; do narad fsck dump $p -o json; done"),
              HasSubstr(attributes + R"(,"dead_letter":{"topic":"t")"));
  EXPECT_EQ(good("narad topic redrive dlq"), "moved 1 message from dlq to its source\n");
  EXPECT_THAT(good("narad sub t --until-empty -o jsonl"), HasSubstr(attributes + "}\n"));
  EXPECT_EQ(good("narad sub child --until-empty --raw"), "7\n");
}

TEST_F(Commands, Redrive_ContinuesAfterAnInterruptionUntilItIsCancelled) {
  good("narad topic add dlq --partitions 1; narad topic add t; seq 500 | narad pub dlq --lines");
  ASSERT_TRUE(holds("dlq", 500));
  EXPECT_EQ(good("narad topic redrive dlq --to t --count 3"), "moved 3 messages from dlq to t\n");
  Child following({narad_binary(), "topic", "redrive", "dlq", "--to", "t", "--rate", "2"},
                  options());
  ASSERT_TRUE(soon([&] {
    return good("narad topic peek t --limit 4 -o json").find(R"("truncated":true)") !=
           std::string::npos;
  }));
  following.signal(SIGINT);
  EXPECT_EQ(following.wait(seconds(20)).value().code, 1);
  EXPECT_THAT(following.err(), HasSubstr("continues in the cluster; watch it with"));
  EXPECT_THAT(good("narad topic redrive dlq --status"), ContainsRegex("running[^\n]*\n[^\n]*done"));
  EXPECT_THAT(sh("narad topic redrive dlq --to t --detach").err, HasSubstr("is still running"));
  EXPECT_THAT(good("narad topic redrive dlq --cancel"), HasSubstr("is cancelled: moved "));
  EXPECT_EQ(sh("narad topic redrive dlq --status --wait").exit.code, 1);
  EXPECT_EQ(sh("narad topic redrive dlq --cancel").exit.code, 1);
  good("narad topic redrive dlq --to t --detach; narad topic redrive dlq --status --wait");
  EXPECT_EQ(good("narad topic peek dlq"), "");
}

TEST_F(Commands, PeekAndPurge_CoverReadyLeasedAndDelayedMessages) {
  good(R"(narad topic add t --partitions 1; seq 3 | narad pub t --lines; narad pub t --delay 1h 4
          narad sub t --count 1 --no-ack --visibility 1h)");
  ASSERT_TRUE(holds("t", 4));
  EXPECT_THAT(sh("narad topic info t").err, HasSubstr("2 ready, 1 leased, 1 delayed"));
  EXPECT_THAT(good("narad topic ls --backlog"), ContainsRegex("t +4 +2 +1 +1 +0 +yes"));
  EXPECT_THAT(good("narad topic peek t --state delayed"),
              ContainsRegex("^[^\n]* 4\n +delayed until"));
  EXPECT_THAT(good("narad topic peek t --limit 3 -o json"), HasSubstr(R"("truncated":true)"));
  EXPECT_THAT(good("narad topic peek t --limit 4 -o json"), HasSubstr(R"("truncated":false)"));
  const Ran declined = sh("echo n | narad topic purge t");
  EXPECT_EQ(declined.exit.code, 1);
  EXPECT_THAT(declined.out, HasSubstr("purge 4 messages from t"));
  EXPECT_EQ(good("narad topic purge t --dry-run --force"), "would purge 4 messages from t\n");
  EXPECT_THAT(good("echo y | narad topic purge t"), HasSubstr("purged 4 messages from t\n"));
  EXPECT_EQ(good("narad sub t --until-empty"), "");
}

TEST_F(Commands, SubUntilEmpty_WaitsForDelayedAndLeasedMessages) {
  good(R"(narad topic add t; narad pub t 1; narad sub t --count 1 --no-ack --visibility 2s
          narad pub t --delay 3s 2)");
  EXPECT_EQ(good("set -o pipefail; narad sub t --until-empty --raw | sort"), "1\n2\n");
}

TEST_F(Commands, MessageThatSubGivesBack_KeepsItsDeliveries) {
  good("narad topic add t; narad pub t 1; narad sub t >/dev/full || true");
  EXPECT_THAT(good("narad sub t --count 1 -o jsonl"), HasSubstr(R"("delivery_count":1)"));
}

TEST_F(Commands, GrowingBackoffThatOutlivesRetention_IsWarnedOf) {
  const Ran added =
      sh("narad topic add t --retention 1h --redelivery-backoff 1s --redelivery-backoff-multiplier "
         "1.1");
  EXPECT_THAT(added.out, HasSubstr(R"("redelivery_backoff_multiplier": 1.1,)"));
  EXPECT_THAT(added.err, HasSubstr("warning: a failing message can wait"));
  const Ran capped = sh("narad topic edit t --redelivery-backoff-max 5m");
  EXPECT_THAT(capped.out, HasSubstr(R"("redelivery_backoff_max_ms": 300000)"));
  EXPECT_EQ(capped.err, "");
}

TEST_F(Commands, Salvage_KeepsIdsHeadersAndDelays) {
  good(R"(narad topic add t --partitions 1; narad topic add rescued --partitions 1
          narad pub t -k a -H x=y --delay 1h 1)");
  ASSERT_TRUE(holds("t", 1));
  const std::string id = text_field(good("narad topic peek t -o jsonl"), "id");
  const std::string attributes = cat(R"("id":")", id, R"(","headers":{"x":"y"})");
  EXPECT_THAT(good("narad fsck dump data/topics/t/p00000"), HasSubstr(cat("id=", id, " due=")));
  EXPECT_THAT(good("narad fsck salvage data/topics/t/p00000 --to -"),
              HasSubstr(attributes + R"(,"delay_ms":3)"));
  EXPECT_THAT(good("narad fsck salvage data/topics/t/p00000 --to - --no-ids"), Not(HasSubstr(id)));
  good("narad fsck salvage data/topics/t/p00000 --produce --topic rescued");
  ASSERT_TRUE(holds("rescued", 1));
  EXPECT_THAT(good("narad topic peek rescued --state delayed -o jsonl"), HasSubstr(attributes));
}

TEST_F(Commands, Sub_CarriesItsAcksAndSendsTheLastOneBeforeItExits) {
  good("narad topic add t --partitions 1; seq 5 | narad pub t --lines");
  ASSERT_TRUE(holds("t", 5));
  EXPECT_EQ(good("narad sub t --count 4 --raw"), "1\n2\n3\n4\n");
  EXPECT_THAT(good("narad topic info t"), HasSubstr(R"("committed_offset": 4)"));
  EXPECT_THAT(broker_.client().get("/metrics")->body,
              ContainsRegex("requests_total[^\n]*POST /v1/topics/.topic./consume[^\n]* 3\n"));
  // The message cannot be written, so it is not acked.
  sh("narad sub t >/dev/full");
  EXPECT_THAT(good("narad topic info t"), HasSubstr(R"("committed_offset": 4)"));
}

TEST_F(Commands, SubWhoseOutputEnds_LeavesWhatNobodyReadToOthers) {
  // A command may lease and give back one more message before it sees that its reader has gone.
  // With one lease at a time, that does not change the order.
  good(
      "narad topic add t --partitions 1 --max-in-flight 1 --visibility 1h --redelivery-backoff 1h");
  good("seq 4 | narad pub t --lines");
  ASSERT_TRUE(holds("t", 4));
  for (const char* output : {">/dev/full", "--no-ack >/dev/full", ">&-", "| sleep 0.3"}) {
    EXPECT_EQ(sh(cat("set -o pipefail; narad sub t ", output)).exit.code, 1) << output;
  }
  EXPECT_EQ(good("narad sub t --raw | head -1"), "1\n");
  EXPECT_EQ(good("set -o pipefail; narad sub t --raw --count 2 | head -2"), "2\n3\n");
  // No further message arrives, so the command must notice by itself that its reader has gone.
  EXPECT_EQ(good("narad sub t --raw | head -1"), "4\n");
  EXPECT_THAT(good("narad topic info t"), HasSubstr(R"("committed_offset": 4)"));
}

TEST_F(Commands, OutputThatCannotBeWritten_IsNeverASuccess) {
  EXPECT_EQ(sh("narad pub --help >/dev/full").exit.code, 1);
  EXPECT_EQ(sh("narad topic ls >&-").exit.code, 1);
  EXPECT_EQ(sh("narad cluster members --watch | head -1").exit.code, 0) << "the watch must end";
  ASSERT_TRUE(broker_.terminate());
  EXPECT_EQ(sh("narad fsck data >/dev/full").exit.code, 8);
}

TEST_F(Commands, RefusedDuration_SuggestsOneThatIsAccepted) {
  const std::string hint = sh("narad topic add t --retention 30m").err;
  EXPECT_THAT(hint, HasSubstr("at least 1h, or forever"));
  good("narad topic add t --retention 1h");
  EXPECT_THAT(good("narad topic edit t --retention -1"), HasSubstr(R"("retention_ms": 0,)"));
  EXPECT_THAT(sh("narad topic edit t --redelivery-backoff 1d").err, HasSubstr("at most 12h"));
  good("narad topic edit t --redelivery-backoff 12h --redelivery-backoff-max 12h");
  EXPECT_THAT(sh("narad topic add c --parent t --delay 53w").err, HasSubstr("at most 365d"));
  good("narad topic add c --parent t --delay 365d");
}

TEST_F(Commands, Removal_NamesWhatDependsOnIt) {
  good(
      "narad topic add dead; narad topic add invoices --max-deliveries 3 --dead-letter-topic dead");
  const auto named = HasSubstr("invoices sends its dead letters");
  EXPECT_THAT(sh("narad topic rm dead").err, named);
  EXPECT_THAT(sh("narad topic rm dead --force").err, named);
  EXPECT_THAT(sh("narad topic add dead; narad topic rm dead").err, Not(named));
  EXPECT_THAT(sh("narad topic add copy --parent invoices --replica; narad topic rm copy").err,
              HasSubstr("invoices loses this second copy"));
  EXPECT_THAT(sh("narad ctx add c --server $NARAD_ADDR; narad ctx rm c").err,
              HasSubstr("no context is current"));
}

TEST_F(Commands, FlagThatWouldBeIgnored_IsRefusedOrNamed) {
  good("narad topic add t; echo m >m");
  for (const auto& [line, why] :
       {std::pair{"pub t text --file m", "either MESSAGE or --file"},
        {"ctx add c --server $NARAD_ADDR --cafile m", "--cafile needs an https"},
        {"sub t --until-empty --no-ack", "cannot be combined with --no-ack"},
        {"topic redrive t --to ''", "--to is empty"},
        {"topic redrive t --cancel --count 1", "cannot be combined with --cancel"},
        {"fsck --undo --quick absent", "--quick has no effect with --undo"},
        {"fsck salvage absent --to out --ctx c", "--ctx has no effect without --produce"}}) {
    const Ran ran = sh(cat("narad ", line));
    EXPECT_NE(ran.exit.code, 0) << line;
    EXPECT_THAT(ran.err, HasSubstr(why));
  }
  for (const char* line : {"pub t text --rate 5", "replay t --partition 0 --from 5 --to 2"}) {
    const Ran ran = sh(cat("narad ", line));
    EXPECT_EQ(ran.exit.code, 0) << line;
    EXPECT_THAT(ran.err, HasSubstr("notice: ")) << line;
  }
  EXPECT_THAT(sh("narad topic ls --password p").err, HasSubstr("the password is not used"));
}

TEST_F(Commands, Schema_IsStrictWithOrWithoutTheRetiredFlag) {
  for (const std::string flag : {"", "--strict-schema"}) {
    good(cat("narad topic add t ", flag, R"( --schema '{"type":"string","format":"date"}')"));
    EXPECT_THAT(sh(R"(narad pub t '"soon"')").err, HasSubstr("does not have the format")) << flag;
    good(cat("narad topic edit t ", flag, R"( --schema '{"format":"date"}')"));
    EXPECT_THAT(sh(R"(narad pub t '"soon"')").err, HasSubstr("does not have the format")) << flag;
    good("narad pub t 7; narad topic rm t --yes");
  }
}

TEST_F(Commands, TopicEdit_ChangesTheLimitsUnlessItIsRefused) {
  good(
      "narad topic add t --partitions 2; narad topic edit t --max-acked-ahead 5000 --max-in-flight "
      "7");
  const Ran refused = sh("narad topic edit t --max-in-flight 8 --partitions 1");
  EXPECT_EQ(refused.exit.code, 1);
  EXPECT_THAT(refused.err, HasSubstr("partitions can only grow"));
  const std::string info = good("narad topic info t");
  EXPECT_THAT(info, HasSubstr(R"("max_acked_ahead_per_partition": 5000)"));
  EXPECT_THAT(info, HasSubstr(R"("max_in_flight_per_partition": 7)"));
}

TEST(RedriveWithoutAGrant, Messages_KeepTheirDeliveries) {
  const TempDir directory;
  BrokerOptions secured;
  secured.env = {{"NARAD_SECURITY_ENABLED", "true"}, {"NARAD_ADMIN_PASSWORD", "secret"}};
  Broker broker(directory / "data", secured);
  ASSERT_TRUE(broker.start()) << broker.why();
  const auto as = [&](const std::string& user, std::vector<std::string> words) {
    words.insert(words.begin(), {narad_binary(), "-s", cat("127.0.0.1:", broker.port()), "-u", user,
                                 "-p", "secret"});
    return run(std::move(words));
  };
  ASSERT_TRUE(soon([&] { return as("admin", {"topic", "add", "t"}).exit.code == 0; }));
  ASSERT_EQ(as("admin", {"topic", "add", "dlq"}).exit.code, 0);
  ASSERT_EQ(
      as("admin", {"user", "add", "reader", "--user-password", "secret", "--grant", "consume:dlq"})
          .exit.code,
      0);
  ASSERT_EQ(as("admin", {"pub", "dlq", "1"}).exit.code, 0);
  ASSERT_TRUE(soon([&] {
    return as("admin", {"topic", "info", "dlq"}).out.find(R"("high_watermark": 1)") !=
           std::string::npos;
  }));
  EXPECT_THAT(as("reader", {"topic", "redrive", "dlq", "--to", "t"}).err,
              HasSubstr("no produce grant"));
  EXPECT_THAT(as("reader", {"sub", "dlq", "--count", "1", "-o", "jsonl"}).out,
              HasSubstr(R"("delivery_count":1)"));
}

TEST(ConsumeWithAcks, AcksForOtherNodes_AreForwardedAndAnOwnerThatIsDownIsReported) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start());
  cluster.create_topic("t", 3);
  Http http(cluster.node(0).port());
  std::string lists[2];  // each gets one handle of every partition, and so of every node
  for (int i = 0; i < 6; ++i) {
    ASSERT_EQ(http.post(cat("/v1/topics/t/produce?partition=", i % 3), "m")->status, 202);
    const auto got = http.post(cat("/v1/topics/t/consume?wait=10s&partition=", i % 3));
    ASSERT_TRUE(got && got->status == 200);
    lists[i / 3] += cat(i % 3 == 0 ? "\"" : ",\"", text_field(got->body, "receipt_handle"), '"');
  }
  const auto ack = [&](const std::string& list) {
    Answer answer = http.post("/v1/topics/t/consume", cat("{\"ack\":[", list, "]}")).value();
    return cat(answer.headers["x-narad-acked"], ' ', answer.headers["x-narad-ack-results"]);
  };
  EXPECT_EQ(ack(lists[0]), "3 ");
  EXPECT_EQ(ack(lists[0]), "0 AAA");
  cluster.node(2).kill9();
  EXPECT_THAT(ack(lists[1]), ContainsRegex("^2 [.]*[RU][.]*$"));
}

TEST(ClientCommandsWithANodeDown, UnavailablePartition_IsNamedWithItsOwner) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.start());
  cluster.create_topic("t", 3);
  const auto narad = [&](std::vector<std::string> words) {
    words.insert(words.begin(), {narad_binary(), "-s", cat("127.0.0.1:", cluster.node(0).port())});
    return run(std::move(words));
  };
  ASSERT_THAT(narad({"topic", "info", "t"}).out, HasSubstr(Cluster::id(2)));
  cluster.node(2).kill9();
  const auto named =
      ContainsRegex(cat("partition . of t is unavailable: its owner ", Cluster::id(2)));
  const Ran info = narad({"topic", "info", "t"});
  EXPECT_EQ(info.exit.code, 0);
  EXPECT_THAT(info.err, named);
  EXPECT_THAT(narad({"server", "report"}).out, HasSubstr("[1 of 3 partitions unavailable]"));
  const Ran peek = narad({"sub", "t", "--peek"});
  EXPECT_EQ(peek.exit.code, 1);
  EXPECT_THAT(peek.err, named);
  EXPECT_EQ(narad({"topic", "purge", "t", "--dry-run"}).exit.code, 1);
  EXPECT_EQ(narad({"topic", "purge", "t", "--force"}).exit.code, 1);
}

}  // namespace
}  // namespace narad::e2e
