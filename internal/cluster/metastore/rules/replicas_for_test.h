#pragma once
// The fixture for tests of the rules for replicated partitions.
#include <gtest/gtest.h>

#include "internal/cluster/metastore/commands_for_test.h"
#include "internal/cluster/metastore/rules/apply.h"

namespace narad::metastore {

// Four members with the disk "d". Partition t/0 is used, and has replicas on n1 (its owner), n2,
// n3.
class ReplicaRules : public testing::Test {
 protected:
  using Set = std::vector<PartitionReplica>;

  void SetUp() override {
    for (const char* id : {"n1", "n2", "n3", "n4"}) start(id, "d");
    ASSERT_EQ(enter(create("t", 3, 1)), "");
    ASSERT_EQ(enter(MarkUsed{"t", kIncarnation, kP, "n1", "d"}), "");
    ASSERT_EQ(row().in_sync, on("123"));
  }
  // Returns the text of the refusal, or an empty string.
  std::string enter(const Command& command) {
    const CommandResult result = apply(state, state.applied.next(), command);
    check_invariants(state);
    return result.done() ? "" : result.text;
  }
  void start(const std::string& id, const std::string& disk) {
    ASSERT_EQ(enter(RegisterMember{id, "h", "c", disk, {disk}, UnixMillis(1)}), "");
  }
  void dies(const std::string& id) { enter(MarkDead{id, state.members.find(id)->stamp}); }
  static CreateTopic create(std::string name, std::uint32_t factor, std::uint32_t partitions) {
    CreateTopic c = stored_topic(std::move(name), kIncarnation.value());
    c.partitions = partitions;
    c.replication_factor = factor;
    return c;
  }
  static UpdateTopic min_in_sync(std::uint32_t value) {
    UpdateTopic c;
    c.name = "t";
    c.incarnation = kIncarnation;
    c.min_in_sync = value;
    return c;
  }
  // Returns the replicas on the members with these numbers.
  static Set on(std::string_view numbers) {
    Set set;
    for (const char number : numbers) set.push_back({std::string("n") + number, "d"});
    return set;
  }
  Assignment row(const char* topic = "t", std::uint32_t p = 0) const {
    return *state.assignment(topic, PartitionId(p));
  }
  // The first member of `in_sync` is the owner.
  ReplicaChange proposal(std::string_view in_sync, std::string_view replicas = "123") const {
    return {"t", kIncarnation, kP, row().changed_at, on(in_sync)[0], on(replicas), on(in_sync)};
  }
  std::string change(const ReplicaChange& c) { return enter(ChangeReplicas{{c}}); }
  std::string promote(const char* node) {
    return enter(PromoteReplica{"t", kIncarnation, kP, row().changed_at, node});
  }

  State state;
};

}  // namespace narad::metastore
