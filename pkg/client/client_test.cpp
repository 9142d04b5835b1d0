// Tests the client against a server with scripted responses, on the simulated network.
#include "pkg/client/client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "pkg/base/text.h"
#include "pkg/http/server.h"
#include "pkg/reasons/reasons.h"
#include "pkg/sim/solo.h"

namespace narad {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// What the server saw, and what it answers next.
struct Script {
  std::vector<http::Request> seen;
  std::deque<http::Response> first;  // each is used once, before `answer`
  http::Response answer = http::empty_response(204);
  bool silent = false;  // never answers
};

Task<http::Response> handle(Env& env, std::shared_ptr<Script> script, http::Request request) {
  script->seen.push_back(std::move(request));
  if (script->silent) co_await sleep_for(env, std::chrono::hours(10));
  if (script->first.empty()) co_return script->answer;
  http::Response next = std::move(script->first.front());
  script->first.pop_front();
  co_return next;
}

http::Response json_answer(int status, std::string body) {
  return http::json_response(status, std::move(body) + "\n");
}

http::Response record_refusal(std::string_view text) {
  http::Response response = http::error_response(400, cat("record 1: ", text));
  response.headers.add(reasons::kHeader, "record=1");
  return response;
}

// Runs `use(client, script)` against a server on the same machine.
template <class Use>
Task<void> with_server(Env& env, Use use, std::string user, std::string base) {
  auto script = std::make_shared<Script>();
  http::Admit admit = [](http::Request&) {
    return http::Admission{16u << 20, true, false, nullptr, {}};
  };
  http::Handler handler = [&env, script](http::Request request) {
    return handle(env, script, std::move(request));
  };
  http::Server server(env, {}, std::move(admit), std::move(handler));
  EXPECT_TRUE(server.listen(Endpoint{"", 0}));
  std::string url = cat("http://127.0.0.1:", server.local()[0].port, base);
  {
    Client client(env, url, std::move(user), "secret");
    co_await use(client, *script);
  }
  co_await server.stop(seconds(1));
}
template <class Use>
void run(Use use, std::string user = "", std::string base = "") {
  sim::Solo solo;
  solo.run([&](Env& env) { return with_server(env, use, user, base); });
}

TEST(Client, Produce_SendsKeyPartitionAndBytes) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer = http::empty_response(202);
    std::string payload("a\0\xff", 3);
    client::ProduceOptions options;
    options.key = "k/1 é";
    options.partition = PartitionId(2);
    auto sent = co_await client.produce("orders", payload, options);
    EXPECT_TRUE(sent);
    EXPECT_EQ(script.seen.size(), 1u);
    EXPECT_EQ(script.seen[0].target, "/v1/topics/orders/produce?key=k%2F1%20%C3%A9&partition=2");
    EXPECT_EQ(script.seen[0].body, payload);
    EXPECT_EQ(script.seen[0].headers.get("content-type"), "application/octet-stream");
    EXPECT_FALSE(script.seen[0].headers.get("authorization"));
  });
}

Task<Result<client::Sent>> send_one(Client& client) {
  std::vector<client::BatchRecord> records{{"k", "v"}};
  co_return co_await client.send("t", std::move(records));
}

TEST(Client, SendToAFullTopic_FailsAtOnceButDoesNotHideAnEarlierDoubt) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer = json_answer(429, R"({"error":"topic t is full"})");
    script.answer.headers.add("X-Narad-Reason", "topic_full");
    script.answer.headers.add("Retry-After", "1");
    const Error error = (co_await send_one(client)).error();
    EXPECT_EQ(error.code(), Errc::busy);
    EXPECT_TRUE(error.has(reasons::kTopicFull));
    EXPECT_FALSE(client::may_have_taken_effect(error));
    EXPECT_EQ(client.retry_after(), seconds(1));
    EXPECT_EQ(script.seen.size(), 1u);

    script.first = {json_answer(503, R"({"error":"maybe","code":"unknown_outcome"})")};
    EXPECT_TRUE(client::may_have_taken_effect((co_await send_one(client)).error()));
  });
}

TEST(Client, SendWithAnUnknownOutcome_IsRepeatedWithTheSameDeduplicationId) {
  run([](Client& client, Script& script) -> Task<void> {
    const std::string unknown = R"({"error":"maybe","code":"unknown_outcome"})";
    script.first = {json_answer(503, unknown), json_answer(503, unknown)};
    script.answer = json_answer(
        202, R"({"accepted":1,"ids":["0190abcd-0000-7000-8000-000000000001"],"duplicates":[0]})");
    const auto sent = co_await send_one(client);
    EXPECT_THAT(sent.value().duplicates, ::testing::ElementsAre(0));
    EXPECT_EQ(script.seen.size(), 3u);
    EXPECT_THAT(script.seen.at(1).body, HasSubstr(R"("deduplication_id":")"));
    EXPECT_EQ(script.seen.at(1).body, script.seen.at(2).body);

    script.answer = json_answer(503, unknown);
    EXPECT_TRUE(client::may_have_taken_effect((co_await send_one(client)).error()));
    EXPECT_LT(script.seen.size(), 40u);
  });
}

TEST(Client, SendToATopicWithoutAWindow_ReturnsItsFirstFailure) {
  run([](Client& client, Script& script) -> Task<void> {
    script.first = {json_answer(502, R"({"error":"maybe"})")};
    script.answer = json_answer(400, R"({"error":"this topic has no deduplication window"})");
    EXPECT_EQ((co_await send_one(client)).error().text(), "http 502: maybe");
    EXPECT_EQ(script.seen.size(), 2u);
  });
}

TEST(Client, RouteThatTheServerLacks_IsNamed) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer = http::text_response(404, "404 page not found");
    auto r = co_await client.call(http::Method::post, "/v1/cluster/members/n1/decommission?x=1");
    EXPECT_FALSE(r);
    EXPECT_EQ(r.error().text(),
              "http 404: 404 page not found; this server does not offer POST "
              "/v1/cluster/members/n1/decommission");
    script.answer = http::text_response(405, "Method Not Allowed");
    r = co_await client.call(http::Method::put, "/v1/topics/t");
    EXPECT_EQ(r.error().text(),
              "http 405: Method Not Allowed; this server does not offer PUT /v1/topics/t");
    script.answer = http::error_response(404, "topic not found");
    r = co_await client.call(http::Method::get, "/v1/topics/t");
    EXPECT_EQ(r.error().text(), "http 404: topic not found");
  });
}

TEST(Client, AcceptedLoss_IsInTheQuery) {
  run([](Client& client, Script& script) -> Task<void> {
    (void)co_await client.delete_topic("t", client::OnLoss::accept);
    (void)co_await client.detach_child("t", "c", client::OnLoss::accept);
    (void)co_await client.change_topic("t", {}, client::OnLoss::accept);
    EXPECT_EQ(script.seen.at(0).target, "/v1/topics/t?accept_loss=true");
    EXPECT_EQ(script.seen.at(1).target, "/v1/topics/t/children/c?accept_loss=true");
    EXPECT_EQ(script.seen.at(2).target, "/v1/topics/t?accept_loss=true");
  });
}

TEST(Client, UserAndPrefix_GoIntoEveryCall) {
  run(
      [](Client& client, Script& script) -> Task<void> {
        auto deleted = co_await client.delete_topic("a b");
        EXPECT_TRUE(deleted);
        EXPECT_EQ(script.seen[0].target, "/base/v1/topics/a%20b");
        EXPECT_EQ(script.seen[0].headers.get("authorization"), "Basic YWRtaW46c2VjcmV0");
      },
      "admin", "/base/");
}

TEST(Client, ErrorAnswer_CarriesStatusTextAndCode) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer = json_answer(404, R"({"error":"topic not found"})");
    auto missing = co_await client.topic("t");
    EXPECT_FALSE(missing);
    if (missing) co_return;
    EXPECT_EQ(missing.error().text(), "http 404: topic not found");
    EXPECT_EQ(missing.error().code(), Errc::not_found);
    script.answer = http::text_response(503, "owner down");
    auto later = co_await client.ack("t", "0:1:2");
    EXPECT_FALSE(later);
    if (later) co_return;
    EXPECT_EQ(later.error().text(), "http 503: owner down");
    EXPECT_EQ(later.error().code(), Errc::unavailable);
  });
}

TEST(Client, NoBroker_IsSafeToRepeatAndSilenceIsNot) {
  sim::Solo solo;
  solo.run([](Env& env) -> Task<void> {
    Client client(env, "http://127.0.0.1:9", "", "");
    auto refused = co_await client.produce("t", "x");
    EXPECT_FALSE(refused);
    if (refused) co_return;
    EXPECT_EQ(refused.error().code(), Errc::unavailable);
    EXPECT_THAT(refused.error().text(), StartsWith("transport: "));
  });
  run([](Client& client, Script& script) -> Task<void> {
    script.silent = true;
    auto lost = co_await client.produce("t", "x");
    EXPECT_FALSE(lost);
    if (lost) co_return;
    EXPECT_EQ(lost.error().code(), Errc::unknown_outcome);
    EXPECT_THAT(lost.error().text(), StartsWith("transport: "));
  });
}

TEST(Client, MalformedServer_IsWhatEveryCallAnswers) {
  sim::Solo solo;
  solo.run([](Env& env) -> Task<void> {
    Client client(env, "https://x", "", "");
    auto members = co_await client.members();
    EXPECT_FALSE(members);
    if (members) co_return;
    EXPECT_EQ(members.error().code(), Errc::invalid_argument);
    EXPECT_THAT(members.error().text(), HasSubstr("TLS"));
  });
}

TEST(Client, Consume_AsksForBase64AndWaitsLongerThanTheServer) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer = json_answer(
        200,
        R"({"topic":"t","partition":1,"offset":3,"payload":"/w==","payload_encoding":"base64",)"
        R"("timestamp":1,"receipt_handle":"1:3:4"})");
    client::ConsumeOptions options;
    options.wait = seconds(10);
    auto one = co_await client.consume("t", options);
    EXPECT_EQ(script.seen[0].target, "/v1/topics/t/consume?encoding=base64&wait=10000000000ns");
    EXPECT_TRUE(one);
    if (!one) co_return;
    EXPECT_EQ(one.value().size(), 1u);
    EXPECT_EQ(one.value()[0].payload, "\xff");

    script.answer = json_answer(
        200, cat(R"({"messages":[)", script.answer.body, ',', script.answer.body, "]}"));
    options.max = 5;
    auto two = co_await client.consume("t", options);
    EXPECT_THAT(script.seen[1].target, HasSubstr("&max=5&"));
    EXPECT_TRUE(two);
    if (!two) co_return;
    EXPECT_EQ(two.value().size(), 2u);

    script.answer = http::empty_response(204);
    auto none = co_await client.consume("t", options);
    EXPECT_TRUE(none && none.value().empty());
  });
}

TEST(Client, ReplayPastTheEnd_IsNothing) {
  run([](Client& client, Script& script) -> Task<void> {
    auto none = co_await client.replay("t", PartitionId(1), Offset(9));
    EXPECT_EQ(script.seen[0].target, "/v1/topics/t/consume?encoding=base64&partition=1&offset=9");
    EXPECT_TRUE(none && !none.value());
  });
}

TEST(Client, Batches_AreSentAndSettledTogether) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer = json_answer(202, R"({"accepted":2})");
    std::vector<client::BatchRecord> records = {{"k", "1"}, {"", "2"}};
    auto accepted = co_await client.produce_batch("t", records, PartitionId(1));
    EXPECT_TRUE(accepted && accepted.value() == 2);
    EXPECT_EQ(script.seen[0].target, "/v1/topics/t/produce:batch?partition=1");
    EXPECT_EQ(script.seen[0].headers.get("content-type"), "application/vnd.narad.batch");
    EXPECT_EQ(script.seen[0].body, client::encode_batch(records));

    script.answer = json_answer(200, R"({"results":[{"handle":"0:1:2","status":204}]})");
    std::vector<std::string> handles = {"0:1:2"};
    auto settled = co_await client.settle("t", client::AckMode::nack, handles);
    EXPECT_EQ(script.seen[1].body, R"({"mode":"nack","handles":["0:1:2"]})");
    EXPECT_TRUE(settled && settled.value().size() == 1 && settled.value()[0].status == 204);

    auto empty = co_await client.produce_batch("t", {});
    EXPECT_FALSE(empty);
  });
}

TEST(Client, Settling_NamesItsModeInTheQuery) {
  run([](Client& client, Script& script) -> Task<void> {
    auto acked = co_await client.ack("t", "1:2:3");
    EXPECT_TRUE(acked);
    auto extended = co_await client.extend("t", "1:2:3");
    EXPECT_TRUE(extended);
    auto nacked = co_await client.nack("t", "1:2:3");
    EXPECT_TRUE(nacked);
    EXPECT_EQ(script.seen[0].target, "/v1/topics/t/ack?receipt_handle=1%3A2%3A3");
    EXPECT_EQ(script.seen[1].target, "/v1/topics/t/ack?receipt_handle=1%3A2%3A3&extend=true");
    EXPECT_EQ(script.seen[2].target, "/v1/topics/t/ack?receipt_handle=1%3A2%3A3&extend=0");
  });
}

TEST(Client, PagesOfTopics_AreFollowedButNotInCircles) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer =
        json_answer(200, R"({"next_page_token":"b","topics":[{"name":"a"},{"name":"b"}]})");
    auto circle = co_await client.all_topics();
    EXPECT_FALSE(circle);
    EXPECT_EQ(script.seen.size(), 2u);
    EXPECT_THAT(script.seen[1].target, HasSubstr("page_token=b"));
    script.answer = json_answer(200, R"({"next_page_token":"","topics":[{"name":"a"}]})");
    auto all = co_await client.all_topics();
    EXPECT_TRUE(all && all.value().size() == 1);
  });
}

TEST(Client, AnswerThatIsNotTheCallsOwnSuccess_IsAnError) {
  run([](Client& client, Script& script) -> Task<void> {
    for (const int status : {200, 204, 301, 302, 307}) {
      script.answer = http::empty_response(status);
      script.answer.headers.add("Location", "https://login.example/");
      auto sent = co_await client.produce("orders", "m", {});
      EXPECT_FALSE(sent) << status;
      if (!sent && status >= 300) EXPECT_THAT(sent.error().text(), HasSubstr("login.example"));
    }
    script.answer = http::text_response(200, "<html>Please sign in</html>");
    EXPECT_FALSE(co_await client.delete_topic("orders"));
    EXPECT_FALSE(co_await client.call(client::kOk, http::Method::post, "/v1/cluster/rebalance"));
    script.answer = http::empty_response(302);
    EXPECT_FALSE(co_await client.call(http::Method::get, "/v1/topics"));
  });
}

TEST(Client, EmptyTopicName_IsRefusedWithoutARequest) {
  run([](Client& client, Script& script) -> Task<void> {
    EXPECT_FALSE(co_await client.produce("", "m", {}));
    EXPECT_FALSE(co_await client.delete_topic(""));
    EXPECT_TRUE(script.seen.empty());
  });
}

TEST(Client, Requests_AreNamedAndThoseThatWriteHaveAContentType) {
  run([](Client& client, Script& script) -> Task<void> {
    (void)co_await client.nack("t", "h", seconds(2));
    (void)co_await client.forget_member("n1");
    (void)co_await client.consume("t");
    (void)co_await client.consume("t", {.max = 2});
    (void)co_await client.topic("t");
    (void)co_await client.schema_history("t");
    std::vector<std::string> seen;
    for (const http::Request& r : script.seen) {
      seen.push_back(cat(r.target, r.headers.get("content-type") ? " typed" : "",
                         r.headers.get("x-narad-client") ? " named" : ""));
    }
    EXPECT_THAT(seen,
                ::testing::ElementsAre(
                    "/v1/topics/t/ack?receipt_handle=h&extend=0&delay=2000000000ns typed named",
                    "/v1/cluster/members/n1/forget typed named",
                    "/v1/topics/t/consume?encoding=base64 named",
                    "/v1/topics/t/consume?encoding=base64&max=2 named", "/v1/topics/t named",
                    "/v1/topics/t/schema named"));
  });
}

TEST(Client, Refusals_NameTheReasonOrTheRecord) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer = json_answer(410, R"({"error":"gone","code":"already_acked"})");
    const auto acked = co_await client.ack("t", "h");
    EXPECT_EQ(client::gone_code(acked.error()), client::kAlreadyAcked);
    EXPECT_EQ(client::refused_record(acked.error()), std::nullopt);

    script.answer = record_refusal("too long");
    const std::vector<client::BatchRecord> records = {{"", "x"}};
    const auto sent = co_await client.produce_batch("t", records);
    EXPECT_EQ(client::refused_record(sent.error()), 1u);
  });
}

// Two messages, byte for byte as a node sends them.
std::string golden_batch() {
  return to_text(
      *parse_base64("TlJDMQIAAAACAAAABwAAAAAAAAARAAAAAAAAACedxUefAQAAAQAAAAEAAAACAAAAa/"
                    "8AAAAAAAgAAAAAAAAAEgAAAAAAAAD//////////wAAAAAAAAAAAQAAAHg="));
}

std::string describe(const Result<std::vector<client::Received>>& messages) {
  if (!messages) return messages.error().text();
  std::string out;
  for (const client::Received& m : messages.value()) {
    out += cat(m.topic, ' ', m.partition, ' ', m.offset, ' ', m.receipt_handle, ' ', m.timestamp_s,
               ' ', m.delivery_count, " [", m.key, "] ", to_hex(as_bytes(m.payload)), ';');
  }
  return out;
}

std::string describe(const std::vector<client::AckResult>& acks) {
  std::string out;
  for (const client::AckResult& a : acks) out += cat(a.handle, '=', a.status, a.code, ' ');
  return out;
}

TEST(Client, BatchInBinaryOrJson_GivesTheSameMessages) {
  run([](Client& client, Script& script) -> Task<void> {
    const char* expected = "t 2 7 2:7:17 1783615560 1 [k] ff00;t 0 8 0:8:18 -1 0 [] 78;";
    script.answer = http::json_response(200, golden_batch());
    script.answer.content_type = "application/vnd.narad.batch";
    EXPECT_EQ(describe(co_await client.consume("t", {.max = 2})), expected);
    EXPECT_THAT(std::string(script.seen[0].headers.get("Accept").value_or("")),
                StartsWith("application/vnd.narad.batch"));
    EXPECT_FALSE(co_await client.call(client::kOk, http::Method::get, "/v1/topics"));
    script.answer = json_answer(
        200,
        R"({"messages":[)"
        R"({"topic":"t","partition":2,"offset":7,"key":"k","payload":"/wA=","timestamp":1783615560,)"
        R"("payload_encoding":"base64","receipt_handle":"2:7:17","delivery_count":1},)"
        R"({"topic":"t","partition":0,"offset":8,"payload":"eA==","payload_encoding":"base64",)"
        R"("timestamp":-1,"receipt_handle":"0:8:18"}]})");
    EXPECT_EQ(describe(co_await client.consume("t", {.max = 2})), expected);
  });
}

TEST(BinaryBatch, WrongLengthOrMagic_IsDataLoss) {
  const std::string good = golden_batch();
  std::vector<std::string> bad = {good + 'x', "NRB1" + good.substr(4), "NRC1\xff\xff\xff\xff"};
  for (std::size_t size = 0; size < good.size(); ++size) bad.push_back(good.substr(0, size));
  for (const std::string& body : bad) {
    const auto messages = client::decode_received_batch(body, "t");
    ASSERT_FALSE(messages) << body.size();
    EXPECT_EQ(messages.error().code(), Errc::data_loss);
  }
}

constexpr std::string_view kSomeId = "01020304-0506-0708-090a-0b0c0d0e0f10";

// One dead letter with a text header and a binary one, byte for byte as a node sends it.
std::string golden_batch_with_ids() {
  return to_text(*parse_base64(
      "TlJDMgEAAAACAAAABwAAAAAAAAARAAAAAAAAACedxUefAQAAAQAAAAEAAAACAAAADwAAAG4AAABXEsZHnwEAAAEC"
      "AwQFBgcICQoLDA0ODxBr/wAAAQACAGFoaQEBAAEAYv97InRvcGljIjoiam9icyIsInBhcnRpdGlvbiI6MSwib2Zm"
      "c2V0Ijo5LCJyZWFzb24iOiJyZWplY3RlZCIsImRldGFpbCI6IndoeSIsImRlbGl2ZXJpZXMiOjMsInByb2R1Y2Vk"
      "X2F0X21zIjo1fQ=="));
}

TEST(Client, BatchWithIdsInBinaryOrJson_GivesTheSameAttributes) {
  run([](Client& client, Script& script) -> Task<void> {
    script.first = {http::json_response(200, golden_batch_with_ids())};
    script.first[0].content_type = "application/vnd.narad.batch";
    script.answer = json_answer(
        200,
        cat(R"({"messages":[{"topic":"t","partition":2,"offset":7,"key":"k","payload":"/wA=",)",
            R"("payload_encoding":"base64","timestamp":1783615560,"receipt_handle":"2:7:17",)",
            R"("delivery_count":1,"lease_expires_at_ms":1783615590999,"id":")", kSomeId,
            R"(","headers":{"a":"hi","b":{"base64":"/w=="}},"dead_letter":{"topic":"jobs",)",
            R"("partition":1,"offset":9,"reason":"rejected","detail":"why","deliveries":3,)",
            R"("produced_at_ms":5}}]})"));
    const std::vector<client::Header> headers = {{"a", "hi"}, {"b", "\xff", true}};
    const client::DeadLetter origin{"jobs", PartitionId(1), Offset(9), "rejected", "why", 3, 5};
    for (int form = 0; form < 2; ++form) {
      const auto got = co_await client.consume("t", {.max = 2});
      EXPECT_EQ(describe(got), "t 2 7 2:7:17 1783615560 1 [k] ff00;");
      if (!got) co_return;
      const client::Received& m = got.value().at(0);
      EXPECT_EQ(m.id.text(), kSomeId);
      EXPECT_TRUE(m.headers == headers);
      EXPECT_TRUE(m.dead_letter == origin);
      EXPECT_EQ(m.lease_expires_at_ms, 1783615590999);
    }
    EXPECT_THAT(std::string(*script.seen[0].headers.get("Accept")), HasSubstr("; version=2"));
  });
}

TEST(BinaryBatch, TruncatedWithIds_IsDataLoss) {
  const std::string good = golden_batch_with_ids();
  for (std::size_t size = 0; size < good.size(); ++size) {
    const auto messages = client::decode_received_batch(good.substr(0, size), "t");
    ASSERT_FALSE(messages) << size;
    EXPECT_EQ(messages.error().code(), Errc::data_loss);
  }
}

TEST(Client, ProduceWithAttributes_IsABatchOfOneAndReturnsTheId) {
  run([](Client& client, Script& script) -> Task<void> {
    client::MessageId id;
    client::ProduceOptions options{.accepted_id = &id};
    script.answer = http::empty_response(202);
    script.answer.headers.add("X-Narad-Message-Id", kSomeId);
    EXPECT_TRUE(co_await client.produce("t", "x", options));
    EXPECT_EQ(std::exchange(id, {}).text(), kSomeId);

    options.headers = {{"A", "b"}};
    options.delay = std::chrono::microseconds(1500);
    script.answer = json_answer(202, cat(R"({"accepted":1,"ids":[")", kSomeId, "\"]}"));
    EXPECT_TRUE(co_await client.produce("t", "x", options));
    EXPECT_EQ(id.text(), kSomeId);
    EXPECT_EQ(script.seen.at(1).target, "/v1/topics/t/produce:batch");
    EXPECT_EQ(to_hex(as_bytes(script.seen[1].body)),
              "4e52423201000000"
              "0000000001000000070000000000000002000000"
              "7800010001004162");

    script.answer = record_refusal("too long");
    EXPECT_EQ((co_await client.produce("t", "x", options)).error().text(), "http 400: too long");
  });
}

TEST(Client, AttributesThatNoFormatCanHold_AreRefusedWithoutARequest) {
  run([](Client& client, Script& script) -> Task<void> {
    const std::vector<client::BatchRecord> bad = {{"k", "v", {{"a", std::string(2 << 20, 'x')}}},
                                                  {"k", "v", {{"a", "\xff"}}},
                                                  {"k", "v", {}, std::chrono::days(366)},
                                                  {"k", "v", {}, seconds(-1)}};
    for (const client::BatchRecord& record : bad) {
      const std::vector<client::BatchRecord> records = {{"k", "v"}, record};
      const auto sent = co_await client.produce_batch("t", records);
      EXPECT_THAT(sent.error().text(), StartsWith("record 2: "));
    }
    EXPECT_TRUE(script.seen.empty());
  });
}

TEST(Client, ScheduleThatTheBinaryFormatCannotHold_IsSentAsText) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer = json_answer(202, R"({"accepted":1})");
    const client::ProduceOptions in_49_days{.delay = std::chrono::days(49)};
    const client::ProduceOptions in_a_year{.key = "k", .delay = client::kDelayMax};
    const client::ProduceOptions at_a_time{.deliver_at = UnixMillis(1500)};
    const client::ProduceOptions both{.delay = seconds(1), .deliver_at = UnixMillis(1)};
    EXPECT_TRUE(co_await client.produce("t", "x", in_49_days));
    EXPECT_TRUE(co_await client.produce("t", "x", in_a_year));
    EXPECT_TRUE(co_await client.produce("t", "x", at_a_time));
    EXPECT_FALSE(co_await client.produce("t", "x", both));
    EXPECT_EQ(script.seen.size(), 3u);
    EXPECT_THAT(script.seen.at(0).body, StartsWith("NRB2"));
    EXPECT_EQ(script.seen.at(1).body,
              R"({"key_base64":"aw==","value_base64":"eA==","delay_ms":31536000000})"
              "\n");
    EXPECT_EQ(script.seen.at(2).body,
              R"({"value_base64":"eA==","deliver_at":"1970-01-01T00:00:01.500Z"})"
              "\n");
    script.answer = record_refusal("line 1: too late");
    const auto refused = co_await client.produce("t", "x", at_a_time);
    EXPECT_EQ(refused.error().text(), "http 400: too late");
  });
}

TEST(Client, OneMessage_IsNamedByItsIdAndLocation) {
  run([](Client& client, Script& script) -> Task<void> {
    const std::string text = "0190abcd-0000-7000-8000-00000000ff01";
    const client::MessageId id = client::MessageId::parse(text).value();
    const client::MessageLocation at{PartitionId(2), Offset(7)};
    script.first.push_back(json_answer(200, R"({"payload":1,"state":"ready"})"));
    const auto found = co_await client.message("t", id, at);
    EXPECT_EQ(found.value().state, "ready");
    EXPECT_TRUE(co_await client.delete_message("t", id));
    EXPECT_TRUE(co_await client.reschedule("t", id, Nanos(1), at));
    EXPECT_TRUE(co_await client.reschedule("t", id, UnixMillis(0)));
    EXPECT_TRUE(co_await client.reschedule("t", id, Nanos(0), {}, true));
    EXPECT_TRUE(co_await client.reschedule("t", id, UnixMillis(0), {}, true));
    EXPECT_FALSE(co_await client.reschedule("t", id, Nanos(-1)));
    std::vector<std::string> seen;
    for (const http::Request& r : script.seen) {
      seen.push_back(cat(http::to_string(r.method), ' ', r.target, r.body));
    }
    const std::string path = "/v1/topics/t/messages/" + text;
    EXPECT_THAT(
        seen, ::testing::ElementsAre(
                  cat("GET ", path, "?partition=2&offset=7&encoding=base64"), cat("DELETE ", path),
                  cat("POST ", path, R"(/reschedule?partition=2&offset=7{"delay_ms":1})"),
                  cat("POST ", path, R"(/reschedule{"deliver_at":"1970-01-01T00:00:00.000Z"})"),
                  cat("POST ", path, R"(/reschedule{"delay_ms":0,"force":true})"),
                  cat("POST ", path,
                      R"(/reschedule{"deliver_at":"1970-01-01T00:00:00.000Z","force":true})")));
  });
}

TEST(Client, DeleteMessage_IsNotFoundOnlyIfTheServerHasSearched) {
  run([](Client& client, Script& script) -> Task<void> {
    const client::MessageId id{{1}};
    script.answer = http::error_response(404, "message not found");
    auto deleted = co_await client.delete_message("t", id);
    EXPECT_EQ(deleted.error().code(), Errc::not_found);
    EXPECT_FALSE(client::may_have_taken_effect(deleted.error()));
    script.answer = http::text_response(404, "404 page not found");
    deleted = co_await client.delete_message("t", id);
    EXPECT_EQ(deleted.error().code(), Errc::conflict);
    EXPECT_FALSE(client::may_have_taken_effect(deleted.error()));
    script.answer = http::error_response(503, "there may be another");
    deleted = co_await client.delete_message("t", id);
    EXPECT_TRUE(client::may_have_taken_effect(deleted.error()));
  });
}

TEST(Client, EveryKindOfConsume_HasTheSameName) {
  run([](Client& client, Script& script) -> Task<void> {
    const std::vector<std::string> handles{"h"};
    (void)co_await client.consume("t");
    (void)co_await client.consume("t", {.max = 2});
    (void)co_await client.ack_and_consume("t", handles);
    EXPECT_EQ(script.seen.size(), 3u);
    for (const http::Request& r : script.seen)
      EXPECT_EQ(r.headers.get("x-narad-client"), "narad-cpp");
  });
}

Task<void> consume_with_a_bad_name(Env& env) {
  Client client(env, "http://127.0.0.1:1", "", "", {.name = "a\r\nb: c"});
  const auto got = co_await client.consume("t");
  EXPECT_EQ(got.error().code(), Errc::invalid_argument);
}

TEST(Client, NameWithAControlCharacter_FailsEveryCall) {
  sim::Solo solo;
  solo.run([](Env& env) { return consume_with_a_bad_name(env); });
}

TEST(Client, LeaseOptions_AreSentAsABatchOfOne) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer = json_answer(200, R"({"results":[{"handle":"h","status":204}]})");
    script.answer.headers.add("X-Narad-Lease-Expires-At-Ms", "77");
    std::int64_t end = 0;
    const client::SettleOptions longer{Nanos(9), true, "", &end};
    EXPECT_TRUE(co_await client.extend("t", "h", longer));
    EXPECT_EQ(end, 77);
    EXPECT_TRUE(co_await client.reject("t", "h", "why"));
    script.answer = json_answer(200, R"({"results":[{"status":410,"code":"lease_lost"}]})");
    EXPECT_EQ(client::gone_code((co_await client.release("t", "h")).error()), client::kLeaseLost);
    std::vector<std::string> seen;
    for (const http::Request& r : script.seen) seen.push_back(cat(r.target.substr(13), r.body));
    EXPECT_THAT(seen,
                ::testing::ElementsAre(
                    R"(ack:batch{"mode":"extend","handles":["h"],"visibility":"9ns","late":true})",
                    R"(ack:batch{"mode":"reject","handles":["h"],"reason":"why"})",
                    R"(ack:batch{"mode":"release","handles":["h"]})"));
  });
}

TEST(Client, EmptyConsume_NamesTheLimitThatWasReached) {
  run([](Client& client, Script& script) -> Task<void> {
    script.answer.headers.add("X-Narad-Limit-Reached", "waiting_messages");
    std::string limits;
    EXPECT_TRUE(co_await client.consume("t", {.visibility = Nanos(9), .limits_reached = &limits}));
    EXPECT_EQ(script.seen.at(0).target, "/v1/topics/t/consume?encoding=base64&visibility=9ns");
    EXPECT_EQ(limits, "waiting_messages");
  });
}

TEST(Client, RetryAfter_IsRemembered) {
  run([](Client& client, Script& script) -> Task<void> {
    EXPECT_EQ(client.retry_after(), Nanos(0));
    script.answer = http::error_response(429, "slow down");
    script.answer.headers.add("Retry-After", "7");
    EXPECT_FALSE(co_await client.redrive("t", 3));
    EXPECT_EQ(script.seen.at(0).target, "/v1/topics/t/redrives/3");
    EXPECT_GT(client.retry_after(), seconds(6));
  });
}

TEST(AckHeaders, Outcomes_AreUsedOnlyIfTheyAreConsistent) {
  const auto decode = [](std::size_t count, const char* acked, const char* outcomes) {
    std::vector<client::AckResult> acks(count);
    client::decode_ack_headers(acked, outcomes, acks);
    return describe(acks);
  };
  EXPECT_EQ(decode(2, "2", ""), "=204 =204 ");
  EXPECT_EQ(decode(9, "1", ".ALMDRUEZ"),
            "=204 =410already_acked =410lease_lost =400 =404 =503 =502 =500 =0 ");
  EXPECT_EQ(decode(2, "", ""), "=0 =0 ");
  EXPECT_EQ(decode(2, "1", ""), "=0 =0 ");
  EXPECT_EQ(decode(2, "1", "."), "=0 =0 ");
  EXPECT_EQ(decode(2, "0", ".L"), "=0 =0 ");
}

TEST(Client, AckAndConsume_IsOneRequestAndReportsAcksEvenIfTheConsumeFails) {
  run([](Client& client, Script& script) -> Task<void> {
    const std::vector<std::string> handles = {"a", "b", "c"};
    script.answer = http::error_response(503, "later");
    script.answer.headers.add("X-Narad-Acked", "1");
    script.answer.headers.add("X-Narad-Ack-Results", ".LU");
    auto got = co_await client.ack_and_consume("t", handles);
    EXPECT_EQ(script.seen.size(), 1u);
    EXPECT_EQ(script.seen[0].method, http::Method::post);
    EXPECT_EQ(script.seen[0].body, R"({"ack":["a","b","c"]})");
    EXPECT_EQ(describe(got.messages), "http 503: later");
    EXPECT_EQ(describe(got.acks), "a=204 b=410lease_lost c=502 ");
    EXPECT_THAT(got.acks_to_retry(), ::testing::ElementsAre("c"));
    EXPECT_THAT(got.failed_acks(), ::testing::ElementsAre("b", "c"));

    script.answer = http::error_response(429, "busy");
    got = co_await client.ack_and_consume("t", handles);
    EXPECT_EQ(got.acks_to_retry(), handles);
    const std::vector<std::string> too_many(1001, "a");
    got = co_await client.ack_and_consume("t", too_many);
    EXPECT_THAT(describe(got.messages), HasSubstr("at most 1000"));
    EXPECT_EQ(script.seen.size(), 2u);
  });
}

TEST(Client, ErrorPageOfAProxy_IsTemporaryAndLeavesAWriteInDoubt) {
  run([](Client& client, Script& script) -> Task<void> {
    for (const int status : {502, 503, 504}) {
      script.answer = http::text_response(status, "<html>\r\n<title>No\nluck</title><p>x</p>");
      script.seen.clear();
      const auto sent = co_await client.produce("t", "m");
      EXPECT_FALSE(sent);
      if (sent) co_return;
      EXPECT_EQ(script.seen.size(), 1u) << "a produce is not safe to repeat";
      EXPECT_EQ(sent.error().code(), status == 503 ? Errc::unavailable : Errc::unknown_outcome);
      EXPECT_THAT(std::string(sent.error().text()), StartsWith(cat("http ", status, ": No luck")));
      EXPECT_TRUE(client::may_have_taken_effect(sent.error()));
      const std::vector<std::string> handles = {"a"};
      const auto got = co_await client.ack_and_consume("t", handles);
      EXPECT_EQ(got.acks_to_retry(), handles);
    }
  });
}

}  // namespace
}  // namespace narad
