#include "internal/messages/interface/backlogs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"

namespace narad::api {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

struct FakeBacklogs final : messages::Backlogs {
  Task<messages::BacklogSummary> summarize(std::vector<metastore::TopicRowPtr> topics) override {
    messages::BacklogSummary summary;
    asked.clear();
    for (const metastore::TopicRowPtr& row : topics) {
      asked.push_back(row->topic.name);
      summary.topics.push_back(each);
    }
    summary.unavailable_nodes["n3"] = "the node is dead";
    co_return summary;
  }
  Task<Result<void>> admit(metastore::TopicRowPtr, Nanos) override { co_return ok(); }
  Options options() {
    Options how;
    how.backlogs = this;
    return how;
  }
  std::vector<std::string> asked;
  messages::TopicBacklog each{1, 500, 2, 4096, 12'900};
};

TEST(Backlog, Topics_ArePagedWithTheirTotalsAndTheSilentNodes) {
  FakeBacklogs backlogs;
  Fixture f(backlogs.options());
  for (const char* name : {"a", "b", "c"}) f.topic(name);
  EXPECT_THAT(f.get("/v1/backlog?limit=2").body, StartsWith(R"({"next_page_token":"b",)"));
  EXPECT_THAT(backlogs.asked, ElementsAre("a", "b"));
  const std::string id = to_hex16(f.broker.view()->topics.get("c")->topic.incarnation.value());
  EXPECT_EQ(
      f.get("/v1/backlog?limit=2&page_token=b").body,
      cat(R"({"next_page_token":"","topics":[{"name":"c","id":")", id,
          R"(","partitions":3,"partitions_unavailable":1,"backlog":500,"in_flight":2,)"
          R"("size_bytes":4096,"oldest_age_seconds":12,"ready":498,"delayed":0,)"
          R"("exhausted":0,"complete":false,"oldest_ready_age_seconds":0,)"
          R"("produced_per_second":0.000,"settled_per_second":0.000,"consumers":0,"finished_bytes":0,)"
          R"("failed_per_second":0.000,"dead_lettered_per_second":0.000}],)"
          R"("unavailable_nodes":[{"node":"n3","error":"the node is dead"}]})",
          "\n"));
  EXPECT_EQ(f.get("/v1/backlog?limit=0").status, 400);
}

TEST(Backlog, WithSecurity_ShowsOnlyTopicsThatTheCallerMayRead) {
  FakeBacklogs backlogs;
  Fixture f(backlogs.options(), security::Options{});
  const UnixMillis now(1);
  ASSERT_TRUE(f.broker.apply(metastore::CreateUser{"admin", kHashOfPw, {}, true, now}).done());
  ASSERT_TRUE(f.broker
                  .apply(metastore::CreateUser{
                      "worker", kHashOfPw, {{GrantAction::consume, {"orders"}}}, false, now})
                  .done());
  f.headers["Content-Type"] = "application/json";
  f.headers["Authorization"] = security::basic_header("admin", "pw");
  for (const char* name : {"audit", "orders"}) f.topic(name);
  f.headers["Authorization"] = security::basic_header("worker", "pw");
  EXPECT_THAT(f.get("/v1/backlog").body, HasSubstr(R"("topics":[{"name":"orders",)"));
  EXPECT_THAT(backlogs.asked, ElementsAre("orders"));
}

TEST(Backlog, OwnerWithoutACreateGrant_IsAFindingOfTheDoctor) {
  FakeBacklogs backlogs;
  Fixture f(backlogs.options());
  const metastore::CreateUser ann{
      "ann", kHashOfPw, {{GrantAction::create, {"a"}}}, false, UnixMillis(1)};
  ASSERT_TRUE(f.broker.apply(ann).done());
  for (const char* name : {"a", "b"}) {
    f.topic(name);
    ASSERT_EQ(f.patch(cat("/v1/topics/", name), R"({"owner":"ann"})").status, 200);
  }
  f.topic("without-owner");
  EXPECT_THAT(f.get("/v1/cluster/findings").body, HasSubstr(R"("affected":["b: ann"])"));
}

TEST(Backlog, RatesAndConsumers_AreShown) {
  FakeBacklogs backlogs;
  Fixture f(backlogs.options());
  f.topic("a");
  backlogs.each.produced_per_ks = 12'040;
  backlogs.each.consumers = 2;
  EXPECT_THAT(
      f.get("/v1/backlog").body,
      HasSubstr(R"("produced_per_second":12.040,"settled_per_second":0.000,"consumers":2,)"));
}

TEST(Backlog, TopicAtRisk_SaysWhy) {
  FakeBacklogs backlogs;
  Fixture f(backlogs.options());
  f.topic("a", R"(,"retention_ms":10000000)");
  const auto body_at = [&](std::uint64_t stored_for_ms) {
    backlogs.each.stored_for_ms = stored_for_ms;
    return f.get("/v1/backlog").body;
  };
  EXPECT_THAT(body_at(7'900'000), HasSubstr(R"("dead_lettered_per_second":0.000})"));
  EXPECT_THAT(body_at(8'100'000), HasSubstr(R"("dead_lettered_per_second":0.000,"expires_at":)"));
  // A message cannot be older than its topic, unless a clock was wrong.
  EXPECT_THAT(body_at(20'000'000), HasSubstr(R"("dead_lettered_per_second":0.000,"expires_at":)"));
  f.solo.machine.clock().step_wall(std::chrono::days(365));
  ASSERT_TRUE(f.broker.apply(metastore::StartExpiry{f.solo.env().clock.wall_millis()}).done());
  EXPECT_THAT(body_at(20'000'000), HasSubstr(R"("overdue":true,"expires_at":)"));
  backlogs.each.partitions_at_ack_limit = 2;
  EXPECT_THAT(body_at(0), HasSubstr(R"("partitions_at_ack_limit":2})"));
}

}  // namespace
}  // namespace narad::api
