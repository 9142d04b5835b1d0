// Applies the same entries just below and at the level that changed each rule. The rules for attach
// offsets are in fanout_test.cpp, and the conversion of pins in plans_test.cpp.
#include <gmock/gmock.h>

#include <functional>

#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/cluster/metastore/rules/replicas_for_test.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

class EarlierLevels : public ReplicaRules {
 protected:
  // `holds` enters commands, and returns whether the present rule was applied to them.
  void expect_rule_from(std::uint64_t level, const std::function<bool()>& holds) {
    const State before = state;
    for (const std::uint64_t now : {level - 1, level}) {
      state = before;
      state.feature_level = now;
      EXPECT_EQ(holds(), now == level) << "at level " << now;
    }
  }
  void remove_n4() {
    EXPECT_EQ(enter(SetDraining{"n4", true}), "");
    const RaftIndex drain = state.members.find("n4")->drain_id;
    EXPECT_EQ(enter(Leaving{"n4", drain}), "");
    EXPECT_EQ(enter(RemoveMember{"n4", drain}), "");
  }
  static CreateTopic with_schema(std::string name, std::string schema) {
    CreateTopic topic = create(std::move(name), 0, 1);
    topic.schema = std::move(schema);
    return topic;
  }
};

TEST_F(EarlierLevels, OperatorsMove_PinsFromLevel4) {
  ASSERT_EQ(enter(create("u", 0, 1)), "");
  const std::string owner = row("u").owner_node;
  ASSERT_EQ(enter(MarkUsed{"u", kIncarnation, kP, owner, "d"}), "");
  expect_rule_from(4, [&] {
    const std::string target = owner == "n1" ? "n2" : "n1";
    EXPECT_EQ(enter(SetTarget{"u", kIncarnation, kP, owner, RaftIndex(0), target, "d", "operator"}),
              "");
    return row("u").pin_on_arrival;
  });
}

TEST_F(EarlierLevels, FirstSchema_CountsTowardsTheClustersLimitFromLevel5) {
  const std::string large = cat(R"({"title":")", std::string(kSchemaBytesMax - 12, 'x'), "\"}");
  for (std::uint64_t i = 0; i < kClusterSchemaBytesMax / large.size(); ++i)
    ASSERT_EQ(enter(with_schema(cat("u", i), large)), "");
  expect_rule_from(5, [&] { return !enter(with_schema("one-more", large)).empty(); });
}

TEST_F(EarlierLevels, VersionsOfASchema_AreLimitedFromLevel5) {
  const auto schema = [](std::uint32_t number) {
    return PutSchema{"t", kIncarnation, number, cat(R"({"const":)", number, "}")};
  };
  std::uint32_t version = 2;
  for (; version <= kSchemaVersionsMax; ++version) ASSERT_EQ(enter(schema(version)), "");
  expect_rule_from(5, [&] { return !enter(schema(version)).empty(); });
}

TEST_F(EarlierLevels, NumbersInTheSchemasOfALink_AreExactFromLevel5) {
  ASSERT_EQ(enter(with_schema("u", R"({"const":0.1})")), "");
  ASSERT_EQ(enter(with_schema("v", R"({"const":0.10000000000000000001})")), "");
  expect_rule_from(
      5, [&] { return !check_link(state, *state.topics.find("u"), state.topics.find("v"), 0); });
}

TEST_F(EarlierLevels, DiskWithReplicas_CanBeDrainedFromLevel8) {
  ASSERT_EQ(enter(RegisterMember{"n1", "h", "c", "d", {"d", "e"}, UnixMillis(1)}), "");
  expect_rule_from(8, [&] { return enter(SetDiskDraining{"n1", "d", true}).empty(); });
}

TEST_F(EarlierLevels, RaiseOfMinInSync_StartsMirroringFromLevel8) {
  ASSERT_EQ(enter(min_in_sync(1)), "");
  expect_rule_from(8, [&] {
    EXPECT_EQ(enter(min_in_sync(2)), "");
    return state.topics.find("t")->topic.mirrored_since == state.applied;
  });
}

TEST_F(EarlierLevels, MemberThatLeavesAlive_WasEmptyFromLevel12) {
  expect_rule_from(12, [&] {
    remove_n4();
    return state.tombstones.find("n4")->was_empty;
  });
}

TEST_F(EarlierLevels, NewMember_HasOutlivedTheRemovedOnesFromLevel12) {
  remove_n4();
  expect_rule_from(12, [&] {
    start("n5", "d");
    return state.members.find("n5")->outlived == state.applied;
  });
}

TEST_F(EarlierLevels, ReplacedFirstDisk_IsRecordedFromLevel15) {
  expect_rule_from(15, [&] {
    start("n4", "new");
    return state.members.find("n4")->first_disk_since == state.applied;
  });
}

TEST_F(EarlierLevels, RaiseToLevel15_TreatsEveryFirstDiskAsReplaced) {
  state.feature_level = 14;
  RaiseFeatureLevel raise;
  raise.level = 15;
  raise.members = state.versions.members;
  ASSERT_EQ(enter(raise), "");
  EXPECT_EQ(state.members.find("n1")->first_disk_since, state.applied);
  EXPECT_EQ(state.members.find("n4")->first_disk_since, state.applied);
}

TEST_F(EarlierLevels, UnusedPartition_GetsARemoteLogFromLevel12) {
  ASSERT_EQ(enter(SetStoreId{5}), "");
  ASSERT_EQ(enter(create("u", 0, 1)), "");
  expect_rule_from(12, [&] {
    return enter(SetRemoteLog{"u", kIncarnation, kP, ownership_of(row("u")), 0, {}}).empty();
  });
}

}  // namespace
}  // namespace narad::metastore
