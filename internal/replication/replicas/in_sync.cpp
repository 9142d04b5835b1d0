#include "internal/replication/replicas/in_sync.h"

#include <algorithm>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::replication {

InSync::InSync(const Assignment& row, std::uint32_t min_in_sync) : min_in_sync_(min_in_sync) {
  for (const PartitionReplica& replica : row.replicas) {
    if (replica.node != row.owner_node) followers_.push_back({replica});
  }
}

// Returns null for the owner, and for a member whose disk has been replaced.
const FollowerProgress* InSync::find(const PartitionReplica& replica) const {
  const auto found = std::ranges::find(followers_, replica, &FollowerProgress::replica);
  return found == followers_.end() ? nullptr : &*found;
}

template <class Visit>
void InSync::for_each_awaited(const Assignment& row, Visit visit) const {
  const auto wait_for = [&](const PartitionReplica& member) {
    if (member.node != row.owner_node || member.disk != row.owner_disk) visit(find(member));
  };
  std::ranges::for_each(row.in_sync, wait_for);
  if (admission_pending(row)) std::ranges::for_each(proposed_, wait_for);
  for (const FollowerProgress& follower : followers_) {
    if (follower.joining && !follower.failing && !follower.slow) wait_for(follower.replica);
  }
}

std::optional<Offset> InSync::high_watermark(const Assignment& row, Offset own_end) const {
  std::optional<Offset> lowest = own_end;
  for_each_awaited(row, [&](const FollowerProgress* follower) {
    if (follower == nullptr || !follower->has_marker || !follower->confirmed) lowest.reset();
    if (lowest) lowest = std::min(*lowest, *follower->confirmed);
  });
  return lowest;
}

std::uint64_t InSync::committed_leases(const Assignment& row, std::uint64_t own_last) const {
  for_each_awaited(row, [&](const FollowerProgress* follower) {
    own_last = std::min(own_last, follower != nullptr ? follower->leases : 0);
  });
  return own_last;
}

std::vector<PartitionReplica> InSync::wanted(const Assignment& row, Offset committed) const {
  std::vector<PartitionReplica> members = row.in_sync;
  for (const FollowerProgress& follower : followers_) {
    const bool level = follower.has_marker && follower.confirmed >= committed &&
                       follower.leases >= leases_required_;
    if (level && !follower.failing && !follower.lacks_acks && !row.is_in_sync(follower.replica)) {
      members.push_back(follower.replica);
    }
  }
  // A full follower can take the place of a member that stores nothing at all.
  const auto stores_state = [&](const PartitionReplica& member) {
    const FollowerProgress* follower = find(member);
    return follower != nullptr ? !follower->failing || follower->full : member == row.owner();
  };
  for (const FollowerProgress& follower : followers_) {
    if (follower.stores_only_state(committed) && follower.leases >= leases_required_ &&
        !row.is_in_sync(follower.replica) &&
        std::cmp_less(std::ranges::count_if(members, stores_state), min_in_sync_))
      members.push_back(follower.replica);
  }
  const auto drop = [&](const PartitionReplica& member) {
    if (members.size() > min_in_sync_) std::erase(members, member);
  };
  for (const PartitionReplica& member : row.in_sync) {
    if (std::ranges::find(row.replicas, member) == row.replicas.end()) drop(member);
  }
  for (const FollowerProgress& follower : followers_) {
    if (follower.stores_only_state(committed)) continue;
    // A member that is behind the high watermark has lost records.
    if (follower.failing || (follower.confirmed && *follower.confirmed < committed)) {
      drop(follower.replica);
    }
  }
  for (const FollowerProgress& follower : followers_) {
    if (follower.stores_only_state(committed)) drop(follower.replica);
  }
  // The leader would add it to an unused partition again, whose first use would then start over.
  for (const FollowerProgress& follower : followers_) {
    if (follower.slow && row.used) drop(follower.replica);
  }
  NARAD_ASSERT(members.size() >= std::min<std::size_t>(row.in_sync.size(), min_in_sync_));
  return members;
}

std::optional<std::vector<PartitionReplica>> InSync::proposal(const Assignment& row,
                                                              Offset committed) const {
  std::vector<PartitionReplica> members = wanted(row, committed);
  if (members == row.in_sync && !admission_pending(row)) return std::nullopt;
  return members;
}

void InSync::proposing(const Assignment& row, const std::vector<PartitionReplica>& in_sync) {
  NARAD_ASSERT(proposed_at_ <= row.changed_at, "an older row would forget an admission");
  if (proposed_at_ != row.changed_at) proposed_.clear();
  proposed_at_ = row.changed_at;
  for (const PartitionReplica& member : in_sync) {
    if (row.is_in_sync(member) || std::ranges::find(proposed_, member) != proposed_.end()) continue;
    proposed_.push_back(member);
  }
}

bool InSync::admission_pending(const Assignment& row) const {
  return !proposed_.empty() && proposed_at_ == row.changed_at;
}

std::vector<PartitionReplica> InSync::blockers(const Assignment& row, Offset committed) const {
  std::vector<PartitionReplica> members = wanted(row, committed);
  std::erase_if(members, [&](const PartitionReplica& member) {
    const FollowerProgress* follower = find(member);
    return follower != nullptr ? !follower->failing : member == row.owner();
  });
  return members;
}

bool InSync::store_only_state(const std::vector<PartitionReplica>& replicas,
                              Offset committed) const {
  return std::ranges::all_of(replicas, [&](const PartitionReplica& replica) {
    const FollowerProgress* follower = find(replica);
    return follower != nullptr && follower->stores_only_state(committed);
  });
}

std::string nodes_of(const std::vector<PartitionReplica>& replicas) {
  std::string text;
  for (const PartitionReplica& replica : replicas)
    text += cat(text.empty() ? "" : ", ", replica.node);
  return text;
}

}  // namespace narad::replication
