#include "internal/frontend/api/trusted_proxies.h"

#include <gtest/gtest.h>

#include "internal/frontend/api/browser_guard.h"
#include "internal/frontend/api/forwarded.h"
#include "pkg/env/net.h"

namespace narad::api {
namespace {

using ProxyFields = std::vector<std::pair<std::string, std::string>>;

// Returns the request as the inner callback sees it.
http::Request admitted_from(const std::string& sender, const ProxyFields& fields,
                            ForwardedHost host = ForwardedHost::replaces_host,
                            const std::vector<std::string>& proxies = {"10.0.0.0/24", "fd00::1"}) {
  http::Request request, seen;
  request.peer = std::make_shared<const Endpoint>(Endpoint{sender, 4711});
  for (const auto& [name, value] : fields) request.headers.add(name, value);
  behind_proxies(proxies, host, [&](http::Request& r) {
    seen = r;
    return http::Admission{};
  })(request);
  return seen;
}

std::string client_behind(const std::string& sender, const std::string& list) {
  return to_string(*admitted_from(sender, {{"x-forwarded-for", list}}).peer);
}

TEST(TrustedProxies, ForwardedFor_NamesTheLastAddressThatIsNoProxy) {
  EXPECT_EQ(client_behind("10.0.0.1", "192.0.2.7"), "192.0.2.7:0");
  EXPECT_EQ(client_behind("10.0.0.1", "1.1.1.1, 192.0.2.7 ,\t10.0.0.2"), "192.0.2.7:0");
  EXPECT_EQ(client_behind("10.0.0.1", "10.0.0.3, 10.0.0.2"), "10.0.0.3:0");
  EXPECT_EQ(client_behind("::ffff:10.0.0.1", "192.0.2.7:80"), "192.0.2.7:0");
  EXPECT_EQ(client_behind("fd00::1", "[2001:DB8::7]:80"), "[2001:db8::7]:0");
  const ProxyFields two = {{"X-Forwarded-For", "1.1.1.1"}, {"X-Forwarded-For", "192.0.2.7"}};
  EXPECT_EQ(admitted_from("10.0.0.1", two).peer->host, "192.0.2.7");
}

TEST(TrustedProxies, EntryThatIsNoAddress_EndsTheSearchAtTheProxy) {
  EXPECT_EQ(client_behind("10.0.0.1", "1.1.1.1, unknown"), "10.0.0.1:4711");
  EXPECT_EQ(client_behind("10.0.0.1", "1.1.1.1,"), "10.0.0.1:4711");
  EXPECT_EQ(client_behind("10.0.0.1", "1.1.1.1, unknown, 10.0.0.2"), "10.0.0.2:0");
}

TEST(TrustedProxies, OtherSender_IsNotBelieved) {
  const ProxyFields fields = {{"Host", "n1"},
                              {"X-Forwarded-For", "192.0.2.7"},
                              {"X-Forwarded-Host", "example.com"},
                              {"X-Forwarded-Prefix", "/narad"}};
  for (const http::Request& request :
       {admitted_from("10.0.1.1", fields),
        admitted_from("10.0.1.1", fields, ForwardedHost::replaces_host, {})}) {
    EXPECT_EQ(to_string(*request.peer), "10.0.1.1:4711");
    EXPECT_EQ(request.headers.get("Host"), "n1");
    EXPECT_EQ(forwarded_prefix(request.headers), "");
  }
}

TEST(TrustedProxies, ForwardedHost_IsWhatTheBrowserGuardCompares) {
  const ProxyFields fields = {{"Host", "n1:7942"},
                              {"Origin", "https://example.com"},
                              {"X-Forwarded-Host", "other.example, example.com"}};
  EXPECT_FALSE(check_origin(admitted_from("10.0.0.1", fields).headers, {}));
  EXPECT_TRUE(check_origin(admitted_from("10.0.1.1", fields).headers, {}));
}

TEST(TrustedProxies, SignedHost_IsKept) {
  const http::Request request = admitted_from(
      "10.0.0.1", {{"Host", "n1"}, {"X-Forwarded-Host", "x"}, {"X-Forwarded-For", "192.0.2.7"}},
      ForwardedHost::ignored);
  EXPECT_EQ(request.headers.get("Host"), "n1");
  EXPECT_EQ(request.peer->host, "192.0.2.7");
}

TEST(TrustedProxies, Prefix_IsAPlainAbsolutePathOrNothing) {
  const auto prefix = [](const std::string& value) {
    const http::Request request = admitted_from("10.0.0.1", {{"X-Forwarded-Prefix", value}});
    return std::string(forwarded_prefix(request.headers));
  };
  EXPECT_EQ(prefix("/queues/prod/"), "/queues/prod");
  for (const char* value : {"/", "narad", "//other.example", "https://x", "/a\"b", "/{x}"}) {
    EXPECT_EQ(prefix(value), "") << value;
  }
}

}  // namespace
}  // namespace narad::api
