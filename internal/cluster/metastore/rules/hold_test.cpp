// Holding a member for a stop: it acquires no data after the stop was found safe.
#include <gtest/gtest.h>

#include "internal/cluster/metastore/rules/apply.h"

namespace narad::metastore {
namespace {

class Hold : public ::testing::Test {
 protected:
  Hold() {
    for (const char* id : {"a", "b", "c"}) run(member(id));
  }
  CommandResult run(const Command& command) {
    CommandResult result = apply(state, state.applied.next(), command);
    check_invariants(state);
    return result;
  }
  static RegisterMember member(std::string id, std::string boot = "b0") {
    return {std::move(id), "h:7942", "c:7943", std::move(boot), {"d1"}, UnixMillis(1000)};
  }
  static CreateTopic creation(std::string name, std::uint32_t partitions) {
    CreateTopic c;
    c.name = std::move(name);
    c.incarnation = Incarnation(7);
    c.partitions = partitions;
    c.visibility_timeout_ms = 30'000;
    c.max_in_flight_per_partition = c.max_acked_ahead_per_partition = 100;
    return c;
  }
  CommandResult hold(std::string id) {
    return run(HoldMember{std::move(id), 600'000, state.versions.members, UnixMillis(5000)});
  }
  const Member& at(std::string_view id) { return *state.members.find(id); }
  // The partition of that topic which `node` owns.
  PartitionId of(const std::string& topic, std::string_view node) {
    const TopicRow& row = *state.topics.find(topic);
    for (std::uint32_t p = 0; p < row.assignments.size(); ++p) {
      if (row.assignments[p].owner_node == node) return PartitionId(p);
    }
    ADD_FAILURE() << node << " owns nothing of " << topic;
    return PartitionId(0);
  }
  MarkUsed use(const std::string& topic, const std::string& node) {
    return {topic, Incarnation(7), of(topic, node), node, "d1"};
  }

  State state;
};

TEST_F(Hold, OfAMemberThatHasNothing_KeepsItSo) {
  run(creation("orders", 3));
  const CommandResult held = hold("a");
  ASSERT_TRUE(held.done()) << held.text;
  EXPECT_EQ(std::get<Member>(held.row), at("a"));
  EXPECT_EQ(at("a").hold_ms, 600'000u);
  EXPECT_EQ(at("a").held_at, UnixMillis(5000));
  run(creation("bills", 4));
  for (const Assignment& a : state.topics.find("bills")->assignments) {
    EXPECT_NE(a.owner_node, "a") << "no new partition";
  }
  EXPECT_EQ(run(use("orders", "a")).code, ResultCode::conflict) << "no first record";
  EXPECT_TRUE(run(use("orders", "b")).done());
  SetTarget to_a{"orders", Incarnation(7), of("orders", "b"), "b", RaftIndex(0), "a", "d1", "x"};
  EXPECT_EQ(run(to_a).code, ResultCode::conflict) << "no move to it";
}

TEST_F(Hold, OfAMemberWithRecordsOrAMoveToIt_IsRefused) {
  run(creation("orders", 3));
  run(use("orders", "a"));
  EXPECT_EQ(hold("a").code, ResultCode::conflict);
  run(use("orders", "b"));
  run(SetTarget{"orders", Incarnation(7), of("orders", "b"), "b", RaftIndex(0), "c", "d1", "x"});
  EXPECT_EQ(hold("c").code, ResultCode::conflict);
  EXPECT_FALSE(at("c").held());
}

// Two nodes that are checked concurrently are not both held: the second check ignored the first.
TEST_F(Hold, CheckedBeforeAnotherWasHeld_IsRefused) {
  const RaftIndex seen = state.versions.members;
  EXPECT_TRUE(run(HoldMember{"a", 600'000, seen, UnixMillis(1)}).done());
  EXPECT_EQ(run(HoldMember{"b", 600'000, seen, UnixMillis(1)}).code, ResultCode::conflict);
  EXPECT_FALSE(at("b").held());
}

TEST_F(Hold, DeadOrUnknownMembersAndWildTimes_AreRefused) {
  EXPECT_EQ(hold("x").code, ResultCode::not_found);
  const RaftIndex seen = state.versions.members;
  EXPECT_EQ(run(HoldMember{"a", 999, seen, UnixMillis(1)}).code, ResultCode::invalid);
  EXPECT_EQ(run(HoldMember{"a", kHoldMsMax + 1, seen, UnixMillis(1)}).code, ResultCode::invalid);
  run(MarkDead{"a", at("a").stamp});
  EXPECT_EQ(hold("a").code, ResultCode::conflict);
}

TEST_F(Hold, EndsWithTheReturnOfTheMember) {
  hold("a");
  run(member("a"));
  EXPECT_TRUE(at("a").held()) << "the same process: it has not stopped yet";
  run(MarkDead{"a", at("a").stamp});
  EXPECT_TRUE(at("a").held());
  run(member("a", "b1"));
  EXPECT_FALSE(at("a").held());
  EXPECT_TRUE(at("a").receives());
}

TEST_F(Hold, Release_EndsThatHoldAndNoOther) {
  hold("a");
  const RaftIndex first = at("a").hold_id;
  hold("a");  // longer
  EXPECT_TRUE(run(ReleaseMember{"a", first}).done());
  EXPECT_TRUE(at("a").held());
  const RaftIndex second = at("a").hold_id;
  EXPECT_TRUE(run(ReleaseMember{"a", second}).done());
  EXPECT_FALSE(at("a").held());
  const RaftIndex version = state.versions.members;
  EXPECT_TRUE(run(ReleaseMember{"a", second}).done());
  EXPECT_EQ(state.versions.members, version) << "nothing was left to do";
  EXPECT_EQ(run(ReleaseMember{"x", first}).code, ResultCode::not_found);
}

}  // namespace
}  // namespace narad::metastore
