#pragma once
// FollowerSpace keeps the followers' reports about their volumes. It judges by them whether a
// commit fits, and how much space a follower must keep free. A part of Owner. Runs on the node's
// loop.
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner_core.h"
#include "internal/storage/partitions/follower_room.h"
#include "pkg/seglog/chunk.h"

namespace narad::replication {

class FollowerSpace final : public storage::FollowerRoom {
 public:
  FollowerSpace(const OwnedPartition& owned, OwnerCore& core) : owned_(owned), core_(core) {}

  // Takes the report in a follower's response, if that has one.
  void note(const PartitionReplica& follower, const ReplicaState& state);
  // Whether the follower has last reported ample room.
  bool is_roomy(const PartitionReplica& follower) const;
  // Returns AppendCall::keep_free for that chunk.
  std::uint64_t kept_free_by(const PartitionReplica& follower, const seglog::Chunk& chunk) const;

  bool is_known_to_fit(const RoomDemand& demand) const override;
  Task<void> ask_for_room() override;
  std::optional<std::string> shortage(const RoomDemand& demand) const override;

 private:
  // Returns whether the follower has responded in time.
  Task<bool> ask_for_space(ReplicaRef ref, PartitionReplica follower);
  // Returns null if the follower has not reported yet.
  const SpaceReport* space_of(const PartitionReplica& follower) const;
  // Returns an in-sync follower whose report fails the test, unless the commit needs none of those.
  template <class Test>
  const PartitionReplica* needed_follower_that_fails(const Row& row, Test test) const;
  bool is_failing(const PartitionReplica& member) const;

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Context& context_ = owned_.context();

  std::map<PartitionReplica, SpaceReport> space_reports_;  // about this partition
};

}  // namespace narad::replication
