#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/cluster/metastore/codec.h"
#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/cluster/metastore/rules/features.h"
#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/schema_for_test.h"

namespace narad::api {
namespace {

using testing::HasSubstr;

struct SchemaFixture : Fixture {
  // Stores a first version as releases before 0.16.0 could.
  void create_lenient(const std::string& name, const std::string& schema) {
    topic(name);
    const auto put =
        broker.apply(metastore::PutSchema{name, row(name).topic.incarnation, 1, schema});
    NARAD_ASSERT(put.done(), put.text);
  }
  http::Response create(const std::string& name, const std::string& schema) {
    return post("/v1/topics", cat(R"({"name":")", name, R"(","schema":)", schema, "}"));
  }
  http::Response change(const std::string& schema, const std::string& more = {}) {
    return patch("/v1/topics/orders", cat(R"({"schema":)", schema, more, "}"));
  }
  int produce(const std::string& topic, std::string payload) {
    return post(cat("/v1/topics/", topic, "/produce"), std::move(payload)).status;
  }
  const metastore::TopicRow& row(const std::string& name = "orders") {
    return *broker.view()->topics.find(name);
  }
  // Gives the topic a history of `versions` texts of `bytes` each, bypassing the limits.
  void fill_history(const std::string& name, std::uint32_t versions, std::size_t bytes) {
    metastore::TopicRow filled = row(name);
    const std::string text = cat(R"({"title":")", std::string(bytes - 12, 'a'), "\"}");
    filled.schemas.clear();
    for (std::uint32_t version = 1; version <= versions; ++version) {
      filled.schemas.push_back(std::make_shared<const metastore::SchemaVersion>(
          metastore::SchemaVersion{version, text, filled.changed_at}));
    }
    broker.store_row(std::move(filled));
  }
  metastore::ResultCode apply_next_version() {
    const auto next = static_cast<std::uint32_t>(row().schemas.size() + 1);
    return broker.apply(metastore::PutSchema{"orders", row().topic.incarnation, next, "true"}).code;
  }
};

TEST(SchemaRoutes, NewSchemaThatChecksNothingByMistake_IsRefused) {
  SchemaFixture f;
  ASSERT_EQ(f.create("orders", R"({"type":"object"})").status, 201);
  const std::string saved = f.get("/v1/topics/orders/schema").body;
  EXPECT_THAT(f.error(f.create("other", saved)), HasSubstr("a topic's list of versions"));
  EXPECT_THAT(f.error(f.change(saved)), HasSubstr("it checks nothing"));
  EXPECT_FALSE(f.broker.view()->topics.contains("other"));
  EXPECT_EQ(f.row().schemas.size(), 1u);
}

TEST(SchemaRoutes, StoredSchemaThatChecksNothing_StaysUsableAndCanBeImported) {
  const std::string schema = R"({"id":7})";
  SchemaFixture f;
  f.topic("orders");
  ASSERT_TRUE(
      f.broker.apply(metastore::PutSchema{"orders", f.row().topic.incarnation, 1, schema, true})
          .done());
  EXPECT_EQ(f.change(schema).status, 200);
  EXPECT_EQ(f.produce("orders", "[]"), 202);
  SchemaFixture other;
  EXPECT_EQ(other.post("/v1/cluster/import", f.post("/v1/cluster/export").body).status, 200);
  ASSERT_TRUE(other.broker.view()->topics.contains("orders"));
  EXPECT_EQ(other.row().schemas.size(), 1u);
}

TEST(GetSchema, History_IsCompactAndOldestFirst) {
  SchemaFixture f;
  EXPECT_EQ(f.get("/v1/topics/orders/schema").status, 404);
  f.topic("orders");
  EXPECT_EQ(f.get("/v1/topics/orders/schema").body,
            "{\"topic\":\"orders\",\"version\":0,\"versions\":[]}\n");
  EXPECT_THAT(f.get("/v1/topics/orders").body,
              HasSubstr(R"("schema_version":0,"partition_stats")"));
  f.broker.apply(
      metastore::PutSchema{"orders", f.row().topic.incarnation, 1, "{ \"maximum\": 1.0 }"});
  EXPECT_EQ(f.change("{ \"maximum\": 18446744073709551615 }").status, 200);
  EXPECT_EQ(f.row().schema()->text, R"({"maximum":18446744073709551615})");
  const std::string body = f.get("/v1/topics/orders/schema").body;
  EXPECT_EQ(body,
            R"({"topic":"orders","version":2,"versions":[{"version":1,"schema":{"maximum":1.0}},)"
            R"({"version":2,"schema":{"maximum":18446744073709551615},"strict":true}]})"
            "\n");
  expect_fits("SchemaHistory", body);
  EXPECT_THAT(f.get("/v1/topics/orders").body,
              HasSubstr(R"("schema_version":2,"schema":{"maximum":18446744073709551615})"));
}

TEST(ChangeSchema, SameSchemaOrOtherAnnotations_AddNoVersion) {
  SchemaFixture f;
  f.create("orders", R"({"type":"object","required":["id"]})");
  EXPECT_EQ(f.change(R"({"required":["id"],"type":"object"})").status, 200);
  EXPECT_EQ(f.change(R"({"title":"Order","required":["id"],"type":"object"})").status, 200);
  EXPECT_EQ(f.row().schemas.size(), 1u);
  // Another node has added a version that this one has not applied yet.
  f.broker.on_catch_up = [&] { f.apply_next_version(); };
  EXPECT_EQ(f.change(R"({"type":"object","required":["id"]})").status, 400);
}

TEST(ChangeSchema, WrongBaseVersion_ChangesNothing) {
  SchemaFixture f;
  f.topic("orders");
  EXPECT_EQ(f.change("{}", R"(,"schema_base_version":0)").status, 200);
  const Topic before = f.row().topic;
  const auto stale = f.change("true", R"(,"schema_base_version":2,"retention_ms":7200000)");
  EXPECT_EQ(stale.status, 409);
  EXPECT_THAT(f.error(stale), HasSubstr("is at version 1"));
  EXPECT_EQ(f.row().topic, before);
  EXPECT_EQ(f.change("true", R"(,"schema_base_version":-1)").status, 400);
  EXPECT_EQ(f.patch("/v1/topics/orders", R"({"schema_base_version":1,"partitions":9})").status,
            400);
  f.broker.before_put_schema = [&] { f.apply_next_version(); };
  EXPECT_EQ(f.change(R"({"minLength":0})", R"(,"schema_base_version":1)").status, 409);
  EXPECT_EQ(f.row().schemas.size(), 2u);
}

TEST(ChangeSchema, NestedNarrowing_IsRefused) {
  SchemaFixture f;
  f.create("orders", R"({"properties":{"qty":{"type":"integer"}}})");
  const std::string narrower = R"({"properties":{"qty":{"type":"integer","maximum":3}}})";
  const auto refused = f.change(narrower);
  EXPECT_EQ(refused.status, 400);
  EXPECT_THAT(f.error(refused), HasSubstr("/properties/qty/maximum was added"));
  EXPECT_EQ(f.produce("orders", R"({"qty":9})"), 202);
}

TEST(StrictSchema, AppliesToEveryProducerAndToChildren) {
  SchemaFixture f;
  f.create_lenient("lenient", R"({"format":"date"})");
  EXPECT_EQ(f.create("orders", "false").status, 400);
  EXPECT_EQ(f.create("deep", cat(R"({"default":)", std::string(63, '['), std::string(63, ']'), "}"))
                .status,
            201);
  f.create("orders", R"({"format":"date","type":"string"})");
  EXPECT_EQ(f.produce("lenient", "\"soon\""), 202);
  f.topic("child", R"(,"parent":"orders")");
  EXPECT_EQ(f.produce("orders", "\"soon\""), 400);
  EXPECT_EQ(f.produce("child", "\"soon\""), 400);
  EXPECT_EQ(f.change(R"({"format":"date"})").status, 200);
  EXPECT_EQ(f.produce("child", "\"soon\""), 400);
  EXPECT_EQ(f.produce("child", "7"), 202);
}

TEST(StrictSchema, Flag_IsStoredWhateverTheQuerySays) {
  const metastore::SchemaVersion version{1, "true", RaftIndex(7), true};
  EXPECT_EQ(metastore::decode_schema(metastore::encode_schema(version)).value(), version);
  SchemaFixture f;
  for (const std::string asked : {"true", "false"}) {
    const std::string body = cat(R"({"name":")", asked, R"(","schema":{}})");
    ASSERT_EQ(f.post("/v1/topics?strict_schema=" + asked, body).status, 201);
    EXPECT_TRUE(f.row(asked).schema()->strict);
  }
}

// Texts that a strict version may not have.
std::vector<std::string> only_lenient_schemas() {
  return {"false", cat(R"({ "title":")", std::string(300 << 10, 'a'), "\" }")};
}

TEST(LenientSchema, SentAgainUnchanged_IsAcceptedAndAddsNoVersion) {
  for (const std::string& schema : only_lenient_schemas()) {
    SchemaFixture f;
    f.create_lenient("orders", schema);
    EXPECT_EQ(f.change(schema, R"(,"retention_ms":7200000)").status, 200);
    EXPECT_EQ(f.row().topic.retention_ms, 7'200'000);
    EXPECT_EQ(f.row().schemas.size(), 1u);
    EXPECT_EQ(f.error(f.create("orders", schema)), "topic already exists");
    EXPECT_EQ(f.create("other", schema).status, 400);
  }
}

TEST(LenientSchema, SentAgainToANodeThatHasMissedAVersion_Is409) {
  SchemaFixture f;
  f.create_lenient("orders", "false");
  f.broker.on_catch_up = [&] { f.apply_next_version(); };
  EXPECT_EQ(f.change("false").status, 409);
  EXPECT_EQ(f.row().schemas.size(), 2u);
}

TEST(LenientSchema, ExportAndImport_KeepItLenient) {
  std::vector<std::string> schemas = only_lenient_schemas();
  schemas.emplace_back(R"({"format":"date"})");
  for (const std::string& schema : schemas) {
    SchemaFixture f, other;
    f.create_lenient("orders", schema);
    const std::string file = f.post("/v1/cluster/export").body;
    for (int round = 0; round < 2; ++round)
      ASSERT_EQ(other.post("/v1/cluster/import", file).status, 200);
    ASSERT_EQ(other.row().schemas.size(), 1u);
    EXPECT_FALSE(other.row().schema()->strict);
  }
}

TEST(SchemaLimits, FullHistory_IsRefusedByTheApiAndByApply) {
  SchemaFixture f;
  f.topic("orders");
  f.fill_history("orders", 999, 12);
  EXPECT_EQ(f.change("true").status, 200);
  EXPECT_EQ(f.change("true").status, 200);  // adds nothing
  EXPECT_THAT(f.error(f.change("{}")), HasSubstr("the limit is 1000"));
  EXPECT_EQ(f.apply_next_version(), metastore::ResultCode::conflict);
  f.fill_history("orders", 8, 512 << 10);
  EXPECT_EQ(f.change("true").status, 409);
  EXPECT_EQ(f.apply_next_version(), metastore::ResultCode::conflict);
}

TEST(SchemaLimits, FullCluster_RefusesEvenAFirstVersion) {
  SchemaFixture f;
  f.topic("orders");
  f.topic("large");
  f.fill_history("large", 1, 4 << 20);
  for (int i = 1; i < 64; ++i) {
    metastore::TopicRow copy = f.row("large");
    copy.topic.name = cat("copy", i);
    f.broker.store_row(std::move(copy));
  }
  EXPECT_THAT(f.error(f.create("more", "true")), HasSubstr("the limit is 268435456"));
  EXPECT_EQ(f.change("true").status, 409);
  EXPECT_EQ(f.apply_next_version(), metastore::ResultCode::conflict);
}

TEST(SchemaMetrics, Rejections_AreCountedByReason) {
  SchemaFixture f;
  f.create("orders", R"({"type":"array"})");
  EXPECT_EQ(f.produce("orders", "[]"), 202);
  const std::pair<const char*, std::string> cases[] = {{"malformed", "{"},
                                                       {"depth", std::string(40'000, '[')},
                                                       {"number", "[1e9999]"},
                                                       {"invalid", "7"}};
  for (const auto& [reason, payload] : cases) {
    EXPECT_EQ(f.produce("orders", payload), 400);
    EXPECT_EQ(f.registry.counter("narad_schema_rejections_total", {reason}).value(), 1) << reason;
  }
  const std::string text = f.get("/metrics").body;
  EXPECT_THAT(text, HasSubstr("narad_schema_validation_seconds_count 5\n"));
  EXPECT_THAT(text, HasSubstr("narad_schema_validations_in_flight 0\n"));
}

}  // namespace
}  // namespace narad::api
