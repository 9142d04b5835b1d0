#include "internal/frontend/api/request_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/routes.h"

namespace narad::api {
namespace {

// Sends requests that are written as "METHOD TARGET BODY".
struct CheckedFixture : Fixture {
  CheckedFixture() {
    topic("t");
    broker.calls.clear();
  }
  http::Response send(std::string_view line) {
    const std::size_t method_end = line.find(' ');
    const std::size_t target_end = std::min(line.find(' ', method_end + 1), line.size());
    return call(http::parse_method(line.substr(0, method_end)),
                std::string(line.substr(method_end + 1, target_end - method_end - 1)),
                std::string(line.substr(std::min(target_end + 1, line.size()))));
  }
  void expect_refused(std::string_view line, std::string_view reason = "") {
    const metastore::ViewPtr before = broker.view();
    const http::Response response = send(line);
    EXPECT_EQ(response.status, 400) << line.substr(0, 200);
    EXPECT_THAT(response.body, ::testing::HasSubstr(reason)) << line.substr(0, 200);
    EXPECT_TRUE(broker.view() == before && broker.calls.empty() && broker.settled.empty() &&
                broker.produced.empty() && broker.consumes.empty())
        << line.substr(0, 200);
  }
};

constexpr std::string_view kAckOfOne = "POST /v1/topics/t/ack?receipt_handle=0:0:1";

std::string example_request(std::string_view pattern) {
  std::string line(pattern);
  for (std::size_t at = 0; (at = line.find('{')) != line.npos;) {
    line.replace(at, line.find('}') - at + 1, "t");
  }
  return line;
}

TEST(RequestCheck, NackOrDelayThatWouldBeIgnored_SettlesNothing) {
  CheckedFixture f;
  for (const char* more :
       {" extend=0",
        " nack",
        " {extend:0}",
        R"( {"Mode":"nack"})",
        R"( {"action":"nack"})",
        R"( {"options":{"requeue":true}})",
        R"( {"receipt_handles":["0:1:1"]})",
        R"( {"topic":"t","payload":1,"receipt_handle":"0:0:1"})",
        R"( ["nack"])",
        " --b\r\nContent-Disposition: form-data; name=\"extend\"\r\n\r\n0\r\n--b--",
        "&mode=nack&extend=false",
        "&action=NACK",
        "&Extend=0",
        "&extnd=0",
        "&amp;extend=0",
        "&extend",
        "&extend=%zz",
        "&extend=false&extend=0",
        "&receipt_handle=0:1:1",
        "&ack=false",
        "&dry_run=1",
        "&topic=u",
        R"(&extend=0 {"delay":"30s"})",
        "&extend=0 delay=30s",
        "&extend=0&delay_ms=500",
        "&extend=0&retry_after=5",
        "&extend=0&requeue=false",
        "&extend=0&mode=ack",
        "&mode=release&reason=failed",
        "&extend=1&reason=failed",
        "&extend=1&visibility_timeout_ms=9000"}) {
    f.expect_refused(cat(kAckOfOne, more));
  }
  f.expect_refused(cat(kAckOfOne, R"( {"extend":0,"pad":")", std::string(70'000, 'x'), "\"}"));
  for (const char* query : {"nack=1", "handles=0:1:1"}) {
    f.expect_refused(cat("POST /v1/topics/t/ack?", query, R"( {"receipt_handles":["0:0:1"]})"));
  }
  for (const char* query :
       {"extend=0", "extend=true", "mode=nack", "nack", "receipt_handle=0:1:1"}) {
    f.expect_refused(
        cat("POST /v1/topics/t/ack:batch?", query, R"( {"mode":"ack","handles":["0:0:1"]})"));
  }
  f.headers["Content-Encoding"] = "gzip";
  f.expect_refused(cat(kAckOfOne, " compressed"), "must not have a body");
}

TEST(RequestCheck, PartsOfAnAckThatAskForNothingElse_AreAccepted) {
  CheckedFixture f;
  for (const char* more :
       {"&mode=ack", "&%6Dode=ack", "&&trace_id=7&", " {}", " { }\n", " null",
        "&receipt_handle=0%3A0%3A1", "&extend=0&mode=nack", "&extend=0&reason=failed"}) {
    EXPECT_EQ(f.send(cat(kAckOfOne, more)).status, 204) << more;
  }
}

TEST(RequestCheck, ProduceOrConsumeThatWouldDoSomethingElse_IsRefused) {
  CheckedFixture f;
  for (const char* line :
       {"POST /v1/topics/t/produce?Key=a x", "POST /v1/topics/t/produce?partiton=1 x",
        "POST /v1/topics/t/produce?dry_run=true x",
        "POST /v1/topics/t/produce?encoding=base64 eA==",
        R"(POST /v1/topics/t/produce:batch?Key=a {"value":1})",
        "GET /v1/topics/t/consume?partition=0&ofset=1", "GET /v1/topics/t/consume?peek=1",
        "GET /v1/topics/t/consume?wiat=5s", "GET /v1/topics/t/consume?partition=0&from=0",
        "GET /v1/topics/t/consume?partition=0&partition=1",
        "GET /v1/topics/t/consume?partition=%zz", "GET /v1/topics/t/consume?local_only=yes",
        "GET /v1/topics/t/consume partition=1"}) {
    f.expect_refused(line);
  }
}

TEST(RequestCheck, ChangeWhoseScopeOrConditionWouldBeIgnored_ChangesNothing) {
  CheckedFixture f;
  for (const char* line : {"DELETE /v1/topics/t?partition=1",
                           "DELETE /v1/topics/t?if_empty=true",
                           "DELETE /v1/topics/t?force=false",
                           "DELETE /v1/topics/t?dry_rnu=1",
                           R"(DELETE /v1/topics/t {"only_if_unread":true})",
                           R"(POST /v1/topics?partitions=9 {"name":"u"})",
                           R"(PATCH /v1/topics/t?retention=7 {"partitions":9})",
                           R"(POST /v1/cluster/moves/pause {"node":"n2"})",
                           R"(PATCH /v1/topics/t?key=noisy {"paused":true})",
                           "POST /v1/cluster/moves/pause n2",
                           "POST /v1/cluster/moves/pause?node_id=n2",
                           "POST /v1/cluster/moves/resume?topic=t",
                           "POST /v1/cluster/rebalance?preview=1",
                           "POST /v1/cluster/pins/remove?topic=t {}",
                           "POST /v1/cluster/members/n2/decommission?cancel=1",
                           "POST /v1/cluster/members/n2/decommission?wal_lost",
                           "POST /v1/cluster/members/n2/decommission wal_lost=1",
                           "POST /v1/cluster/moves/t/0/abort?to=n2",
                           "POST /v1/cluster/moves/t/0/abort?target=",
                           "POST /v1/cluster/partitions/t/0/reset?accept_loss=1&to=",
                           "GET /v1/cluster/members/n2/safe-to-stop?hold_ms=60000",
                           "GET /v1/topics limit=1"}) {
    f.expect_refused(line);
  }
  f.headers = {{"If-Match", "\"7\""}};
  f.expect_refused("DELETE /v1/topics/t", "If-Match");
  f.headers = {{"X-HTTP-Method-Override", "DELETE"}};
  f.expect_refused("POST /v1/cluster/members/n2/decommission", "Override");
}

TEST(RequestCheck, EveryParameterOfEveryRoute_IsRefusedWhenAmbiguousOrMisplaced) {
  CheckedFixture f;
  std::size_t parameters = 0;
  for (const RouteSpec& route : route_table({})) {
    const RouteInputs& inputs = inputs_of(route.pattern);
    const std::string line = example_request(route.pattern);
    for (const RouteInputs::Parameter& p : inputs.query) {
      ++parameters;
      f.expect_refused(cat(line, '?', p.name, "=1&", p.name, "=0"), "more than once");
      f.expect_refused(cat(line, '?', p.name, "=%z"), "bad percent escape");
      if (inputs.reads_body) continue;
      f.expect_refused(cat(line, ' ', p.name, "=1"), "must not have a body");
      f.expect_refused(cat(line, " {\"", p.name, "\":1}"), "must not have a body");
    }
    for (const std::string& field : inputs.body_fields) {
      f.expect_refused(cat(line, '?', field, "=7 {}"), "belongs in the JSON body");
    }
  }
  EXPECT_GT(parameters, 50u);
}

TEST(RequestCheck, UnknownParameter_IsRefusedByEveryRoute) {
  CheckedFixture f;
  for (const RouteSpec& route : route_table({})) {
    const std::string line = example_request(route.pattern);
    f.expect_refused(cat(line, "?trace_id=1&tenant=2"), R"(unknown query parameter \"tenant\")");
    EXPECT_EQ(f.send(cat(line, "?_")).headers.get("X-Narad-Reason"), "nothing_changed") << line;
  }
}

TEST(RequestCheck, TraceId_IsAcceptedByEveryRoute) {
  for (const RouteSpec& route : route_table({})) {
    http::Request request;
    request.target = "/?trace_id=1&trace_id=2";
    EXPECT_TRUE(check_request(inputs_of(route.pattern), request)) << route.pattern;
  }
}

TEST(RequestCheck, LongNameOrLongQuery_GetsAShortError) {
  CheckedFixture f;
  EXPECT_EQ(f.error(f.get("/v1/topics?" + std::string(5000, 'n'))),
            cat(R"(unknown query parameter \")", std::string(64, 'n'),
                R"(...\": the query of this route takes limit, page_token; nothing was changed)"));
  std::string many;
  for (int i = 0; i < 257; ++i) many += "limit=1&";
  EXPECT_EQ(f.error(f.get("/v1/topics?" + many)), "a query may have at most 256 parameters");
}

TEST(RequestCheck, JsonFieldWithTwoValues_IsRefused) {
  CheckedFixture f;
  for (
      const char* line :
      {R"(POST /v1/topics/t/ack:batch {"mode":"nack","handles":["0:0:1"],"Mode":"ack"})",
       R"(POST /v1/topics/t/produce/batch {"messages":[{"payload":1}],"messages":[{"payload":2}]})",
       R"(POST /v1/topics/t/produce/batch {"messages":[{"payload":1,"payload":2}]})",
       R"(POST /v1/cluster/pins/remove {"topic":"t","topic":""})"}) {
    f.expect_refused(line, "more than once");
  }
  f.headers["Content-Type"] = "application/x-ndjson";
  f.expect_refused(R"(POST /v1/topics/t/produce:batch {"value":1,"value":2})", "more than once");
}

TEST(ErrorSize, LargeInput_IsNotRepeated) {
  CheckedFixture f;
  const std::string large(60'000, 'a');
  const auto expect_small = [&f](const std::string& line) {
    const auto response = f.send(line);
    EXPECT_THAT(response.body, ::testing::HasSubstr("aaa")) << line.substr(0, 60);
    EXPECT_LT(response.body.size(), 2200u) << line.substr(0, 60);
  };
  expect_small(cat("POST /v1/topics {\"", large, "\":1}"));
  expect_small(cat(R"(POST /v1/users {"username":"u","password":"p","grants":[{"action":")", large,
                   "\"}]}"));
  expect_small(cat(R"(POST /v1/topics/t/ack:batch {"mode":"ack","handles":[")", large, "\"]}"));
  expect_small(cat("GET /v1/topics/t/consume?wait=", large));
  expect_small(cat("GET /v1/cluster/disks?node=", large));
  expect_small(cat("DELETE /v1/topics/t/children/", large));
  f.headers["Content-Type"] = "application/x-ndjson";
  expect_small(cat("POST /v1/topics/t/produce:batch {\"", large, "\":1}"));
}

TEST(RequestCheck, DiscardThatLacksOrLosesACondition_IsRefused) {
  CheckedFixture f;
  for (const char* query : {"", "state=ready", "key=", "key=k&reason=", "key=k&state=",
                            "key=k&partition=", "key=k&reasn=x", "key=a&key=b", "cause=0"})
    EXPECT_EQ(f.send(cat("POST /v1/topics/t/discard?", query)).status, 400) << query;
}

TEST(RequestCheck, RedriveToAnEmptyName_IsRefused) {
  CheckedFixture f;
  EXPECT_THAT(f.send(R"(POST /v1/topics/t/redrives {"to":""})").body,
              ::testing::HasSubstr("to is empty"));
}

TEST(RequestCheck, DryRunOrFilterInAHeaderField_IsRefused) {
  for (const char* field : {"X-Narad-Dry-Run", "X-Dry-Run", "Dry-Run", "X-Narad-Limit"}) {
    CheckedFixture f;
    f.headers[field] = "1";
    f.expect_refused("DELETE /v1/topics/t", field);
  }
}

TEST(RequestCheck, DelayInAHeaderField_IsRefused) {
  for (const char* field : {"x-narad-delay", "X-Delay"}) {
    CheckedFixture f;
    f.headers[field] = "5s";
    f.expect_refused("POST /v1/topics/t/produce {}", field);
    f.expect_refused(cat(kAckOfOne, "&mode=nack"), field);
  }
}

}  // namespace
}  // namespace narad::api
