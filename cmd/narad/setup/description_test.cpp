#include "cmd/narad/setup/description.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/setup/generated_files.h"
#include "internal/core/config/config.h"

namespace narad::cli::setup {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Description described(std::initializer_list<std::string_view> nodes) {
  Description cluster;
  for (const std::string_view node : nodes) cluster.nodes.push_back(parse_node(node).value());
  return cluster;
}

std::string fault_in(const Description& cluster) {
  const auto checked = check_description(cluster);
  return checked ? "" : checked.error().text();
}

Result<Config> generated_config(const Description& cluster, std::size_t node) {
  ConfigInput input;
  input.file_text = node_config(cluster, cluster.nodes[node]);
  input.read_file = [](const std::string&) { return Result<std::string>(std::string(32, 'x')); };
  return load_config(input);
}

TEST(NodeArgument, EveryFormOfHost_IsUnderstood) {
  for (const auto& [text, address] :
       {std::pair("n1=10.0.0.1", "10.0.0.1:7942"),
        std::pair("n1=N1.Example.com.:80", "n1.example.com:80"),
        std::pair("n1=2001:DB8::0:1", "[2001:db8::1]:7942"), std::pair("n1=[::1]", "[::1]:7942"),
        std::pair("n1=[::1]:80", "[::1]:80"), std::pair("n1=localhost:80", "127.0.0.1:80")}) {
    const NodeDescription node = parse_node(text).value();
    EXPECT_EQ(node.http.text(), address);
    EXPECT_EQ(node.cluster_port, node.http.port + 1);
  }
  EXPECT_EQ(parse_node("a=h,zone=z-1,name=x.example,cluster-port=9,name=::2").value(),
            (NodeDescription{"a", {"h", 7942}, 9, "z-1", {"x.example", "::2"}}));
}

TEST(NodeArgument, Mistake_IsNamed) {
  for (const auto& [text, why] :
       {std::pair("10.0.0.1", "write ID=HOST"), std::pair("", "write ID=HOST"),
        std::pair("=h", "an id has"), std::pair("../x=h", "an id has"),
        std::pair("HAProxy=h", "generated file"), std::pair("update-1=h", "generated file"),
        std::pair("n1=", "neither an IP"), std::pair("n1=10.0.0.256", "neither an IP"),
        std::pair("n1=a\"b", "neither an IP"), std::pair("n1=h\n  server x y", "neither an IP"),
        std::pair("n1=::", "not the address"), std::pair("n1=https://h", "without a scheme"),
        std::pair("n1=h:0", "not a number"), std::pair("n1=h:65535", "no next port"),
        std::pair("n1=h,zone=a b", "a zone has"), std::pair("n1=h,zone=a,zone=b", "repeated"),
        std::pair("n1=h,n2=g", "--node of its own"), std::pair("n1=h,", "unknown")}) {
    const auto node = parse_node(text);
    ASSERT_FALSE(node) << text;
    EXPECT_THAT(node.error().text(), HasSubstr(why));
  }
}

TEST(ClusterDescription, NodesThatCannotWorkTogether_AreRefused) {
  EXPECT_EQ(fault_in(described({"a=h:1", "b=h:3", "c=h:5"})), "");
  EXPECT_THAT(fault_in(described({"a=f", "b=g"})), HasSubstr("at least three"));
  EXPECT_THAT(fault_in(described({"a=f", "A=g", "c=h"})), HasSubstr("already has a node A"));
  EXPECT_THAT(fault_in(described({"a=h:1", "b=h:2", "c=h:5"})),
              HasSubstr("the cluster port of a and b would both use h:2"));
  EXPECT_THAT(fault_in(described({"a=f", "b=g", "c=::1"})), HasSubstr("loopback"));
}

TEST(ClusterDescription, Proxy_IsTrustedOnlyAtAnAddressThatNodesSee) {
  const auto trusted = [](std::string_view proxy, const std::vector<std::string>& given) {
    Description cluster = described({"a=f", "b=g", "c=h"});
    EXPECT_TRUE(set_proxy(cluster, proxy, given));
    return cluster.trusted_proxies;
  };
  EXPECT_THAT(trusted("10.0.0.9:443", {}), ElementsAre("10.0.0.9"));
  EXPECT_THAT(trusted("10.0.0.9", {"10.0.1.0/24"}), ElementsAre("10.0.1.0/24"));
  for (const char* proxy : {"", "lb.example", "127.0.0.1"})
    EXPECT_THAT(trusted(proxy, {}), ElementsAre());
}

TEST(ClusterDescription, FileOfVersion1_IsReadAndWrittenAgain) {
  const auto read = decode_description(
      R"({"version":1,"nodes":["a=f:1,cluster-port=2,zone=z","b=[fd00::1]:1,cluster-port=2,name=g",)"
      R"("d=h:1,cluster-port=2"],"added":["d"],"removed":["c"],"proxy":"p:3","trusted_proxies":["::/0"]})");
  ASSERT_TRUE(read) << read.error().text();
  Description cluster = described({"a=f:1,zone=z", "b=[fd00::1]:1,name=g", "c=i"});
  ASSERT_TRUE(add_node(cluster, parse_node("d=h:1").value()));
  ASSERT_TRUE(remove_node(cluster, "c"));
  ASSERT_TRUE(set_proxy(cluster, "p:3", {"::/0"}));
  EXPECT_EQ(read.value(), cluster);
  EXPECT_EQ(decode_description(encode_description(cluster)).value(), cluster);
  EXPECT_THAT(add_node(cluster, parse_node("c=j").value()).error().text(), HasSubstr("never join"));
}

TEST(GeneratedConfig, EveryNode_GetsValidSettingsAndAnAddedOneOnlyJoins) {
  Description cluster = described({"b=10.0.0.1,zone=z", "c=fd00::2", "d=n3.example:80"});
  ASSERT_TRUE(add_node(cluster, parse_node("a=10.0.0.4").value()));
  for (std::size_t i = 0; i < 4; ++i) {
    const auto config = generated_config(cluster, i);
    ASSERT_TRUE(config) << config.error().text();
    EXPECT_EQ(config.value().cluster.node_id, cluster.nodes[i].id);
    EXPECT_EQ(config.value().cluster.zone, cluster.nodes[i].zone);
    EXPECT_EQ(config.value().topic.default_replication_factor, 3u);
    EXPECT_EQ(config.value().cluster.advertise_addr, i == 3 ? "10.0.0.4:7943" : "");
    EXPECT_EQ(config.value().cluster.peers.size(), i == 3 ? 3u : 4u);
  }
  ASSERT_TRUE(remove_node(cluster, "b"));
  EXPECT_TRUE(generated_config(cluster, 2));
}

TEST(GeneratedConfig, EverySettingThatMayBeSet_KeepsItsValue) {
  int settable = 0;
  for (const SettingInfo& setting : describe_settings()) {
    Description cluster = described({"a=f", "b=g", "c=h"});
    if (setting.path.starts_with("timing.") ||
        !set_setting(cluster, cat(setting.path, '=', setting.default_value)))
      continue;
    const auto config = generated_config(cluster, 0);
    ASSERT_TRUE(config) << config.error().text();
    const auto values = describe_settings(config.value());
    EXPECT_EQ(std::ranges::find(values, setting.path, &SettingInfo::path)->default_value,
              setting.default_value);
    ++settable;
  }
  EXPECT_GT(settable, 0);
}

TEST(GeneratedProxyConfig, OnlyANodeWithAName_GetsASecondServerThatAsksTheNameServer) {
  const std::string text = haproxy_config(described({"a=f.test", "b=10.0.0.2", "c=10.0.0.3"}));
  EXPECT_NE(text.find("server a:dns f.test:7942 resolvers names"), std::string::npos);
  EXPECT_EQ(text.find("server a:dns f.test:7942 backup"), std::string::npos);
  EXPECT_EQ(text.find("allow-dup-ip backup"), std::string::npos);
  EXPECT_EQ(text.find("b:dns"), std::string::npos);
  EXPECT_EQ(haproxy_config(described({"a=10.0.0.1"})).find("resolvers"), std::string::npos);
}

TEST(ClusterDescription, FewerThanThreeZones_AreWarnedOf) {
  EXPECT_EQ(zone_warning(described({"a=f", "b=g", "c=h,zone=x"})), "");
  EXPECT_THAT(zone_warning(described({"a=f,zone=y", "b=g,zone=y", "c=h"})), HasSubstr("zone y"));
}

TEST(GeneratedConfig, Paths_AreChangedOnceAndStayText) {
  EXPECT_EQ(with_paths(R"(["/a/x", "/b", "/ab", "/x/a"])", {{"/a", "/b/\"q"}, {"/b", "/a"}}),
            R"(["/b/\"q/x", "/a", "/ab", "/x/a"])");
}

}  // namespace
}  // namespace narad::cli::setup
