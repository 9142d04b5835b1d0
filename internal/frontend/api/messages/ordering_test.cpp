// Topics with a deduplication window, and ordered ones, in requests and responses.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/core/model/messages/attributes.h"
#include "internal/frontend/api/api_for_test.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

std::string outcome_text(const http::Response& response) {
  return cat(response.status, ' ', response.body);
}
auto fails_with(int status, const char* text) {
  return AllOf(StartsWith(cat(status, ' ')), HasSubstr(text));
}

struct OrderingFixture : Fixture {
  OrderingFixture() {
    topic("plain");
    topic("once", R"(,"deduplication_window_ms":60000)");
    topic("ordered", R"(,"ordered":true)");
  }
  std::string create(std::string_view fields) {
    return outcome_text(post("/v1/topics", cat(R"({"name":"new",)", fields, '}')));
  }
  std::string change(std::string_view name, std::string_view fields) {
    return outcome_text(patch(cat("/v1/topics/", name), cat('{', fields, '}')));
  }
  http::Response produce(std::string_view rest, std::string body = "m") {
    return post(cat("/v1/topics/", rest), std::move(body));
  }
};

TEST(OrderingSettings, NewTopic_GetsDefaultsOrAClearRefusal) {
  OrderingFixture f;
  EXPECT_THAT(
      f.get("/v1/topics/ordered").body,
      HasSubstr(R"("deduplication_window_ms":300000,"deduplication_scope":"key","ordered":true)"));
  EXPECT_THAT(f.get("/v1/topics/plain").body, ::testing::Not(HasSubstr("deduplication")));
  EXPECT_THAT(f.change("ordered", R"("redelivery_backoff_ms":0)"), HasSubstr("holds back its key"));
  EXPECT_THAT(f.create(R"("deduplication_scope":"key")"), fails_with(400, "needs a window"));
  EXPECT_THAT(f.create(R"("deduplication_window_ms":29999)"), fails_with(400, "30s"));
  EXPECT_THAT(f.create(R"("deduplication_window_ms":3600001)"), fails_with(400, "1h"));
  EXPECT_THAT(f.create(R"("ordered":true,"deduplication_window_ms":0)"),
              fails_with(400, "needs a window"));
  EXPECT_THAT(f.create(R"("ordered":true,"deduplication_scope":"queue")"),
              fails_with(400, "deduplication_scope must be"));
  EXPECT_THAT(f.create(R"("ordered":true,"deduplication_scope":"topic","partitions":2)"),
              fails_with(400, "exactly one partition"));
  EXPECT_THAT(f.create(R"("ordered":true,"deduplication_scope":"topic")"),
              AllOf(StartsWith("201"), HasSubstr(R"("partitions":1,)")));
}

TEST(OrderingSettings, ExistingTopic_ChangesOnlyTheLengthOfItsWindow) {
  OrderingFixture f;
  EXPECT_THAT(f.change("once", R"("deduplication_window_ms":90000)"),
              AllOf(StartsWith("200"), HasSubstr(":90000")));
  EXPECT_THAT(f.change("once", R"("deduplication_window_ms":0)"), fails_with(409, "new topic"));
  EXPECT_THAT(f.change("plain", R"("deduplication_window_ms":60000)"),
              fails_with(409, "new topic"));
  EXPECT_THAT(f.change("once", R"("ordered":true)"), fails_with(409, "new topic"));
  EXPECT_THAT(f.change("once", R"("partitions":50)"), fails_with(409, "partition count"));
  EXPECT_THAT(f.change("once", R"("deduplication_scope":"topic")"),
              fails_with(409, "one partition"));
}

TEST(OrderingSettings, ReplicaChild_InheritsThemAndAnExportRestoresBoth) {
  OrderingFixture f;
  EXPECT_THAT(f.create(R"("parent":"ordered","replica":true)"), HasSubstr(R"("ordered":true)"));
  const std::string file = f.post("/v1/cluster/export").body;
  ASSERT_THAT(file, HasSubstr("deduplication_window_ms"));
  Fixture other;
  for (int round = 0; round < 2; ++round)
    ASSERT_THAT(outcome_text(other.post("/v1/cluster/import", file)), StartsWith("200"));
  EXPECT_EQ(other.post("/v1/cluster/export").body, file);
}

TEST(ProduceOnce, Repeat_GetsTheIdAndPlaceOfItsOriginal) {
  OrderingFixture f;
  const http::Response first = f.produce("once/produce?deduplication_id=pay%207");
  const http::Response again = f.produce("once/produce?deduplication_id=pay%207");
  ASSERT_EQ(f.broker.produced.size(), 1u);
  EXPECT_EQ(f.broker.produced[0]->key, "") << "a generated key would differ in the repeat";
  EXPECT_EQ(decode_attributes(f.broker.produced[0]->attributes).deduplication_id, "pay 7");
  EXPECT_EQ(again.status, 202);
  for (const char* name : {"X-Narad-Message-Id", "X-Narad-Partition", "X-Narad-Offset"})
    EXPECT_EQ(again.headers.get(name), first.headers.get(name).value()) << name;
  EXPECT_FALSE(first.headers.get("X-Narad-Duplicate"));
  EXPECT_EQ(again.headers.get("X-Narad-Duplicate"), "true");
}

TEST(ProduceOnce, IdempotencyKey_IsTheDeduplicationIdOfASingleMessage) {
  OrderingFixture f;
  f.headers["Idempotency-Key"] = "pay-7";
  EXPECT_FALSE(f.produce("once/produce").headers.get("X-Narad-Duplicate"));
  EXPECT_TRUE(f.produce("once/produce").headers.get("X-Narad-Duplicate"));
  EXPECT_THAT(outcome_text(f.produce("once/produce/batch", R"({"messages":[{"payload":1}]})")),
              fails_with(400, "Idempotency-Key"));
}

TEST(ProduceOnce, IdempotencyKeyWithoutAWindow_IsRefused) {
  OrderingFixture f;
  f.headers["Idempotency-Key"] = "pay-7";
  EXPECT_THAT(outcome_text(f.produce("plain/produce")), fails_with(400, "no deduplication window"));
  EXPECT_THAT(outcome_text(f.produce("plain/produce/batch", R"({"messages":[{"payload":1}]})")),
              fails_with(400, "Idempotency-Key"));
  EXPECT_TRUE(f.broker.produced.empty());
}

TEST(ProduceOnce, BothJsonBatches_ListTheirDuplicates) {
  OrderingFixture f;
  EXPECT_THAT(f.produce("once/produce/batch", R"({"messages":[{"payload":1,"deduplication_id":"x"},
      {"payload":2},{"payload":1,"deduplication_id":"x"}]})")
                  .body,
              HasSubstr(R"("duplicates":[2]})"));
  f.headers["Content-Type"] = "application/x-ndjson";
  EXPECT_THAT(f.produce("once/produce:batch", R"({"value":1,"deduplication_id":"x"})").body,
              HasSubstr(cat(to_string(f.broker.produced.at(0)->id), R"("],"duplicates":[0]})")));
}

TEST(ProduceOnce, RequestThatWouldBreakAPromise_IsRefused) {
  OrderingFixture f;
  const auto refusal = [&](std::string_view rest) { return outcome_text(f.produce(rest)); };
  EXPECT_THAT(refusal("plain/produce?deduplication_id=x"), fails_with(400, "no deduplication"));
  EXPECT_THAT(refusal("once/produce?partition=0"), fails_with(400, "leave out partition"));
  EXPECT_THAT(refusal("ordered/produce"), fails_with(400, "give the message a key"));
  for (const std::string& id : {std::string(129, 'x'), std::string("%C3%A9"), std::string("a%0A")})
    EXPECT_THAT(refusal("once/produce?deduplication_id=" + id), fails_with(400, "printable"));
  EXPECT_TRUE(f.broker.produced.empty());
}

TEST(ProduceOnce, SalvagedIdInATopicWithoutAWindow_IsIgnored) {
  OrderingFixture f;
  f.headers["Content-Type"] = "application/x-ndjson";
  EXPECT_EQ(f.produce("plain/produce:batch", R"({"value":1,"deduplication_id":"x"})").status, 400);
  ASSERT_EQ(
      f.produce("plain/produce:batch", R"({"value":1,"deduplication_id":"salvaged-1"})").status,
      202);
  EXPECT_EQ(decode_attributes(f.broker.produced.at(0)->attributes).deduplication_id, "");
}

TEST(Restore, KeyAndSchema_AreSkippedOnlyOnRequest) {
  OrderingFixture f;
  f.topic("objects", R"(,"schema":{"type":"object"})");
  f.headers["Content-Type"] = "application/x-ndjson";
  for (const char* topic : {"ordered", "objects"}) {
    const auto status = [&](std::string_view query) {
      return f.produce(cat(topic, "/produce:batch", query), R"({"key_base64":"","value":1})")
          .status;
    };
    EXPECT_EQ(status(""), 400);
    EXPECT_EQ(status("?restore=perhaps"), 400);
    EXPECT_EQ(status("?restore=true"), 202);
    EXPECT_EQ(f.broker.produced.back()->key, "");
  }
}

TEST(Restore, ReturnedMessages_AreMarkedOnlyInAParentAndReachADelayChild) {
  OrderingFixture f;
  f.topic("alone", "");
  f.topic("parent", "");
  f.topic("later", R"(,"parent":"parent","fanout_delay_ms":1000)");
  f.headers["Content-Type"] = "application/x-ndjson";
  const std::string returned = R"({"key":"key-1","generated_key":true,"value":1,"returned":true})";
  for (const char* topic : {"alone", "parent", "later"}) {
    ASSERT_EQ(f.produce(cat(topic, "/produce:batch"), returned).status, 202) << topic;
    const MessageAttributes stored = decode_attributes(f.broker.produced.back()->attributes);
    EXPECT_EQ(stored.returned, std::string_view(topic) == "parent");
    EXPECT_FALSE(stored.chosen_key);
  }
  EXPECT_EQ(f.produce("later/produce:batch", R"({"value":1,"returned":false})").status, 409);
  EXPECT_EQ(f.produce("later/produce:batch", returned + "\n{\"value\":2}").status, 400);
  EXPECT_EQ(f.produce("alone/produce:batch", R"({"value":1,"returned":1})").status, 400);
}

TEST(ProduceOnce, Failure_HasACodeAndAsksForARepeat) {
  OrderingFixture f;
  f.broker.refuse_produce = Error(Errc::unknown_outcome, "maybe");
  EXPECT_THAT(outcome_text(f.produce("once/produce")),
              fails_with(503, R"("code":"unknown_outcome")"));
  f.broker.refuse_produce =
      Error(Errc::unavailable, "full").with_reason(reasons::kDeduplicationFull);
  const http::Response full = f.produce("once/produce");
  EXPECT_THAT(outcome_text(full), fails_with(503, R"("code":"deduplication_full")"));
  EXPECT_TRUE(full.headers.get("Retry-After"));
}

TEST(OrderedTopic, LateSettlement_AppliesOnlyToALiveLease) {
  OrderingFixture f;
  EXPECT_EQ(f.post("/v1/topics/ordered/ack?receipt_handle=0:1:2&late=true").status, 204);
  EXPECT_FALSE(f.broker.settled_late);
  EXPECT_EQ(f.post("/v1/topics/once/ack?receipt_handle=0:1:2&late=true").status, 204);
  EXPECT_TRUE(f.broker.settled_late);
}

}  // namespace
}  // namespace narad::api
