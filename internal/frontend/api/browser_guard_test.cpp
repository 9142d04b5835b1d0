#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"

namespace narad::api {
namespace {

using Headers = std::map<std::string, std::string>;

// The status of a produce and of a consume with these headers, which must agree on a refusal.
bool is_refused(Fixture& f, Headers headers) {
  f.headers = std::move(headers);
  f.headers.try_emplace("Host", "narad.example:7942");
  const std::size_t before = f.broker.produced.size() + f.broker.consumes.size();
  const bool produce = f.post("/v1/topics/t/produce", "m").status == 403;
  const bool consume = f.get("/v1/topics/t/consume").status == 403;
  EXPECT_EQ(produce, consume);
  EXPECT_EQ(f.broker.produced.size() + f.broker.consumes.size(), before + (produce ? 0 : 2));
  return produce;
}

TEST(BrowserGuard, FetchMetadata_DecidesWhenItIsThere) {
  Fixture f;
  f.topic("t");
  EXPECT_TRUE(is_refused(f, {{"Sec-Fetch-Site", "cross-site"}}));
  EXPECT_TRUE(
      is_refused(f, {{"Sec-Fetch-Site", "same-site"}, {"Origin", "http://narad.example:7942"}}));
  EXPECT_FALSE(is_refused(f, {{"Sec-Fetch-Site", "none"}}));
  EXPECT_FALSE(
      is_refused(f, {{"Sec-Fetch-Site", "same-origin"}, {"Origin", "https://proxy.example"}}));
}

TEST(BrowserGuard, WithoutFetchMetadata_OriginMustMatchHost) {
  Fixture f;
  f.topic("t");
  for (const char* origin : {"https://other.example", "http://narad.example:80", "null", ""}) {
    EXPECT_TRUE(is_refused(f, {{"Origin", origin}})) << origin;
  }
  EXPECT_FALSE(is_refused(f, {{"Origin", "http://NARAD.example:7942"}}));
  EXPECT_FALSE(is_refused(f, {{"Origin", "https://narad.example"}, {"Host", "narad.example:443"}}));
  EXPECT_FALSE(is_refused(f, {{"Content-Type", "application/x-www-form-urlencoded"}})) << "curl -d";
}

TEST(BrowserGuard, TrustedOrigin_IsExemptAndNoOtherIs) {
  Options options;
  options.trusted_origins = {"https://console.example"};
  Fixture f(options);
  f.topic("t");
  const auto from = [](const char* origin) {
    return Headers{{"Sec-Fetch-Site", "cross-site"}, {"Origin", origin}};
  };
  EXPECT_FALSE(is_refused(f, from("https://console.example")));
  EXPECT_TRUE(is_refused(f, from("http://console.example")));
  EXPECT_TRUE(is_refused(f, from("https://console.example.org")));
}

TEST(BrowserGuard, CrossSiteFormWithARememberedLogin_CreatesNoUserButMayRead) {
  SecuredFixture f;
  f.as("admin");
  f.headers["Sec-Fetch-Site"] = "cross-site";
  EXPECT_EQ(f.post("/v1/users", R"({"username":"eve","password":"a long password"})").status, 403);
  EXPECT_TRUE(f.broker.calls.empty());
  EXPECT_EQ(f.get("/v1/topics").status, 200);
}

TEST(BrowserGuard, DevelopmentBroker_AnswersOnlyForLocalNamesAndAddresses) {
  Options options;
  options.local_hosts_only = true;
  Fixture f(options);
  for (const char* host : {"localhost:7942", "127.0.0.1:7942", "[::1]:7942", "app.localhost"}) {
    f.headers["Host"] = host;
    EXPECT_EQ(f.get("/v1/topics").status, 200) << host;
  }
  for (const char* host : {"rebound.example:7942", "localhost.example", "127.0.0.1.example"}) {
    f.headers["Host"] = host;
    EXPECT_EQ(f.get("/v1/topics").status, 403) << host;
  }
}

}  // namespace
}  // namespace narad::api
