// Tests of the bookkeeping that detects restored nodes. internal/testing/nodetest has tests with
// whole nodes.
#include "internal/cluster/membership/progress.h"

#include <gtest/gtest.h>

namespace narad::cluster {
namespace {

wire::PartitionProgress progress(std::uint32_t partition, std::uint64_t hwm) {
  return {{"t", PartitionId(partition)}, Incarnation(1), RaftIndex(0), LogId(7), Offset(hwm)};
}

TEST(OwnProgress, ManyPartitions_AreSentInPiecesAndThenOnlyIfChanged) {
  OwnProgress own;
  for (std::uint32_t p = 0; p < 10'000; ++p) own.update(progress(p, 5));
  std::uint64_t serial = 0;
  std::size_t sent = 0;
  while (serial < own.serial()) {
    const wire::Progress piece = own.changes_after(serial, 3000);
    ASSERT_LE(piece.partitions.size(), 3000u);
    ASSERT_EQ(wire::decode_progress(wire::encode(piece)).value(), piece);
    sent += piece.partitions.size();
    serial = piece.serial;
  }
  EXPECT_EQ(sent, 10'000u);
  own.update(progress(3, 5));
  own.update(progress(4, 6));
  EXPECT_EQ(own.changes_after(serial, 3000).partitions, std::vector{progress(4, 6)});
}

TEST(OwnProgress, RaftEntriesOfHeartbeats_CauseNoReport) {
  OwnProgress own;
  wire::NodeProgress node{"d1", 9, RaftIndex(10), Sequence(1), Sequence(1)};
  metastore::Versions versions;
  own.update(node, versions);
  const std::uint64_t serial = own.serial();
  node.raft_index = RaftIndex(11);
  own.update(node, versions);
  EXPECT_EQ(own.serial(), serial);
  versions.topics = node.raft_index = RaftIndex(12);
  own.update(node, versions);
  EXPECT_GT(own.serial(), serial);
}

TEST(LostProgress, AnotherLogOwnershipOrReplica_IsNoLoss) {
  const wire::PartitionProgress before = progress(0, 30);
  wire::PartitionProgress reset = progress(0, 10), moved = reset, recreated = reset;
  reset.log = LogId(8);
  moved.owned_by_move = RaftIndex(4);
  recreated.incarnation = Incarnation(2);
  for (const auto& found : {reset, moved, recreated, progress(0, 30), progress(0, 31)}) {
    EXPECT_FALSE(lost_records(before, found));
  }
  const wire::NodeProgress node{"d1", 9, RaftIndex(10), Sequence(50), Sequence(45)};
  EXPECT_FALSE(lost_by_node(node, {"d1", 8, RaftIndex(0), Sequence(0), Sequence(0)}).any());
}

TEST(LostProgress, ShorterLogs_AreDescribedWithTheirRanges) {
  LostProgress lost = lost_by_node({"d1", 9, RaftIndex(10), Sequence(50), Sequence(45)},
                                   {"d1", 9, RaftIndex(7), Sequence(30), Sequence(30)});
  lost.partitions.push_back(lost_records(progress(2, 30), progress(2, 10)).value());
  EXPECT_EQ(describe(lost),
            "offsets 10 to 29 of t/2, 20 ingress WAL records (5 not known to be dispatched), 3 "
            "Raft entries");
}

TEST(WitnessedWal, Reports_ProveAnEntryOnceTheRecordsOfItsTimeAreDispatched) {
  metastore::State state;
  metastore::Member member;
  member.id = "n1";
  state.members.put(std::make_shared<const metastore::Member>(member));
  WitnessedProgress witness;
  const auto after = [&](RaftIndex generation, wire::NodeProgress node) {
    witness.take("n1", {generation, 1, std::move(node)}, state);
    return witness.dispatched_at("n1").value();
  };
  const RaftIndex first(1);
  EXPECT_EQ(after(first, {"d", 1, RaftIndex(5), Sequence(0), Sequence(0)}), 0U) << "not open";
  EXPECT_EQ(after(first, {"d", 1, RaftIndex(10), Sequence(7), Sequence(3)}), 0U);
  EXPECT_EQ(after(first, {"d", 1, RaftIndex(20), Sequence(9), Sequence(6)}), 0U);
  EXPECT_EQ(after(first, {"d", 1, RaftIndex(30), Sequence(9), Sequence(7)}), 10U);
  EXPECT_EQ(after(first, {"d", 1, RaftIndex(40), Sequence(9), Sequence(9)}), 40U);
  EXPECT_EQ(after(RaftIndex(50), {"d", 1, RaftIndex(50), Sequence(11), Sequence(9)}), 40U);
  EXPECT_EQ(after(RaftIndex(60), {"new", 2, RaftIndex(60), Sequence(2), Sequence(1)}), 0U);
}

}  // namespace
}  // namespace narad::cluster
