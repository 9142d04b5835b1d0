// Protected topics, through the topic routes and the import.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"

namespace narad::api {
namespace {

using ::testing::HasSubstr;

// The topic `t` is protected, and has a retention of two hours.
struct ProtectionFixture : Fixture {
  ProtectionFixture() { topic("t", R"(,"retention_ms":7200000,"protected":true)"); }
  bool is_protected() const { return broker.view()->topics.find("t")->topic.is_protected; }
};

void expect_protection(const http::Response& response) {
  EXPECT_EQ(response.status, 409) << response.body;
  EXPECT_EQ(response.headers.get("X-Narad-Reason"), "nothing_changed, topic_protected");
  EXPECT_THAT(response.body, HasSubstr("--protected=false"));
}

TEST(ProtectedTopic, ChangesThatDiscardItsBacklog_AreRefusedUntilItIsLifted) {
  ProtectionFixture f;
  EXPECT_THAT(f.get("/v1/topics/t").body, HasSubstr(R"("protected":true)"));
  expect_protection(f.remove("/v1/topics/t"));
  for (const char* change : {R"({"retention_ms":3600000})", R"({"fanout_only":true})",
                             R"({"protected":false,"retention_ms":3600000})",
                             R"({"partitions":20,"retention_ms":3600000})"})
    expect_protection(f.patch("/v1/topics/t", change));
  EXPECT_TRUE(f.is_protected());
  EXPECT_EQ(f.patch("/v1/topics/t", R"({"retention_ms":-1,"paused":true})").status, 200);
  expect_protection(f.patch("/v1/topics/t", R"({"retention_ms":7200000})"));
  EXPECT_EQ(f.patch("/v1/topics/t", R"({"protected":false})").status, 200);
  EXPECT_EQ(f.remove("/v1/topics/t").status, 204);
}

TEST(ProtectedTopic, AsAChild_BindsItsParent) {
  ProtectionFixture f;
  f.topic("p", R"(,"retention_ms":7200000)");
  f.topic("c", R"(,"parent":"p","protected":true)");
  expect_protection(f.remove("/v1/topics/p"));
  expect_protection(f.remove("/v1/topics/p/children/c"));
  expect_protection(f.patch("/v1/topics/p", R"({"retention_ms":3600000})"));
  EXPECT_EQ(f.patch("/v1/topics/p", R"({"fanout_only":true})").status, 200);
  f.topic("plain", R"(,"parent":"t")");
  EXPECT_EQ(f.remove("/v1/topics/t/children/plain").status, 204);
}

TEST(ProtectedTopic, WithFanoutOnly_KeepsItsChildren) {
  ProtectionFixture f;
  f.topic("p", R"(,"fanout_only":true,"protected":true)");
  f.topic("c", R"(,"parent":"p")");
  expect_protection(f.remove("/v1/topics/c"));
  expect_protection(f.remove("/v1/topics/p/children/c"));
}

TEST(ProtectedTopic, Import_TurnsItOnButNeverOff) {
  ProtectionFixture f;
  const auto import = [&f](std::string_view topic) {
    return f.post("/v1/cluster/import", cat(R"({"topics":[)", topic, "]}"));
  };
  EXPECT_THAT(import(R"({"name":"t","protected":false})").body, HasSubstr("stays protected"));
  expect_protection(import(R"({"name":"t","protected":false,"retention_ms":3600000})"));
  EXPECT_TRUE(f.is_protected());
  ASSERT_EQ(f.patch("/v1/topics/t", R"({"protected":false})").status, 200);
  EXPECT_EQ(import(R"({"name":"t","protected":true})").status, 200);
  EXPECT_TRUE(f.is_protected());
}

TEST(ProtectedTopic, Owner_MayProtectButNeitherLiftThatNorBindTheParentOfAnother) {
  SecuredFixture f;
  f.add("ana", {{GrantAction::create, {"*"}}});
  f.as("admin");
  f.topic("t");
  f.topic("p");
  f.topic("c", R"(,"parent":"p")");
  for (const char* path : {"/v1/topics/t", "/v1/topics/c"})
    ASSERT_EQ(f.patch(path, R"({"owner":"ana"})").status, 200);
  f.as("ana");
  EXPECT_EQ(f.patch("/v1/topics/t", R"({"protected":false})").status, 200);
  EXPECT_EQ(f.patch("/v1/topics/t", R"({"protected":true})").status, 200);
  EXPECT_EQ(f.patch("/v1/topics/t", R"({"protected":false})").status, 403);
  EXPECT_EQ(f.patch("/v1/topics/c", R"({"protected":true})").status, 403);
}

}  // namespace
}  // namespace narad::api
