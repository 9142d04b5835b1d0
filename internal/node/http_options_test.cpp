#include "internal/node/http_options.h"

#include <gtest/gtest.h>

#include "internal/node/node.h"

namespace narad::node {
namespace {

TEST(ApiOptions, DefaultVisibilityTimeoutOfZero_SelectsTheBuiltInOne) {
  Config config;
  config.topic.default_visibility_timeout_ms = 0;
  EXPECT_EQ(api_options(config, {}).default_visibility_timeout_ms, kVisibilityTimeoutMillis);
}

TEST(SecurityOptions, NodeWithPeers_GeneratesNoMasterSecret) {
  Config config;
  config.storage.data_dir = "/data";
  NodeOptions node;
  node.generates_master_secret = true;
  EXPECT_EQ(security_options(config, node).generated_secret_file, "/data/access-key-secret");
  config.cluster.peers.push_back({"n1", "n1:7943"});
  EXPECT_EQ(security_options(config, node).generated_secret_file, "");
}

}  // namespace
}  // namespace narad::node
