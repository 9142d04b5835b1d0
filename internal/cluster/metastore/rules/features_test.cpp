#include "internal/cluster/metastore/rules/features.h"

#include <gtest/gtest.h>

namespace narad::metastore {
namespace {

TEST(LevelNeeded, MonitorGrant_WaitsForLevel15) {
  for (const GrantAction action : kGrantActions) {
    CreateUser create;
    create.grants = {{GrantAction::produce, {"a"}}, {action, {"b"}}};
    SetUserGrants change;
    change.grants = create.grants;
    const std::uint64_t expected = action == GrantAction::monitor ? 15 : 0;
    EXPECT_EQ(level_needed(create), expected) << to_string(action);
    EXPECT_EQ(level_needed(change), expected) << to_string(action);
  }
}

}  // namespace
}  // namespace narad::metastore
