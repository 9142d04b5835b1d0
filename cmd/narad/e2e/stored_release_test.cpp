// Tests that data written by each earlier release opens intact (see testdata/compat/README.md).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <filesystem>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/stores_for_test.h"
#include "internal/core/model/feature_level.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;

std::string text_of(const json::value& value) { return std::string(value.as_string()); }

class StoredRelease : public ::testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(unpack_store(GetParam(), dir_));
    expected_ = json::parse(read_text(dir_ / "expected.json"));
    const std::vector<std::uint16_t> ports = free_ports(7);
    sqs_port_ = ports[6];
    std::string peers;
    for (std::size_t i = 0; i < 3; ++i) {
      peers += cat(i == 0 ? "" : ",", "n", i + 1, "@127.0.0.1:", ports[i]);
    }
    for (std::size_t i = 0; i < 3; ++i) {
      BrokerOptions options;
      options.addr = cat("127.0.0.1:", ports[3 + i]);
      options.env = {{"NARAD_NODE_ID", cat("n", i + 1)},
                     {"NARAD_CLUSTER_ADDR", cat("127.0.0.1:", ports[i])},
                     {"NARAD_CLUSTER_PEERS", peers},
                     {"NARAD_CLUSTER_SECRET", Cluster::kSecret},
                     {"NARAD_SECURITY_ENABLED", "true"}};
      if (std::filesystem::exists(dir_ / "narad.json"))
        options.args = {"--config", dir_ / "narad.json"};
      if (expected_.as_object().contains("tiered"))
        options.env["NARAD_TIERING_STORE"] = dir_ / "store";
      if (const json::value* sqs = expected_.as_object().if_contains("sqs")) {
        options.env["NARAD_ACCESS_KEY_SECRET"] = text_of(sqs->at("master_secret"));
        if (i == 0) options.env["NARAD_SQS_ADDR"] = cat("127.0.0.1:", sqs_port_);
      }
      nodes_.push_back(std::make_unique<Broker>(dir_ / cat("n", i + 1), std::move(options)));
    }
    start();
  }
  void start() {
    for (const auto& node : nodes_) node->launch();
    for (const auto& node : nodes_) ASSERT_TRUE(node->await_ready()) << node->why();
  }
  Answer as(const std::string& login, const std::string& method, const std::string& target,
            const std::string& body = "") {
    const Http::Headers headers{{"Authorization", "Basic " + to_base64(as_bytes(login))}};
    return nodes_[0]->client().request(method, target, body, headers).value_or(Answer{});
  }
  Answer admin(const std::string& method, const std::string& target, const std::string& body = "") {
    return as("admin:" + text_of(expected_.at("admin_password")), method, target, body);
  }
  json::value get(const std::string& target) {
    Answer answer;
    EXPECT_TRUE(soon([&] { return (answer = admin("GET", target)).status == 200; }, 60s))
        << target << ": " << answer.status << " " << answer.body;
    return json::parse(answer.body);
  }

  void expect_every_record() {
    for (const auto& [topic, partitions] : expected_.at("records").as_object()) {
      for (const auto& [partition, records] : partitions.as_object()) {
        const std::string target =
            cat("/v1/topics/", std::string(topic),
                "/consume?encoding=base64&partition=", std::string(partition), "&offset=");
        std::size_t offset = 0;
        for (const json::value& record : records.as_array()) {
          const json::value got = get(cat(target, offset++));
          ASSERT_EQ(got.at("key"), record.at("key")) << target << offset - 1;
          ASSERT_EQ(got.at("payload"), record.at("payload")) << target << offset - 1;
        }
        EXPECT_EQ(admin("GET", cat(target, offset)).status, 204) << "a record too many";
      }
    }
  }

  void expect_only_unacked_orders() {
    for (const auto& [partition, acked] : expected_.at("acked_orders").as_object()) {
      std::set<std::size_t> wanted;
      const std::size_t count =
          expected_.at("records").at("orders").at(partition).as_array().size();
      for (std::size_t offset = 0; offset < count; ++offset) wanted.insert(offset);
      for (const json::value& offset : acked.as_array())
        wanted.erase(offset.to_number<std::size_t>());
      const std::string target =
          "/v1/topics/orders/consume?max=100&partition=" + std::string(partition);
      std::set<std::size_t> delivered;
      for (Answer got; (got = admin("GET", target)).status == 200;) {
        const json::value messages = json::parse(got.body).at("messages");
        for (const json::value& m : messages.as_array()) {
          delivered.insert(m.at("offset").to_number<std::size_t>());
        }
      }
      EXPECT_EQ(delivered, wanted) << "partition " << partition;
    }
  }

  void expect_history() {
    const json::value* reset = expected_.as_object().if_contains("reset");
    const json::value history = get("/v1/cluster/moves?history=1").at("history");
    if (const json::value* stored = expected_.as_object().if_contains("history")) {
      ASSERT_GE(history.as_array().size(), stored->to_number<std::size_t>());
    } else {
      ASSERT_EQ(history.as_array().size(), reset == nullptr ? 1u : 2u);
    }
    if (reset == nullptr) return;
    const json::value record = get(cat("/v1/cluster/moves/", reset->at("id").as_int64()));
    EXPECT_THAT(json::serialize(record), ::testing::HasSubstr(R"("outcome":"reset")"));
    // The archive also holds the old log, which only the stored log id tells from the new one.
    EXPECT_TRUE(soon(
        [&] {
          return std::filesystem::exists(dir_ / (text_of(reset->at("old_log")) + ".quarantine"));
        },
        60s));
  }

  void expect_plan_and_pins() {
    const json::value* plan = expected_.as_object().if_contains("plan");
    if (plan == nullptr) return;
    const std::string target = cat("/v1/cluster/plans/", plan->at("id").as_int64());
    EXPECT_EQ(get(target).at("state"), "done");
    EXPECT_EQ(get(target + "/revert").at("entries"), plan->at("revert"));
    for (const json::value& pin : expected_.at("pins").as_array()) {
      EXPECT_EQ(get("/v1/cluster/explain/" + text_of(pin)).at("pinned"), true) << pin;
    }
  }

  // The replica continues at its stored cursor: the next record follows its last one.
  void expect_children() {
    const json::value* children = expected_.as_object().if_contains("children");
    if (children == nullptr) return;
    for (const auto& [name, fields] : children->as_object()) {
      const json::value topic = get("/v1/topics/" + std::string(name));
      for (const auto& [field, value] : fields.as_object()) EXPECT_EQ(topic.at(field), value);
    }
    ASSERT_EQ(admin("POST", "/v1/topics/events/produce?partition=0&key=new", "x").status, 202);
    const std::size_t next = expected_.at("records").at("events-copy").at("0").as_array().size();
    EXPECT_EQ(get(cat("/v1/topics/events-copy/consume?partition=0&offset=", next)).at("key"),
              "new");
  }

  // Both stored messages have one delivery left, and become dead letters when it fails.
  void expect_retries() {
    const json::value* retries = expected_.as_object().if_contains("retries");
    if (retries == nullptr) return;
    const json::value topic = get("/v1/topics/jobs");
    for (const auto& [field, value] : retries->at("settings").as_object())
      EXPECT_EQ(topic.at(field), value);
    EXPECT_EQ(admin("POST", "/v1/topics/jobs/produce", R"("no address")").status, 400);
    std::size_t offset = 0;
    for (const json::value& key : retries->at("keys").as_array()) {
      const json::value message = get("/v1/topics/jobs/consume");
      EXPECT_EQ(message.at("delivery_count"), retries->at("deliveries").as_int64() + 1);
      const std::string handle = url_encode(text_of(message.at("receipt_handle")));
      ASSERT_EQ(admin("POST", "/v1/topics/jobs/ack?extend=0&receipt_handle=" + handle).status, 204);
      json::object dead =
          get(cat("/v1/topics/jobs-dead/consume?partition=0&offset=", offset++)).as_object();
      EXPECT_EQ(dead["key"], key);
      EXPECT_EQ(dead["payload"], message.at("payload"));
    }
  }

  // Two of the messages were accepted while a follower was down, and are not committed yet.
  void expect_replicated() {
    const json::value* stored = expected_.as_object().if_contains("replicated");
    if (stored == nullptr) return;
    const auto partition = stored->at("partition").to_number<std::size_t>();
    EXPECT_EQ(get("/v1/topics/ledger").at("partition_stats").at(partition).at("replica_nodes"),
              stored->at("replica_nodes"));
    const auto unacked = json::value_to<std::set<int>>(stored->at("unacked_ids"));
    std::set<int> delivered;
    while (delivered.size() < unacked.size()) {
      delivered.insert(get("/v1/topics/ledger/consume").at("payload").at("id").to_number<int>());
    }
    EXPECT_EQ(delivered, unacked);
  }

  // expect_every_record() reads its older records from the object store.
  void expect_tiered() {
    const json::value* tiered = expected_.as_object().if_contains("tiered");
    if (tiered == nullptr) return;
    const json::value topic = get("/v1/topics/archive");
    EXPECT_EQ(topic.at("local_retention_ms"), tiered->at("local_retention_ms"));
    EXPECT_GE(topic.at("partition_stats").at(0).at("remote_segments").as_int64(),
              tiered->at("remote_segments").as_int64());
  }

  // Ids, headers and origins are stored. The stored delay may have passed by now.
  void expect_queue() {
    const json::value* queue = expected_.as_object().if_contains("queue");
    if (queue == nullptr) return;
    for (const auto& [topic, messages] : queue->at("messages").as_object()) {
      const std::string target = cat("/v1/topics/", std::string(topic), "/messages");
      EXPECT_TRUE(soon(
          [&] {
            return get(target).at("messages").as_array().size() == messages.as_array().size();
          },
          60s));
      const json::value found = get(target).at("messages");
      for (std::size_t i = 0; i < messages.as_array().size(); ++i) {
        for (const auto& [field, value] : messages.at(i).as_object())
          EXPECT_EQ(found.at(i).at(field), value);
      }
    }
    EXPECT_EQ(get("/v1/topics/tasks-dead/redrives"), queue->at("redrives"));
    EXPECT_EQ(get("/v1/topics/tasks").at("redelivery_backoff_multiplier"), 1.5);
  }

  void expect_topics() {
    const json::value* topics = expected_.as_object().if_contains("topics");
    if (topics == nullptr) return;
    for (const auto& [name, fields] : topics->as_object()) {
      const json::value topic = get(cat("/v1/topics/", std::string(name)));
      for (const auto& [field, value] : fields.as_object()) EXPECT_EQ(topic.at(field), value);
    }
  }

  // Their segments were freed, so only their stand-ins have them.
  void expect_stragglers() {
    const json::value* stragglers = expected_.as_object().if_contains("stragglers");
    if (stragglers == nullptr) return;
    for (const json::value& stored : stragglers->as_array()) {
      const json::value message = get("/v1/topics/stuck/consume");
      for (const auto& [field, value] : stored.as_object()) EXPECT_EQ(message.at(field), value);
      const json::value stats = get("/v1/topics/stuck").at("partition_stats").at(0);
      EXPECT_LT(message.at("offset").as_int64(), stats.at("oldest_offset").as_int64());
    }
    EXPECT_EQ(admin("GET", "/v1/topics/stuck/consume").status, 204);
  }

  // The stored lease still locks its key, and its handle still settles.
  void expect_ordered() {
    const json::value* ordered = expected_.as_object().if_contains("ordered");
    if (ordered == nullptr) return;
    const std::string consume = "/v1/topics/payments/consume?max=10";
    EXPECT_EQ(get(consume).at("messages").at(0).at("deduplication_id"), ordered->at("ready"));
    EXPECT_EQ(admin("GET", consume).status, 204);
    const std::string handle = url_encode(text_of(ordered->at("receipt_handle")));
    ASSERT_EQ(admin("POST", "/v1/topics/payments/ack?receipt_handle=" + handle).status, 204);
    EXPECT_EQ(get(consume).at("messages").at(0).at("deduplication_id"),
              ordered->at("behind_the_lease"));
  }

  // The stored key still signs, and each stored request has the same response.
  void expect_sqs() {
    const json::value* sqs = expected_.as_object().if_contains("sqs");
    if (sqs == nullptr) return;
    for (const json::value& call : sqs->at("calls").as_array()) {
      const Ran ran =
          run({"curl", "-sS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:sqs", "--user",
               text_of(sqs->at("key")), "--header",
               "X-Amz-Target: AmazonSQS." + text_of(call.at("action")), "--data",
               json::serialize(call.at("request")), cat("http://127.0.0.1:", sqs_port_, "/")});
      ASSERT_EQ(ran.exit.code, 0) << ran.err;
      json::value response = json::parse(ran.out);
      if (json::value* messages = response.as_object().if_contains("Messages"))
        messages->at(0).as_object().erase("ReceiptHandle");
      EXPECT_EQ(response, call.at("response"));
    }
  }

  // A lenient schema keeps its rules, and may be sent again although a new one would be refused.
  // Generated keys are no tenants.
  void expect_data_of_the_earlier_api() {
    const json::value* schemas = expected_.as_object().if_contains("lenient");
    if (schemas == nullptr) return;
    for (const auto& [name, schema] : schemas->as_object()) {
      const Answer again = admin("PATCH", cat("/v1/topics/", std::string(name)),
                                 json::serialize(json::object{{"schema", schema}}));
      EXPECT_EQ(again.status, 200) << again.body.substr(0, 200);
    }
    EXPECT_EQ(admin("POST", "/v1/topics/lenient/produce", R"({"to":"no address"})").status, 202);
    EXPECT_EQ(admin("POST", "/v1/topics/lenient-false/produce", "1").status, 400);
    EXPECT_EQ(get("/v1/topics/keyless/keys").at("total_keys"), 1);
  }

  // The topic was converted from one copy, and its new replica is partly filled.
  void finish_replica_move() {
    const json::value* move = expected_.as_object().if_contains("replica_move");
    if (move == nullptr) return;
    const auto stats = [&] { return get("/v1/topics/audit").at("partition_stats").at(0); };
    EXPECT_EQ(stats().at("adding_nodes"), move->at("adding_nodes"));
    const json::value& to = move->at("to_replicas");
    const std::string unlimited =
        cat(R"({"entries":[{"topic":"audit","partition":0,"to":")", text_of(to.at(0)),
            R"(","followers":[{"node":")", text_of(to.at(1)), R"("}]}],"max_bytes_per_second":0})");
    EXPECT_THAT(admin("POST", "/v1/cluster/plans", unlimited).body,
                ::testing::HasSubstr(R"("outcome":"repeated")"));
    ASSERT_EQ(admin("POST", "/v1/cluster/moves/audit/0/resume").status / 100, 2);
    EXPECT_TRUE(
        soon([&] { return stats().at("replica_nodes") == move->at("to_replicas"); }, 120s, 100ms));
  }

  void finish_paused_move() {
    const json::value& move = expected_.at("paused_move");
    const std::string topic = text_of(move.at("topic"));
    const auto partition = move.at("partition").to_number<std::size_t>();
    const auto owner = [&] {
      return get("/v1/topics/" + topic).at("partition_stats").at(partition).at("owner_node");
    };
    ASSERT_NE(owner(), move.at("to"));
    const Answer resumed =
        admin("POST", cat("/v1/cluster/moves/", topic, "/", partition, "/resume"));
    ASSERT_EQ(resumed.status / 100, 2) << resumed.body;
    ASSERT_TRUE(soon([&] { return owner() == move.at("to"); }, 120s, 100ms));
  }

  TempDir dir_;
  json::value expected_;
  std::uint16_t sqs_port_ = 0;
  std::vector<std::unique_ptr<Broker>> nodes_;
};

TEST_P(StoredRelease, Opens_WithEverythingInIt) {
  ASSERT_NO_FATAL_FAILURE(expect_every_record());
  expect_only_unacked_orders();
  expect_history();
  expect_plan_and_pins();
  expect_replicated();
  expect_tiered();
  ASSERT_NO_FATAL_FAILURE(finish_replica_move());
  expect_queue();
  expect_topics();
  expect_ordered();
  expect_sqs();
  ASSERT_NO_FATAL_FAILURE(finish_paused_move());

  // Also at the newest feature level, and through the files that this release has written.
  ASSERT_TRUE(soon(
      [&] { return get("/v1/cluster/features").at("feature_level") == kSupportedFeatureLevel; },
      60s, 100ms));
  for (const auto& node : nodes_) node->kill9();
  ASSERT_NO_FATAL_FAILURE(start());
  ASSERT_NO_FATAL_FAILURE(expect_every_record());

  expect_children();
  expect_retries();
  expect_stragglers();
  expect_data_of_the_earlier_api();

  const json::value& user = expected_.at("user");
  const std::string login = cat(text_of(user.at(0)), ":", text_of(user.at(1)));
  EXPECT_EQ(as(login, "POST", "/v1/topics/orders/produce", R"({"id":1})").status, 202);
  EXPECT_EQ(as(login, "POST", "/v1/topics/orders/produce", R"({"id":"one"})").status, 400);
  EXPECT_EQ(as(login, "POST", "/v1/topics/Blobs.raw/produce", "x").status, 403);
}

// The levels of the releases, and the present one.
INSTANTIATE_TEST_SUITE_P(All, StoredRelease,
                         ::testing::Values("bccbb52", "level5", "level11", "level12", "level13",
                                           "15492584", "level15"),
                         store_name);
// The others run in `./dev ci-extra`.
INSTANTIATE_TEST_SUITE_P(Intermediate, StoredRelease,
                         ::testing::Values("level2", "level3", "level4", "level6", "level7",
                                           "level8", "level9", "level10", "level14"),
                         store_name);

TEST(StoredFiles, BackupWithNamesAndSchemasThatAreNoLongerAccepted_IsRestoredWhole) {
  const TempDir dir;
  ASSERT_NO_FATAL_FAILURE(unpack_store("15492584", dir));
  std::filesystem::create_directory(dir / "new-store");
  BrokerOptions options;
  options.env = {{"NARAD_TIERING_STORE", dir / "new-store"},
                 {"NARAD_SECURITY_ENABLED", "true"},
                 {"NARAD_ADMIN_PASSWORD", "stored-password"}};
  Broker node(dir / "new", options);
  ASSERT_TRUE(node.start()) << node.why();
  ChildOptions login;
  login.env = {{"NARAD_ADDR", cat("http://127.0.0.1:", node.port())},
               {"NARAD_USER", "admin"},
               {"NARAD_PASS", "stored-password"}};
  const Ran restored = run({narad_binary(), "cluster", "restore", dir / "backup.ndjson", "--yes",
                            "--replication-factor", "1"},
                           login);
  ASSERT_EQ(restored.exit.code, 0) << restored.err;
  const json::value records = json::parse(read_text(dir / "expected.json")).at("records");
  const Http::Headers admin{
      {"Authorization", "Basic " + to_base64(as_bytes(std::string("admin:stored-password")))}};
  for (const std::string& topic : std::vector<std::string>{"Orders", "lenient", "lenient-big",
                                                           "long-" + std::string(250, 'n')}) {
    const std::string target = cat("/v1/topics/", topic, "/consume?encoding=base64&wait=20s");
    const Answer got = node.client().request("GET", target, "", admin).value_or(Answer{});
    ASSERT_EQ(got.status, 200) << topic << ": " << got.body;
    EXPECT_EQ(json::parse(got.body).at("payload"), records.at(topic).at("0").at(0).at("payload"));
  }
}

TEST(StoredFiles, DescriptionOfACluster_StillGivesBundlesThatCanBeRolledBack) {
  const TempDir dir;
  ASSERT_NO_FATAL_FAILURE(unpack_store("15492584", dir));
  std::vector<std::string> init{narad_binary(), "cluster", "init", "--out", dir / "prod"};
  std::vector<std::string> renew = init;
  renew.emplace_back("--renew");
  for (const int i : {1, 2, 3}) init.insert(init.end(), {"--node", cat("n", i, "=127.0.0.", i)});
  ASSERT_EQ(run(init).exit.code, 0);
  write_text(dir / "prod/cluster.json", read_text(dir / "cluster.json"));
  const Ran renewed = run(renew);
  ASSERT_EQ(renewed.exit.code, 0) << renewed.err;
  EXPECT_THAT(read_text(dir / "prod/current/n1/narad.json"),
              ::testing::HasSubstr(R"("defaults": "0.15.0")"));
}

}  // namespace
}  // namespace narad::e2e
