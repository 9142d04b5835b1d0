// Checks the responses and the access rules of the HTTP API (docs/http-api.md) against a real
// cluster.
#include <gtest/gtest.h>

#include <boost/json.hpp>

#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;

struct Reply : Answer {
  json::value parsed;  // null if the body is not JSON

  // Returns the value at a JSON pointer as JSON text, or "absent".
  std::string at(std::string_view pointer) const {
    boost::system::error_code missing;
    const json::value* found = parsed.find_pointer(pointer, missing);
    return found == nullptr ? "absent" : json::serialize(*found);
  }
  std::string text(std::string_view pointer) const {
    const std::string quoted = at(pointer);
    return quoted.starts_with('"') ? quoted.substr(1, quoted.size() - 2) : quoted;
  }
  std::string header(const std::string& name) const {
    return headers.contains(name) ? headers.at(name) : "absent";
  }
  // Returns those of the fields that the object at `pointer` lacks, or "all".
  std::string has(const std::string& pointer, const std::vector<std::string>& fields) const {
    std::string lacking;
    for (const std::string& field : fields) {
      if (at(cat(pointer, "/", field)) == "absent") lacking += cat("no ", field, ";");
    }
    return lacking.empty() ? "all" : lacking;
  }
};

Reply reply_of(const std::optional<Answer>& answer) {
  boost::system::error_code not_json;
  const Answer got = answer.value_or(Answer{});
  return {got, json::parse(got.body, not_json)};
}

std::pair<std::string, std::string> login_header(const std::string& user_and_password) {
  return {"Authorization", "Basic " + to_base64(as_bytes(user_and_password))};
}

// Four nodes with security. The last one is not in cluster.peers, and has a port for metrics.
class Rig {
 public:
  static std::map<std::string, std::string> settings() {
    return {{"NARAD_SECURITY_ENABLED", "true"},
            {"NARAD_ADMIN_PASSWORD", "secret"},
            {"NARAD_TIMING_HEARTBEAT", "500ms"},
            {"NARAD_TIMING_DEAD_AFTER", "6s"},
            {"NARAD_HTTP_MAX_CONSUME_WAIT", "200ms"}};
  }

  void start() {
    ASSERT_TRUE(cluster_.start()) << cluster_.why();
    ASSERT_TRUE(soon([&] { return get("/v1/users").status == 200; }, 60s, 100ms));
    ASSERT_TRUE(soon([&] { return post("/v1/cluster/moves/pause").status == 200; }));
    ASSERT_EQ(post("/v1/users", R"({"username":"guest","password":"guest"})").status, 201);
  }

  bool add_fourth_node() {
    const std::vector<std::uint16_t> ports = free_ports(3);
    metrics_port_ = ports[2];
    BrokerOptions options;
    options.addr = cat("127.0.0.1:", ports[0]);
    options.env = settings();
    options.env.insert({{"NARAD_NODE_ID", "n3"},
                        {"NARAD_CLUSTER_ADDR", cat("127.0.0.1:", ports[1])},
                        {"NARAD_CLUSTER_ADVERTISE_ADDR", cat("127.0.0.1:", ports[1])},
                        {"NARAD_CLUSTER_PEERS", cluster_.peers()},
                        {"NARAD_CLUSTER_SECRET", Cluster::kSecret},
                        {"NARAD_TIMING_JOIN_RETRY", "500ms"},
                        {"NARAD_HTTP_METRICS_ADDR", cat("127.0.0.1:", metrics_port_)}});
    fourth_ = std::make_unique<Broker>(dir_ / "n3", std::move(options));
    return fourth_->start() && soon([&] { return member("n3").text("/status") == "alive"; });
  }

  // Sends only the headers that are given.
  static Reply send(std::uint16_t port, const std::string& method, const std::string& target,
                    const std::string& body, const Http::Headers& headers) {
    Http http(port);
    http.set_client("");
    return reply_of(http.request(method, target, body, headers));
  }
  static Reply admin(std::uint16_t port, const std::string& method, const std::string& target,
                     const std::string& body = "") {
    return send(port, method, target, body,
                {login_header("admin:secret"), {"Content-Type", "application/json"}});
  }
  Reply call(const std::string& method, const std::string& target, const std::string& body = "") {
    return admin(port(), method, target, body);
  }
  Reply get(const std::string& target) { return call("GET", target); }
  Reply post(const std::string& target, const std::string& body = "") {
    return call("POST", target, body);
  }
  Reply member(const std::string& id) {
    Reply reply = get("/v1/cluster/members");
    for (int i = 0; reply.at(cat("/members/", i)) != "absent"; ++i) {
      if (reply.text(cat("/members/", i, "/id")) != id) continue;
      reply.parsed = json::parse(reply.at(cat("/members/", i)));
      break;
    }
    return reply;
  }

  // Creates a topic with one partition and returns its path.
  std::string topic(const std::string& name, const std::string& more_fields = "") {
    const Reply made =
        post("/v1/topics", cat(R"({"name":")", name, R"(","partitions":1)", more_fields, "}"));
    EXPECT_EQ(made.status, 201) << made.body;
    return "/v1/topics/" + name;
  }
  void produce(const std::string& path, int count) {
    for (int i = 0; i < count; ++i) EXPECT_EQ(post(path + "/produce?key=k", "{}").status, 202);
    const auto committed = [&] { return get(path).at("/partition_stats/0/high_watermark"); };
    EXPECT_TRUE(soon([&] { return committed() == cat(count); }));
  }
  Reply consume(const std::string& path) {
    Reply got;
    EXPECT_TRUE(soon([&] { return (got = get(path + "/consume?wait=200ms")).status == 200; }));
    return got;
  }
  Ran cli(std::vector<std::string> words) {
    words.insert(words.begin(), narad_binary());
    return run(std::move(words), {.env = {{"NARAD_ADDR", cat("http://127.0.0.1:", port())},
                                          {"NARAD_USER", "admin"},
                                          {"NARAD_PASS", "secret"},
                                          {"NARAD_CONFIG_DIR", dir_.path()}},
                                  .cwd = dir_.path()});
  }

  std::uint16_t port() { return cluster_.node(0).port(); }
  std::uint16_t metrics_port() const { return metrics_port_; }
  Broker& fourth() { return *fourth_; }
  const TempDir& dir() const { return dir_; }

 private:
  TempDir dir_;
  Cluster cluster_{ClusterOptions{.env = settings()}};
  std::unique_ptr<Broker> fourth_;
  std::uint16_t metrics_port_ = 0;
};

struct Row {
  const char* name;
  const char* expected;
  std::string (*observe)(Rig& rig);
};

std::vector<Row> message_rows() {
  return {
      {"children", "201 200",
       [](Rig& rig) {
         const std::string parent = rig.topic("parent");
         const int made = rig.post("/v1/topics", R"({"name":"child","parent":"parent"})").status;
         return cat(made, " ", rig.get(parent + "/children").status);
       }},
      {"produce/batch", "202 2",
       [](Rig& rig) {
         const Reply got = rig.post(rig.topic("batch") + "/produce/batch",
                                    R"({"messages":[{"payload":1},{"key":"k","payload":{}}]})");
         return cat(got.status, " ", got.at("/accepted"));
       }},
      {"consume?max", "400 200 0",
       [](Rig& rig) {
         const std::string path = rig.topic("many");
         rig.produce(path, 2);
         const std::string target = path + "/consume?max=2";
         const int unnamed = rig.get(target).status;
         const Reply got = Rig::send(rig.port(), "GET", target, "",
                                     {login_header("admin:secret"), {"X-Narad-Client", "test/1"}});
         return cat(unnamed, " ", got.status, " ", got.at("/messages/0/offset"));
       }},
      {"ack with receipt_handles", "200 204 400",
       [](Rig& rig) {
         const std::string path = rig.topic("acks");
         rig.produce(path, 1);
         const std::string handle = rig.consume(path).at("/receipt_handle");
         const Reply got =
             rig.post(path + "/ack", cat(R"({"receipt_handles":[)", handle, R"(,"x"]})"));
         return cat(got.status, " ", got.at("/results/0/status"), " ", got.at("/results/1/status"));
       }},
      {"ack with the acked-ahead set full", "204 204 204 ",
       [](Rig& rig) {
         const std::string path = rig.topic("ahead", R"(,"max_acked_ahead_per_partition":1)");
         rig.produce(path, 3);
         std::vector<std::string> handles(3);
         for (std::string& handle : handles) handle = rig.consume(path).text("/receipt_handle");
         std::string seen;
         for (; !handles.empty(); handles.pop_back()) {
           const std::string target = path + "/ack?receipt_handle=" + url_encode(handles.back());
           seen += cat(rig.post(target).status, " ");
         }
         return seen;
       }},
      {"produce without a key", "absent",
       [](Rig& rig) {
         const std::string path = rig.topic("keyless");
         EXPECT_EQ(rig.post(path + "/produce", "{}").status, 202);
         return rig.consume(path).text("/key");
       }},
      {"a key that is not UTF-8", "/w== base64",
       [](Rig& rig) {
         const std::string path = rig.topic("binary");
         const int status = rig.post(path + "/produce?key=%FF", "{}").status;
         if (status != 202) return cat(status);
         const Reply got = rig.consume(path);
         return cat(got.text("/key"), " ", got.text("/key_encoding"));
       }},
      {"such keys on produce/batch", "absent /w==",
       [](Rig& rig) {
         const std::string path = rig.topic("batch-keys");
         rig.post(
             path + "/produce/batch",
             R"({"messages":[{"payload":1},{"key":"/w==","key_encoding":"base64","payload":2}]})");
         const std::string first = rig.consume(path).text("/key");
         return cat(first, " ", rig.consume(path).text("/key"));
       }},
      {"X-Narad-Wait-Clamped", "200ms",
       [](Rig& rig) {
         return rig.get(rig.topic("idle") + "/consume?wait=1h").header("x-narad-wait-clamped");
       }},
  };
}

std::vector<Row> topic_rows() {
  return {
      {"retention_ms 0", "0",
       [](Rig& rig) {
         return rig.get(rig.topic("zero", R"(,"retention_ms":0)")).at("/retention_ms");
       }},
      {"retention_ms -1", "0",
       [](Rig& rig) {
         return rig.get(rig.topic("minus", R"(,"retention_ms":-1)")).at("/retention_ms");
       }},
      {"topic fields", "16 1 object ok",
       [](Rig& rig) {
         const Reply got = rig.get(rig.topic("typed", R"(,"schema":{"type":"object"})"));
         return cat(got.text("/id").size(), " ", got.at("/schema_version"), " ",
                    got.text("/schema/type"), " ", got.text("/partition_stats/0/status"));
       }},
      {"schema history and base version", "409 200 2",
       [](Rig& rig) {
         const std::string path = rig.topic("versions", R"(,"schema":{"type":"integer"})");
         const auto patch = [&](int base) {
           return rig
               .call("PATCH", path,
                     cat(R"({"schema":{"type":"number"},"schema_base_version":)", base, "}"))
               .status;
         };
         const int stale = patch(7);
         const int current = patch(1);
         return cat(stale, " ", current, " ", rig.get(path + "/schema").at("/versions/1/version"));
       }},
      {"narrowing a nested schema", "400",
       [](Rig& rig) {
         const auto schema = [](int most) {
           return cat(R"("schema":{"properties":{"a":{"properties":{"b":{"maximum":)", most,
                      "}}}}}");
         };
         return cat(
             rig.call("PATCH", rig.topic("nested", "," + schema(9)), cat("{", schema(5), "}"))
                 .status);
       }},
      {"format", "400",
       [](Rig& rig) {
         const std::string path = rig.topic("formats", R"(,"schema":{"format":"uuid"})");
         return cat(rig.post(path + "/produce", R"("no uuid")").status);
       }},
      {"new names", "400 409",
       [](Rig& rig) {
         rig.topic("twin");
         const int long_name =
             rig.post("/v1/topics", cat(R"({"name":")", std::string(201, 'n'), R"("})")).status;
         return cat(long_name, " ", rig.post("/v1/topics", R"({"name":"Twin"})").status);
       }},
  };
}

std::vector<Row> access_rows() {
  return {
      {"reading topics and the cluster", "403 403",
       [](Rig& rig) {
         const auto as_guest = [&](const std::string& target) {
           return Rig::send(rig.port(), "GET", target, "", {login_header("guest:guest")}).status;
         };
         return cat(as_guest(rig.topic("private")), " ", as_guest("/v1/cluster/members"));
       }},
      {"content type", "415",
       [](Rig& rig) {
         const Http::Headers headers = {login_header("admin:secret"),
                                        {"Content-Type", "text/plain"}};
         return cat(
             Rig::send(rig.port(), "POST", rig.topic("form") + "/produce", "x", headers).status);
       }},
      {"/metrics without a login", "401",
       [](Rig& rig) { return cat(Rig::send(rig.port(), "GET", "/metrics", "", {}).status); }},
      {"configuration keys", "0",
       [](Rig& rig) {
         write_text(rig.dir() / "all.json",
                    R"({"http":{"contract":3,
           "metrics_addr":"127.0.0.1:9100","metrics_unauthenticated":true,"max_connections":0,
           "max_consume_in_flight_per_identity":8,"max_produce_in_flight_per_identity":8},
           "cluster":{"advertise_addr":"n4:7943","raft_snapshot_threshold":1,
           "raft_snapshot_interval":"5s","raft_trailing_logs":1},
           "storage":{"consumer_offset_commit_interval_ms":100,"cold_retention_walk_ms":0,
           "ingress_wal_prealloc":true},"security":{"allow_plaintext_raft":true,
           "allow_insecure_cluster":true,"allow_legacy_cluster_auth":true}})");
         return cat(rig.cli({"config", "check", "--config", "all.json"}).exit.code);
       }},
      {"CLI flags", "0 0 0",
       [](Rig& rig) {
         const int added =
             rig.cli({"topic", "add", "flags", "--schema", R"({"type":"object"})"}).exit.code;
         return cat(added, " ", rig.cli({"topic", "schema", "flags", "--current"}).exit.code, " ",
                    rig.cli({"cluster", "members", "--detail"}).exit.code);
       }},
      {"metrics", "found",
       [](Rig& rig) {
         const auto exported = [&] {
           return rig.get("/metrics").body.find("\nnarad_raft_voters 3\n") != std::string::npos;
         };
         return cat(soon(exported, 20s, 100ms) ? "found" : "missing");
       }},
  };
}

// These rows follow the fourth node from its start to its death, so their order matters.
std::vector<Row> cluster_rows() {
  return {
      {"a node that is not in cluster.peers", "joined",
       [](Rig& rig) { return cat(rig.add_fourth_node() ? "joined" : rig.fourth().why()); }},
      {"the port for metrics", "200 200 200 404 404",
       [](Rig& rig) {
         std::string seen;
         for (const char* path : {"/metrics", "/healthz", "/readyz", "/v1/topics"}) {
           seen += cat(Rig::send(rig.metrics_port(), "GET", path, "", {}).status, " ");
         }
         return cat(seen, Rig::admin(rig.fourth().port(), "GET", "/metrics").status);
       }},
      {"forget", "409 404",
       [](Rig& rig) {
         return cat(rig.post("/v1/cluster/members/n3/forget").status, " ",
                    rig.post("/v1/cluster/members/nobody/forget").status);
       }},
      {"member fields", "all",
       [](Rig& rig) {
         return rig.member("n3").has("", {"role", "voter", "leader", "heartbeat_age_seconds"});
       }},
      {"abort", "202 all",
       [](Rig& rig) {
         const std::string path = rig.topic("lost");
         EXPECT_EQ(
             rig.post("/v1/cluster/moves", R"({"topic":"lost","partition":0,"to":"n3"})").status /
                 100,
             2);
         rig.produce(path, 1);
         EXPECT_EQ(
             rig.post("/v1/cluster/moves", R"({"topic":"lost","partition":0,"to":"n0"})").status,
             202);
         const Reply got = rig.post("/v1/cluster/moves/lost/0/abort");
         return cat(got.status, " ", got.has("", {"note", "move/from", "move/to_status"}));
       }},
      {"dry run", "all",
       [](Rig& rig) {
         return rig.post("/v1/cluster/members/n3/decommission?dry_run=true")
             .has("",
                  {"member", "would_decommission", "voter", "owned_partitions", "inbound_moves"});
       }},
      {"produce on a draining node", "503 1",
       [](Rig& rig) {
         EXPECT_EQ(rig.post("/v1/cluster/members/n3/decommission").status / 100, 2);
         Reply got;
         soon([&] {
           got = Rig::admin(rig.fourth().port(), "POST", "/v1/topics/idle/produce", "x");
           return got.status != 202;
         });
         return cat(got.status, " ", got.header("retry-after"));
       }},
      {"refusals", "409 all",
       [](Rig& rig) {
         const Reply got = rig.post("/v1/cluster/members/n1/decommission");
         return cat(got.status, " ", got.has("/reasons/0", {"rule", "detail", "code", "message"}));
       }},
      {"cancelling a decommission with dry_run", "400 true",
       [](Rig& rig) {
         const int status =
             rig.call("DELETE", "/v1/cluster/members/n3/decommission?dry_run=true").status;
         return cat(status, " ", rig.member("n3").at("/draining"));
       }},
      {"a topic with an owner down", "200 true owner_unavailable",
       [](Rig& rig) {
         EXPECT_EQ(
             rig.post("/v1/cluster/moves", R"({"topic":"lost","partition":0,"to":"n0"})").status,
             202);
         rig.fourth().kill9();
         const Reply got = rig.get("/v1/topics/lost");
         EXPECT_NE(got.body.find("n3"), std::string::npos) << got.body;
         return cat(got.status, " ", got.at("/partial"), " ",
                    got.text("/partition_stats/0/status"));
       }},
      {"blocked", R"("source_dead")",
       [](Rig& rig) {
         std::string blocked;
         soon(
             [&] {
               blocked = rig.get("/v1/cluster/moves?topic=lost").at("/moves/0/blocked");
               return blocked.find("source_dead") != std::string::npos;
             },
             60s, 100ms);
         return blocked;
       }},
      {"decommission_blocked", R"("code":"owner_dead")",
       [](Rig& rig) {
         std::string seen;
         soon(
             [&] {
               const std::string blocked = rig.member("n3").at("/decommission_blocked");
               for (const char* form : {R"("dead_owner")", R"("code":"owner_dead")"}) {
                 if (blocked.find(form) != std::string::npos) seen += form;
               }
               return !seen.empty();
             },
             60s, 100ms);
         return seen;
       }},
  };
}

TEST(Contract, EachRule_IsAsDocumented) {
  Rig rig;
  ASSERT_NO_FATAL_FAILURE(rig.start());
  for (const auto& rows : {message_rows(), topic_rows(), access_rows(), cluster_rows()}) {
    for (const Row& row : rows) {
      SCOPED_TRACE(row.name);
      EXPECT_EQ(row.observe(rig), row.expected);
    }
  }
}

}  // namespace
}  // namespace narad::e2e
