// Tests of the rules for replicated partitions, through the entries that apply them.
#include "internal/cluster/metastore/rules/replica_rules.h"

#include <gmock/gmock.h>

#include <map>
#include <set>

#include "internal/cluster/metastore/codec.h"
#include "internal/cluster/metastore/rules/replicas_for_test.h"
#include "internal/cluster/metastore/storage/snapshot.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

using testing::HasSubstr;

TEST_F(ReplicaRules, Placement_SpreadsReplicasAndTheSuccessorsOfEachOwner) {
  ASSERT_EQ(enter(create("wide", 3, 12)), "");
  std::map<std::string, int> copies;
  std::set<std::string> owner_and_successor;
  for (const Assignment& a : state.topics.find("wide")->assignments) {
    EXPECT_EQ(a.in_sync, a.replicas);
    EXPECT_EQ(a.owner_epoch, state.applied);
    for (const PartitionReplica& replica : a.replicas) ++copies[replica.node];
    owner_and_successor.insert(a.owner_node + a.replicas[1].node);
  }
  EXPECT_THAT(copies, testing::Each(testing::Pair(testing::_, 9)));
  EXPECT_EQ(owner_and_successor.size(), 12u);
}

TEST_F(ReplicaRules, Placement_UsesADeadMemberLastAndADrainingOneNever) {
  dies("n2");
  ASSERT_EQ(enter(SetDraining{"n4", true}), "");
  ASSERT_EQ(enter(create("u", 3, 4)), "");
  for (const Assignment& a : state.topics.find("u")->assignments) {
    EXPECT_THAT(a.replicas, testing::AnyOf(on("132"), on("312")));
  }
  EXPECT_THAT(enter(create("v", 4, 1)), HasSubstr("has 3 that are not being decommissioned"));
}

TEST_F(ReplicaRules, Settings_AreDefaultedAndChecked) {
  EXPECT_EQ(state.topics.find("t")->topic.min_in_sync, 2u);
  EXPECT_THAT(enter(create("u", 8, 1)), HasSubstr("between 1 and 7"));
  EXPECT_THAT(enter(create("u", 5, 1)), HasSubstr("the cluster has 4"));
  EXPECT_THAT(enter(min_in_sync(4)), HasSubstr("between 1 and the replication factor"));
}

TEST_F(ReplicaRules, ChangeOfNothing_RaisesTheVersionSoThatEarlierProposalsFail) {
  const ReplicaChange late = proposal("12");
  const RaftIndex epoch = row().owner_epoch;
  ASSERT_EQ(change(proposal("123")), "");
  EXPECT_THAT(change(late), HasSubstr("has changed since it was read"));
  EXPECT_EQ(row().in_sync, on("123"));
  EXPECT_EQ(row().owner_epoch, epoch);
}

TEST_F(ReplicaRules, NewOwnerOrReplicas_BeginAnEpochAndOnlyTheOwnerAnOwnership) {
  ASSERT_EQ(change(proposal("23")), "");
  const RaftIndex failover = state.applied;
  EXPECT_EQ(row().owner_node, "n2");
  EXPECT_EQ(row().owner_epoch, failover);
  ASSERT_EQ(change(proposal("23", "423")), "");
  EXPECT_EQ(row().owner_epoch, state.applied);
  ReplicaChange renewal = proposal("23", "423");
  renewal.new_epoch = true;
  ASSERT_EQ(change(renewal), "");
  EXPECT_EQ(row().owner_epoch, state.applied);
  EXPECT_EQ(row().owned_by_move, failover);
}

TEST_F(ReplicaRules, InSyncSet_KeepsTheOwnerAndItsMinimum) {
  EXPECT_THAT(change(proposal("1")), HasSubstr("min_in_sync is 2"));
  EXPECT_THAT(change(proposal("11")), HasSubstr("lists a replica twice"));
  EXPECT_THAT(change(proposal("12", "122")), HasSubstr("a node of its own"));
  EXPECT_THAT(change(proposal("12", "23")), HasSubstr("owner must be one of the replicas"));
  ReplicaChange without_owner = proposal("123");
  without_owner.in_sync = on("23");
  EXPECT_THAT(change(without_owner), HasSubstr("owner must be in the in-sync set"));
}

TEST_F(ReplicaRules, Failover_GoesOnlyToAnInSyncReplicaThatStillHasItsDisk) {
  ASSERT_EQ(change(proposal("12")), "");
  EXPECT_THAT(change(proposal("32")), HasSubstr("n3 is not in sync"));
  start("n2", "empty");
  EXPECT_THAT(change(proposal("21")), HasSubstr("n2 is not a member that has disk d"));
}

TEST_F(ReplicaRules, Admission_NeedsAListedReplicaAndTheSameEpoch) {
  ASSERT_EQ(change(proposal("12")), "");
  EXPECT_THAT(change(proposal("124")), HasSubstr("without being a replica"));
  EXPECT_THAT(change(proposal("124", "124")), HasSubstr("while a new epoch begins"));
  EXPECT_THAT(change(proposal("213")), HasSubstr("while a new epoch begins"));
  EXPECT_EQ(change(proposal("123")), "");
}

TEST_F(ReplicaRules, Batch_AppliesTheAllowedChangesAndSeesItsOwnEarlierOnes) {
  ASSERT_EQ(enter(create("single", 0, 1)), "");
  const ReplicaChange single = unchanged_replicas({"single", kP}, row("single"));
  EXPECT_THAT(enter(ChangeReplicas{{single, proposal("12"), proposal("31")}}),
              HasSubstr("only one copy"));
  EXPECT_EQ(row().in_sync, on("12"));
}

TEST_F(ReplicaRules, MinInSync_RisesOnlyWithThatManyInSyncOnTheirDisksAndFallsAtOnce) {
  ASSERT_EQ(change(proposal("12")), "");
  EXPECT_THAT(enter(min_in_sync(3)), HasSubstr("t/0 has only 2 in sync"));
  ASSERT_EQ(change(proposal("123")), "");
  const ReplicaChange late = proposal("12");
  ASSERT_EQ(enter(min_in_sync(3)), "");
  EXPECT_THAT(change(late), HasSubstr("min_in_sync is 3"));
  start("n3", "empty");
  ASSERT_EQ(enter(min_in_sync(1)), "");
  EXPECT_THAT(enter(min_in_sync(3)), HasSubstr("t/0 has only 2 in sync"));
  EXPECT_EQ(change(proposal("1")), "");
}

TEST_F(ReplicaRules, Promotion_TakesTheOwnersPlaceAndZeroesAttachOffsets) {
  const NewLink link{"t", kIncarnation, 1, 0, {Offset(9)}, {RaftIndex(0)}};
  ASSERT_EQ(enter(CreateChild{create("child", 0, 1), link, false, {}}), "");
  const auto attach_offset = [&] { return state.topics.find("child")->topic.attach_offset(kP); };
  ASSERT_EQ(change(proposal("23")), "");
  EXPECT_EQ(attach_offset(), Offset(9));
  EXPECT_THAT(promote("n4"), HasSubstr("has no replica"));
  ASSERT_EQ(promote("n1"), "");
  EXPECT_EQ(row().in_sync, on("13"));
  EXPECT_EQ(row().owner_node, "n1");
  EXPECT_EQ(row().promoted_epoch, state.applied);
  EXPECT_EQ(attach_offset(), Offset(0));
}

TEST_F(ReplicaRules, MovesOfOneCopyAndDepartures_AreRefused) {
  EXPECT_THAT(enter(SetTarget{"t", kIncarnation, kP, "n1", RaftIndex(0), "n4", "d", "operator"}),
              HasSubstr("needs a list of replicas"));
  EXPECT_THAT(enter(ForcePromote{"t", kIncarnation, kP, "n1", RaftIndex(0), RaftIndex(0), "why"}),
              HasSubstr("only one of its replicas can be promoted"));
  ASSERT_EQ(enter(SetDraining{"n3", true}), "");
  EXPECT_THAT(enter(Leaving{"n3", state.applied}), HasSubstr("t/0"));
}

TEST_F(ReplicaRules, Hold_IsRefusedOnlyForAMemberThatMinInSyncNeeds) {
  const auto hold = [&](const char* id) {
    return enter(HoldMember{id, 60'000, state.versions.members, UnixMillis(1)});
  };
  EXPECT_EQ(hold("n1"), "");
  EXPECT_THAT(hold("n2"), HasSubstr("t/0 would have fewer than 2 in sync"));
}

TEST_F(ReplicaRules, Reset_IsRefusedUntilEveryDiskIsLostAndThenPlacesNewReplicas) {
  const auto reset = [&] {
    const Member& owner = *state.members.find("n1");
    return enter(ResetPartition{"t", kIncarnation, kP, row().changed_at, owner.dead_mark, "empty",
                                "n4", "d", LogId(5), "reset", "why", UnixMillis(1)});
  };
  ASSERT_EQ(change(proposal("12")), "");
  for (const char* id : {"n1", "n2"}) start(id, "empty");
  dies("n3");
  EXPECT_THAT(reset(), HasSubstr("n3 may still have a replica"));
  start("n3", "empty");
  ASSERT_EQ(reset(), "");
  EXPECT_EQ(row().owner_epoch, state.applied);
  EXPECT_THAT(row().in_sync, testing::SizeIs(3));
  for (const PartitionReplica& replica : row().in_sync) EXPECT_TRUE(state.has_disk(replica));
}

TEST_F(ReplicaRules, Snapshot_KeepsTheReplicasAndOmitsTheFieldsForOneCopy) {
  ASSERT_EQ(change(proposal("12")), "");
  ASSERT_EQ(promote("n3"), "");
  ASSERT_EQ(enter(create("single", 0, 1)), "");
  SnapshotReader reader;
  ASSERT_TRUE(write_snapshot(state, [&](ByteView bytes) { return reader.feed(bytes); }));
  const State read = reader.finish().value();
  EXPECT_EQ(*read.assignment("t", kP), row());
  for (const char* name : {"t", "single"}) {
    EXPECT_EQ(read.topics.find(name)->topic, state.topics.find(name)->topic);
  }
  EXPECT_THAT(encode_topic(state.topics.find("single")->topic, state.applied) +
                  encode_assignment(row("single")),
              testing::Not(testing::ContainsRegex("replica|in_sync|owner_epoch|promoted")));
}

}  // namespace
}  // namespace narad::metastore
