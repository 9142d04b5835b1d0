// Ids, headers, delays and the options of leases in requests and responses.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/messages/formats/header_formats.h"
#include "pkg/json/fields.h"

namespace narad::api {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

constexpr std::string_view kGivenId = "0190abcd-0000-7000-8000-000000000001";

struct QueueFixture : Fixture {
  QueueFixture() { topic("jobs", R"(,"retention_ms":3600000)"); }
  MessageAttributes attributes(std::size_t index) const {
    return decode_attributes(broker.produced.at(index)->attributes);
  }
  http::Response produce(const std::string& rest, std::string body = "m") {
    return post("/v1/topics/jobs/produce" + rest, std::move(body));
  }
};

TEST(QueueFields, SingleProduce_KeepsHeadersAndTheDelayAndReturnsTheId) {
  QueueFixture f;
  f.headers = {{"X-Narad-Header-Tenant", "a"},
               {"x-narad-binary-header-Sum", "/w=="},
               {"Traceparent", "00-1"}};
  const http::Response response = f.produce("?delay=30s");
  ASSERT_EQ(response.status, 202);
  EXPECT_EQ(response.headers.get("X-Narad-Message-Id"), to_string(f.broker.produced.at(0)->id));
  EXPECT_EQ(f.attributes(0).headers,
            (MessageHeaders{{"tenant", "a"}, {"sum", "\xff", true}, {"traceparent", "00-1"}}));
  EXPECT_EQ(f.attributes(0).delay->length, 30s);
  EXPECT_GT(f.attributes(0).delay->due, f.broker.produced[0]->accepted_at.plus(30'000));
}

TEST(QueueFields, PriorityWithoutAnEffect_GetsANotice) {
  QueueFixture f;
  const auto notice = [&f](const std::string& query) {
    return std::string(f.produce(query).headers.get("X-Narad-Notice").value_or("none"));
  };
  EXPECT_EQ(notice("?key=k"), "none");
  EXPECT_THAT(notice("?priority=1"), HasSubstr("the topic is not fair"));
}

TEST(QueueFields, Late_MayBeCapitalizedAndIsIgnoredByANack) {
  QueueFixture f;
  const std::string settle = "/v1/topics/jobs/ack?receipt_handle=0:1:2&late=True";
  EXPECT_EQ(f.post(settle).status, 204);
  EXPECT_TRUE(f.broker.settled_late);
  EXPECT_EQ(f.post(settle + "&mode=nack").status, 204);
  EXPECT_FALSE(f.broker.settled_late);
}

TEST(QueueFields, LongOrInvalidReasonInABatch_RefusesNoSettlement) {
  QueueFixture f;
  for (const std::string& reason :
       {std::string(100'000, 'x'), std::string("caf\xe9"), std::string(R"(caf\udce9 \u0000)")}) {
    const std::string body = cat(R"({"mode":"nack","handles":["0:1:2"],"reason":")", reason, "\"}");
    EXPECT_THAT(f.post("/v1/topics/jobs/ack:batch", body).body, HasSubstr(R"("status":204)"));
  }
}

TEST(QueueFields, AllBatchFormats_CarryHeadersDelaysAndIds) {
  QueueFixture f;
  const std::string fields =
      cat(R"("headers":{"A":"1","b":{"base64":"/w=="}},"delay_ms":5,"id":")", kGivenId, "\"}");
  const MessageHeaders headers{{"A", "1"}, {"b", "\xff", true}};
  const std::string block = formats::binary_headers(headers);
  Bytes binary = to_bytes("NRB2");
  for (const std::size_t n : {std::size_t{1}, std::size_t{0}, std::size_t{1}, block.size(),
                              MessageId::kBytes, std::size_t{5}}) {
    ByteWriter(binary).u32(static_cast<std::uint32_t>(n));
  }
  const std::string accepted = cat(R"({"accepted":1,"ids":[")", kGivenId, "\"]}\n");
  EXPECT_EQ(f.produce("/batch", R"({"messages":[{"payload":1,)" + fields + "]}").body, accepted);
  f.headers["Content-Type"] = "application/x-ndjson";
  EXPECT_EQ(f.produce(":batch", R"({"value":1,)" + fields).body, accepted);
  f.headers["Content-Type"] = "application/vnd.narad.batch";
  EXPECT_EQ(
      f.produce(":batch", cat(as_chars(binary), "1", block, parse_message_id(kGivenId)->view()))
          .body,
      accepted);
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(f.attributes(i).headers, headers);
    EXPECT_EQ(f.attributes(i).delay->length, 5ms);
  }
}

TEST(QueueFields, DeliverAt_SetsTheDueTimeInEveryTextFormatAndThePastMeansNow) {
  QueueFixture f;
  ASSERT_EQ(f.produce("?deliver_at=1970-01-01T00:00:00Z").status, 202);
  EXPECT_FALSE(f.attributes(0).delay);
  const UnixMillis due = f.broker.produced[0]->accepted_at.plus(60'000);
  const std::string time = format_rfc3339(due), local = time.substr(0, time.size() - 1);
  f.produce(cat("?deliver_at=", local, "+00:00"));
  f.produce("/batch?deliver_at=" + time, R"({"messages":[{"payload":1}]})");
  f.produce("/batch?delay=1s", cat(R"({"messages":[{"payload":1,"deliver_at":")", time, "\"}]}"));
  EXPECT_THAT(f.error(f.produce("?deliver_at=" + local)), HasSubstr("has no offset"));
  EXPECT_THAT(f.error(f.produce("?delay=1s&deliver_at=" + time)), HasSubstr("either"));
  EXPECT_THAT(f.error(f.produce("?deliver_at=9999-01-01T00:00:00Z")), HasSubstr("365 days"));
  EXPECT_THAT(f.error(f.produce("?deliver_at=" + format_rfc3339(due.plus(3'600'000)))),
              HasSubstr("retention"));
  f.headers["Content-Type"] = "application/x-ndjson";
  f.produce(":batch", cat(R"({"value":1,"deliver_at":")", time, "\"}"));
  EXPECT_EQ(
      f.produce(":batch", cat(R"({"value":1,"delay_ms":0,"deliver_at":")", time, "\"}")).status,
      400);
  ASSERT_EQ(f.broker.produced.size(), 5u);
  for (std::size_t i = 1; i < 5; ++i) EXPECT_EQ(f.attributes(i).delay->due, due);
}

TEST(QueueFields, DelayOfAYearAndAPausedNewTopic_AreAccepted) {
  QueueFixture f;
  f.topic("later", R"(,"retention_ms":-1)");
  EXPECT_EQ(f.post("/v1/topics/later/produce?delay=8760h", "m").status, 202);
  const http::Response created = f.post("/v1/topics", R"({"name":"held","paused":true})");
  EXPECT_EQ(created.status, 201);
  EXPECT_THAT(created.body, HasSubstr(R"("paused":true)"));
}

TEST(QueueFields, MessageIdHeader_SetsTheIdOfASingleProduceOnly) {
  QueueFixture f;
  EXPECT_NE(f.produce("").headers.get("X-Narad-Message-Id"), kGivenId);
  f.headers["X-Narad-Message-Id"] = kGivenId;
  EXPECT_EQ(f.produce("").headers.get("X-Narad-Message-Id"), kGivenId);
  EXPECT_EQ(to_string(f.broker.produced.at(1)->id), kGivenId);
  EXPECT_EQ(f.produce("/batch", R"({"messages":[{"payload":1}]})").status, 400);
  f.headers["X-Narad-Message-Id"] = "job-7";
  EXPECT_THAT(f.error(f.produce("")), HasSubstr("must be one UUID"));
}

TEST(QueueFields, BadRequestsForOneMessage_AreRefused) {
  QueueFixture f;
  const std::string message = cat("/v1/topics/jobs/messages/", kGivenId);
  EXPECT_THAT(f.error(f.get("/v1/topics/jobs/messages/7")), HasSubstr("UUID"));
  EXPECT_EQ(f.error(f.get(message + "?offset=1")), "offset needs a partition");
  for (const char* body : {"", "{}", R"({"delay_ms":-1})", R"({"delay":"1s"})",
                           R"({"delay_ms":31536000001})", R"({"deliver_at":"soon"})"})
    EXPECT_EQ(f.post(message + "/reschedule", body).status, 400) << body;
  EXPECT_EQ(f.post(message + "/reschedule?state=ready", R"({"delay_ms":0})").status, 400);
  for (const char* body : {R"({"ids":[]})", R"({"ids":null})", R"({"ids":["7"]})"})
    EXPECT_THAT(f.error(f.post("/v1/topics/jobs/redrives", body)), HasSubstr("ids")) << body;
}

TEST(QueueFields, ForcedReschedule_NeedsATime) {
  QueueFixture f;
  const std::string path = cat("/v1/topics/jobs/messages/", kGivenId, "/reschedule");
  EXPECT_EQ(f.post(path, R"({"force":true})").status, 400);
  EXPECT_EQ(f.post(path, R"({"delay_ms":0,"force":"yes"})").status, 400);
  EXPECT_NE(f.post(path, R"({"delay_ms":0,"force":true})").status, 400);
}

TEST(QueueFields, BadHeadersAndDelays_RefuseTheWholeRequest) {
  QueueFixture f;
  EXPECT_THAT(f.error(f.produce("?delay=1h")), HasSubstr("not shorter than the retention of jobs"));
  EXPECT_EQ(f.error(f.produce("?delay=8761h")), "delay must be between 0s and 365 days");
  for (const char* field : {R"("delay_ms":-1)", R"("delay_ms":3600000)", R"("headers":{"a":1})",
                            R"("headers":[])", R"("id":"x")"}) {
    const auto response =
        f.produce("/batch", cat(R"({"messages":[{"payload":1},{"payload":1,)", field, "}]}"));
    EXPECT_THAT(f.error(response), ::testing::StartsWith("message 1: ")) << field;
  }
  f.headers["X-Narad-Header-A"] = std::string(kHeadersBytesMax, 'x');
  EXPECT_EQ(f.produce("").status, 400);
  EXPECT_EQ(f.produce("/batch", R"({"messages":[{"payload":1}]})").status, 400);
  EXPECT_TRUE(f.broker.produced.empty());
}

TEST(QueueFields, Refusals_NameTheirReasonsInAHeader) {
  QueueFixture f;
  const auto reasons = [](const http::Response& response) {
    return std::string(response.headers.get("X-Narad-Reason").value_or("none"));
  };
  EXPECT_EQ(reasons(f.get("/v1/topics/other/consume")), "topic_not_found");
  EXPECT_EQ(reasons(f.post("/v1/topics/other/produce", "x")), "topic_not_found");
  EXPECT_EQ(reasons(f.get("/v1/topics/jobs/consume?max=0")), "none");
}

TEST(QueueFields, Consume_ShowsHeadersAndTheOriginInJsonAndInVersion2) {
  QueueFixture f;
  LeasedMessage message = leased(0, 1, 2, "", "1");
  message.record.id = *parse_message_id(kGivenId);
  message.record.attributes = encode_attributes(
      {{{"a", "\"<"}},
       {},
       {{"src", Incarnation(1), PartitionId(2), Offset(3), true, "why", 4, UnixMillis(5)}}});
  message.lease_ends = UnixMillis(77);
  f.broker.queue.assign(2, message);
  const std::string origin =
      R"({"topic":"src","partition":2,"offset":3,"reason":"rejected","detail":"why","deliveries":4,"produced_at_ms":5})";
  const std::string body = f.get("/v1/topics/jobs/consume?visibility=90s").body;
  EXPECT_THAT(body, HasSubstr(cat(R"("lease_expires_at_ms":77,"id":")", kGivenId,
                                  R"(","headers":{"a":"\")")));
  EXPECT_THAT(body, HasSubstr(R"("dead_letter":)" + origin));
  EXPECT_EQ(f.broker.consumes.at(0).visibility, 90s);
  f.headers["Accept"] = "application/vnd.narad.batch;version=2";
  const std::string binary = f.get("/v1/topics/jobs/consume?max=1").body;
  EXPECT_TRUE(binary.starts_with("NRC2"));
  EXPECT_EQ(binary.substr(8 + 56),
            cat(message.record.id.view(), "1", formats::binary_headers({{"a", "\"<"}}), origin));
}

TEST(QueueFields, SettleOptions_AreRefusedWithTheWrongMode) {
  QueueFixture f;
  const std::string base = "/v1/topics/jobs/ack?receipt_handle=0:0:1&";
  for (const char* query :
       {"mode=reject&delay=1s", "visibility=1s", "mode=reject&extend=0",
        "mode=extend&visibility=13h", "mode=extend&visibility=0s", "mode=drop", "reason=failed"}) {
    EXPECT_EQ(f.post(base + query).status, 400) << query;
  }
  EXPECT_TRUE(f.broker.settled.empty());
  EXPECT_EQ(f.post(base + "mode=reject&reason=failed").status, 204);
  EXPECT_EQ(f.broker.settled.at(0).second, SettleMode::reject);
  const UnixMillis now = f.solo.env().clock.wall_millis();
  EXPECT_EQ(f.post(base + "extend=true&visibility=2h&late=true")
                .headers.get("X-Narad-Lease-Expires-At-Ms"),
            cat(now.plus(7'200'000)));
}

TEST(QueueFields, SnoozeAndANackWithAnyReason_AreAccepted) {
  const std::string base = "/v1/topics/jobs/ack?receipt_handle=0:0:1&";
  QueueFixture f;
  for (const std::string& query :
       {std::string("mode=release&delay=1s"), cat("mode=nack&reason=", std::string(300, 'x')),
        std::string("extend=0&reason=%ff")})
    EXPECT_EQ(f.post(base + query).status, 204) << query;
}

TEST(QueueFields, DeadLetterInABatch_IsBoundOnlyToATopicThatExists) {
  QueueFixture f;
  f.headers["Content-Type"] = "application/x-ndjson";
  const auto send = [&](std::string_view origin) {
    return f.produce(":batch", cat(R"({"value":1,"dead_letter":)", origin, "}")).status;
  };
  ASSERT_EQ(send(R"({"topic":"jobs","reason":"rejected","detail":"d"})"), 202);
  ASSERT_EQ(send(R"([{"topic":"gone","reason":"max_deliveries"}])"), 202);
  EXPECT_EQ(f.attributes(0).origins.at(0).incarnation, f.broker.produced[0]->incarnation);
  EXPECT_EQ(f.attributes(0).origins.at(0).detail, "d");
  EXPECT_EQ(f.attributes(1).origins.at(0).incarnation, Incarnation(0));
  for (const char* bad : {"7", R"({"topic":"jobs"})", R"({"topic":"a b","reason":"rejected"})"})
    EXPECT_EQ(send(bad), 400) << bad;
}

TEST(QueueFields, GrowingBackoff_IsShownWithAWarningIfRetentionOutrunsIt) {
  QueueFixture f;
  f.topic("dead");
  const auto change = [&f](std::string_view fields) {
    return f.patch("/v1/topics/jobs", cat("{", fields, "}"));
  };
  ASSERT_EQ(change(R"("redelivery_backoff_ms":0)").status, 200);
  EXPECT_EQ(change(R"("redelivery_backoff_multiplier":2)").status, 400);
  const std::string fits =
      change(
          R"("redelivery_backoff_ms":60000,"redelivery_backoff_multiplier":2.5,"max_deliveries":5,"dead_letter_topic":"dead")")
          .body;
  EXPECT_THAT(fits, HasSubstr(R"("redelivery_backoff_multiplier":2.5,"max_deliveries")"));
  EXPECT_THAT(change(R"("max_deliveries":6)").body,
              HasSubstr(R"("warnings":["a failing message can wait 1h4m)"));
  EXPECT_EQ(change(R"("redelivery_backoff_max_ms":59999)").status, 400);
  EXPECT_EQ(change(R"("redelivery_backoff_multiplier":0.5)").status, 400);
  EXPECT_THAT(change(R"("redelivery_backoff_ms":0)").body, ::testing::Not(HasSubstr("backoff")));
}

}  // namespace
}  // namespace narad::api
