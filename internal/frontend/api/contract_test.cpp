// Tests of the topic routes on retention and names, and of the access rules.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/schema_for_test.h"

namespace narad::api {
namespace {

using http::Method;
using testing::HasSubstr;
using testing::Not;

struct Creating : Fixture {
  using Fixture::Fixture;
  http::Response create(const std::string& name, const std::string& more = {}) {
    return post("/v1/topics", cat(R"({"name":")", name, "\"", more, "}"));
  }
  std::int64_t retention(const std::string& name) const {
    return broker.view()->topics.find(name)->topic.retention_ms;
  }
};

// ---- topics -----------------------------------------------------------------------------------

TEST(TopicRules, RetentionZero_KeepsForEver) {
  const std::int64_t by_default = 604'800'000;
  Options options;
  options.default_retention_ms = by_default;
  Creating f(options);
  f.topic("zero", R"(,"retention_ms":0)");
  f.topic("absent");
  EXPECT_EQ(f.retention("zero"), 0);
  EXPECT_EQ(f.retention("absent"), by_default);
  ASSERT_EQ(f.patch("/v1/topics/absent", R"({"retention_ms":0})").status, 200);
  ASSERT_EQ(f.patch("/v1/topics/absent", R"({"partitions":4})").status, 200);
  EXPECT_EQ(f.retention("absent"), 0);
  EXPECT_EQ(f.patch("/v1/topics/absent", R"({"reset_retention":true,"retention_ms":0})").status,
            400);
  ASSERT_EQ(f.patch("/v1/topics/absent", R"({"reset_retention":true})").status, 200);
  EXPECT_EQ(f.retention("absent"), by_default);
}

TEST(TopicRules, RetentionZeroOfAReplica_IsNotInherited) {
  Creating f;
  f.topic("orders", R"(,"retention_ms":7200000)");
  f.topic("kept", R"(,"parent":"orders","replica":true,"retention_ms":0)");
  f.topic("same", R"(,"parent":"orders","replica":true)");
  EXPECT_EQ(f.retention("kept"), 0);
  EXPECT_EQ(f.retention("same"), 7'200'000);
}

TEST(TopicRules, NewName_HasAtMost200Bytes) {
  Creating f;
  EXPECT_EQ(f.create(std::string(200, 'a')).status, 201);
  EXPECT_EQ(f.create(std::string(201, 'a')).status, 400);
}

// Releases before 0.16.0 could create it.
TEST(TopicRules, StoredNameOf255Bytes_IsServedAndImported) {
  Creating f;
  const std::string name(255, 'a');
  ASSERT_TRUE(f.broker.apply(creation(name, Incarnation(7))).done());
  EXPECT_EQ(f.post(cat("/v1/topics/", name, "/produce"), "x").status, 202);
  EXPECT_EQ(f.patch("/v1/topics/" + name, R"({"retention_ms":7200000})").status, 200);
  Creating other;
  const auto imported = other.post("/v1/cluster/import", f.post("/v1/cluster/export").body);
  ASSERT_EQ(imported.status, 200) << imported.body;
  EXPECT_EQ(other.retention(name), 7'200'000);
}

TEST(TopicRules, NameInAnotherCase_Is409) {
  Creating f;
  f.topic("Orders");
  const auto refused = f.create("orders");
  EXPECT_EQ(refused.status, 409);
  EXPECT_THAT(refused.body,
              HasSubstr("differs only in letter case from the existing topic Orders"));
  ASSERT_TRUE(f.broker.apply(creation("orders", Incarnation(7))).done());
  EXPECT_EQ(f.error(f.create("orders")), "topic already exists");
}

constexpr const char* kTwoSpellings =
    R"({"topics":[{"name":"Orders"},{"name":"orders"},{"name":"ORDERs","parent":"orders","replica":true}]})";

TEST(TopicRules, FileWithNamesThatDifferOnlyInCase_IsImportedWhole) {
  for (const bool begun : {false, true}) {
    Creating f;
    if (begun) f.topic("Orders");
    const auto imported = f.post("/v1/cluster/import", kTwoSpellings);
    EXPECT_EQ(imported.status, 200) << imported.body;
    EXPECT_EQ(f.broker.view()->topics.size(), 3u);
  }
}

TEST(TopicRules, FileWithANameThatOnlyTheClusterHasInAnotherCase_IsRefused) {
  for (const char* file : {kTwoSpellings, R"({"topics":[{"name":"orders"}]})"}) {
    Creating f;
    f.topic("ORDERS");
    EXPECT_THAT(f.error(f.post("/v1/cluster/import", file)),
                HasSubstr("differs only in letter case"));
    EXPECT_EQ(f.broker.view()->topics.size(), 1u);
  }
}

TEST(TopicRules, ChildWhoseNameIsTakenInAnotherCaseMeanwhile_Is409) {
  Creating f;
  f.topic("orders");
  f.proposer.before_apply = [&] {
    ASSERT_TRUE(f.broker.apply(creation("KID", Incarnation(7))).done());
  };
  const auto refused = f.create("kid", R"(,"parent":"orders")");
  EXPECT_EQ(refused.status, 409);
  EXPECT_THAT(refused.body, HasSubstr("differs only in letter case"));
  EXPECT_FALSE(f.broker.view()->topics.contains("kid"));
}

TEST(Topics, WhileEveryLiveMemberDrains_AreNeitherCreatedNorGrown) {
  Fixture f;
  f.topic("orders");
  f.broker.apply(metastore::RegisterMember{"n2", "h:1", "h:2", "b", {"d1"}, UnixMillis(1)});
  ASSERT_TRUE(f.broker.apply(metastore::SetDraining{"n1", true}).done());
  f.topic("while-n2-lives");
  f.broker.apply(metastore::MarkDead{"n2", f.broker.view()->members.find("n2")->stamp});
  f.broker.calls.clear();
  const auto refused = f.post("/v1/topics", R"({"name":"new"})");
  EXPECT_EQ(refused.status, 503);
  EXPECT_THAT(refused.body, HasSubstr("every live member is being decommissioned"));
  EXPECT_EQ(f.patch("/v1/topics/orders", R"({"partitions":4,"retention_ms":-1})").status, 503);
  EXPECT_THAT(f.broker.calls, testing::IsEmpty());
  EXPECT_EQ(f.post("/v1/topics", R"({"name":"orders"})").status, 409);
  EXPECT_EQ(f.patch("/v1/topics/orders", R"({"retention_ms":-1})").status, 200);
}

TEST(TopicRules, OwnerIsDown_TopicIsPartial) {
  Creating f;
  f.topic("orders");
  EXPECT_THAT(f.get("/v1/topics/orders").body, Not(HasSubstr("partial")));
  PartitionStat silent;
  silent.owner_node = "n2";
  silent.owner_liveness = "dead";
  f.broker.partial_stats = {silent};
  const auto partial = f.get("/v1/topics/orders");
  EXPECT_EQ(partial.status, 200);
  EXPECT_THAT(partial.body, HasSubstr(R"("partial":true)"));
  EXPECT_THAT(partial.body, HasSubstr(R"("status":"owner_unavailable","owner_liveness":"dead")"));
  expect_fits("TopicWithStats", partial.body);
}

TEST(Readiness, ExpiredCertificate_IsDegradedButReady) {
  Fixture f;
  f.broker.ready.degraded = {"raft_tls_ca_expired"};
  const auto response = f.get("/readyz");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, "{\"status\":\"ready\",\"degraded\":[\"raft_tls_ca_expired\"]}\n");
}

// ---- guards -----------------------------------------------------------------------------------

// Has the topics "bills" and "orders". The user "reader" may consume "orders".
struct Guarded : Fixture {
  explicit Guarded(Options options = {}) : Fixture(std::move(options), {}) {
    client.clear();
    add("admin", {}, true);
    add("reader", {{GrantAction::consume, {"ord*"}}});
    add("owner", {{GrantAction::create, {"bills"}}});
    add("stranger", {});
    broker.apply(creation("bills", Incarnation(1), "owner"));
    broker.apply(creation("orders", Incarnation(2)));
  }
  void add(const std::string& name, std::vector<Grant> grants, bool root = false) {
    broker.apply(metastore::CreateUser{name, kHashOfPw, std::move(grants), root, UnixMillis(1)});
  }
  void as(const std::string& user) {
    headers["Authorization"] = security::basic_header(user, "pw");
  }
};

TEST(Guards, ReadingATopic_NeedsAGrant) {
  Guarded f;
  const std::map<std::string, std::pair<int, int>> bills_and_orders{{"admin", {200, 200}},
                                                                    {"reader", {403, 200}},
                                                                    {"owner", {200, 403}},
                                                                    {"stranger", {403, 403}}};
  for (const auto& [user, statuses] : bills_and_orders) {
    f.as(user);
    for (const char* part : {"", "/schema", "/children"}) {
      EXPECT_EQ(f.get(cat("/v1/topics/bills", part)).status, statuses.first) << user << part;
      EXPECT_EQ(f.get(cat("/v1/topics/orders", part)).status, statuses.second) << user << part;
      EXPECT_EQ(f.get(cat("/v1/topics/missing", part)).status, 404) << user << part;
    }
  }
  EXPECT_EQ(f.error(f.get("/v1/topics/bills")), "no grant on this topic");
}

TEST(Guards, TopicThatThisNodeLearnsOfDuringTheRequest_IsGuardedToo) {
  Guarded f;
  f.as("stranger");
  f.broker.on_catch_up = [&] { f.broker.apply(creation("new", Incarnation(3))); };
  EXPECT_EQ(f.get("/v1/topics/new").status, 403);
}

TEST(Guards, TopicList_NamesNoOtherTopicInItsToken) {
  Guarded f;
  f.as("reader");
  EXPECT_THAT(f.get("/v1/topics?limit=1").body,
              HasSubstr(R"({"next_page_token":"","topics":[{"name":"orders")"));
}

TEST(Guards, EveryClusterRoute_IsForAdmins) {
  Guarded f;
  f.as("reader");
  f.headers["Content-Type"] = "application/json";
  std::size_t tried = 0;
  for (const auto& route : f.api->router().routes()) {
    const std::string path = route->pattern.substr(route->pattern.find(' ') + 1);
    if (!path.starts_with("/v1/cluster")) continue;
    EXPECT_EQ(f.call(route->method, path).status, 403) << route->pattern;
    ++tried;
  }
  EXPECT_GT(tried, 30u);
  f.as("admin");
  EXPECT_EQ(f.get("/v1/cluster/members").status, 200);
}

TEST(Guards, WriteThatAFormCouldSend_Is415After401AndBefore405) {
  Guarded f;
  constexpr const char* kProduce = "/v1/topics/orders/produce";
  EXPECT_EQ(f.post(kProduce, "x").status, 401);
  f.as("admin");
  EXPECT_EQ(f.post(kProduce, "x").status, 415);
  for (const char* type : {"text/plain", "application/x-www-form-urlencoded", "multipart/form-data",
                           "text/plain; application/json"}) {
    f.headers["Content-Type"] = type;
    EXPECT_EQ(f.post(kProduce, "x").status, 415) << type;
    EXPECT_EQ(f.patch("/v1/topics/orders", "{}").status, 415) << type;
    EXPECT_EQ(f.put("/v1/topics", "{}").status, 415) << type;
  }
  EXPECT_THAT(f.broker.produced, testing::IsEmpty());
  EXPECT_EQ(f.remove("/v1/topics/bills").status, 204);
  for (const char* type :
       {"application/json", "Application/JSON; charset=utf-8", "application/octet-stream"}) {
    f.headers["Content-Type"] = type;
    EXPECT_EQ(f.post(kProduce, "x").status, 202) << type;
    EXPECT_EQ(f.put("/v1/topics", "{}").status, 405) << type;
  }
  f.headers["Content-Type"] = "application/x-ndjson";
  EXPECT_EQ(f.post(cat(kProduce, ":batch"), R"({"value":1})").status, 202);
  f.headers["Content-Type"] = "text/plain";
  f.client = "test";
  EXPECT_EQ(f.post(kProduce, "x").status, 202);
}

TEST(Guards, BatchConsumeWithoutTheHeader_Is400AndLeasesNothing) {
  Guarded f;
  f.as("reader");
  EXPECT_EQ(f.get("/v1/topics/orders/consume?max=5").status, 400);
  EXPECT_EQ(f.get("/v1/topics/orders/consume?%6dax=5").status, 400);
  EXPECT_THAT(f.broker.consumes, testing::IsEmpty());
  EXPECT_EQ(f.get("/v1/topics/orders/consume").status, 204);
  f.client = "test";
  EXPECT_EQ(f.get("/v1/topics/orders/consume?max=5").status, 204);
}

TEST(Guards, Metrics_NeedALoginUnlessOpenedOrMoved) {
  Guarded f;
  EXPECT_EQ(f.get("/metrics").status, 401);
  for (const char* open : {"/healthz", "/readyz", "/ui/"})
    EXPECT_EQ(f.get(open).status, 200) << open;
  f.as("stranger");
  EXPECT_EQ(f.get("/metrics").status, 403);
  f.broker.set_level(kMonitorGrantLevel - 1);
  EXPECT_EQ(f.get("/metrics").status, 200);
  Options options;
  options.metrics_unauthenticated = true;
  EXPECT_EQ(Guarded(options).get("/metrics").status, 200);
  options = {};
  options.metrics_on_api_port = false;
  const auto moved = Guarded(options).get("/metrics");
  EXPECT_EQ(moved.status, 404);
  EXPECT_THAT(moved.body, HasSubstr("http.metrics_addr"));
}

}  // namespace
}  // namespace narad::api
