// Tests of the routes that serve the status page, and of the routes that exist for it.
// internal/frontend/ui/test drives the page itself in a browser.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/ui/assets.h"

namespace narad::api {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

std::string header(const http::Response& response, std::string_view name) {
  return std::string(response.headers.get(name).value_or(""));
}

TEST(StatusPage, EveryFile_IsServedWithoutALoginUnderAStrictPolicy) {
  SecuredFixture f;
  std::set<std::string_view> tags;
  for (const ui::Asset& asset : ui::assets()) {
    const auto response = f.get(cat("/ui/", asset.name));
    EXPECT_EQ(response.status, 200) << asset.name;
    EXPECT_EQ(response.body, asset.bytes) << asset.name;
    EXPECT_NE(response.content_type, "") << asset.name;
    EXPECT_EQ(header(response, "X-Content-Type-Options"), "nosniff");
    const std::string policy = header(response, "Content-Security-Policy");
    EXPECT_THAT(policy, StartsWith("default-src 'none';"));
    EXPECT_THAT(policy, Not(HasSubstr("unsafe")));
    EXPECT_TRUE(tags.insert(asset.etag).second) << asset.name;
  }
  EXPECT_THAT(f.get("/ui/").body, StartsWith("<!doctype html>"));
  EXPECT_EQ(f.get("/ui/").content_type, "text/html; charset=utf-8");
  EXPECT_EQ(f.get("/ui/main.js").content_type, "text/javascript; charset=utf-8");
}

TEST(StatusPage, PathWithoutTheSlash_Redirects) {
  SecuredFixture f;
  const auto response = f.get("/ui");
  EXPECT_EQ(response.status, 301);
  EXPECT_EQ(header(response, "Location"), "ui/");
}

TEST(StatusPage, RootPath_RedirectsOnlyABrowser) {
  SecuredFixture secured;
  Fixture open;
  for (const char* accept : {"*/*", "application/json", "text/*"}) {
    secured.headers["Accept"] = open.headers["Accept"] = accept;
    EXPECT_EQ(secured.get("/").status, 401) << accept;
    EXPECT_EQ(open.get("/").status, 404) << accept;
  }
  secured.headers["Accept"] = open.headers["Accept"] = "text/html,application/xml;q=0.9,*/*;q=0.8";
  for (const http::Response& response : {secured.get("/"), open.get("/")}) {
    EXPECT_EQ(response.status, 302);
    EXPECT_EQ(header(response, "Location"), "ui/");
  }
  EXPECT_EQ(secured.post("/").status, 401);
  EXPECT_EQ(secured.get("/v1").status, 401);
}

TEST(StatusPage, OtherPathsUnderIt_GiveNoData) {
  SecuredFixture f;
  for (const char* path : {"/ui/nothing.js", "/ui/a/b", "/ui/%2e%2e", "/ui/..%2Fv1%2Ftopics"}) {
    EXPECT_EQ(f.get(path).status, 404) << path;
  }
  const auto outside = f.get("/ui/../v1/topics");
  ASSERT_EQ(outside.status, 301);
  EXPECT_EQ(f.get(header(outside, "Location")).status, 401);
  EXPECT_EQ(f.get("/uix").status, 401);
}

TEST(StatusPage, CachedFile_IsSentAgainOnlyIfItDiffers) {
  Fixture f;
  const auto first = f.get("/ui/");
  EXPECT_EQ(header(first, "Cache-Control"), "no-cache");
  const std::string tag = header(first, "ETag");
  for (const std::string& sent : {tag, cat("\"other\", W/", tag), std::string("*")}) {
    f.headers["If-None-Match"] = sent;
    const auto again = f.get("/ui/");
    EXPECT_EQ(again.status, 304) << sent;
    EXPECT_EQ(again.body, "");
    EXPECT_EQ(header(again, "ETag"), tag);
  }
  f.headers["If-None-Match"] = "\"other\"";
  EXPECT_EQ(f.get("/ui/").body, first.body);
}

TEST(StatusPage, Settings_SayWhetherALoginIsRequired) {
  EXPECT_EQ(SecuredFixture().get("/ui/settings.json").body, "{\"login_required\":true}\n");
  EXPECT_EQ(Fixture().get("/ui/settings.json").body, "{\"login_required\":false}\n");
}

TEST(WhoAmI, EachKindOfCaller_LearnsItsNameAndRights) {
  SecuredFixture f;
  f.add("viewer", {});
  f.add("deputy", {{GrantAction::admin, {}}});
  EXPECT_EQ(f.get("/v1/whoami").status, 401);
  f.as("viewer");
  EXPECT_THAT(f.get("/v1/whoami").body,
              StartsWith(R"({"security":true,"username":"viewer","admin":false,"contract":3,)"));
  f.as("deputy");
  EXPECT_THAT(f.get("/v1/whoami").body, HasSubstr(R"("username":"deputy","admin":true)"));
  EXPECT_THAT(Fixture().get("/v1/whoami").body, StartsWith(R"({"security":false,"admin":true,)"));
}

TEST(WhoAmI, UserWithGrants_LearnsThemAndTheFeatureLevel) {
  SecuredFixture f;
  f.add("worker", {{GrantAction::consume, {"orders", "jobs-*"}}});
  f.as("worker");
  const std::string body = f.get("/v1/whoami").body;
  EXPECT_THAT(body, HasSubstr(R"("grants":[{"action":"consume","patterns":["orders","jobs-*"]}])"));
  EXPECT_THAT(body, HasSubstr(R"("feature_level":)"));
  EXPECT_THAT(body, HasSubstr(R"("default_replication_factor":1,)"));
}

TEST(Layout, WithoutALeader_IsAvailableOnlyIfItMayBeStale) {
  Fixture f;
  f.topic("orders");
  const std::string confirmed = f.get("/v1/cluster/layout").body;
  EXPECT_THAT(confirmed, HasSubstr("orders"));
  f.proposer.refuse_barrier = Error(Errc::unavailable, "the metastore has no leader");
  EXPECT_EQ(f.get("/v1/cluster/layout").status, 503);
  EXPECT_EQ(f.get("/v1/cluster/layout?stale=true").body, confirmed);
  EXPECT_EQ(f.get("/v1/cluster/layout?stale=maybe").status, 400);
}

}  // namespace
}  // namespace narad::api
