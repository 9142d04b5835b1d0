// Tests the commands and routes for one message, schedules, pauses and consumers, with real nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

constexpr const char* kFirstJob = "0190abcd-0000-7000-8000-000000000001";
constexpr const char* kSecondJob = "0190abcd-0000-7000-8000-000000000002";
constexpr const char* kUnknownJob = "0190abcd-0000-7000-8000-000000000003";

// Runs commands against one node. Every user's password is "secret".
struct QueueOperator {
  Broker& node;
  const TempDir& directory;
  std::string user{};  // empty: no login

  ChildOptions options() const {
    ChildOptions o;
    o.env = {{"NARAD_ADDR", cat("http://127.0.0.1:", node.port())},
             {"NARAD_CONFIG_DIR", directory / "config"}};
    if (!user.empty()) o.env.insert({{"NARAD_USER", user}, {"NARAD_PASS", "secret"}});
    return o;
  }
  Ran attempt(std::vector<std::string> words) const {
    words.insert(words.begin(), narad_binary());
    return run(std::move(words), options());
  }
  // These two return standard output followed by standard error.
  std::string does(std::vector<std::string> words) const { return exits(0, std::move(words)); }
  std::string fails(std::vector<std::string> words) const { return exits(1, std::move(words)); }
  std::string exits(int code, std::vector<std::string> words) const {
    const Ran ran = attempt(words);
    EXPECT_EQ(ran.exit.code, code) << ::testing::PrintToString(words) << ran.out << ran.err;
    return ran.out + ran.err;
  }
  // Waits until the node knows the topic.
  bool awaits(const std::string& topic) const {
    return soon([&] { return attempt({"topic", "consumers", topic}).exit.code == 0; });
  }
};

class QueueControl : public ::testing::Test {
 protected:
  void start(std::map<std::string, std::string> env = {}) {
    node_.env().insert(env.begin(), env.end());
    ASSERT_TRUE(node_.start()) << node_.why();
    ASSERT_TRUE(soon([&] { return admin_.attempt({"topic", "ls"}).exit.code == 0; }));
    admin_.does({"topic", "add", "jobs", "--partitions", "1", "--retention", "forever"});
    ASSERT_TRUE(admin_.awaits("jobs"));
  }

  TempDir directory_;
  Broker node_{directory_ / "data"};
  QueueOperator admin_{node_, directory_};
};

TEST(QueueControlInACluster, MessageAndConsumers_AreFoundThroughAnyNode) {
  const TempDir directory;
  Cluster cluster(3);
  const std::uint16_t sqs_port = free_ports(1)[0];
  cluster.node(2).env()["NARAD_SQS_ADDR"] = cat("127.0.0.1:", sqs_port);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  cluster.create_topic("jobs", 3);
  const QueueOperator a{cluster.node(0), directory}, b{cluster.node(1), directory},
      c{cluster.node(2), directory};
  ASSERT_TRUE(a.awaits("jobs") && b.awaits("jobs") && c.awaits("jobs"));

  a.does({"pub", "jobs", "cancelled", "--id", kFirstJob});
  EXPECT_EQ(b.does({"topic", "delete-message", "jobs", kFirstJob}),
            cat("deleted message ", kFirstJob, " of jobs\n"));
  EXPECT_THAT(c.fails({"topic", "message", "jobs", kFirstJob}), HasSubstr("message not found"));

  a.does({"pub", "jobs", "later", "--id", kSecondJob, "--delay", "1h"});
  EXPECT_THAT(b.does({"topic", "message", "jobs", kSecondJob}), HasSubstr("delayed until"));
  c.does({"topic", "reschedule", "jobs", kSecondJob, "--delay", "0"});
  EXPECT_THAT(a.does({"sub", "jobs", "--count", "1", "--no-ack"}), HasSubstr("later"));
  EXPECT_THAT(b.fails({"topic", "reschedule", "jobs", kSecondJob, "--delay", "1m"}),
              HasSubstr("http 409"));
  b.does({"topic", "reschedule", "jobs", kSecondJob, "--delay", "1h", "--force"});
  EXPECT_THAT(c.does({"topic", "message", "jobs", kSecondJob}), HasSubstr("delayed until"));

  Http sdk(sqs_port);
  sdk.set_client("");
  const auto received = sdk.request(
      "POST", "/", cat(R"({"QueueUrl":"http://127.0.0.1:)", sqs_port, R"(/000000000000/jobs"})"),
      {{"X-Amz-Target", "AmazonSQS.ReceiveMessage"},
       {"Content-Type", "application/x-amz-json-1.0"},
       {"User-Agent", "sdk/1"}});
  ASSERT_EQ(received.value().status, 200) << received.value().body;
  const std::string consumers = b.does({"topic", "consumers", "jobs"});
  EXPECT_THAT(consumers, ContainsRegex("127.0.0.1 +native +[^ ]+ +0 +1 +narad-cli\n"));
  EXPECT_THAT(consumers, ContainsRegex("127.0.0.1 +sqs +[^ ]+ +0 +0 +sdk/1\n"));
  EXPECT_THAT(c.does({"topic", "ls", "--backlog", "-o", "json"}), HasSubstr(R"("consumers":2,)"));
}

TEST_F(QueueControl, HoldersFiltersAndChanges_AreShownAndAudited) {
  ASSERT_NO_FATAL_FAILURE(start({{"NARAD_AUDIT_FILE", directory_ / "audit.log"}}));
  admin_.does({"topic", "create", "other"});
  admin_.does({"pub", "jobs", "wanted"});
  admin_.does({"sub", "jobs", "--count", "1", "--no-ack"});
  admin_.does({"pub", "jobs", "another"});
  EXPECT_THAT(admin_.does({"topic", "peek", "jobs", "--contains", "want", "-o", "jsonl"}),
              HasSubstr(R"("holder":{"user":"","client":"narad-cli","address":"127.0.0.1")"));
  EXPECT_THAT(admin_.does({"topic", "consumers", "jobs", "-o", "json"}),
              ContainsRegex(R"("in_flight": ?1,)"));
  EXPECT_THAT(admin_.fails({"topic", "redrive", "jobs", "--key", ""}), HasSubstr("is empty"));
  for (const char* body : {R"({"filter":{}})", R"({"filter":{"key":""}})", R"({"filter":null})",
                           R"({"filter":{"keys":"a"}})", R"({"filter":{"cause":"x"}})"}) {
    EXPECT_EQ(node_.client().post("/v1/topics/jobs/redrives", body).value().status, 400) << body;
  }
  admin_.does({"topic", "redrive", "jobs", "--to", "other", "--contains", "none"});
  admin_.does({"topic", "edit", "jobs", "--retention", "2d"});
  const std::string audit = run({"/bin/cat", directory_ / "audit.log"}).out;
  EXPECT_THAT(audit, HasSubstr(R"(filter {\"contains\":\"none\"})"));
  EXPECT_THAT(audit, ContainsRegex("retention_ms [-0-9]+ to 172800000"));
  EXPECT_EQ(admin_.does({"--version"}), admin_.does({"version"}));
}

TEST_F(QueueControl, DistantSchedules_AreKeptAndWarnAboutAShorterRetention) {
  ASSERT_NO_FATAL_FAILURE(start());
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto in_days = [now](int days) {
    const auto then = std::chrono::floor<std::chrono::days>(now) + std::chrono::days(days);
    return format_rfc3339(
        UnixMillis(std::chrono::milliseconds(then + std::chrono::hours(12)).count()));
  };
  const auto shown = [&](const char* id) { return admin_.does({"topic", "message", "jobs", id}); };
  admin_.does({"pub", "jobs", "1", "--id", kFirstJob, "--deliver-at", in_days(100)});
  EXPECT_THAT(shown(kFirstJob), HasSubstr("delayed until " + in_days(100).substr(0, 10)));
  admin_.does({"topic", "reschedule", "jobs", kFirstJob, "--deliver-at", in_days(200),
               "--partition", "0", "--offset", "0"});
  EXPECT_THAT(shown(kFirstJob), HasSubstr("delayed until " + in_days(200).substr(0, 10)));
  admin_.does({"pub", "jobs", "2", "--id", kSecondJob, "--delay", "365d"});
  EXPECT_THAT(shown(kSecondJob), HasSubstr("delayed until"));
  EXPECT_THAT(admin_.does({"topic", "edit", "jobs", "--retention", "300d", "--yes"}),
              HasSubstr("warning: waiting messages may need a retention of"));
}

// Its messages are due in 100 days, so any short retention deletes them.
class ShorterRetention : public QueueControl {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(start());
    for (const char* payload : {"1", "2"}) admin_.does({"pub", "jobs", payload, "--delay", "100d"});
    ASSERT_TRUE(soon([&] {
      return admin_.does({"topic", "info", "jobs"}).find(R"("delayed": 2)") != std::string::npos;
    }));
    write_text(file_, R"({"topics":[{"name":"jobs","retention_ms":3600000}]})");
  }
  // Runs the command on a terminal, and returns what that shows.
  std::string answering(std::string_view answer, std::string_view arguments) const {
    const std::string line =
        cat("echo ", answer, " | script -qec '", narad_binary(), ' ', arguments, "' /dev/null");
    return run({"sh", "-c", line}, admin_.options()).out;
  }
  bool is_lowered() const {
    return admin_.does({"topic", "info", "jobs"}).find(R"("retention_ms": 0)") == std::string::npos;
  }
  std::string server() const { return cat("http://127.0.0.1:", node_.port()); }

  const std::string file_ = directory_ / "topics.json";
};

TEST_F(ShorterRetention, Script_NeedsYesAndIsWarnedOnStandardError) {
  EXPECT_THAT(admin_.attempt({"topic", "edit", "jobs", "--retention", "1h", "--dry-run"}).err,
              HasSubstr("warning: 2 unsettled messages would expire"));
  EXPECT_THAT(admin_.attempt({"cluster", "import", file_, "--dry-run"}).err,
              HasSubstr("warning: topic jobs: 2 unsettled messages would expire"));
  EXPECT_THAT(admin_.fails({"topic", "edit", "jobs", "--retention", "1h"}), HasSubstr("--yes"));
  EXPECT_THAT(admin_.fails({"cluster", "import", file_}), HasSubstr("--yes"));
  EXPECT_THAT(admin_.fails({"topic", "edit", "jobs", "--fanout-only"}), HasSubstr("--yes"));
  EXPECT_FALSE(is_lowered());
  EXPECT_THAT(admin_.attempt({"topic", "edit", "jobs", "--retention", "7d", "--yes"}).err,
              HasSubstr("warning: 2 unsettled messages will expire"));
  EXPECT_TRUE(is_lowered());
  EXPECT_THAT(admin_.attempt({"cluster", "import", file_, "--yes"}).err,
              HasSubstr("warning: topic jobs: 2 unsettled messages will expire"));
}

TEST_F(ShorterRetention, Terminal_IsAskedOnlyIfMessagesExpireAndWithoutYes) {
  const auto asks = HasSubstr(cat(" on ", server(), "? [y/N]"));
  EXPECT_THAT(answering("n", "topic edit jobs --retention 1h"), asks);
  EXPECT_THAT(answering("n", "cluster import " + file_), asks);
  EXPECT_FALSE(is_lowered());
  EXPECT_THAT(answering("n", "topic edit jobs --retention 200d"), ::testing::Not(asks));
  EXPECT_TRUE(is_lowered());
  EXPECT_THAT(answering("y", "topic edit jobs --retention 2d"), HasSubstr("retention: 2d"));
  EXPECT_THAT(answering("n", "topic edit jobs --retention 1d --yes"), HasSubstr("retention: 1d"));
  EXPECT_THAT(answering("n", "cluster import --yes " + file_), HasSubstr("1 change made"));
}

TEST_F(ShorterRetention, QuestionOfTopicRm_HasTheCountAndTheServer) {
  EXPECT_THAT(answering("n", "topic rm jobs"),
              HasSubstr(cat("delete topic jobs on ", server(),
                            " and all its messages, including 2 unsettled messages? [y/N]")));
}

TEST_F(ShorterRetention, QuestionOfTopicRm_CountsWhatAChildHasYetToGet) {
  admin_.does({"topic", "add", "later", "--parent", "jobs", "--delay", "1h"});
  EXPECT_THAT(answering("n", "topic rm later"), HasSubstr("0 unsettled messages? [y/N]"));
  admin_.does({"pub", "jobs", "3"});
  EXPECT_TRUE(soon([&] {
    return answering("n", "topic rm later")
               .find(", and 1 that its parent has not copied to it yet? [y/N]") !=
           std::string::npos;
  }));
}

TEST_F(ShorterRetention, EndOfALink_AsksWithWhatTheChildHasYetToGet) {
  admin_.does({"topic", "add", "later", "--parent", "jobs", "--delay", "1h"});
  admin_.does({"pub", "jobs", "3"});
  const auto counts = HasSubstr("later would never get the 1 message");
  EXPECT_THAT(answering("'y\nn'", "topic rm jobs"), counts);
  EXPECT_THAT(answering("n", "topic detach jobs later"), counts);
  EXPECT_THAT(admin_.does({"topic", "children", "jobs"}), HasSubstr("later"));
  EXPECT_THAT(answering("y", "topic detach jobs later"), counts);
  EXPECT_THAT(admin_.does({"topic", "children", "jobs"}), ::testing::Not(HasSubstr("later")));
}

TEST_F(QueueControl, FlagsOfDiskSpace_ReachTheTopic) {
  ASSERT_NO_FATAL_FAILURE(start());
  EXPECT_THAT(admin_.does({"topic", "add", "t", "--keep-acked", "0", "--max-backlog", "5",
                           "--max-size", "10GiB", "--fanout-only", "--retention", "7d"}),
              ::testing::AllOf(HasSubstr(R"("keep_acked_ms": 0)"), HasSubstr(R"(messages": 5)"),
                               HasSubstr("10737418240"), HasSubstr(R"("fanout_only": true)")));
  const auto keep = [&](const char* how) {
    return admin_.does({"topic", "edit", "t", "--keep-acked", how});
  };
  EXPECT_THAT(keep("90m"), HasSubstr(R"("keep_acked_ms": 5400000)"));
  EXPECT_THAT(keep("forever"), HasSubstr(R"("keep_acked_ms": -1)"));
  EXPECT_THAT(keep("retention"), HasSubstr("keep_acked_follows_retention"));
  EXPECT_THAT(keep("off"), ::testing::Not(HasSubstr("keep_acked")));
  EXPECT_THAT(admin_.does({"topic", "edit", "t", "--max-size", "0", "--fanout-only=false"}),
              ::testing::Not(ContainsRegex("max_size|fanout_only")));
  for (const char* size : {"10G", "forever", "9000000TiB"})
    EXPECT_THAT(admin_.fails({"topic", "edit", "t", "--max-size", size}), HasSubstr("10GiB"));
}

TEST_F(QueueControl, FairSettings_ReachTheTopicAndOutlastAnExport) {
  ASSERT_NO_FATAL_FAILURE(start());
  EXPECT_THAT(admin_.does({"topic", "add", "t", "--max-rate-per-key", "0.25"}),
              ::testing::AllOf(HasSubstr(R"("fair": true)"), HasSubstr(R"(per_key": 0.25)")));
  EXPECT_THAT(admin_.fails({"topic", "edit", "t", "--fair=false"}), HasSubstr("to 0 too"));
  for (const char* rate : {"fast", "0.0000001", "2000000", "nan", "10/s"})
    EXPECT_THAT(admin_.fails({"topic", "edit", "t", "--max-rate-per-key", rate}),
                HasSubstr("per second"));
  EXPECT_THAT(admin_.fails({"topic", "add", "o", "--ordered", "--fair"}),
              HasSubstr("ordered topic"));
  admin_.does({"topic", "edit", "t", "--max-in-flight-per-key", "3"});
  Http http(node_.port());
  const std::string definitions = http.post("/v1/cluster/export", "{}").value().body;
  EXPECT_THAT(admin_.does({"topic", "edit", "t", "--max-rate-per-key", "0",
                           "--max-in-flight-per-key", "0"}),
              ::testing::AllOf(HasSubstr(R"("fair": true)"), ::testing::Not(HasSubstr("per_key"))));
  admin_.does({"topic", "edit", "jobs", "--max-in-flight-per-key", "1"});
  const Answer imported = http.post("/v1/cluster/import", definitions).value();
  EXPECT_EQ(imported.status, 200) << imported.body;
  EXPECT_THAT(http.get("/v1/topics/t").value().body,
              HasSubstr(R"("fair":true,"max_in_flight_per_key":3,"max_rate_per_key":0.25)"));
  EXPECT_THAT(http.get("/v1/topics/jobs").value().body,
              ::testing::Not(ContainsRegex("fair|per_key")));
}

TEST_F(QueueControl, PrioritiesAndKeys_CountOnlyInAFairTopic) {
  ASSERT_NO_FATAL_FAILURE(start());
  Http http(node_.port());
  EXPECT_THAT(admin_.does({"pub", "jobs", "last", "--priority", "5"}), HasSubstr("has no effect"));
  EXPECT_THAT(admin_.fails({"topic", "keys", "jobs"}), HasSubstr("set fair to true"));
  EXPECT_EQ(http.post("/v1/topics/jobs/produce", "third").value().status, 202);
  admin_.does({"topic", "edit", "jobs", "--max-in-flight-per-key", "1"});
  EXPECT_EQ(http.post("/v1/topics/jobs/produce?priority=high", "x").value().status, 400);
  EXPECT_EQ(http.post("/v1/topics/jobs/produce/batch?priority=2",
                      R"({"messages":[{"payload":"second"},{"payload":"first","priority":1}]})")
                .value()
                .status,
            202);
  admin_.does({"pub", "jobs", "limited", "--key", "key-1", "--priority", "4", "--count", "7"});
  ASSERT_TRUE(soon(
      [&] { return admin_.does({"topic", "keys", "jobs"}).find(" 7 ") != std::string::npos; }));
  EXPECT_THAT(http.get("/v1/topics/jobs/consume?max=10").value().body,
              ContainsRegex("first.*second.*third.*limited.*last"));
  EXPECT_THAT(admin_.does({"topic", "keys", "jobs"}),
              ContainsRegex("6 +1 +0 +max_in_flight_per_key +key-1\n.* 0 +4 +0 +- +.no key"));
  EXPECT_THAT(
      admin_.does({"topic", "keys", "jobs", "--sort", "in-flight", "--limit", "1", "-o", "json"}),
      ::testing::AllOf(ContainsRegex(R"("total_keys": ?2)"), ::testing::Not(HasSubstr("key-1"))));
}

TEST_F(QueueControl, DelayOfMoreThan49Days_SurvivesASalvage) {
  ASSERT_NO_FATAL_FAILURE(start());
  admin_.does({"topic", "add", "saved", "--partitions", "1", "--retention", "forever"});
  admin_.does({"pub", "jobs", "1", "--id", kFirstJob, "--delay", "200d"});
  ASSERT_TRUE(await_records(node_.port(), "jobs", 1, std::chrono::seconds(20)));
  admin_.does({"fsck", "salvage", directory_ / "data/topics/jobs/p00000", "--produce", "--topic",
               "saved", "--progress", directory_ / "progress"});
  admin_.does({"topic", "message", "saved", kFirstJob});
  EXPECT_THAT(admin_.does({"topic", "edit", "saved", "--retention", "199d", "--yes"}),
              HasSubstr("warning: waiting messages"));
}

TEST_F(QueueControl, BadIdOrTime_IsRefused) {
  ASSERT_NO_FATAL_FAILURE(start());
  const std::pair<std::vector<std::string>, const char*> cases[] = {
      {{"pub", "jobs", "1", "--deliver-at", "2027-03-01T09:00:00"}, "--deliver-at: "},
      {{"pub", "jobs", "1", "--deliver-at", ""}, "--deliver-at: "},
      {{"pub", "jobs", "1", "--deliver-at", "9999-01-01T00:00:00Z"}, "400: deliver_at must be"},
      {{"pub", "jobs", "1", "--delay", "366d"}, "at most 365d"},
      {{"pub", "jobs", "1", "--id", kFirstJob, "--count", "2"}, "--id names one message"},
      {{"topic", "message", "jobs", "7"}, "invalid message id"},
      {{"topic", "message", "absent", kFirstJob}, "topic not found: absent"},
      {{"topic", "delete-message", "jobs", kFirstJob, "--offset", "1"}, "needs --partition"},
      {{"topic", "reschedule", "jobs", kFirstJob}, "give --delay or --deliver-at"},
      {{"topic", "redrive", "jobs", "--id", ""}, "invalid message id"}};
  for (const auto& [words, error] : cases) EXPECT_THAT(admin_.fails(words), HasSubstr(error));
}

TEST_F(QueueControl, PausedTopic_IsShownAndKeepsSubWaiting) {
  ASSERT_NO_FATAL_FAILURE(start());
  EXPECT_EQ(admin_.does({"topic", "pause", "jobs"}), "paused jobs\n");
  admin_.does({"pub", "jobs", "held"});
  ASSERT_TRUE(await_records(node_.port(), "jobs", 1, std::chrono::seconds(20)));
  EXPECT_THAT(admin_.does({"topic", "ls"}), HasSubstr("(paused)\n"));
  EXPECT_THAT(admin_.does({"topic", "info", "jobs"}), HasSubstr("note: the topic is paused"));
  EXPECT_THAT(admin_.fails({"cluster", "doctor"}), HasSubstr("topic_paused"));

  Child sub({narad_binary(), "sub", "jobs", "--until-empty"}, admin_.options());
  const std::string notice = "notice: the topic is paused";
  ASSERT_TRUE(soon([&] { return sub.err().find(notice) != std::string::npos; })) << sub.err();
  EXPECT_EQ(admin_.does({"topic", "resume", "jobs"}), "resumed jobs\n");
  EXPECT_EQ(sub.wait(std::chrono::seconds(30)).value_or(Exit{}).code, 0) << sub.err();
  EXPECT_THAT(sub.out(), HasSubstr("held"));
  EXPECT_EQ(sub.err().find(notice), sub.err().rfind(notice));
}

TEST_F(QueueControl, RedriveWithIds_MovesOnlyThoseAndFailsForAMissingOne) {
  ASSERT_NO_FATAL_FAILURE(start());
  node_.create_topic("target", 1);
  for (const char* id : {kFirstJob, kSecondJob}) admin_.does({"pub", "jobs", "1", "--id", id});
  const std::string said = admin_.fails(
      {"topic", "redrive", "jobs", "--to", "target", "--id", kSecondJob, "--id", kUnknownJob});
  EXPECT_THAT(said, HasSubstr("moved 1 message from jobs to target; 1 id was not found\n"));
  EXPECT_THAT(said, HasSubstr(cat("jobs has no unacked message ", kUnknownJob)));
  admin_.does({"topic", "message", "target", kSecondJob});
  admin_.does({"topic", "message", "jobs", kFirstJob});
}

TEST_F(QueueControl, Changes_NeedTheirGrantsAndAreAudited) {
  admin_.user = "admin";
  ASSERT_NO_FATAL_FAILURE(start({{"NARAD_SECURITY_ENABLED", "true"},
                                 {"NARAD_ADMIN_PASSWORD", "secret"},
                                 {"NARAD_AUDIT_FILE", directory_ / "audit"}}));
  for (const std::string action : {"produce", "consume"}) {
    const auto made = node_.client().request(
        "POST", "/v1/users",
        cat(R"({"username":")", action, R"(r","password":"secret","grants":[{"action":")", action,
            R"(","patterns":["jobs"]}]})"),
        {{"Authorization", "Basic " + to_base64(as_bytes(std::string_view("admin:secret")))}});
    ASSERT_EQ(made.value().status, 201) << made.value().body;
  }
  const QueueOperator producer{node_, directory_, "producer"};
  const QueueOperator consumer{node_, directory_, "consumer"};
  producer.does({"pub", "jobs", "1", "--id", kFirstJob});
  const std::vector<std::string> commands[] = {
      {"topic", "message", "jobs", kFirstJob},
      {"topic", "reschedule", "jobs", kFirstJob, "--delay", "1h"},
      {"topic", "delete-message", "jobs", kFirstJob}};
  for (const auto& words : commands) {
    EXPECT_THAT(producer.fails(words), HasSubstr("http 403"));
    consumer.does(words);
  }
  for (const char* command : {"consumers", "pause"}) {
    EXPECT_THAT(consumer.fails({"topic", command, "jobs"}), HasSubstr("http 403"));
  }
  admin_.does({"topic", "edit", "jobs", "--owner", "producer"});
  EXPECT_THAT(producer.fails({"topic", "pause", "jobs"}), HasSubstr("has no create grant"));
  admin_.does({"user", "grant", "producer", "--grant", "create:jobs"});
  for (const char* command : {"consumers", "pause"}) producer.does({"topic", command, "jobs"});

  const std::string audit = read_text(directory_ / "audit");
  for (const char* action : {"reschedule_message", "delete_message"}) {
    EXPECT_THAT(audit, ContainsRegex(cat(R"("user":"consumer"[^{]*"action":")", action,
                                         R"(","target":"jobs )", kFirstJob, R"([^{]*"done")")));
  }
  EXPECT_THAT(audit, HasSubstr(R"x("action":"change_topic","target":"jobs (pause)")x"));
}

}  // namespace
}  // namespace narad::e2e
