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

}  // namespace
}  // namespace narad::node
