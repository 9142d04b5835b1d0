#include "internal/cluster/metastore/rules/disk_rules.h"

#include <gtest/gtest.h>

#include "internal/cluster/metastore/commands_for_test.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/move_rules.h"

namespace narad::metastore {
namespace {

// Member "n" with the disks "a" and "b", and the used partition orders/0 on "a".
class DiskRules : public testing::Test {
 protected:
  DiskRules() {
    state.feature_level = kSupportedFeatureLevel;
    run(registration({"a", "b"}, {"/mnt/a", "mnt/b"}));
    run(topic("orders", 1));
    run(MarkUsed{"orders", kIncarnation, PartitionId(0), "n", "a"});
  }
  static RegisterMember registration(std::vector<std::string> disks,
                                     std::vector<std::string> paths = {}) {
    RegisterMember entry{"n", "n:1", "n:2", "boot", std::move(disks), UnixMillis(1000)};
    entry.disk_paths = std::move(paths);
    return entry;
  }
  static CreateTopic topic(std::string name, std::uint32_t partitions) {
    CreateTopic entry;
    entry.name = std::move(name);
    entry.incarnation = kIncarnation;
    entry.partitions = partitions;
    entry.visibility_timeout_ms = 30'000;
    entry.max_in_flight_per_partition = entry.max_acked_ahead_per_partition = 100;
    return entry;
  }
  CommandResult run(const Command& command) {
    CommandResult result = apply(state, state.applied.next(), command);
    check_invariants(state);
    return result;
  }
  StartVerdict move_to(std::string disk) const {
    return decide_start(state, {{"orders", PartitionId(0)}, "", std::move(disk)});
  }
  const Member& member() const { return *state.members.find("n"); }
  State state;
};

TEST_F(DiskRules, Name_IsAnIdOrAnySpellingOfThePath) {
  for (const char* name : {"a", "/mnt/a", "/mnt/a/", "//mnt//a//", "/mnt/./a/."}) {
    EXPECT_EQ(find_disk(member(), name).value(), "a") << name;
  }
  EXPECT_EQ(find_disk(member(), "./mnt/b/").value(), "b");
  for (const char* name : {"", "/", "/mnt", "/mnt/b", "/mnt/x/../a"}) {
    EXPECT_FALSE(find_disk(member(), name)) << name;
  }
  EXPECT_EQ(find_disk(member(), "c").error().text(),
            "node n has no disk c; its disks are /mnt/a (a), mnt/b (b)");
}

TEST_F(DiskRules, PathThatCannotBeStored_IsNotReported) {
  EXPECT_EQ(reported_disk_path("/mnt/a/"), "/mnt/a");
  EXPECT_EQ(reported_disk_path("/mnt/\xff"), "");
  EXPECT_EQ(reported_disk_path(std::string(kMemberAddressBytesMax + 1, 'x')), "");
  EXPECT_EQ(run(registration({"a", "b"}, {"/mnt/a"})).code, ResultCode::invalid);
}

TEST_F(DiskRules, MoveBetweenDisks_IsNeverForcePromoted) {
  ASSERT_TRUE(run(move_to("mnt/b/").order).done());
  EXPECT_EQ(disk_loads(state)["n"]["a"], (DiskLoad{1, 1, 0}));
  EXPECT_EQ(disk_loads(state)["n"]["b"], (DiskLoad{0, 0, 1}));
  run(MarkDead{"n", member().stamp});
  ForcePromote promote;
  promote.name = "orders";
  promote.incarnation = kIncarnation;
  promote.source_node = "n";
  promote.move_id = state.assignment("orders", PartitionId(0))->move_id;
  promote.dead_mark = member().dead_mark;
  EXPECT_EQ(run(promote).code, ResultCode::conflict);
}

TEST_F(DiskRules, DrainingDisk_ReceivesNothing) {
  const SetTarget planned_before = move_to("b").order;
  ASSERT_TRUE(run(SetDiskDraining{"n", "b", true}).done());
  EXPECT_EQ(run(planned_before).code, ResultCode::conflict);
  EXPECT_EQ(move_to("b").refusal.rule, "disk_draining");
  ASSERT_TRUE(run(topic("more", 4)).done());
  EXPECT_EQ(disk_loads(state)["n"]["b"], DiskLoad{});
  ASSERT_TRUE(run(SetDiskDraining{"n", "b", false}).done());
  EXPECT_TRUE(run(planned_before).done());
}

TEST_F(DiskRules, LastDiskOrUnknownDisk_CannotBeDrained) {
  EXPECT_EQ(run(SetDiskDraining{"n", "c", true}).code, ResultCode::conflict);
  ASSERT_TRUE(run(SetDiskDraining{"n", "a", true}).done());
  EXPECT_EQ(run(SetDiskDraining{"n", "b", true}).code, ResultCode::conflict);
  EXPECT_EQ(member().draining_disks, std::vector<std::string>{"a"});
}

TEST_F(DiskRules, AbsentDisk_KeepsItsDrainOnlyWhileItHasPartitions) {
  run(registration({"c", "a", "b"}));
  run(SetDiskDraining{"n", "a", true});
  run(SetDiskDraining{"n", "b", true});
  run(registration({"c"}));
  EXPECT_EQ(member().draining_disks, std::vector<std::string>{"a"});
}

}  // namespace
}  // namespace narad::metastore
