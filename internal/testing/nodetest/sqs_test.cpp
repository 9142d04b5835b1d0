// Tests of the SQS endpoint on three whole nodes, through HTTP from a fourth machine.
#include <gmock/gmock.h>

#include <cstdlib>

#include "internal/testing/nodetest/cluster_for_test.h"
#include "pkg/env/fs.h"
#include "pkg/http/client.h"
#include "pkg/objstore/sigv4.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

// Returns the value of the first string member with that name, at any depth.
std::string sqs_member(std::string_view body, std::string_view name) {
  const std::size_t at = body.find(cat('"', name, "\":\""));
  if (at == body.npos) return "";
  body.remove_prefix(at + name.size() + 4);
  return std::string(body.substr(0, body.find('"')));
}

struct SqsAnswer : http::ClientResponse {
  // Returns the error code that an SDK would show, or "ok". Without a response, the status is 0.
  std::string code() const {
    const std::string_view error = headers.get("x-amzn-query-error").value_or("");
    return status == 200 ? "ok" : std::string(error.substr(0, error.find(';')));
  }
  std::string operator[](std::string_view name) const { return sqs_member(body, name); }
};

// The user "app" may create, produce to and consume from the queues "q" and "q-*".
class SqsCluster : public Cluster {
 public:
  explicit SqsCluster(std::uint64_t seed = 39, const std::function<void(Config&)>& change = {})
      : Cluster(seed) {
    for (int i = 1; i <= 3; ++i) {
      Config config = cluster_config(cat("n", i), 3);
      config.sqs.addr = ":9324";
      config.security.admin_password = "password";
      config.security.access_key_secret = "the master secret";
      config.audit.file = "/audit.jsonl";
      config.topic.default_replication_factor = 3;
      if (change) change(config);
      machine(i).boot(
          [config](Env& env) { return std::make_shared<Running>(env, config, NodeOptions()); });
    }
    client_.boot([](Env& env) { return std::make_shared<Caller>(env); });
    await_nodes();
    EXPECT_EQ(native(1, http::Method::post, "/v1/users",
                     R"({"username":"app","password":"password","grants":[)"
                     R"({"action":"create","patterns":["q","q-*"]},)"
                     R"({"action":"produce","patterns":["q","q-*"]},)"
                     R"({"action":"consume","patterns":["q","q-*"]}]})")
                  .status,
              201);
    use_new_key("app");
  }

  void await_nodes() {
    const auto ready = [&] { return all_ready() && broker(1).view()->users.contains("admin"); };
    EXPECT_TRUE(sim.run_until(ready, 2min));
    sim.run_for(2s);
  }

  SqsAnswer native(int node, http::Method method, std::string target, std::string body = {}) {
    http::ClientRequest request(method, std::move(target));
    request.headers.add("Authorization", http::basic_authorization("admin", "password"));
    request.headers.add("Content-Type", "application/json");
    request.body = std::move(body);
    return exchange({cat("n", node), 7942}, std::move(request));
  }

  void use_new_key(std::string_view user) {
    const SqsAnswer made = native(1, http::Method::post, cat("/v1/users/", user, "/keys"));
    key = {made["access_key_id"], made["secret_access_key"], ""};
  }

  http::ClientRequest signed_request(std::string_view action, std::string body) {
    namespace sigv4 = objstore::sigv4;
    const sigv4::Scope scope{sigv4::format_timestamp(client_.clock().wall_millis()), "r", "sqs"};
    http::ClientRequest request(http::Method::post, "/");
    request.host = "queues.example";
    request.body = std::move(body);
    sigv4::Request covered{
        "POST", "/", {}, {}, objstore::to_hex(objstore::sha256(as_bytes(request.body)))};
    covered.headers = {{"X-Amz-Date", scope.timestamp},
                       {"X-Amz-Target", cat("AmazonSQS.", action)}};
    for (const auto& [name, value] : covered.headers) request.headers.add(name, value);
    covered.headers.emplace_back("Host", request.host);
    request.headers.add("Authorization", sigv4::authorization(covered, scope, key));
    return request;
  }
  SqsAnswer send(int node, http::ClientRequest request) {
    return exchange({cat("n", node), 9324}, std::move(request));
  }
  // `members` are the JSON members of the request besides its QueueUrl, which names "q".
  SqsAnswer sqs(int node, std::string_view action,
                std::string_view members = R"("QueueName":"q")") {
    return send(node, signed_request(action, cat(R"({"QueueUrl":"http://h/0/q",)", members, '}')));
  }
  SqsAnswer settle(int node, const SqsAnswer& received, std::string_view action = "DeleteMessage") {
    return sqs(node, action,
               cat(R"("VisibilityTimeout":60,"ReceiptHandle":")", received["ReceiptHandle"], '"'));
  }

  SqsAnswer exchange(Endpoint to, http::ClientRequest request) {
    Caller& caller = client_.component<Caller>();
    const auto out = std::make_shared<std::optional<Result<http::ClientResponse>>>();
    const Deadline deadline = Deadline::after(client_.env(), 35s);
    caller.tasks.spawn("call",
                       keep(caller.http.request(std::move(to), std::move(request), deadline), out));
    sim.run_until([&] { return out->has_value(); }, 1min);
    if (!*out || !**out) return {};
    return {std::move((*out)->value())};
  }

  objstore::Credentials key;

 private:
  struct Caller {
    explicit Caller(Env& env) : http(env), tasks(env) {}
    http::Client http;
    TaskGroup tasks;
  };

  sim::Machine client_{sim, net, 3, "client"};
};

TEST(SqsNodes, NewQueue_DelaysANativeNackButNoVisibilityTimeout) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  ASSERT_EQ(c.sqs(1, "SendMessage", R"("MessageBody":"job")").code(), "ok");
  c.sim.run_for(2s);
  const auto receive = [&] {
    return c.sqs(2, "ReceiveMessage", R"("VisibilityTimeout":1)")["Body"];
  };
  for (int delivery = 1; delivery <= 4; ++delivery) {
    ASSERT_EQ(receive(), "job") << delivery;
    c.sim.run_for(1200ms);
  }
  const std::string handle =
      c.native(3, http::Method::get, "/v1/topics/q/consume?wait=1s")["receipt_handle"];
  ASSERT_EQ(
      c.native(3, http::Method::post, "/v1/topics/q/ack?mode=nack&receipt_handle=" + handle).status,
      204);
  c.sim.run_for(14s);  // the fifth failure waits for 16 seconds
  EXPECT_EQ(receive(), "");
  c.sim.run_for(3s);
  EXPECT_EQ(receive(), "job");
}

TEST(SqsNodes, KeyThatAnEarlierReleaseStored_IsShownByTheDoctorAndNotBySqs) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  metastore::TopicPatch patch;
  patch.annotations.set = {{"sqs:KmsMasterKeyId", "alias/k"},
                           {"sqs:Policy", R"({"Statement":{"Effect":"Allow"}})"}};
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("q", std::move(patch))));
  c.sim.run_for(2s);
  EXPECT_EQ(
      c.sqs(1, "GetQueueAttributes", R"("AttributeNames":["KmsMasterKeyId"])").body.find("Kms"),
      std::string::npos);
  EXPECT_THAT(c.native(1, http::Method::get, "/v1/cluster/findings").body,
              HasSubstr(R"("q: KmsMasterKeyId")"));
}

TEST(SqsNodes, FullTopic_RefusesEveryWayToProduceUntilThereIsRoom) {
  SqsCluster c;
  const auto post = [&](std::string_view path, std::string body) {
    return c.native(2, http::Method::post, cat("/v1/topics", path), std::move(body));
  };
  ASSERT_EQ(post("", R"({"name":"q"})").status, 201);
  ASSERT_EQ(post("", R"({"name":"once","deduplication_window_ms":60000})").status, 201);
  ASSERT_EQ(post("", R"({"name":"other"})").status, 201);
  for (const char* name : {"q", "once"}) {
    metastore::TopicPatch patch;
    patch.max_backlog_messages = 1;
    ASSERT_TRUE(c.on(2, c.broker(2).alter_topic(name, patch)));
    ASSERT_EQ(post(cat('/', name, "/produce"), "1").status, 202);
    c.sim.run_for(2s);
    for (const SqsAnswer& refused :
         {post(cat('/', name, "/produce"), "2"),
          post(cat('/', name, "/produce/batch"), R"({"messages":[{"payload":2}]})")}) {
      EXPECT_EQ(refused.status, 429) << refused.body;
      EXPECT_EQ(refused.headers.get("X-Narad-Reason"), "topic_full");
      EXPECT_EQ(refused.headers.get("Retry-After"), "1");
      EXPECT_THAT(refused["error"], HasSubstr("has reached max_backlog_messages (1)"));
    }
  }
  EXPECT_EQ(c.sqs(3, "SendMessage", R"("MessageBody":"2")").code(), "RequestThrottled");
  EXPECT_EQ(c.sqs(3, "SendMessageBatch", R"("Entries":[{"Id":"a","MessageBody":"2"}])").code(),
            "RequestThrottled");
  EXPECT_EQ(post("/other/produce", "1").status, 202);
  c.sim.run_for(3s);
  EXPECT_THAT(c.native(1, http::Method::get, "/v1/backlog").body,
              HasSubstr(R"("dead_lettered_per_second":0.000,"full":"max_backlog_messages"})"));
  EXPECT_THAT(c.native(1, http::Method::get, "/v1/cluster/findings").body,
              testing::AllOf(HasSubstr("q: max_backlog_messages is reached"),
                             HasSubstr("q: NaradTopicFull on n3")));

  ASSERT_EQ(c.settle(1, c.sqs(1, "ReceiveMessage", R"("WaitTimeSeconds":5)")).code(), "ok");
  c.sim.run_for(1s);
  EXPECT_EQ(c.sqs(3, "SendMessage", R"("MessageBody":"2")").code(), "ok");
}

TEST(SqsNodes, StandardQueue_IsFairByGroupAndTakesAPriorityAttribute) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  const auto send = [&](std::string_view body, std::string_view more) {
    ASSERT_EQ(c.sqs(2, "SendMessage", cat(R"("MessageBody":")", body, R"(",)", more)).code(), "ok");
  };
  for (int i = 0; i < 20; ++i) send("noisy", R"("MessageGroupId":"noisy")");
  c.sim.run_for(1s);
  ASSERT_EQ(c.sqs(1, "ReceiveMessage")["Body"], "noisy");
  for (int i = 0; i < 6; ++i) send("quiet", cat(R"("MessageGroupId":"key-)", i + 1, '"'));
  send("urgent", R"("MessageGroupId":"noisy","MessageAttributes":{"Narad.Priority":)"
                 R"({"DataType":"Number","StringValue":"1"}})");
  c.sim.run_for(1s);
  EXPECT_EQ(c.sqs(1, "ReceiveMessage")["Body"], "urgent");
  for (int i = 0; i < 6; ++i) EXPECT_EQ(c.sqs(1, "ReceiveMessage")["Body"], "quiet");
}

TEST(SqsNodes, DeletedMessagesThatFillEveryDisk_AreNamedWithTheCommandThatFreesThem) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  metastore::TopicPatch patch;
  patch.keep_acked = kKeepAckedForever;
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("q", patch)));
  ASSERT_EQ(
      c.sqs(1, "SendMessage", cat(R"("MessageBody":")", std::string(500'000, 'x'), '"')).code(),
      "ok");
  ASSERT_EQ(c.settle(1, c.sqs(1, "ReceiveMessage", R"("WaitTimeSeconds":5)")).code(), "ok");
  c.sim.run_for(2min);  // the WALs and their mirrors shrink
  for (int node = 1; node <= 3; ++node)
    c.machine(node).disk().faults.capacity_bytes = c.machine(node).disk().used_bytes() / 7 * 8;
  c.sim.run_for(3s);
  const std::string findings = c.native(1, http::Method::get, "/v1/cluster/findings").body;
  EXPECT_THAT(findings, testing::ContainsRegex("n3: [^\"]* KiB is finished work"));
  EXPECT_THAT(findings, testing::ContainsRegex("q: [^\"]* on n1, [^\"]* on n2, [^\"]* on n3"));
  EXPECT_THAT(findings, HasSubstr("narad topic edit q --keep-acked 1h"));
}

TEST(SqsNodes, AnyNodeServesANewQueue_AndBothApisSeeItsMessages) {
  SqsCluster c;
  EXPECT_EQ(c.sqs(2, "CreateQueue")["QueueUrl"], "http://queues.example/000000000000/q");
  const SqsAnswer sent = c.sqs(
      3, "SendMessage",
      R"("MessageBody":"1","MessageAttributes":{"a":{"DataType":"String","StringValue":"v"}})");
  ASSERT_EQ(sent.code(), "ok") << sent.body;
  const SqsAnswer consumed = c.native(1, http::Method::get, "/v1/topics/q/consume?wait=5s");
  EXPECT_EQ(consumed["id"], sent["MessageId"]);
  EXPECT_EQ(consumed["a"], "v");
  EXPECT_EQ(c.broker(1).view()->topics.get("q")->topic.replication_factor, 3u);
  EXPECT_EQ(c.broker(1).view()->topics.get("q")->topic.keep_acked, 3'600'000);

  ASSERT_EQ(c.native(1, http::Method::post, "/v1/topics/q/produce", "native").status, 202);
  EXPECT_EQ(c.sqs(2, "ReceiveMessage", R"("WaitTimeSeconds":5)")["Body"], "native");
  const Nanos before = c.sim.now();
  EXPECT_EQ(c.sqs(2, "ReceiveMessage", R"("WaitTimeSeconds":20)").body, "{}");
  EXPECT_GE(c.sim.now() - before, 20s);
}

TEST(SqsNodes, StalledDisk_EndsRunningSendsOfBothApisAndFailsTheCheckOfTheProxy) {
  for (const bool native : {false, true}) {
    SqsCluster c;
    ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
    c.machine(1).disk().faults.sync_latency = 1h;
    const Nanos before = c.sim.now();
    const SqsAnswer late = native ? c.native(1, http::Method::post, "/v1/topics/q/produce", "1")
                                  : c.sqs(1, "SendMessage", R"("MessageBody":"1")");
    EXPECT_EQ(late.status, 503);
    EXPECT_EQ(late.code(), native ? "" : "ServiceUnavailable");
    EXPECT_LT(c.sim.now() - before, 10s);
    EXPECT_EQ(c.native(1, http::Method::get, "/readyz?for=proxy").status, 503);
    EXPECT_EQ(c.native(2, http::Method::get, "/readyz?for=proxy").status, 200);
  }
}

TEST(SqsNodes, StalledDiskOfTheLastUsableNode_KeepsItInTheProxyAndEndsRequestsAtTheirDeadline) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  for (const int other : {2, 3}) c.machine(other).disk().faults.read_only_below = "/data/topics";
  c.sim.run_for(20s);
  c.machine(1).disk().faults.sync_latency = 1h;
  const Nanos before = c.sim.now();
  EXPECT_EQ(c.native(1, http::Method::post, "/v1/topics/q/produce", "1").status, 503);
  EXPECT_GE(c.sim.now() - before, 30s);
  EXPECT_EQ(c.native(1, http::Method::get, "/readyz?for=proxy").status, 200);
}

TEST(SqsNodes, ShortPollAndCount_SeeTheSendBeforeThem) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  for (int n = 0; n < 9; ++n) {
    const int node = 1 + n % 3;
    ASSERT_EQ(c.sqs(node, "SendMessage", cat(R"("MessageBody":")", n, '"')).code(), "ok");
    if (n % 2 == 0) {
      EXPECT_EQ(c.sqs(node, "GetQueueAttributes",
                      R"("AttributeNames":["All"])")["ApproximateNumberOfMessages"],
                "1");
    }
    EXPECT_EQ(c.sqs(node, "ReceiveMessage")["Body"], cat(n));
  }
}

TEST(SqsNodes, QuietQueue_KeepsItsOrder_AndABusyOneUsesEveryPartition) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  const auto send = [&c](int n) {
    return c.sqs(1, "SendMessage", cat(R"("MessageBody":")", n, '"')).code();
  };
  for (int n = 0; n < 10; ++n) ASSERT_EQ(send(n), "ok");
  for (int n = 0; n < 10; ++n) EXPECT_EQ(c.sqs(1, "ReceiveMessage")["Body"], cat(n));
  for (int n = 10; n < 210; ++n) ASSERT_EQ(send(n), "ok");
  c.sim.run_for(1s);
  const auto stats = c.on(1, c.broker(1).partition_stats("q", {}));
  ASSERT_GT(stats.value().size(), 1U);
  for (const auto& stat : stats.value())
    EXPECT_GT(stat.consumers.value_or(ConsumerProgress()).backlog, 0u);
}

TEST(SqsNodes, ShortPoll_SeesTheDeadLetterOfTheReceiveBeforeIt_AlsoInAQueueThatWasMadeAgain) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue", R"("QueueName":"q-dead")").code(), "ok");
  ASSERT_EQ(
      c.sqs(1, "CreateQueue",
            R"("QueueName":"q","Attributes":{"VisibilityTimeout":"0","RedrivePolicy":)"
            R"("{\"deadLetterTargetArn\":\"arn:aws:sqs:r:0:q-dead\",\"maxReceiveCount\":1}"})")
          .code(),
      "ok");
  ASSERT_EQ(c.sqs(1, "DeleteQueue", R"("QueueUrl":"q-dead")").code(), "ok");
  ASSERT_EQ(c.sqs(1, "CreateQueue", R"("QueueName":"q-dead")").code(), "ok");
  ASSERT_EQ(c.sqs(1, "SendMessage", R"("MessageBody":"m")").code(), "ok");
  EXPECT_EQ(c.sqs(1, "ReceiveMessage")["Body"], "m");
  EXPECT_EQ(c.sqs(1, "ReceiveMessage").body, "{}");
  EXPECT_EQ(c.sqs(1, "ReceiveMessage", R"("QueueUrl":"q-dead")")["Body"], "m");
}

TEST(SqsNodes, LongPoll_OutlastsTheRestartOfTheOnlyOwner) {
  SqsCluster c;
  ASSERT_EQ(c.native(1, http::Method::post, "/v1/topics",
                     R"({"name":"q","partitions":1,"replication_factor":1})")
                .status,
            201);
  ASSERT_EQ(c.sqs(1, "SendMessage", R"("MessageBody":"m")").code(), "ok");
  c.sim.run_for(2s);
  const int owner = c.broker(1).view()->assignment("q", PartitionId(0))->owner_node.back() - '0';
  const int other = 1 + owner % 3;
  c.machine(owner).kill(sim::Machine::Kill::process_exit);
  EXPECT_EQ(c.sqs(other, "ReceiveMessage").code(), "ServiceUnavailable");
  EXPECT_EQ(c.sqs(other, "ReceiveMessage", R"("WaitTimeSeconds":2)").body, "{}");
  c.machine(owner).boot_after(3s);
  EXPECT_EQ(c.sqs(other, "ReceiveMessage", R"("WaitTimeSeconds":20)")["Body"], "m");
}

TEST(SqsNodes, HandleOfAnEndedLease_StillDeletes_ButDoesNotTakeTheMessageBack) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  ASSERT_EQ(c.sqs(1, "SendMessage", R"("MessageBody":"m")").code(), "ok");
  const SqsAnswer first = c.sqs(1, "ReceiveMessage", R"("VisibilityTimeout":1)");
  const SqsAnswer second =
      c.sqs(2, "ReceiveMessage", R"("WaitTimeSeconds":9,"AttributeNames":["All"])");
  EXPECT_EQ(second["ApproximateReceiveCount"], "2");
  EXPECT_EQ(c.settle(3, first, "ChangeMessageVisibility").code(),
            "AWS.SimpleQueueService.MessageNotInflight");
  EXPECT_EQ(c.settle(3, first).code(), "ok");
  EXPECT_EQ(c.settle(3, second).code(), "ok");
  c.sim.run_for(1min);
  EXPECT_EQ(c.sqs(1, "ReceiveMessage").body, "{}");
}

TEST(SqsNodes, RepeatedAttempt_GetsTheSameMessagesThroughAnyNodeAndAfterAFailover) {
  SqsCluster c;
  ASSERT_EQ(c.native(1, http::Method::post, "/v1/topics", R"({"name":"q","ordered":true})").status,
            201);
  for (int n = 0; n < 20; ++n) {
    ASSERT_EQ(
        c.sqs(1, "SendMessage",
              cat(R"("MessageBody":"m","MessageDeduplicationId":"d","MessageGroupId":"g)", n, '"'))
            .code(),
        "ok");
  }
  const auto receive = [&c](int node, std::string_view attempt) {
    return c.sqs(node, "ReceiveMessage",
                 cat(R"("WaitTimeSeconds":5,"VisibilityTimeout":60,"ReceiveRequestAttemptId":")",
                     attempt, '"'));
  };
  const SqsAnswer first = receive(1, "a");
  ASSERT_NE(first["ReceiptHandle"], "");
  for (const int node : {2, 3, 1}) {
    c.sim.run_for(40s);  // each repeat starts the timeout again
    EXPECT_EQ(receive(node, "a").body, first.body);
  }
  EXPECT_NE(receive(1, "b")["MessageId"], first["MessageId"]);
  c.machine(1).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(10s);
  EXPECT_EQ(receive(2, "a").body, first.body);
  EXPECT_EQ(c.settle(3, first).code(), "ok");
  EXPECT_NE(receive(2, "a")["MessageId"], first["MessageId"]);
}

TEST(SqsNodes, Counts_AreRefusedWhileNoPartitionReports) {
  SqsCluster c(39, [](Config& config) { config.topic.default_replication_factor = 1; });
  ASSERT_EQ(c.native(1, http::Method::post, "/v1/topics", R"({"name":"q","partitions":1})").status,
            201);
  ASSERT_EQ(c.sqs(1, "SendMessage", R"("MessageBody":"m")").code(), "ok");
  const std::string all = R"("AttributeNames":["All"])";
  ASSERT_EQ(c.sqs(1, "GetQueueAttributes", all)["ApproximateNumberOfMessages"], "1");
  const int owner = c.broker(1).view()->topics.get("q")->assignments[0].owner_node[1] - '0';
  c.machine(owner).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(5s);
  EXPECT_EQ(c.sqs(owner % 3 + 1, "GetQueueAttributes", all).code(), "ServiceUnavailable");
}

TEST(SqsNodes, EmptyQueueWithOneSilentOwner_HasItsSettingsButNoCounts) {
  SqsCluster c(39, [](Config& config) { config.topic.default_replication_factor = 1; });
  ASSERT_EQ(c.native(1, http::Method::post, "/v1/topics", R"({"name":"q","partitions":3})").status,
            201);
  for (int p = 0; p < 3; ++p) {
    ASSERT_EQ(
        c.native(1, http::Method::post, cat("/v1/topics/q/produce?partition=", p), "m").status,
        202);
  }
  c.sim.run_for(2s);
  ASSERT_EQ(c.native(1, http::Method::post, "/v1/topics/q/purge", "{}").status, 200);
  c.machine(3).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(5s);
  const auto all = c.sqs(1, "GetQueueAttributes", R"("AttributeNames":["All"])");
  EXPECT_THAT(all.body, HasSubstr("VisibilityTimeout"));
  EXPECT_THAT(all.body, ::testing::Not(HasSubstr("ApproximateNumberOfMessages")));
  EXPECT_EQ(
      c.sqs(1, "GetQueueAttributes", R"("AttributeNames":["ApproximateNumberOfMessages"])").code(),
      "ServiceUnavailable");
}

TEST(SqsNodes, QueueWithAnUnreadablePartition_HasItsSettings) {
  SqsCluster c(39, [](Config& config) { config.topic.default_replication_factor = 1; });
  ASSERT_EQ(c.native(1, http::Method::post, "/v1/topics", R"({"name":"q","partitions":3})").status,
            201);
  for (int p = 0; p < 3; ++p) {
    ASSERT_EQ(
        c.native(1, http::Method::post, cat("/v1/topics/q/produce?partition=", p), "m").status,
        202);
  }
  c.sim.run_for(2s);
  c.machine(3).kill(sim::Machine::Kill::process_exit);
  c.machine(3).disk().fail_call(sim::FsCall::pread, 1, true, EIO, "topics/q/p0");
  c.machine(3).boot();
  c.sim.run_for(10s);
  EXPECT_THAT(c.sqs(1, "GetQueueAttributes", R"("AttributeNames":["All"])").body,
              HasSubstr("VisibilityTimeout"));
  EXPECT_EQ(
      c.sqs(1, "GetQueueAttributes", R"("AttributeNames":["ApproximateNumberOfMessages"])").code(),
      "ServiceUnavailable");
}

TEST(SqsNodes, RequestWithoutItsOwnSignature_ChangesNothing) {
  SqsCluster c;
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  const auto step_clocks = [&c](Nanos by) {
    for (const auto& machine : c.machines) machine->clock().step_wall(by);
    c.sim.run_for(15s);
  };
  for (const std::size_t bytes : {1, 200'000}) {
    const std::string body =
        cat(R"({"QueueUrl":"q","MessageBody":")", std::string(bytes, 'a'), "\"}");
    http::ClientRequest changed = c.signed_request("SendMessage", body);
    changed.body[body.size() - 3] = 'b';
    EXPECT_EQ(c.send(1, changed).code(), "SignatureDoesNotMatch");
    const http::ClientRequest old = c.signed_request("SendMessage", body);
    step_clocks(16min);
    EXPECT_THAT(c.send(1, old).body, HasSubstr("Signature expired"));
    step_clocks(-16min);
  }
  http::ClientRequest plain(http::Method::post, "/");
  plain.body = "Action=PurgeQueue";
  EXPECT_THAT(c.send(1, plain).body, HasSubstr("<Code>MissingAuthenticationToken<"));
  plain.headers.add("X-Amz-Target", "AmazonSQS.PurgeQueue");
  EXPECT_EQ(c.send(1, plain).code(), "MissingAuthenticationToken");
  EXPECT_EQ(c.sqs(1, "ReceiveMessage", R"("WaitTimeSeconds":2)").body, "{}");
}

TEST(SqsNodes, ClientAtTheOtherPort_IsToldSo) {
  SqsCluster c;
  EXPECT_THAT(c.exchange({"n1", 7942}, c.signed_request("ListQueues", "")).body,
              HasSubstr("sqs.addr"));
  EXPECT_THAT(c.send(1, {http::Method::get, "/v1/topics"}).body, HasSubstr("http.addr"));
}

TEST(SqsNodes, RetentionBelowTheDefaultHour_AlsoLimitsAckedMessages) {
  SqsCluster c;
  ASSERT_EQ(c.native(1, http::Method::put, "/v1/users/app/grants",
                     R"({"grants":[{"action":"create","patterns":["*"]}]})")
                .status,
            200);
  ASSERT_EQ(c.sqs(1, "CreateQueue", R"("QueueName":"q")").code(), "ok");
  ASSERT_EQ(c.native(1, http::Method::patch, "/v1/topics/q", R"({"keep_acked_ms":3600000})").status,
            200);
  ASSERT_EQ(
      c.sqs(1, "SetQueueAttributes", R"("Attributes":{"MessageRetentionPeriod":"60"})").code(),
      "ok");
  EXPECT_EQ(c.broker(1).view()->topics.get("q")->topic.freed_after_ms(), 60'000);
}

TEST(SqsNodes, Key_HasTheGrantsThatItsUserHasNow) {
  SqsCluster c;
  EXPECT_EQ(c.sqs(1, "CreateQueue", R"("QueueName":"other")").code(), "AccessDenied");
  ASSERT_EQ(c.native(1, http::Method::post, "/v1/topics", R"({"name":"q"})").status, 201);
  for (const char* action : {"DeleteQueue", "PurgeQueue", "SetQueueAttributes", "TagQueue"}) {
    EXPECT_EQ(c.sqs(2, action).code(), "AccessDenied") << action;
  }
  EXPECT_EQ(c.sqs(2, "ReceiveMessage").code(), "ok");
  ASSERT_EQ(c.native(1, http::Method::put, "/v1/users/app/grants", R"({"grants":[]})").status, 200);
  for (const char* action :
       {"ReceiveMessage", "SendMessage", "SendMessageBatch", "DeleteMessage"}) {
    EXPECT_EQ(c.sqs(2, action).code(), "AccessDenied") << action;
  }
}

TEST(SqsNodes, DeletedQueue_IsUnknownToEveryNodeThatTheResponseDoesNotName) {
  SqsCluster c;
  const auto create_and_delete = [&c](int node, bool through_sqs) {
    EXPECT_EQ(c.sqs(node, "CreateQueue").code(), "ok");
    return through_sqs
               ? c.send(node, c.signed_request("DeleteQueue", R"({"QueueUrl":"http://h/0/q"})"))
               : c.native(node, http::Method::delete_, "/v1/topics/q");
  };
  for (const bool through_sqs : {false, true}) {
    for (int node = 1; node <= 3; ++node) {
      const SqsAnswer deleted = create_and_delete(node, through_sqs);
      EXPECT_EQ(deleted.status, through_sqs ? 200 : 204);
      EXPECT_EQ(deleted.headers.get("X-Narad-Unconfirmed-Nodes"), std::nullopt);
      for (int i = 1; i <= 3; ++i) EXPECT_FALSE(c.broker(i).view()->topics.contains("q"));
    }
  }
  c.net.partition({c.machine(3).id()});
  c.sim.run_for(5s);
  for (const bool through_sqs : {false, true}) {
    const SqsAnswer deleted = create_and_delete(1, through_sqs);
    EXPECT_EQ(deleted.headers.get("X-Narad-Unconfirmed-Nodes"), "n3") << deleted.body;
  }
}

TEST(SqsNodes, RevokedKey_IsRefusedByEveryNodeThatTheResponseDoesNotName) {
  SqsCluster c;
  for (int node = 1; node <= 3; ++node) {
    c.use_new_key("app");
    const int other = 1 + node % 3;
    ASSERT_EQ(c.sqs(other, "ListQueues").code(), "ok");
    const std::string route = "/v1/users/app/keys/" + c.key.access_key_id;
    const SqsAnswer revoked = c.native(node, http::Method::delete_, route);
    EXPECT_EQ(revoked.status, 204);
    EXPECT_EQ(revoked.headers.get("X-Narad-Unconfirmed-Nodes"), std::nullopt);
    for (int i = 1; i <= 3; ++i)
      EXPECT_EQ(c.broker(i).view()->users.get("app")->access_keys.size(), 1u);
    EXPECT_EQ(c.sqs(other, "ListQueues").code(), "InvalidClientTokenId");
  }
  c.use_new_key("app");
  c.net.partition({c.machine(3).id()});
  c.sim.run_for(5s);
  const SqsAnswer revoked =
      c.native(1, http::Method::delete_, "/v1/users/app/keys/" + c.key.access_key_id);
  EXPECT_EQ(revoked.headers.get("X-Narad-Unconfirmed-Nodes"), "n3");
  const SqsAnswer deleted = c.native(1, http::Method::delete_, "/v1/users/app");
  EXPECT_EQ(deleted.headers.get("X-Narad-Unconfirmed-Nodes"), "n3");
  c.net.heal();
  c.sim.run_for(20s);
  EXPECT_EQ(c.sqs(3, "ListQueues").code(), "InvalidClientTokenId");
}

TEST(SqsNodes, NodeWithoutALeader_NeverClaimsThatAQueueOrAKeyIsMissing) {
  SqsCluster c;
  c.sim.run_for(1s);
  for (const int other : {1, 2}) {
    c.net.block(c.machine(3).id(), c.machine(other).id());
    c.net.block(c.machine(other).id(), c.machine(3).id());
  }
  c.sim.run_for(5s);
  ASSERT_EQ(c.sqs(1, "CreateQueue").code(), "ok");
  EXPECT_EQ(c.sqs(3, "SendMessage", R"("MessageBody":"m")").code(), "ServiceUnavailable");
  c.use_new_key("app");
  EXPECT_EQ(c.sqs(3, "ListQueues").code(), "ServiceUnavailable");
}

TEST(SqsNodes, MetricsAuditLogAndRateLimits_CoverTheEndpoint) {
  SqsCluster c(39, [](Config& config) { config.limits.requests_per_second = 5; });
  ASSERT_EQ(c.sqs(2, "CreateQueue").code(), "ok");
  const std::string audit =
      to_text(read_file(c.machine(2).env().fs, "/audit.jsonl", 1 << 20).value());
  EXPECT_THAT(audit, testing::ContainsRegex(R"("user":"app".*"create_topic","target":"q")"));
  int served = 0;
  while (served < 100 && c.sqs(2, "ListQueues").code() == "ok") ++served;
  EXPECT_EQ(c.sqs(2, "ListQueues").code(), "RequestThrottled");
  EXPECT_THAT(
      c.native(2, http::Method::get, "/metrics").body,
      HasSubstr(cat(R"(route="SQS ListQueues",method="POST",status="200"} )", served, '\n')));
  EXPECT_THAT(to_text(read_file(c.machine(1).env().fs, "/audit.jsonl", 1 << 20).value()),
              testing::AllOf(HasSubstr(c.key.access_key_id),
                             testing::Not(HasSubstr(c.key.secret_access_key))));
}

// Sends, receives and deletes through random nodes, while one node at a time loses power. The
// key is revoked during each outage.
void run_sqs_with_crashes(std::uint64_t seed) {
  SqsCluster c(seed);
  sim::Rng random(seed);
  const auto any_node = [&] { return 1 + static_cast<int>(random.next() % 3); };
  ASSERT_EQ(
      c.sqs(1, "CreateQueue", R"("QueueName":"q","Attributes":{"VisibilityTimeout":"5"})").code(),
      "ok");
  std::map<std::string, std::string> owed;  // the id of each accepted body that is not yet deleted
  const auto expect_retryable = [](const SqsAnswer& answer) {
    EXPECT_THAT(answer.status, testing::AnyOf(0, 200, 503)) << answer.body;
  };
  const auto receive = [&] {
    const SqsAnswer got = c.sqs(any_node(), "ReceiveMessage", R"("WaitTimeSeconds":1)");
    expect_retryable(got);
    if (got["Body"].empty() || random.next() % 4 == 0) return;
    if (const auto entry = owed.find(got["Body"]); entry != owed.end()) {
      EXPECT_EQ(got["MessageId"], entry->second);
      owed.erase(entry);
    }
    expect_retryable(c.settle(any_node(), got));
  };
  for (int round = 0, next = 0; round < 3; ++round) {
    sim::Machine& victim = c.machine(any_node());
    victim.kill_at_disk_call(1 + random.next() % 60);
    for (int n = 0; n < 30; ++n, ++next) {
      const SqsAnswer sent = c.sqs(any_node(), "SendMessage",
                                   cat(R"("MessageBody":")", next, R"(","DelaySeconds":)", n % 3));
      expect_retryable(sent);
      if (sent.status == 200) owed[cat(next)] = sent["MessageId"];
      if (n % 2 == 0) receive();
    }
    victim.kill(sim::Machine::Kill::power_cut);
    const SqsAnswer revoked =
        c.native(any_node(), http::Method::delete_, "/v1/users/app/keys/" + c.key.access_key_id);
    victim.boot();
    c.await_nodes();
    if (revoked.status == 204) {
      EXPECT_EQ(c.sqs(any_node(), "ListQueues").code(), "InvalidClientTokenId");
    }
    c.use_new_key("app");
  }
  for (int n = 0; n < 1000 && !owed.empty(); ++n) receive();
  EXPECT_THAT(owed, testing::IsEmpty());
}

TEST(SqsNodes, EveryAcceptedMessage_IsReceivedAfterCrashes) {
  const char* first = std::getenv("NARAD_SQS_SEED");
  const std::uint64_t seed =
      parse_number<std::uint64_t>(first == nullptr ? "1" : first).value_or(1);
  SCOPED_TRACE(cat("NARAD_SQS_SEED=", seed));
  run_sqs_with_crashes(seed);
}

// Makes "q" a FIFO queue whose messages go to "q-dead" after one delivery.
void create_fifo(SqsCluster& c) {
  c.use_new_key("admin");
  for (const char* topic :
       {R"({"name":"q-dead","partitions":1,"ordered":true})",
        R"({"name":"q","partitions":1,"ordered":true,"redelivery_backoff_ms":0,)"
        R"("max_deliveries":1,"dead_letter_topic":"q-dead"})"})
    EXPECT_EQ(c.native(1, http::Method::post, "/v1/topics", topic).status, 201);
  c.sim.run_for(2s);
}

// The first letter of the body is its group.
void send_to_group(SqsCluster& c, std::string_view body, std::string_view more = "") {
  const SqsAnswer sent = c.sqs(1, "SendMessage",
                               cat(R"("MessageBody":")", body, R"(","MessageGroupId":")", body[0],
                                   R"(","MessageDeduplicationId":")", body, '"', more));
  EXPECT_EQ(sent.code(), "ok") << sent.body;
}

TEST(SqsNodes, FifoQueueIsPurged_TheSameMessagesArriveAgain) {
  SqsCluster c;
  create_fifo(c);
  const auto arrives = [&] {
    send_to_group(c, "a1");
    return c.sqs(3, "ReceiveMessage")["Body"] == "a1";
  };
  EXPECT_TRUE(arrives());
  EXPECT_EQ(c.native(2, http::Method::post, "/v1/topics/q/purge").status, 200);
  EXPECT_FALSE(arrives());
  EXPECT_EQ(c.native(2, http::Method::post, "/v1/topics/q/purge?forget_ids=true").status, 200);
  EXPECT_TRUE(arrives());
  EXPECT_EQ(c.send(2, c.signed_request("PurgeQueue", R"({"QueueUrl":"http://h/0/q"})")).code(),
            "ok");
  EXPECT_TRUE(arrives());
}

TEST(SqsNodes, PartialPurgeForgetsTheIds_TheAuditLogSaysBoth) {
  SqsCluster c;
  create_fifo(c);
  const std::string target = "/v1/topics/q/purge?forget_ids=true&partial=true";
  EXPECT_EQ(c.native(2, http::Method::post, target).status, 200);
  EXPECT_THAT(to_text(read_file(c.machine(2).env().fs, "/audit.jsonl", 1 << 20).value()),
              HasSubstr("q (with its deduplication ids) (partial)"));
}

TEST(SqsNodes, DeadLetterQueueOfAFifoQueueIsGone_ReceivesGoOnThroughEveryNode) {
  SqsCluster c;
  create_fifo(c);
  send_to_group(c, "a1");
  ASSERT_EQ(c.native(1, http::Method::delete_, "/v1/topics/q-dead").status, 204);
  for (const int node : {1, 2, 3}) {
    for (int n = 0; n < 2; ++n)
      EXPECT_EQ(
          c.sqs(node, "ReceiveMessage", R"("WaitTimeSeconds":5,"VisibilityTimeout":1)")["Body"],
          "a1");
    c.sim.run_for(70s);
    EXPECT_EQ(c.native(node, http::Method::get, "/v1/topics/q/consume").status, 204);
  }
}

TEST(SqsNodes, MessagesWaitForTheirGroup_TheBacklogAndAPeekSaySo) {
  SqsCluster c;
  create_fifo(c);
  send_to_group(c, "a1");
  const SqsAnswer held = c.sqs(1, "ReceiveMessage");
  for (const char* body : {"a2", "b1", "a3", "b2"}) send_to_group(c, body);
  ASSERT_EQ(c.native(1, http::Method::post, "/v1/topics/q/produce?key=b&delay=1h", "1").status,
            202);
  c.sim.run_for(15s);
  for (const int node : {1, 2, 3}) {
    EXPECT_THAT(c.native(node, http::Method::get, "/v1/backlog").body,
                HasSubstr(R"("behind_key":2)"));
    const std::string peeked = c.native(node, http::Method::get, "/v1/topics/q/messages").body;
    std::string keys;
    for (std::size_t at = 0; (at = peeked.find("behind_key", at + 1)) != peeked.npos;)
      keys += sqs_member(peeked.substr(peeked.rfind(R"("key":)", at)), "key");
    EXPECT_EQ(keys, "aa");
  }
  EXPECT_EQ(c.settle(1, held).code(), "ok");
  EXPECT_THAT(c.native(1, http::Method::get, "/v1/topics/q/messages").body,
              testing::Not(HasSubstr("behind_key")));
}

TEST(SqsNodes, LargeAttribute_PassesThroughDeadLettersChildrenAndNativeJson) {
  SqsCluster c;
  create_fifo(c);
  ASSERT_EQ(
      c.native(1, http::Method::post, "/v1/topics", R"({"name":"q-copy","parent":"q"})").status,
      201);
  const std::string trace(200'000, 'x');
  send_to_group(c, "a1",
                cat(R"(,"MessageAttributes":{"trace":{"DataType":"String","StringValue":")", trace,
                    R"("}})"));
  EXPECT_EQ(c.sqs(2, "ReceiveMessage",
                  R"("VisibilityTimeout":1,"MessageAttributeNames":["All"])")["StringValue"],
            trace);
  const auto consume = [&](std::string_view topic) {
    http::ClientRequest request(http::Method::get,
                                cat("/v1/topics/", topic, "/consume?max=5&wait=5s"));
    request.headers.add("Authorization", http::basic_authorization("admin", "password"));
    request.headers.add("X-Narad-Client", "test");
    request.headers.add("Accept", "application/vnd.narad.batch; version=2");
    return c.exchange({"n3", 7942}, std::move(request));
  };
  EXPECT_EQ(consume("q-dead")["trace"], trace);
  EXPECT_EQ(consume("q-copy")["trace"], trace);
  const auto produce = [&](std::size_t payload_bytes) {
    return c.native(1, http::Method::post, "/v1/topics/q/produce/batch",
                    cat(R"({"messages":[{"key":"b","payload":")", std::string(payload_bytes, 'p'),
                        R"(","headers":{"trace":")", trace, R"("}}]})"));
  };
  EXPECT_THAT(produce(900'000).body, HasSubstr("beside this payload"));
  EXPECT_EQ(produce(1).status, 202);
  EXPECT_EQ(consume("q")["trace"], trace);
}

}  // namespace
}  // namespace narad::node
