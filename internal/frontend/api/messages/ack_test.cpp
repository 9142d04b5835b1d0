#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"

namespace narad::api {
namespace {

TEST(Ack, Modes_FollowExtend) {
  Fixture f;
  f.topic("orders");
  const std::string base = "/v1/topics/orders/ack?receipt_handle=2%3A0%3A17";
  for (const char* more : {"", "&extend=false", "&extend=true", "&extend=1", "&extend=0",
                           "&extend=0&extend=0", "&trace_id=7"}) {
    const auto response = f.post(base + more);
    EXPECT_EQ(response.status, 204) << more;
    EXPECT_EQ(response.body, "");
  }
  std::vector<SettleMode> modes;
  for (const auto& [handle, mode] : f.broker.settled) {
    EXPECT_EQ(handle, (ReceiptHandle{PartitionId(2), Offset(0), 17}));
    modes.push_back(mode);
  }
  EXPECT_EQ(modes, (std::vector<SettleMode>{SettleMode::ack, SettleMode::ack, SettleMode::extend,
                                            SettleMode::extend, SettleMode::nack, SettleMode::nack,
                                            SettleMode::ack}));
}

TEST(Ack, NackInTheWrongPlace_IsRefusedInsteadOfAcking) {
  Fixture f;
  f.topic("orders");
  const std::string base = "/v1/topics/orders/ack?receipt_handle=0:0:1";
  for (const char* body : {R"({"extend":0,"delay":"1s"})", R"({"extend":true})",
                           R"({"mode":"nack"})", R"({"nack":true})"}) {
    EXPECT_EQ(f.post(base, body).status, 400) << body;
  }
  EXPECT_EQ(f.post(base + "&nack=true").status, 400);
  EXPECT_TRUE(f.broker.settled.empty());
  EXPECT_EQ(f.post(base, "{}").status, 204);
}

TEST(Ack, Checks_RunInOrder) {
  Fixture f;
  const auto answer = [&](const char* query) {
    const auto r = f.post(cat("/v1/topics/nope/ack", query));
    return cat(r.status, " ", f.error(r));
  };
  EXPECT_EQ(answer("?extend=junk"), "400 receipt_handle required as a query parameter");
  EXPECT_EQ(answer("?receipt_handle=&extend=junk"),
            "400 receipt_handle required as a query parameter");
  EXPECT_TRUE(answer("?receipt_handle=bad&extend=junk").starts_with("400 extend must be"));
  EXPECT_EQ(answer("?receipt_handle=bad"), "400 invalid receipt handle");
  EXPECT_EQ(f.post("/v1/topics/nope/ack?receipt_handle=%zz").status, 400);
  EXPECT_EQ(answer("?receipt_handle=0:0:1"), "404 topic not found");
  EXPECT_TRUE(f.broker.settled.empty());
}

TEST(Ack, Refusals_KeepTheirStatus) {
  Fixture f;
  f.topic("orders");
  f.broker.refuse_settle.emplace("0:0:1", Error(Errc::gone, "no live lease"));
  f.broker.refuse_settle.emplace("0:0:2", Error(Errc::unavailable, "the disk is failing"));
  f.broker.refuse_settle.emplace("0:0:3", Error(Errc::internal, "a bug"));
  EXPECT_EQ(f.post("/v1/topics/orders/ack?receipt_handle=0:0:1").status, 410);
  EXPECT_EQ(f.post("/v1/topics/orders/ack?receipt_handle=0:0:2").status, 503);
  EXPECT_EQ(f.error(f.post("/v1/topics/orders/ack?receipt_handle=0:0:3")), "ack failed");
  EXPECT_EQ(f.error(f.post("/v1/topics/orders/ack?receipt_handle=0:0:3&extend=1")),
            "extend ack failed");
  EXPECT_EQ(f.error(f.post("/v1/topics/orders/ack?receipt_handle=0:0:3&extend=0")), "nack failed");
}

TEST(AckBatch, EachHandle_HasItsOwnResult) {
  Fixture f;
  f.topic("orders");
  f.broker.refuse_settle.emplace("0:1:1", Error(Errc::gone, "no live lease"));
  f.broker.refuse_settle.emplace("0:2:1", Error(Errc::unavailable, "full"));
  const auto response = f.post("/v1/topics/orders/ack:batch",
                               R"({"mode":"nack","handles":["0:1:1","x\"","0:2:1","0:3:1"]})");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, R"({"results":[{"handle":"0:1:1","status":410,"code":"lease_lost"},)"
                           R"({"handle":"x\"","status":400},)"
                           R"({"handle":"0:2:1","status":503},{"handle":"0:3:1","status":204}]})"
                           "\n");
  ASSERT_EQ(f.broker.settled.size(), 3u);
  for (const auto& [handle, mode] : f.broker.settled) EXPECT_EQ(mode, SettleMode::nack);
  // Nothing but malformed handles is an answer too.
  EXPECT_EQ(f.post("/v1/topics/orders/ack:batch", R"({"mode":"ack","handles":[""]})").body,
            "{\"results\":[{\"handle\":\"\",\"status\":400}]}\n");
}

TEST(AckBatch, BadBodies_SettleNothing) {
  Fixture f;
  f.topic("orders");
  std::string many = R"({"mode":"ack","handles":["0:0:1")";
  for (int i = 0; i < 1000; ++i) many += ",\"0:0:1\"";
  many += "]}";
  for (const std::string& body : std::initializer_list<std::string>{
           "", "{}", "null", R"({"mode":"ack"})", R"({"mode":"ack","handles":[]})",
           R"({"handles":["0:0:1"]})", R"({"mode":"eat","handles":["0:0:1"]})",
           R"({"mode":"ack","handles":[1]})", R"({"mode":"ack","handles":["0:0:1"],"x":1})",
           many}) {
    EXPECT_EQ(f.post("/v1/topics/orders/ack:batch", body).status, 400) << body.substr(0, 60);
  }
  EXPECT_TRUE(f.broker.settled.empty());
  const std::string good = R"({"mode":"ack","handles":["0:0:1"]})";
  EXPECT_EQ(f.post("/v1/topics/nope/ack:batch", good).status, 404);
  f.headers["Content-Type"] = "text/plain";
  EXPECT_EQ(f.post("/v1/topics/orders/ack:batch", good).status, 415);
  f.headers["Content-Type"] = "application/json; charset=utf-8";
  EXPECT_EQ(f.post("/v1/topics/orders/ack:batch", good).status, 200);
}

TEST(Ack, Gone_SaysWhyInEveryForm) {
  Fixture f;
  f.topic("orders");
  f.broker.refuse_settle.emplace("0:0:1", already_acked());
  f.broker.refuse_settle.emplace("0:1:1", lease_lost());
  const std::string gone = R"("error":"receipt handle is not a live lease","code":)";
  EXPECT_EQ(f.post("/v1/topics/orders/ack?receipt_handle=0:0:1").body,
            "{" + gone + "\"already_acked\"}\n");
  EXPECT_EQ(f.post("/v1/topics/orders/ack:batch", R"({"mode":"ack","handles":["0:0:1"]})").body,
            R"({"results":[{"handle":"0:0:1","status":410,"code":"already_acked"}]})"
            "\n");
  EXPECT_EQ(f.post("/v1/topics/orders/ack", R"({"receipt_handles":["0:2:1","0:1:1","x"]})").body,
            R"({"results":[{"status":204},{"status":410,)" + gone +
                R"("lease_lost"},{"status":400,"error":"invalid receipt handle"}]})"
                "\n");
}

TEST(Ack, HandleList_HasLimits) {
  Fixture f;
  f.topic("orders");
  const auto status = [&](int handles, std::size_t spaces) {
    std::string body = R"({"receipt_handles":[)" + std::string(spaces, ' ');
    for (int i = 0; i < handles; ++i) body += i == 0 ? "\"0:0:1\"" : ",\"0:0:1\"";
    return f.post("/v1/topics/orders/ack?extend=1", body + "]}").status;
  };
  EXPECT_EQ(status(0, 0), 400);
  EXPECT_EQ(status(101, 0), 400);
  EXPECT_EQ(status(1, 65'536), 413);
  EXPECT_TRUE(f.broker.settled.empty());
  EXPECT_EQ(status(100, 0), 200);
  ASSERT_EQ(f.broker.settled.size(), 100u);
  EXPECT_EQ(f.broker.settled.back().second, SettleMode::extend);
}

TEST(Ack, Delay_NeedsANack) {
  Fixture f;
  f.topic("orders");
  const std::string one = "/v1/topics/orders/ack?receipt_handle=0:0:1";
  const std::string batch = "/v1/topics/orders/ack:batch";
  const std::string delayed = R"({"mode":"nack","handles":["0:0:1"],"delay":"12h"})";
  for (const char* bad : {"&delay=1s", "&extend=1&delay=1s", "&extend=0&delay=-1s",
                          "&extend=0&delay=12h1ms", "&extend=0&delay=soon"}) {
    EXPECT_EQ(f.post(one + bad).status, 400) << bad;
  }
  EXPECT_EQ(f.post(batch, R"({"mode":"ack","handles":["0:0:1"],"delay":"1s"})").status, 400);
  EXPECT_EQ(f.post(batch + "?delay=1s", R"({"mode":"nack","handles":["0:0:1"]})").status, 400);
  EXPECT_TRUE(f.broker.settled.empty());
  EXPECT_EQ(f.post(one + "&extend=0&delay=30s").status, 204);
  EXPECT_EQ(f.broker.last_delay, std::chrono::seconds(30));
  EXPECT_EQ(f.post(batch, delayed).status, 200);
  EXPECT_EQ(f.broker.last_delay, std::chrono::hours(12));
  const std::string list = R"({"receipt_handles":["0:0:1"]})";
  EXPECT_EQ(f.post("/v1/topics/orders/ack?extend=0&delay=0s", list).status, 200);
  EXPECT_EQ(f.broker.last_delay, std::chrono::seconds(0));
}

TEST(Ack, NotSentToTheOwner_Is503) {
  Fixture f;
  f.topic("orders");
  f.broker.refuse_settle.emplace("0:0:1",
                                 Error(Errc::unreachable, "refused").with_reason(kNotSent));
  f.broker.refuse_settle.emplace("0:0:2", Error(Errc::unreachable, "timed out"));
  const auto response = f.post("/v1/topics/orders/ack?receipt_handle=0:0:1");
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(response.headers.get("Retry-After"), "1");
  EXPECT_EQ(f.post("/v1/topics/orders/ack?receipt_handle=0:0:2").status, 502);
}

}  // namespace
}  // namespace narad::api
