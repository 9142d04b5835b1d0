#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/messages/formats/message_json.h"

namespace narad::api {
namespace {

// Removes the ids and the ends of leases, which queue_fields_test.cpp covers.
std::string without_ids(std::string body) {
  for (const std::string_view field : {R"(,"lease_expires_at_ms":)", R"(,"id":")"}) {
    for (std::size_t at = body.find(field); at != body.npos; at = body.find(field, at)) {
      body.erase(at, body.find_first_of(",}", at + 1) - at);
    }
  }
  return body;
}

Topic topic_t() {
  Topic topic;
  topic.name = "t";
  return topic;
}

TEST(Consume, OneMessage_IsTheObjectOfTheContract) {
  Fixture f;
  f.topic("orders");
  f.broker.queue.push_back(leased(2, 0, 17, "customer-42", R"({"order_id":"ord_123"})"));
  const auto response = f.get("/v1/topics/orders/consume");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.content_type, "application/json");
  EXPECT_EQ(
      without_ids(response.body),
      R"({"topic":"orders","partition":2,"offset":0,"key":"customer-42",)"
      R"("payload":{"order_id":"ord_123"},"timestamp":1783615560,"receipt_handle":"2:0:17","delivery_count":1})"
      "\n");
  ASSERT_EQ(f.broker.consumes.size(), 1u);
  EXPECT_EQ(f.broker.consumes[0].max, 1u);
  EXPECT_EQ(f.broker.consumes[0].wait, Nanos(0));
  EXPECT_FALSE(f.broker.consumes[0].partition);
  EXPECT_EQ(f.broker.consumes[0].incarnation,
            f.broker.view()->topics.find("orders")->topic.incarnation);
}

TEST(Consume, NothingThere_Is204WithoutBody) {
  Fixture f;
  f.topic("orders");
  for (const char* query : {"", "?wait=1s", "?max=10", "?partition=1&offset=5"}) {
    const auto response = f.get(cat("/v1/topics/orders/consume", query));
    EXPECT_EQ(response.status, 204) << query;
    EXPECT_EQ(response.body, "");
  }
}

TEST(Consume, Query_ReachesTheBroker) {
  Fixture f;
  f.topic("orders");
  f.get("/v1/topics/orders/consume?partition=2&wait=1.5s&max=1000&partition=2");
  ASSERT_EQ(f.broker.consumes.size(), 1u);
  EXPECT_EQ(f.broker.consumes[0].partition, PartitionId(2));
  EXPECT_EQ(f.broker.consumes[0].wait, std::chrono::milliseconds(1500));
  EXPECT_EQ(f.broker.consumes[0].max, 1000u);
  f.get("/v1/topics/orders/consume?wait=99h");
  EXPECT_EQ(f.broker.consumes[1].wait, std::chrono::seconds(10));
  f.get("/v1/topics/orders/consume?wait=-5s&partition=&encoding=&max=&local_only=0");
  EXPECT_EQ(f.broker.consumes[2].wait, Nanos(0));
  EXPECT_FALSE(f.broker.consumes[2].local_only);
  f.get("/v1/topics/orders/consume?wait=5s&local_only=1");
  EXPECT_EQ(f.broker.consumes[3].wait, Nanos(0));
  EXPECT_TRUE(f.broker.consumes[3].local_only);
}

TEST(Consume, WaitCeiling_FollowsTheConfiguration) {
  Options options;
  options.max_consume_wait = Nanos(0);
  Fixture f(options);
  f.topic("orders");
  f.get("/v1/topics/orders/consume?wait=1h");
  EXPECT_EQ(f.broker.consumes[0].wait, std::chrono::seconds(30));
}

TEST(Consume, BadQuery_IsRefusedWithoutALease) {
  Fixture f;
  f.topic("orders");
  for (const char* query :
       {"partition=x", "partition=3", "partition=-1", "offset=1", "partition=0&offset=-1",
        "partition=0&offset=x", "wait=10", "wait=s", "max=0", "max=1001", "max=x", "encoding=hex",
        "partition=0&offset=1&max=2"}) {
    EXPECT_EQ(f.get(cat("/v1/topics/orders/consume?", query)).status, 400) << query;
  }
  EXPECT_EQ(f.get("/v1/topics/nope/consume?partition=7").status, 404);
  EXPECT_EQ(f.get("/v1/topics/nope/consume?wait=10").status, 400);
  EXPECT_TRUE(f.broker.consumes.empty());
}

TEST(Consume, Max_AnswersAListEvenOfOne) {
  Fixture f;
  f.topic("orders");
  f.broker.queue.push_back(leased(0, 4, 1, "", "1"));
  f.broker.queue.push_back(leased(1, 9, 2, "k", "text"));
  auto response = f.get("/v1/topics/orders/consume?max=2");
  EXPECT_EQ(
      without_ids(response.body),
      R"({"messages":[{"topic":"orders","partition":0,"offset":4,"payload":1,"timestamp":1783615560,)"
      R"("receipt_handle":"0:4:1","delivery_count":1},{"topic":"orders","partition":1,"offset":9,"key":"k",)"
      R"("payload":"text","timestamp":1783615560,"receipt_handle":"1:9:2","delivery_count":1}]})"
      "\n");
  f.broker.queue.push_back(leased(0, 5, 3, "", "1"));
  response = f.get("/v1/topics/orders/consume?max=1");
  EXPECT_TRUE(response.body.starts_with(R"({"messages":[{)") && response.body.ends_with("}]}\n"));
}

TEST(Consume, AcceptWithoutLikingForLines_AnswersJson) {
  for (const char* accept : {"application/x-ndjson;q=0", "application/x-ndjson;q=0.0, */*", "*/*",
                             "text/plain", "application/json, application/x-ndjson;q=0.5"}) {
    Fixture f;
    f.topic("orders");
    f.headers["Accept"] = accept;
    f.broker.queue.push_back(leased(0, 1, 2, "k", "payload"));
    EXPECT_EQ(f.get("/v1/topics/orders/consume?max=10").content_type, "application/json") << accept;
  }
}

TEST(Consume, AcceptLines_AnswersOneMessageALine) {
  Fixture f;
  f.topic("orders");
  f.headers["Accept"] = "text/plain, application/x-ndjson;q=0.9";
  f.broker.queue.push_back(leased(0, 4, 1, "", "{\n}"));
  f.broker.queue.push_back(leased(0, 5, 2, "", "a\rb"));
  f.broker.queue.push_back(leased(0, 6, 3, "", "ab"));
  const auto response = f.get("/v1/topics/orders/consume?max=5");
  EXPECT_EQ(response.content_type, "application/x-ndjson");
  EXPECT_EQ(
      without_ids(response.body),
      R"({"topic":"orders","partition":0,"offset":4,"payload":"ewp9","payload_encoding":"base64",)"
      R"("timestamp":1783615560,"receipt_handle":"0:4:1","delivery_count":1})"
      "\n"
      R"({"topic":"orders","partition":0,"offset":5,"payload":"YQ1i","payload_encoding":"base64",)"
      R"("timestamp":1783615560,"receipt_handle":"0:5:2","delivery_count":1})"
      "\n"
      R"({"topic":"orders","partition":0,"offset":6,"payload":"ab","timestamp":1783615560,)"
      R"("receipt_handle":"0:6:3","delivery_count":1})"
      "\n");
}

TEST(Consume, Replay_HasNoHandle) {
  Fixture f;
  f.topic("orders");
  f.broker.stored[Offset(7)] = leased(1, 7, 1, "k", "{}").record;
  const auto response = f.get("/v1/topics/orders/consume?partition=1&offset=7&wait=5s");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(without_ids(response.body),
            R"({"topic":"orders","partition":1,"offset":7,"key":"k","payload":{},)"
            R"("timestamp":1783615560})"
            "\n");
  ASSERT_EQ(f.broker.replays.size(), 1u);
  EXPECT_EQ(f.broker.replays[0].partition, PartitionId(1));
  EXPECT_TRUE(f.broker.consumes.empty());
  f.broker.refuse_replay.emplace(Errc::gone, "offset 0 is below the oldest kept, 5");
  EXPECT_EQ(f.get("/v1/topics/orders/consume?partition=1&offset=0").status, 410);
}

TEST(Consume, BrokerRefusals_KeepTheirStatus) {
  Fixture f;
  f.topic("orders");
  f.broker.refuse_consume.emplace(Errc::not_owner, "no owner");
  EXPECT_EQ(f.get("/v1/topics/orders/consume?partition=0").status, 421);
  f.broker.refuse_consume.emplace(Errc::unavailable, "owner is dead");
  EXPECT_EQ(f.get("/v1/topics/orders/consume?partition=0").status, 503);
  f.broker.refuse_consume.emplace(Errc::data_loss, "damaged");
  const auto response = f.get("/v1/topics/orders/consume");
  EXPECT_EQ(response.status, 500);
  EXPECT_EQ(f.error(response), "consume failed");
}

// ---- the payload rule

std::string payload_of(std::string payload, formats::MessageFormat format = {}) {
  StoredRecord record;
  record.payload = std::move(payload);
  std::string out;
  formats::append_message(out, topic_t(), PartitionId(0), record, nullptr, format);
  const std::size_t begin = out.find("\"payload\":") + 10, end = out.find(",\"timestamp\"");
  return out.substr(begin, end - begin);
}

TEST(Payload, OneJsonValue_IsSplicedByteForByte) {
  for (const char* json : {"{\"a\" : 1.50}", " [1]\n", "\"hi\"", "12", "null", "true", "-0.0e+1",
                           "\"\\u00e9<>&\\u2028\""}) {
    EXPECT_EQ(payload_of(json), json);
  }
}

TEST(Payload, OtherText_IsAString) {
  EXPECT_EQ(payload_of("hi"), "\"hi\"");
  EXPECT_EQ(payload_of("{\"a\":1} x"), "\"{\\\"a\\\":1} x\"");
  EXPECT_EQ(payload_of("a\n\t\x01\"\\"), "\"a\\n\\t\\u0001\\\"\\\\\"");
  EXPECT_EQ(payload_of("\xC3\xA9<\xE2\x80\xA8"), "\"\xC3\xA9<\xE2\x80\xA8\"");
  // What JSON numbers and escapes cannot say is text.
  EXPECT_EQ(payload_of("\"\\ud800\""), "\"\\\"\\\\ud800\\\"\"");
  EXPECT_EQ(payload_of("NaN"), "\"NaN\"");
}

TEST(Payload, Bytes_AreBase64) {
  EXPECT_EQ(payload_of("\xff\xfe"), R"("//4=","payload_encoding":"base64")");
  EXPECT_EQ(payload_of("{}", {true, false}), R"("e30=","payload_encoding":"base64")");
  EXPECT_EQ(payload_of(""), "null");
}

TEST(Timestamp, Milliseconds_AreFloored) {
  const auto stamp = [](std::int64_t ms) {
    StoredRecord record;
    record.commit_time = UnixMillis(ms);
    std::string out;
    formats::append_message(out, topic_t(), PartitionId(0), record, nullptr, {});
    return without_ids(out.substr(out.find("timestamp")));
  };
  EXPECT_EQ(stamp(1999), "timestamp\":1}");
  EXPECT_EQ(stamp(0), "timestamp\":0}");
  EXPECT_EQ(stamp(-1), "timestamp\":-1}");
}

TEST(Consume, NothingWhileSomePartitionsAreUnavailable_SaysHowMany) {
  Fixture f;
  f.topic("t");
  EXPECT_FALSE(f.get("/v1/topics/t/consume").headers.get("X-Narad-Unavailable-Partitions"));
  f.broker.unavailable_partitions = 2;
  const auto response = f.get("/v1/topics/t/consume");
  EXPECT_EQ(response.status, 204);
  EXPECT_EQ(response.headers.get("X-Narad-Unavailable-Partitions"), "2");
}

TEST(Consume, ResponsesThatAreNotRead_StayWithinTheBudgetAndTheRestIsGivenBack) {
  Options options;
  options.response_bytes_max = 4u << 20;
  Fixture f(options);
  f.topic("t");
  const auto consume = [&] {
    for (std::uint64_t i = 0; i < 10; ++i) {
      f.broker.queue.push_back(leased(0, i, i + 1, "k", std::string(500'000, 'x')));
    }
    f.broker.settled.clear();
    return f.get("/v1/topics/t/consume?max=10");
  };
  std::vector<http::Response> unread;
  std::size_t held = 0;
  for (;;) {
    http::Response response = consume();
    EXPECT_EQ(response.body.size() / 500'000 + f.broker.settled.size(), 10u);
    for (const auto& [handle, mode] : f.broker.settled) EXPECT_EQ(mode, SettleMode::release);
    if (response.status != 200) {
      EXPECT_EQ(response.status, 503);
      EXPECT_EQ(response.headers.get("Retry-After"), "1");
      break;
    }
    held += response.body.size();
    ASSERT_LE(held, options.response_bytes_max);
    unread.push_back(std::move(response));
  }
  EXPECT_EQ(f.get("/v1/topics").status, 200) << "small responses always go out";
  unread.clear();
  EXPECT_EQ(consume().status, 200);
}

TEST(Consume, BinaryKeyAndDeliveryCount_AreInTheMessage) {
  Fixture f;
  f.topic("t");
  f.broker.queue.push_back(leased(0, 1, 2, "\xff", "1"));
  f.broker.queue.back().delivery_count = 7;
  EXPECT_EQ(without_ids(f.get("/v1/topics/t/consume").body),
            R"({"topic":"t","partition":0,"offset":1,"key":"/w==","key_encoding":"base64",)"
            R"("payload":1,"timestamp":1783615560,"receipt_handle":"0:1:2","delivery_count":7})"
            "\n");
  f.broker.queue.push_back(leased(0, 1, 2, "", "1"));
  f.broker.queue.back().delivery_count = 0;  // from an owner of an earlier release
  EXPECT_TRUE(without_ids(f.get("/v1/topics/t/consume").body).ends_with("\"0:1:2\"}\n"));
}

TEST(Consume, Max_WrapsTheListUnlessLinesAreAccepted) {
  Fixture f;
  f.topic("t");
  const auto consume = [&](const char* query) {
    f.broker.queue = {leased(0, 1, 2, "", "1"), leased(0, 2, 3, "", "2")};
    return f.get(cat("/v1/topics/t/consume", query)).body;
  };
  const std::string single = consume("");
  EXPECT_EQ(f.broker.consumes[0].bytes_max, 0u);
  EXPECT_EQ(consume("?max=1"), cat("{\"messages\":[", single.substr(0, single.size() - 1), "]}\n"));
  EXPECT_EQ(f.broker.consumes.back().bytes_max, 4u << 20);
  f.headers["Accept"] = "application/x-ndjson";
  EXPECT_EQ(consume("?max=1"), single);
}

TEST(Consume, Max_SendsAtMost8MiBButAlwaysOneMessage) {
  Fixture f;
  f.topic("t");
  // In JSON, each of these bytes takes six.
  for (const std::size_t bytes : {std::size_t{1} << 20, std::size_t{2} << 20}) {
    f.broker.settled.clear();
    f.broker.queue = {leased(0, 1, 1, "", std::string(bytes, '\1')),
                      leased(0, 2, 2, "", std::string(1 << 19, '\1')), leased(0, 3, 3, "", "1")};
    const auto response = f.get("/v1/topics/t/consume?max=10");
    EXPECT_GT(response.body.size(), 6 * bytes);
    EXPECT_LT(response.body.size(), 6 * bytes + 300) << "only the first message";
    EXPECT_TRUE(response.body.ends_with("}]}\n"));
    ASSERT_EQ(f.broker.settled.size(), 2u);
    EXPECT_EQ(f.broker.settled[0].first.offset, Offset(2));
    EXPECT_EQ(f.broker.settled[0].second, SettleMode::release);
  }
}

TEST(Consume, WaitAboveTheCeiling_IsReported) {
  Fixture f;
  f.topic("t");
  EXPECT_FALSE(f.get("/v1/topics/t/consume?wait=10s").headers.get("X-Narad-Wait-Clamped"));
  EXPECT_EQ(f.get("/v1/topics/t/consume?wait=11s").headers.get("X-Narad-Wait-Clamped"), "10s");
  f.broker.queue.push_back(leased(0, 1, 2, "", "1"));
  EXPECT_EQ(f.get("/v1/topics/t/consume?wait=1h").headers.get("X-Narad-Wait-Clamped"), "10s");
}

TEST(Consume, EveryResponse_ForbidsCaching) {
  Fixture f;
  f.topic("t");
  f.broker.queue.push_back(leased(0, 1, 2, "", "1"));
  for (const char* rest : {"t/consume", "t/consume", "t/consume?partition=0&offset=0",
                           "t/consume?max=0", "nope/consume"}) {
    EXPECT_TRUE(f.get(cat("/v1/topics/", rest)).no_store) << rest;
  }
}

TEST(Consume, OwnerThatIsDown_SaysWhenToRetry) {
  Fixture f;
  f.topic("t");
  f.broker.refuse_consume.emplace(Errc::owner_down, "node n2 is down");
  const auto response = f.get("/v1/topics/t/consume?partition=0");
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(response.headers.get("Retry-After"), "1");
}

// Makes a second request while the broker works on the first.
Task<void> consume_meanwhile(Fixture* f, std::string target, http::Response* response) {
  http::Request request;
  request.method = http::Method::get;
  request.target = std::move(target);
  request.peer = std::make_shared<const Endpoint>(Endpoint{"127.0.0.1", 1});
  request.headers.add("X-Narad-Client", f->client);
  request.match = f->api->router().match(request.method, request.path());
  if (f->broker.consumes.size() == 1) *response = co_await f->api->handle(std::move(request));
}

TEST(Consume, BeyondTheInFlightLimit_Is429) {
  Options options;
  options.max_consumes_in_flight = 10;
  Fixture f(options);
  f.topic("t");
  const auto beside_eight = [&](const char* query) {
    http::Response second;
    f.broker.consumes.clear();
    f.broker.before_consume = [&] {
      return consume_meanwhile(&f, cat("/v1/topics/t/consume", query), &second);
    };
    EXPECT_EQ(f.get("/v1/topics/t/consume?max=8").status, 204);
    f.broker.before_consume = {};
    return second;
  };
  const http::Response refused = beside_eight("?max=3");
  EXPECT_EQ(refused.status, 429);
  EXPECT_EQ(refused.headers.get("Retry-After"), "1");
  EXPECT_EQ(beside_eight("?max=2").status, 204);
  EXPECT_EQ(f.get("/v1/topics/t/consume?max=1000").status, 204);
}

constexpr const char* kConsume = "/v1/topics/t/consume";
constexpr const char* kOneAck = R"({"ack":["0:1:2"]})";

std::string ack_list(std::size_t count) {
  std::string body = R"({"ack":["0:0:1")";
  for (std::size_t i = 1; i < count; ++i) body += cat(",\"0:", i, ":1\"");
  return body + "]}";
}

Task<void> count_settled(const FakeBroker* broker, std::size_t* count) {
  *count = broker->settled.size();
  co_return;
}

TEST(ConsumeWithAcks, Acks_ComeFirstAndTheResponseIsThatOfTheGet) {
  Fixture f;
  f.topic("t");
  f.broker.queue.assign(2, leased(0, 3, 4, "k", "1"));
  const std::string expected = f.get(kConsume).body;
  std::size_t settled_before = 0;
  f.broker.before_consume = [&] { return count_settled(&f.broker, &settled_before); };
  const auto response = f.post(cat(kConsume, "?wait=2s"), kOneAck);
  EXPECT_EQ(response.body, expected);
  EXPECT_TRUE(response.no_store);
  EXPECT_EQ(response.headers.get("X-Narad-Acked"), "1");
  EXPECT_FALSE(response.headers.get("X-Narad-Ack-Results"));
  ASSERT_EQ(settled_before, 1u);
  EXPECT_EQ(to_string(f.broker.settled[0].first), "0:1:2");
  EXPECT_EQ(f.broker.settled[0].second, SettleMode::ack);
  EXPECT_EQ(f.broker.consumes.back().wait, std::chrono::seconds(2));
}

TEST(ConsumeWithAcks, AnyListUpToTheLimit_IsCounted) {
  Fixture f;
  f.topic("t");
  const std::pair<std::string, const char*> cases[] = {
      {"", "0"},
      {"{}", "0"},
      {R"({"ack":[]})", "0"},
      {R"({ "ack": ["0:1:2", "\u0030:2:3"] })", "2"},
      {ack_list(1000), "1000"}};
  for (const auto& [body, acked] : cases) {
    const auto response = f.post(kConsume, body);
    EXPECT_EQ(response.status, 204) << body;
    EXPECT_EQ(response.headers.get("X-Narad-Acked"), acked) << body;
  }
  EXPECT_EQ(f.broker.settled.size(), 1002u);
}

TEST(ConsumeWithAcks, FailedAcks_AreReportedAndOnlyThoseToRetryEndTheWait) {
  Fixture f;
  f.topic("t");
  const std::pair<Error, char> cases[] = {
      {already_acked(), 'A'},
      {lease_lost(), 'L'},
      {Error(Errc::not_found, "x"), 'D'},
      {Error(Errc::data_loss, "x"), 'E'},
      {Error(Errc::owner_down, "x"), 'R'},
      {Error(Errc::not_owner, "x"), 'R'},
      {Error(Errc::unreachable, "x").with_reason(kNotSent), 'R'},
      {Error(Errc::unreachable, "x"), 'U'}};
  for (const auto& [error, letter] : cases) {
    f.broker.refuse_settle.insert_or_assign("0:1:2", error);
    const auto response = f.post(cat(kConsume, "?wait=2s"), R"({"ack":["x","0:0:1","","0:1:2"]})");
    EXPECT_EQ(response.status, 204);
    EXPECT_EQ(response.headers.get("X-Narad-Acked"), "1");
    EXPECT_EQ(response.headers.get("X-Narad-Ack-Results"), cat("M.M", letter));
    EXPECT_EQ(f.broker.consumes.back().wait == Nanos(0), letter == 'R' || letter == 'U') << letter;
    EXPECT_EQ(f.broker.consumes.back().local_only, letter == 'U') << letter;
    EXPECT_EQ(f.post(kConsume, kOneAck).headers.get("X-Narad-Ack-Results"), cat(letter));
  }
}

TEST(ConsumeWithAcks, RefusedRequest_AcksAndLeasesNothing) {
  Fixture f;
  f.topic("t");
  const auto refused = [&](const std::string& target, const std::string& body) {
    const auto response = f.post(target, body);
    EXPECT_FALSE(response.headers.get("X-Narad-Acked")) << target << body;
    return response.status;
  };
  for (const char* query :
       {"?max=0", "?partition=99", "?offset=1", "?partition=0&offset=1&max=2", "?extend=0", "?nack",
        "?ack=0:1:2", "?receipt_handle=0:1:2", "?mode=nack", "?delay=30s", "?receipt_handles=0:1:2",
        "?handles=0:1:2"}) {
    EXPECT_EQ(refused(cat(kConsume, query), kOneAck), 400) << query;
  }
  for (const char* body : {R"({"nack":["0:1:2"]})", R"({"ack":["0:1:2"],"mode":"nack"})",
                           R"({"ack":["0:1:2"]}x)", R"({"ack":["0:1:2)", R"({"ack":"0:1:2"})"}) {
    EXPECT_EQ(refused(kConsume, body), 400) << body;
  }
  EXPECT_NE(f.post(kConsume, R"({"handles":["0:1:2"]})").body.find(R"({\"ack\":[)"),
            std::string::npos);
  EXPECT_EQ(refused(kConsume, ack_list(1001)), 400);
  EXPECT_EQ(refused("/v1/topics/none/consume", kOneAck), 404);
  f.headers = {{"Content-Type", "text/plain"}};
  EXPECT_EQ(refused(kConsume, kOneAck), 415);
  f.headers = {{"Content-Encoding", "gzip"}};
  EXPECT_EQ(refused(kConsume, kOneAck), 400);
  f.headers = {{"Sec-Fetch-Site", "cross-site"}};
  EXPECT_EQ(refused(kConsume, kOneAck), 403);
  EXPECT_TRUE(f.broker.settled.empty());
  EXPECT_TRUE(f.broker.consumes.empty());
}

TEST(ConsumeWithAcks, Get_RefusesAcks) {
  Fixture f;
  f.topic("t");
  EXPECT_EQ(f.get(cat(kConsume, "?ack=0:1:2")).status, 400);
  EXPECT_EQ(f.call(http::Method::get, kConsume, kOneAck).status, 400);
  EXPECT_TRUE(f.broker.settled.empty());
}

TEST(ConsumeWithAcks, WithoutTheClientHeader_NeedsATypeThatAFormCannotSend) {
  Fixture f;
  f.client.clear();
  f.headers["Content-Type"] = "application/json";
  f.topic("t");
  EXPECT_EQ(f.post(cat(kConsume, "?max=2"), kOneAck).status, 204);
  f.headers.clear();
  EXPECT_EQ(f.post(cat(kConsume, "?max=2"), kOneAck).status, 415);
  EXPECT_EQ(f.broker.settled.size(), 1u);
}

Task<void> ack_meanwhile(Fixture* f, http::Response* response) {
  f->broker.before_consume = {};
  http::Request request;
  request.method = http::Method::post;
  request.target = kConsume;
  request.body = kOneAck;
  request.peer = std::make_shared<const Endpoint>(Endpoint{"127.0.0.1", 4243});
  request.headers.add("X-Narad-Client", f->client);
  request.match = f->api->router().match(request.method, request.path());
  *response = co_await f->api->handle(std::move(request));
}

TEST(ConsumeWithAcks, BeyondTheInFlightLimit_AcksNothing) {
  Options options;
  options.max_consumes_in_flight = 1;
  Fixture f(options);
  f.topic("t");
  http::Response second;
  f.broker.before_consume = [&] { return ack_meanwhile(&f, &second); };
  EXPECT_EQ(f.post(kConsume).status, 204);
  EXPECT_EQ(second.status, 429);
  EXPECT_TRUE(f.broker.settled.empty());
}

TEST(ConsumeWithAcks, ConsumeThatFails_StillReportsTheAcks) {
  Options options;
  options.response_bytes_max = 20'000;
  Fixture f(options);
  f.topic("t");
  const auto status_after_ack = [&](const char* query) {
    const auto response = f.post(cat(kConsume, query), kOneAck);
    EXPECT_EQ(response.headers.get("X-Narad-Acked"), "1") << query;
    return response.status;
  };
  f.broker.queue.push_back(leased(0, 5, 6, "", std::string(15'000, 'x')));
  f.broker.stored[Offset(5)] = f.broker.queue.back().record;
  EXPECT_EQ(status_after_ack(""), 503) << "over the response budget";
  EXPECT_EQ(status_after_ack("?partition=0&offset=5"), 503) << "over the response budget";
  f.broker.refuse_consume = Error(Errc::unreachable, "no response");
  EXPECT_EQ(status_after_ack(""), 502);
}

TEST(BinaryConsume, Body_HasTheDocumentedBytes) {
  Fixture f;
  f.topic("t");
  f.broker.queue = {leased(2, 7, 17, "k", std::string("\xff\0", 2)), leased(0, 8, 18, "", "x")};
  f.broker.queue.back().record.commit_time = UnixMillis(-1);
  f.broker.queue.back().delivery_count = 0;
  f.headers["Accept"] = "application/vnd.narad.batch";
  const auto response = f.get(cat(kConsume, "?max=5&encoding=base64"));
  EXPECT_EQ(response.content_type, "application/vnd.narad.batch");
  EXPECT_EQ(to_hex(as_bytes(response.body)),
            "4e52433102000000"
            "0200000007000000000000001100000000000000279dc5479f0100000100000001000000020000006bff00"
            "0000000008000000000000001200000000000000ffffffffffffffff00000000000000000100000078");
}

TEST(BinaryConsume, Type_IsChosenByQualityAndOnlyWithMax) {
  Fixture f;
  f.topic("t");
  f.broker.stored[Offset(0)] = leased(0, 0, 1, "", "1").record;
  const std::string binary = "application/vnd.narad.batch";
  const auto type = [&](const char* query, const std::string& accept) {
    f.broker.queue = {leased(0, 0, 1, "", "1")};
    f.headers["Accept"] = accept;
    return std::string(f.get(cat(kConsume, query)).content_type);
  };
  EXPECT_EQ(type("?max=1", "application/json, application/x-ndjson, " + binary), binary);
  EXPECT_EQ(type("?max=1", binary + ";q=0.5, application/json"), "application/json");
  EXPECT_EQ(type("?max=1", binary + ";q=0.5, application/x-ndjson"), "application/x-ndjson");
  EXPECT_EQ(type("?max=1", binary + ";q=0"), "application/json");
  EXPECT_EQ(type("?max=1", "*/*"), "application/json");
  EXPECT_EQ(type("", binary), "application/json");
  EXPECT_EQ(type("?partition=0&offset=0", binary), "application/json");
}

TEST(BinaryConsume, MessagesOverTheBudget_AreGivenBack) {
  Options options;
  options.response_bytes_max = 50'000;
  Fixture f(options);
  f.topic("t");
  f.headers["Accept"] = "application/vnd.narad.batch";
  for (std::uint64_t i = 0; i < 3; ++i) {
    f.broker.queue.push_back(leased(0, i, 1, "", std::string(10'000, 'x')));
  }
  const auto response = f.post(cat(kConsume, "?max=3"));
  EXPECT_EQ(response.body.size(), 8 + 2 * 10'040u);
  EXPECT_EQ(response.body.at(4), 2);
  ASSERT_EQ(f.broker.settled.size(), 1u);
  EXPECT_EQ(to_string(f.broker.settled[0].first), "0:2:1");
  EXPECT_EQ(f.broker.settled[0].second, SettleMode::release);
  f.broker.queue = {leased(0, 3, 1, "", std::string(20'000, 'x'))};
  EXPECT_EQ(f.post(cat(kConsume, "?max=3")).status, 503);
  EXPECT_EQ(f.broker.settled.size(), 2u);
}

}  // namespace
}  // namespace narad::api
