// Tests users in a cluster: exactly one first user is created, and a change through any node
// applies on all.
#include <gtest/gtest.h>

#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

// `login` is "user:password". Status 0 if there was no answer.
Answer call(Broker& node, const std::string& login, const std::string& method,
            const std::string& target, const std::string& body = "") {
  const Http::Headers headers{{"Authorization", "Basic " + to_base64(as_bytes(login))}};
  return node.client().request(method, target, body, headers).value_or(Answer{});
}

std::vector<std::string> generated_passwords(Cluster& cluster) {
  std::vector<std::string> all;
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (cluster.node(i).log().find("first user made") == std::string::npos) continue;
    const std::string file = cat(cluster.directory(), '/', Cluster::id(i), "/admin-password");
    all.push_back(read_text(file).substr(0, 32));
  }
  return all;
}

TEST(ClusterSecurity, UsersChangedThroughAFollower_CountOnEveryNode) {
  ClusterOptions options;
  options.env["NARAD_SECURITY_ENABLED"] = "true";
  Cluster cluster(std::move(options));
  ASSERT_TRUE(cluster.start()) << cluster.why();
  ASSERT_TRUE(soon([&] { return !generated_passwords(cluster).empty(); }));
  const std::string root = "admin:" + generated_passwords(cluster).front();
  const auto produce = [](Broker& node, const std::string& login) {
    return call(node, login, "POST", "/v1/topics/orders/produce", std::string(10'000, 'x')).status;
  };
  const auto everywhere = [&](const std::string& login, int status) {
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      if (!soon([&] { return produce(cluster.node(i), login) == status; })) return false;
    }
    return true;
  };
  ASSERT_TRUE(everywhere(root, 404));

  std::string leader;
  ASSERT_TRUE(soon([&] {
    leader = text_field(call(cluster.node(0), root, "GET", "/v1/cluster/members").body, "leader");
    return !leader.empty();
  }));
  Broker& follower = cluster.node(leader == Cluster::id(0) ? 1 : 0);
  const auto write = [&](const char* method, const char* target, const char* body) {
    return call(follower, root, method, target, body).status;
  };
  ASSERT_EQ(write("POST", "/v1/topics", R"({"name":"orders"})"), 201);
  EXPECT_TRUE(everywhere("svc:one", 401));
  ASSERT_EQ(write("POST", "/v1/users", R"({"username":"svc","password":"one"})"), 201);
  EXPECT_TRUE(everywhere("svc:one", 403));
  ASSERT_EQ(write("PUT", "/v1/users/svc/grants",
                  R"({"grants":[{"action":"produce","patterns":["orders"]}]})"),
            200);
  EXPECT_TRUE(everywhere("svc:one", 202));

  ASSERT_EQ(write("PUT", "/v1/users/svc/grants", R"({"grants":[]})"), 200);
  EXPECT_EQ(produce(follower, "svc:one"), 403) << "at once where it was asked for";
  EXPECT_TRUE(everywhere("svc:one", 403));
  ASSERT_EQ(write("PUT", "/v1/users/svc/password", R"({"new_password":"two"})"), 204);
  EXPECT_TRUE(everywhere("svc:one", 401));
  EXPECT_TRUE(everywhere("svc:two", 403));
  ASSERT_EQ(write("DELETE", "/v1/users/svc", ""), 204);
  EXPECT_TRUE(everywhere("svc:two", 401));
  EXPECT_EQ(generated_passwords(cluster).size(), 1u);
}

}  // namespace
}  // namespace narad::e2e
