// Tests of the retry settings in the topic routes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/security/rights.h"

namespace narad::api {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// A cluster with the topic "dead".
struct Retries : SecuredFixture {
  Retries() {
    as("admin");
    topic("dead");
  }
  static std::string text(const http::Response& r) { return cat(r.status, " ", r.body); }
  std::string create(std::string_view fields) {
    return text(post("/v1/topics", cat(R"({"name":"jobs",)", fields, "}")));
  }
  std::string change(std::string_view fields, std::string_view name = "jobs") {
    return text(patch(cat("/v1/topics/", name), cat("{", fields, "}")));
  }
};

constexpr std::string_view kLimit = R"("max_deliveries":3,"dead_letter_topic":"dead")";

auto answers(int status, std::string_view part) {
  return AllOf(StartsWith(cat(status, " ")), HasSubstr(std::string(part)));
}

TEST(RetrySettings, CreateChangeAndTurnOff_ShowInTheTopic) {
  Retries f;
  const std::string all = cat(R"("redelivery_backoff_ms":500,)", kLimit);
  EXPECT_THAT(f.create(all), answers(201, all));
  EXPECT_THAT(f.change(R"("max_deliveries":9)"), answers(200, R"(:9,"dead_letter_topic":"dead")"));
  EXPECT_THAT(f.change(R"("max_deliveries":0,"redelivery_backoff_ms":0)"),
              AllOf(StartsWith("200 "), Not(HasSubstr("deliver")), Not(HasSubstr("dead"))));
}

TEST(RetrySettings, DeletedTarget_ShowsUntilANewOneIsSet) {
  Retries f;
  ASSERT_THAT(f.create(kLimit), StartsWith("201 "));
  ASSERT_EQ(f.remove("/v1/topics/dead").status, 204);
  f.topic("dead");
  EXPECT_THAT(f.get("/v1/topics/jobs").body, HasSubstr(R"("dead_letter_topic_deleted":true)"));
  EXPECT_THAT(f.change(R"("dead_letter_topic":"dead")"),
              AllOf(StartsWith("200 "), Not(HasSubstr("deleted"))));
}

TEST(RetrySettings, BadValues_AreRefusedWithTheirLimits) {
  Retries f;
  EXPECT_THAT(f.create(R"("max_deliveries":4294967299)"), answers(400, "and 1000"));
  EXPECT_THAT(f.create(R"("max_deliveries":-1)"), answers(400, "and 1000"));
  EXPECT_THAT(f.create(R"("redelivery_backoff_ms":43200001)"), answers(400, "12 hours"));
  EXPECT_THAT(f.create(R"("dead_letter_topic":"a/b")"), answers(400, "dead_letter_topic: "));
  EXPECT_THAT(f.create(R"("max_deliveries":3)"), answers(400, "needs a dead_letter_topic"));
  ASSERT_THAT(f.create(kLimit), StartsWith("201 "));
  EXPECT_THAT(f.change(R"("max_deliveries":1,"dead_letter_topic":"jobs")", "dead"),
              answers(409, "cycle"));
}

TEST(RetrySettings, RefusedTopic_SaysWhetherCreatingItsTargetWouldHelp) {
  Retries f;
  const auto reason_for = [&f](std::string_view fields) {
    const http::Response response = f.post(
        "/v1/topics",
        cat(R"({"name":"jobs","max_deliveries":3,"dead_letter_topic":"absent")", fields, "}"));
    return cat(response.status, " ", response.headers.get("X-Narad-Reason").value_or(""));
  };
  EXPECT_EQ(reason_for(""), "400 no_dead_letter_topic");
  for (const char* fields : {R"(,"partitions":9999)", R"(,"schema":{"type":7})", R"(,"colour":1)"})
    EXPECT_EQ(reason_for(fields), "400 invalid_settings") << fields;
}

TEST(RetrySettings, NamingATarget_NeedsAProduceGrantOnIt) {
  Retries f;
  f.add("ann", {{GrantAction::create, {"*"}}, {GrantAction::produce, {"dead"}}});
  f.add("bob", {{GrantAction::create, {"*"}}});
  f.topic("other");
  f.as("bob");
  EXPECT_THAT(f.create(kLimit), answers(403, "no produce grant on dead"));
  f.as("ann");
  EXPECT_THAT(f.create(kLimit), StartsWith("201 "));
  EXPECT_THAT(f.change(R"("dead_letter_topic":"other")"),
              answers(403, "no produce grant on other"));
}

TEST(RetrySettings, Link_RecordsItsMakerAndMustNotRevealTheSource) {
  Retries f;
  f.add("ann", {{GrantAction::create, {"*"}}, {GrantAction::produce, {"dead"}}});
  f.add("eve", {{GrantAction::create, {"*"}},
                {GrantAction::produce, {"dead"}},
                {GrantAction::consume, {"dead"}}});
  f.as("eve");
  EXPECT_THAT(f.create(kLimit), answers(403, "could read its messages through dead"));
  f.as("ann");
  ASSERT_THAT(f.create(kLimit), StartsWith("201 "));
  const auto standing = [&f] {
    return security::link_standing(*f.broker.view(), f.broker.view()->topics.find("jobs")->topic);
  };
  EXPECT_EQ(standing(), security::LinkStanding::good);
  f.as("admin");
  ASSERT_EQ(f.put("/v1/users/ann/grants", R"({"grants":[]})").status, 200);
  EXPECT_EQ(standing(), security::LinkStanding::revoked);
  f.broker.edit("jobs").dead_letter_user.clear();  // as an earlier release stored it
  f.broker.store_edit();
  EXPECT_EQ(standing(), security::LinkStanding::doubtful);
  ASSERT_THAT(f.change(R"("dead_letter_topic":"dead")"), StartsWith("200 "));
  EXPECT_EQ(standing(), security::LinkStanding::good);
}

TEST(RetrySettings, Link_MustNotRevealTheSourceFurtherOnOrLater) {
  Retries f;
  f.topic("last");
  ASSERT_THAT(f.change(R"("max_deliveries":1,"dead_letter_topic":"last")", "dead"),
              StartsWith("200 "));
  f.add("eve", {{GrantAction::create, {"*"}},
                {GrantAction::produce, {"dead"}},
                {GrantAction::consume, {"last"}}});
  f.as("eve");
  EXPECT_THAT(f.create(kLimit), answers(403, "could read its messages through last"));

  f.as("admin");
  ASSERT_THAT(f.create(kLimit), StartsWith("201 "));
  // As if the user had made these links before it lost its grant on the source.
  f.broker.edit("jobs").dead_letter_user = "eve";
  f.broker.store_edit();
  const metastore::ViewPtr view = f.broker.view();
  EXPECT_EQ(security::link_standing(*view, view->topics.find("jobs")->topic),
            security::LinkStanding::revoked);
  Topic child = view->topics.find("last")->topic;
  child.parent = "jobs";
  EXPECT_FALSE(security::reveals_parent(*view, child));
  child.owner = "eve";
  EXPECT_TRUE(security::reveals_parent(*view, child));
}

}  // namespace
}  // namespace narad::api
