// The backoff and the keep_acked_ms of new topics, and the refusal of unclear acks.
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/topics/settings.h"

namespace narad::api {
namespace {

struct DefaultsFixture : Fixture {
  using Fixture::Fixture;
  Topic created(const std::string& name, std::string more = {}) {
    topic(name, std::move(more));
    return broker.view()->topics.get(name)->topic;
  }
};

TEST(JobDefaults, NewTopic_BacksOffAndFreesUnlessTheRequestSaysOtherwise) {
  DefaultsFixture f;
  const Topic usual = f.created("usual");
  EXPECT_EQ(usual.backoff(), (Backoff{1'000, 200, 300'000}));
  EXPECT_EQ(usual.keep_acked, 3'600'000);
  const Topic off = f.created("off", R"(,"redelivery_backoff_ms":0,"keep_acked_ms":null)");
  EXPECT_EQ(off.backoff(), Backoff());
  EXPECT_EQ(off.keep_acked, 0);
  EXPECT_EQ(f.created("even", R"(,"redelivery_backoff_ms":5000)").backoff(), (Backoff{5'000}));
  EXPECT_EQ(f.created("brief", R"(,"redelivery_backoff_max_ms":500)").backoff(),
            (Backoff{500, 200, 500}));
  EXPECT_EQ(f.created("forever", R"(,"retention_ms":-1)").keep_acked, 0);
}

TEST(JobDefaults, TopicThatBecomesAnArchive_KeepsItsAckedMessages) {
  DefaultsFixture f;
  const auto after_edit = [&f](const std::string& name, std::string more, std::string change) {
    (void)f.created(name, std::move(more));
    EXPECT_EQ(f.patch("/v1/topics/" + name, std::move(change)).status, 200) << name;
    return f.broker.view()->topics.get(name)->topic.keep_acked;
  };
  EXPECT_EQ(after_edit("forever", "", R"({"retention_ms":-1})"), 0);
  EXPECT_EQ(after_edit("named", "", R"({"retention_ms":-1,"keep_acked_ms":3600000})"), 3'600'000);
  EXPECT_EQ(after_edit("own", R"(,"keep_acked_ms":5000)", R"({"retention_ms":-1})"), 5'000);
  const Topic usual = f.created("usual");
  metastore::TopicPatch tiering;
  tiering.local_retention_ms = 1'000;
  keep_archive(usual, tiering);
  EXPECT_EQ(tiering.keep_acked, 0);
  EXPECT_EQ(f.created("copy", R"(,"parent":"usual","replica":true,"retention_ms":-1)").keep_acked,
            0);
}

TEST(JobDefaults, ForeverByDefault_FreesFinishedWorkAndOnlyARequestMakesAnArchive) {
  DefaultsFixture f;
  const Topic usual = f.created("usual");
  EXPECT_EQ(usual.retention_ms, 0);
  EXPECT_EQ(usual.keep_acked, 3'600'000);
  EXPECT_EQ(f.created("zero", R"(,"retention_ms":0)").keep_acked, 0);
  EXPECT_EQ(f.created("minus", R"(,"retention_ms":-1)").keep_acked, 0);
  EXPECT_EQ(f.created("copy", R"(,"parent":"usual","replica":true)").keep_acked, 3'600'000);
  EXPECT_EQ(f.created("kept", R"(,"parent":"usual","replica":true,"retention_ms":0)").keep_acked,
            0);
}

TEST(JobDefaults, ForeverByDefault_AResetKeepsFreeingAndARequestEndsIt) {
  DefaultsFixture f;
  (void)f.created("t", R"(,"retention_ms":7200000)");
  const auto stored = [&f] { return f.broker.view()->topics.get("t")->topic; };
  ASSERT_EQ(f.patch("/v1/topics/t", R"({"reset_retention":true})").status, 200);
  EXPECT_EQ(stored().retention_ms, 0);
  EXPECT_EQ(stored().keep_acked, 3'600'000);
  EXPECT_NE(f.patch("/v1/topics/t", R"({"retention_ms":0})").body.find("kept forever too"),
            std::string::npos);
  EXPECT_EQ(stored().keep_acked, 0);
}

TEST(JobDefaults, ImportMakesAnArchiveButNamesTheHour_ANoteSaysSo) {
  DefaultsFixture f;
  (void)f.created("t", R"(,"retention_ms":7200000)");
  const std::string file = R"({"topics":[{"name":"t","retention_ms":-1,"keep_acked_ms":3600000}]})";
  const auto has_note = [&] {
    return f.post("/v1/cluster/import", file).body.find("still frees acked") != std::string::npos;
  };
  EXPECT_TRUE(has_note());
  EXPECT_EQ(f.broker.view()->topics.get("t")->topic.keep_acked, 3'600'000);
  EXPECT_FALSE(has_note());
}

TEST(JobDefaults, ChildOfAnArchive_KeepsItsJobsAndFreesItsFinishedWork) {
  DefaultsFixture f;
  (void)f.created("archive", R"(,"retention_ms":-1)");
  const Topic child = f.created("child", R"(,"parent":"archive")");
  EXPECT_EQ(child.retention_ms, 0);
  EXPECT_EQ(child.keep_acked, 3'600'000);
}

TEST(JobDefaults, ImportedChildBeforeItsParent_TakesItsRetention) {
  DefaultsFixture f;
  const auto response =
      f.post("/v1/cluster/import",
             R"({"topics":[{"name":"a","parent":"b"},{"name":"b","retention_ms":0}]})");
  ASSERT_EQ(response.status, 200) << response.body;
  EXPECT_EQ(f.broker.view()->topics.get("a")->topic.retention_ms, 0);
}

TEST(JobDefaults, AckThatMayHaveMeantAFailure_IsRefused) {
  DefaultsFixture f;
  f.topic("t");
  const std::string base = "/v1/topics/t/ack?receipt_handle=0:0:1";
  for (const char* query : {"&mode=", "&extend=", "&reason=x", "&mode=ack&reason=x"})
    EXPECT_EQ(f.post(base + query).status, 400) << query;
  EXPECT_TRUE(f.broker.settled.empty());
  for (const char* query : {"", "&mode=ack", "&extend=0&reason=x", "&mode=nack&reason="})
    EXPECT_EQ(f.post(base + query).status, 204) << query;
}

}  // namespace
}  // namespace narad::api
