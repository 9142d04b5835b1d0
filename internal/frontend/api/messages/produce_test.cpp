#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/messages/batch_for_test.h"
#include "internal/frontend/api/routes.h"
#include "pkg/http/compress_for_test.h"

namespace narad::api {
namespace {

TEST(Produce, Keyed_GoesWhereTheKeyHashes) {
  Fixture f;
  f.topic("orders");
  const auto response = f.post("/v1/topics/orders/produce?key=customer-42", R"({"id":1})");
  EXPECT_EQ(response.status, 202);
  EXPECT_EQ(response.body, "");
  EXPECT_EQ(response.headers.get("X-Narad-Partition"), "1");
  ASSERT_EQ(f.broker.produced.size(), 1u);
  const Message& m = *f.broker.produced[0];
  EXPECT_EQ(m.topic, "orders");
  EXPECT_EQ(m.incarnation, f.broker.view()->topics.find("orders")->topic.incarnation);
  EXPECT_EQ(m.key, "customer-42");
  EXPECT_EQ(m.partition, PartitionId(1));
  EXPECT_EQ(m.payload, R"({"id":1})");
  EXPECT_EQ(m.accepted_at, f.solo.env().clock.wall_millis());
}

TEST(Produce, Partition_OverridesTheKey) {
  Fixture f;
  f.topic("orders");
  const auto response = f.post("/v1/topics/orders/produce?key=k&partition=2", "x");
  EXPECT_EQ(response.status, 202);
  EXPECT_EQ(response.headers.get("X-Narad-Partition"), "2");
  EXPECT_EQ(f.broker.produced[0]->partition, PartitionId(2));
  EXPECT_EQ(f.broker.produced[0]->key, "k");
}

TEST(Produce, QueryValues_AreDecoded) {
  Fixture f;
  f.topic("orders");
  EXPECT_EQ(f.post("/v1/topics/orders/produce?key=a+b%2Bc%C3%A9", "x").status, 202);
  EXPECT_EQ(f.broker.produced[0]->key, "a b+c\xC3\xA9");
}

TEST(Produce, BadQuery_IsRefusedBeforeTheTopicIsLookedUp) {
  Fixture f;
  for (const char* query : {"key=a&key=b", "partition=1&partition=1", "key=%zz", "partition=%zz",
                            "%zz=1", "partition=", "partition=x", "partition=-1", "partition=1.0",
                            "partition=99999999999999999999"}) {
    EXPECT_EQ(f.post(cat("/v1/topics/nope/produce?", query), "x").status, 400) << query;
  }
  EXPECT_EQ(f.error(f.post("/v1/topics/nope/produce", "")), "message required");
  EXPECT_EQ(f.post("/v1/topics/nope/produce", "x").status, 404);
  EXPECT_TRUE(f.broker.produced.empty());
}

TEST(Produce, ChecksOfTheTopic_RunInOrder) {
  Fixture f;
  f.topic("delayed", R"(,"schema":{"type":"object"})");
  EXPECT_EQ(f.post("/v1/topics/delayed/produce?partition=9", "[]").status, 400);
  const auto schema_first = f.post("/v1/topics/delayed/produce?partition=9", "[]");
  EXPECT_NE(f.error(schema_first), "invalid partition");
  EXPECT_EQ(f.error(f.post("/v1/topics/delayed/produce?partition=9", "{}")), "invalid partition");
  Topic& t = f.broker.edit("delayed");
  t.role = TopicRole::child;
  t.fanout_delay_ms = 1000;
  f.broker.store_edit();
  EXPECT_EQ(f.post("/v1/topics/delayed/produce?partition=9", "[]").status, 409);
  EXPECT_EQ(f.registry.counter("narad_produce_rejections_total", {"delayed", "schema"}).value(), 2);
  EXPECT_EQ(
      f.registry.counter("narad_produce_rejections_total", {"delayed", "delayed_child"}).value(),
      1);
}

TEST(Produce, Schema_JudgesSmallAndLargeMessages) {
  Fixture f;
  f.topic("orders", R"(,"schema":{"type":"object","required":["id"]})");
  EXPECT_EQ(f.post("/v1/topics/orders/produce", R"({"id":1})").status, 202);
  EXPECT_EQ(f.post("/v1/topics/orders/produce", R"({"ix":1})").status, 400);
  EXPECT_EQ(f.post("/v1/topics/orders/produce", "not json").status, 400);
  const std::string filler(100'000, 'x');
  EXPECT_EQ(f.post("/v1/topics/orders/produce", cat(R"({"id":")", filler, "\"}")).status, 202);
  EXPECT_EQ(f.post("/v1/topics/orders/produce", cat(R"({"ix":")", filler, "\"}")).status, 400);
  ASSERT_EQ(f.broker.produced.size(), 2u);
  EXPECT_EQ(f.broker.produced[1]->payload, cat(R"({"id":")", filler, "\"}"));
}

TEST(Produce, NewSchemaVersionAndNewLife_TakeEffectAtOnce) {
  Fixture f;
  f.topic("orders", R"(,"schema":{"properties":{"a":{"type":"string"}}})");
  EXPECT_EQ(f.post("/v1/topics/orders/produce", R"({"a":null})").status, 400);
  f.patch("/v1/topics/orders", R"({"schema":{"properties":{"a":{"type":["string","null"]}}}})");
  EXPECT_EQ(f.post("/v1/topics/orders/produce", R"({"a":null})").status, 202);
  f.remove("/v1/topics/orders");
  f.topic("orders", R"(,"schema":{"type":"string"})");
  EXPECT_EQ(f.post("/v1/topics/orders/produce", R"({"a":null})").status, 400);
}

TEST(Produce, RefusedByTheLog_CarriesItsReason) {
  Fixture f;
  f.topic("orders");
  f.broker.refuse_produce.emplace(Errc::unavailable, "the disk of the ingress log is full");
  auto response = f.post("/v1/topics/orders/produce", "x");
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(f.error(response), "the disk of the ingress log is full");
  EXPECT_EQ(response.headers.get("Retry-After"), "1");
  f.broker.refuse_produce.emplace(Errc::internal, "a bug");
  response = f.post("/v1/topics/orders/produce", "x");
  EXPECT_EQ(response.status, 500);
  EXPECT_EQ(f.error(response), "produce failed");
}

// ---- batches

std::string binary_batch(const std::vector<std::pair<std::string, std::string>>& records) {
  std::string out = "NRB1" + u32(static_cast<std::uint32_t>(records.size()));
  for (const auto& [key, value] : records) {
    out += u32(static_cast<std::uint32_t>(key.size())) +
           u32(static_cast<std::uint32_t>(value.size())) + key + value;
  }
  return out;
}

TEST(ProduceBatch, Binary_AcceptsAllInOrder) {
  Fixture f;
  f.topic("orders");
  f.headers["Content-Type"] = "application/vnd.narad.batch";
  const std::string bytes("\x00\xff", 2);
  const auto response = f.post("/v1/topics/orders/produce:batch",
                               binary_batch({{"k", "1"}, {"", "2"}, {"customer-42", bytes}}));
  EXPECT_EQ(response.status, 202);
  EXPECT_TRUE(response.body.starts_with(R"({"accepted":3,"ids":[")")) << response.body;
  EXPECT_EQ(response.content_type, "application/json");
  ASSERT_EQ(f.broker.produced.size(), 3u);
  EXPECT_EQ(f.broker.produced[0]->key, "k");
  EXPECT_EQ(f.broker.produced[1]->key, "");
  EXPECT_EQ(f.broker.produced[2]->payload, bytes);
  EXPECT_EQ(f.broker.produced[2]->partition, PartitionId(1));
}

TEST(ProduceBatch, Lines_TakeTextJsonAndBytes) {
  Fixture f;
  f.topic("orders");
  f.headers["Content-Type"] = "Application/X-NDJSON; charset=utf-8";
  const auto response = f.post("/v1/topics/orders/produce:batch?partition=2",
                               "{\"key\":\"a\",\"value\":\"plain \\\"text\\\"\"}\n\r\n"
                               "{\"value\": {\"x\": [1, 2.50]} }\r\n"
                               "{\"Value\":null,\"key\":null}\n"
                               "{\"value_base64\":\"AP8=\"}");
  ASSERT_EQ(response.status, 202) << response.body;
  EXPECT_TRUE(response.body.starts_with(R"({"accepted":4,"ids":[")")) << response.body;
  EXPECT_EQ(f.broker.produced[0]->payload, "plain \"text\"");
  EXPECT_EQ(f.broker.produced[1]->payload, "{\"x\": [1, 2.50]}");
  EXPECT_EQ(f.broker.produced[2]->payload, "null");
  EXPECT_EQ(f.broker.produced[3]->payload, std::string("\x00\xff", 2));
  for (const auto& m : f.broker.produced) EXPECT_EQ(m->partition, PartitionId(2));
}

TEST(ProduceBatch, OneBadRecord_AcceptsNothingAndNamesIt) {
  Fixture f;
  f.topic("orders", R"(,"schema":{"type":"integer"})");
  f.headers["Content-Type"] = "application/x-ndjson";
  auto response = f.post("/v1/topics/orders/produce:batch",
                         "{\"value\":1}\n{\"value\":2}\n\n{\"value\":\"x\"}");
  EXPECT_EQ(response.status, 400);
  EXPECT_TRUE(f.error(response).starts_with("record 3: line 4: ")) << response.body;
  EXPECT_EQ(response.headers.get("X-Narad-Reason"), "record=3");
  response = f.post("/v1/topics/orders/produce:batch", "{\"value\":1}\n{\"valve\":2}\n");
  EXPECT_EQ(response.status, 400);
  EXPECT_TRUE(f.error(response).starts_with("record 2: line 2: ")) << response.body;
  EXPECT_TRUE(f.broker.produced.empty());
  // Large ones are validated elsewhere, with the same answer.
  std::string many;
  for (int i = 0; i < 5000; ++i) many += "{\"value\":1}\n";
  EXPECT_EQ(f.post("/v1/topics/orders/produce:batch", many).status, 202);
  EXPECT_EQ(
      f.error(f.post("/v1/topics/orders/produce:batch", many + "{\"value\":{}}")).substr(0, 13),
      "record 5001: ");
  EXPECT_EQ(f.broker.produced.size(), 5000u);
}

TEST(ProduceBatch, OtherContentTypes_Are415) {
  Fixture f;
  f.topic("orders");
  EXPECT_EQ(f.post("/v1/topics/orders/produce:batch", "x").status, 415);
  f.headers["Content-Type"] = "application/json";
  EXPECT_EQ(f.post("/v1/topics/orders/produce:batch", "x").status, 415);
}

TEST(ProduceBatch, QueryAndTopic_AreCheckedAsForSingleMessages) {
  Fixture f;
  f.topic("orders");
  f.headers["Content-Type"] = "application/vnd.narad.batch";
  const std::string body = binary_batch({{"", "x"}});
  EXPECT_EQ(f.post("/v1/topics/orders/produce:batch?key=a", body).status, 400);
  EXPECT_EQ(f.post("/v1/topics/orders/produce:batch?partition=x", body).status, 400);
  EXPECT_EQ(f.error(f.post("/v1/topics/orders/produce:batch?partition=3", body)),
            "invalid partition");
  EXPECT_EQ(f.post("/v1/topics/nope/produce:batch", body).status, 404);
  f.broker.refuse_produce.emplace(Errc::unavailable, "backlog over its limit");
  EXPECT_EQ(f.post("/v1/topics/orders/produce:batch", body).status, 503);
}

// ---- keys, and batches in JSON

constexpr const char* kSingle = "/v1/topics/orders/produce";
constexpr const char* kJsonBatch = "/v1/topics/orders/produce/batch";
constexpr const char* kOwnBatch = "/v1/topics/orders/produce:batch";

TEST(JsonBatchRoute, Messages_AreAcceptedInOrder) {
  Fixture f;
  f.topic("orders");
  const auto response =
      f.post(kJsonBatch, messages(R"({"key":"customer-42","payload":"text"},)"
                                  R"({"key":"customer-42","payload":1,"partition":2},)"
                                  R"({"key":"/w==","key_encoding":"base64","payload":2},)"
                                  R"({"payload":3})"));
  EXPECT_EQ(response.status, 202);
  EXPECT_TRUE(response.body.starts_with(R"({"accepted":4,"ids":[")")) << response.body;
  ASSERT_EQ(f.broker.produced.size(), 4u);
  EXPECT_EQ(f.broker.produced[0]->payload, "\"text\"");
  EXPECT_EQ(f.broker.produced[0]->partition, PartitionId(1));
  EXPECT_EQ(f.broker.produced[1]->partition, PartitionId(2));
  EXPECT_EQ(f.broker.produced[2]->key, "\xff");
  EXPECT_EQ(f.broker.produced[2]->partition, partition_of_key("\xff", 3));
  EXPECT_EQ(f.broker.produced[3]->key, "");
}

TEST(JsonBatchRoute, Checks_RunInOrderAndAcceptNothing) {
  Fixture f;
  f.topic("orders", R"(,"schema":{"type":"integer"})");
  const auto why = [&](std::string_view list) {
    return f.error(f.post(kJsonBatch, messages(list)));
  };
  EXPECT_EQ(why(R"({"payload":[]},{"payload":1,"partition":3},{})"), "message 2: message required");
  EXPECT_EQ(why(R"({"payload":1},{"payload":1,"partition":3},{"payload":[]})"),
            "message 1: invalid partition");
  EXPECT_TRUE(
      why(R"({"payload":1},{"payload":[],"partition":3})").starts_with("message 1: schema"));
  const std::string valid = messages(R"({"payload":1})");
  EXPECT_EQ(f.post(cat(kJsonBatch, "?key=a"), valid).status, 400);
  EXPECT_EQ(f.post(cat(kJsonBatch, "?partition=0"), valid).status, 400);
  EXPECT_EQ(f.post("/v1/topics/nope/produce/batch", valid).status, 404);
  const auto large =
      f.post(kJsonBatch, messages(cat("{\"payload\":\"", std::string(1 << 20, 'x'), "\"}")));
  EXPECT_EQ(large.status, 413);
  EXPECT_EQ(f.error(large), "message 0: message too large");
  EXPECT_TRUE(f.broker.produced.empty());
}

TEST(Keyless, EachTopic_RotatesOverItsPartitions) {
  Fixture f;
  f.topic("orders");
  f.topic("other");
  f.headers = {{"Content-Type", "application/x-ndjson"}};
  for (int i = 0; i < 3; ++i) {
    f.post(kSingle, "x");
    f.post("/v1/topics/other/produce", "x");
    f.post(kJsonBatch, messages(R"({"payload":1},{"payload":1,"key":""})"));
    f.post(kOwnBatch, R"({"value":1})");
  }
  std::erase_if(f.broker.produced, [](const MessagePtr& m) { return m->topic == "other"; });
  ASSERT_EQ(f.broker.produced.size(), 12u);
  const std::uint32_t first = f.broker.produced[0]->partition.value();
  for (std::uint32_t i = 0; i < 12; ++i) {
    EXPECT_EQ(f.broker.produced[i]->key, "");
    EXPECT_EQ(f.broker.produced[i]->partition, PartitionId((first + i) % 3));
  }
}

TEST(BinaryKey, InTheQueryOrABatch_IsStored) {
  Fixture f;
  f.topic("orders");
  f.headers = {{"Content-Type", "application/vnd.narad.batch"}};
  const std::string batch = binary_batch({{"k", "1"}, {"\xff", "2"}});
  EXPECT_EQ(f.post(cat(kSingle, "?key=%FF%00"), "x").status, 202);
  EXPECT_EQ(f.post(kOwnBatch, batch).status, 202);
  ASSERT_EQ(f.broker.produced.size(), 3u);
  EXPECT_EQ(f.broker.produced[0]->key, std::string("\xff\0", 2));
  EXPECT_EQ(f.broker.produced[2]->key, "\xff");
}

// ---- compressed bodies

TEST(CompressedBody, OfOneMessage_IsStoredDecoded) {
  Fixture f;
  f.topic("orders");
  const std::string body = http::compressed(http::Coding::gzip, "text");
  f.headers["Content-Encoding"] = "gzip";
  EXPECT_EQ(f.post(kSingle, body).status, 202);
  EXPECT_EQ(f.post(kSingle, "text").status, 400);
  EXPECT_EQ(f.error(f.post(kSingle, http::compressed(http::Coding::gzip, ""))), "message required");
  const std::string largest(kMessageBytesMax, 'x');
  EXPECT_EQ(f.post(kSingle, http::compressed(http::Coding::gzip, largest)).status, 202);
  EXPECT_EQ(f.post(kSingle, http::compressed(http::Coding::gzip, largest + "x")).status, 413);
  ASSERT_EQ(f.broker.produced.size(), 2u);
  EXPECT_EQ(f.broker.produced[0]->payload, "text");
  EXPECT_TRUE(f.broker.produced[1]->payload == largest);
}

TEST(CompressedBody, OfABatch_IsDecodedWithinTheBatchLimit) {
  Options options;
  options.max_batch_bytes = 2 << 20;
  Fixture f(options);
  f.topic("orders");
  f.headers = {{"Content-Encoding", "zstd"}, {"Content-Type", "application/x-ndjson"}};
  const auto send = [&](const char* target, std::string body, std::size_t bytes) {
    body.resize(bytes, ' ');
    return f.post(target, http::compressed(http::Coding::zstd, body)).status;
  };
  EXPECT_EQ(send(kOwnBatch, R"({"value":1})", 100), 202);
  EXPECT_EQ(send(kJsonBatch, messages(R"({"payload":1})"), 2 << 20), 202);
  EXPECT_EQ(send(kJsonBatch, messages(R"({"payload":1})"), (2 << 20) + 1), 413);
  f.headers["Content-Encoding"] = "br";
  const auto response = f.post(kJsonBatch, messages(R"({"payload":1})"));
  EXPECT_EQ(response.status, 415);
  EXPECT_EQ(response.headers.get("Accept-Encoding"), "gzip, zstd");
  EXPECT_EQ(f.broker.produced.size(), 2u);
}

TEST(CompressedBody, WhileOthersHoldTheMemory_Is503) {
  Fixture f;
  Options options;
  options.decompressed_bytes_max = 2500;
  Context context(f.solo.env(), f.broker, f.broker, f.security, f.registry, options);
  const auto decode = [&](http::Request& request) {
    request.context = std::make_shared<Call>();
    request.headers.add("Content-Encoding", "gzip");
    request.body = http::compressed(http::Coding::gzip, std::string(1000, 'x'));
    const auto refusal = f.solo.run([&](Env&) { return decode_body(context, request, 1000); });
    return refusal ? refusal->status : 0;
  };
  http::Request first, second, third;
  EXPECT_EQ(decode(first), 0);
  EXPECT_EQ(decode(second), 503);
  first = {};
  EXPECT_EQ(decode(third), 0);
}

// ---- requests in flight

TEST(InFlightLimit, Weights_AreCountedForEachIdentity) {
  const auto from = [](std::string host, std::string user = {}) {
    http::Request request;
    request.peer = std::make_shared<const Endpoint>(Endpoint{std::move(host), 1});
    const auto call = std::make_shared<Call>();
    if (!user.empty()) {
      auto account = std::make_shared<std::remove_const_t<security::Caller::element_type>>();
      account->username = std::move(user);
      call->caller = std::move(account);
    }
    request.context = call;
    return request;
  };
  using Permit = InFlightLimit::Permit;
  InFlightLimit limit("setting", 10);
  {
    const Permit seven(limit, from("a"), 7);
    EXPECT_TRUE(seven.granted());
    EXPECT_FALSE(Permit(limit, from("a"), 4).granted());
    EXPECT_TRUE(Permit(limit, from("a"), 3).granted());
    const Permit user(limit, from("a", "svc"), 1000);
    EXPECT_TRUE(user.granted()) << "it counts as the whole limit";
    EXPECT_FALSE(Permit(limit, from("b", "svc"), 1).granted());
    EXPECT_TRUE(Permit(limit, from("b"), 10).granted());
  }
  EXPECT_TRUE(Permit(limit, from("a"), 10).granted());
  InFlightLimit off("setting", 0);
  const Permit many(off, from("a"), 1000);
  EXPECT_TRUE(many.granted() && Permit(off, from("a"), 1000).granted());
}

TEST(InFlightLimit, ProduceRoutes_WeighTheirMessages) {
  Options options;
  options.max_produces_in_flight = 3;
  Fixture f;
  f.topic("orders");
  Context context(f.solo.env(), f.broker, f.broker, f.security, f.registry, options);
  http::Request request;
  request.peer = std::make_shared<const Endpoint>(Endpoint{"a", 1});
  request.context = std::make_shared<Call>();
  request.match = f.api->router().match(http::Method::post, kSingle);
  const auto send = [&](RouteHandler handler, std::string body) {
    request.body = std::move(body);
    return f.solo.run([&](Env&) { return handler(context, request); }).status;
  };
  const InFlightLimit::Permit two(context.produces, request, 2);
  EXPECT_EQ(send(produce_json_batch, messages(R"({"payload":1},{"payload":2})")), 429);
  EXPECT_EQ(send(produce, "x"), 202);
  const InFlightLimit::Permit third(context.produces, request, 1);
  EXPECT_EQ(send(produce, "x"), 429);
  EXPECT_EQ(f.broker.produced.size(), 1u);
}

}  // namespace
}  // namespace narad::api
