#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/routes.h"

namespace narad::api {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// n1 runs this release; n2 is a member too, and has not answered yet.
struct Mixed : Fixture {
  Mixed() {
    broker.set_level(kOldestServedLevel);
    broker.apply(metastore::RegisterMember{"n2", "h:1", "c:1", "boot", {"d2"}, UnixMillis(1)});
    runs("n1", {"0.16.0", kSupportedFeatureLevel});
  }
  void runs(const std::string& node, NodeRelease release) {
    wire::MoveReports report;
    report.release = std::move(release);
    broker.reports.insert_or_assign(node, report);
  }
  void dies(const std::string& node) {
    broker.apply(metastore::MarkDead{node, broker.view()->members.find(node)->stamp});
  }
};

TEST(Features, MembersOfTwoReleases_AreListedWithTheirVersions) {
  Mixed f;
  f.runs("n2", {"0.15.0", kOldestServedLevel});
  EXPECT_EQ(f.get("/v1/cluster/features").body,
            R"({"feature_level":14,"supported_feature_level":15,"members":[)"
            R"({"id":"n1","status":"alive","version":"0.16.0","feature_level":15},)"
            R"({"id":"n2","status":"alive","version":"0.15.0","feature_level":14}]})"
            "\n");
  EXPECT_THAT(f.get("/v1/cluster/members?detail=1").body, HasSubstr(R"("version":"0.15.0")"));
}

TEST(Features, RaiseWhileALivingMemberIsOldOrSilent_Is409EvenWithSkipDead) {
  Mixed f;
  const auto silent = f.post("/v1/cluster/features/raise?skip_dead=true");
  EXPECT_EQ(silent.status, 409);
  EXPECT_THAT(silent.body, HasSubstr("n2 (not answering)"));
  f.runs("n2", {"0.15.0", kOldestServedLevel});
  const auto old = f.post("/v1/cluster/features/raise?skip_dead=true");
  EXPECT_EQ(old.status, 409);
  EXPECT_THAT(old.body, HasSubstr("n2 (version 0.15.0)"));
  EXPECT_TRUE(f.broker.calls.empty());
}

TEST(Features, RaisePastADeadMember_NeedsSkipDead) {
  Mixed f;
  f.dies("n2");
  const auto refused = f.post("/v1/cluster/features/raise");
  EXPECT_EQ(refused.status, 409);
  EXPECT_THAT(refused.body, HasSubstr("--skip-dead"));
  EXPECT_EQ(f.post("/v1/cluster/features/raise?skip_dead=true").status, 200);
  EXPECT_THAT(f.broker.calls, ElementsAre("raise to 15"));
}

TEST(Features, RouteOfAHigherLevel_Is409AndNamesTheNodesUntilTheLevelRises) {
  Mixed f;
  f.runs("n2", {"0.15.0", kOldestServedLevel});
  std::vector<RouteSpec> routes = route_table({});
  for (RouteSpec& route : routes) {
    if (route.pattern == "GET /v1/topics") route.feature_level = kSupportedFeatureLevel;
  }
  f.api = std::make_unique<Api>(f.solo.env(), f.broker, f.broker, f.security, f.registry, Options{},
                                routes);
  const auto refused = f.get("/v1/topics");
  EXPECT_EQ(refused.status, 409);
  EXPECT_THAT(refused.body, HasSubstr("upgrade or start n2 (version 0.15.0)"));
  EXPECT_THAT(refused.body, HasSubstr(R"("code":"upgrade_needed")"));
  EXPECT_EQ(refused.headers.get("X-Narad-Reason"), "feature_level=15");
  f.broker.apply(
      metastore::RaiseFeatureLevel{kSupportedFeatureLevel, f.broker.view()->versions.members});
  EXPECT_EQ(f.get("/v1/topics").status, 200);
}

TEST(Features, NodeThatHasNoClusterYet_StillSaysWhatItWaitsFor) {
  Fixture f;
  f.broker.set_level(metastore::State().feature_level);
  f.broker.ready = {};
  f.broker.ready.waiting_for = {"waiting to hear from n2"};
  EXPECT_EQ(f.get("/healthz").status, 200);
  const auto readiness = f.get("/readyz");
  EXPECT_EQ(readiness.status, 503);
  EXPECT_THAT(readiness.body, HasSubstr("waiting to hear from n2"));
}

}  // namespace
}  // namespace narad::api
