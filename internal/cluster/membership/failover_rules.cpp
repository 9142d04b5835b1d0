#include "internal/cluster/membership/failover_rules.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "internal/core/model/disks/disk_fault.h"
#include "internal/core/model/topics/holders.h"
#include "pkg/base/assert.h"

namespace narad::cluster {
namespace {

std::size_t estimated_bytes(const metastore::ReplicaChange& change) {
  std::size_t bytes = 128 + change.name.size();
  for (const auto* list : {&change.replicas, &change.in_sync}) {
    for (const PartitionReplica& r : *list) bytes += 32 + r.node.size() + r.disk.size();
  }
  return bytes;
}

// Decides one partition after another, and spreads their new owners and disks.
class FailoverPlanner {
 public:
  FailoverPlanner(const metastore::State& state, const FailoverInputs& inputs)
      : state_(state), inputs_(inputs) {}

  // Whether there is certainly nothing to decide. It copies nothing, unlike decide().
  bool is_settled(const Assignment& row) const {
    return row.in_sync.size() == row.replicas.size() &&
           std::ranges::all_of(row.in_sync, [&](const PartitionReplica& r) {
             return is_usable(r) && lists(row.replicas, r);
           });
  }

  std::optional<PlannedChange> decide(const Topic& topic, PartitionId partition,
                                      const Assignment& row) {
    row_ = &row;
    min_in_sync_ = topic.min_in_sync;
    needs_store_ = metastore::needs_store(topic, row);
    change_ = metastore::unchanged_replicas({topic.name, partition}, row);
    reason_.reset();
    take_back_disks();
    if (!row.used) admit_all();
    // These go first, so that an old owner, which may still have the records, is the one to stay.
    drop_if(ChangeReason::follower_disk_lost,
            [&](const PartitionReplica& r) { return is_lost(r) || !lists(change_.replicas, r); });
    replace_owner();
    if (inputs_.drops_absent) {
      drop_if(ChangeReason::follower_absent, [&](const PartitionReplica& r) {
        return presence(r.node) == Presence::absent && !is_expected(r);
      });
    }
    if (is_usable(change_.owner) || !row.used) replace_lost_disks();
    if (!reason_) return std::nullopt;
    return PlannedChange{std::move(change_), reason_->first, reason_->second};
  }

 private:
  Presence presence(const std::string& node) const {
    const auto known = inputs_.nodes.find(node);
    const metastore::Member* member = state_.members.find(node);
    if (known == inputs_.nodes.end() || member == nullptr) return Presence::uncertain;
    // Nobody sends to a member with a dead mark, even if its Raft replica responds.
    const bool dead = member->status == metastore::MemberStatus::dead;
    return dead ? std::max(known->second, Presence::down) : known->second;
  }
  bool is_lost(const PartitionReplica& replica) const {
    const metastore::Member* member = state_.members.find(replica.node);
    return member == nullptr || std::ranges::count(member->disks, replica.disk) == 0;
  }
  bool is_expected(const PartitionReplica& replica) const {
    return inputs_.awaits_restarts && !is_lost(replica) &&
           state_.members.find(replica.node)->status != metastore::MemberStatus::dead;
  }
  // REQUIRES: !is_lost(replica).
  bool is_faulty(const PartitionReplica& replica) const {
    return disk_fault::refuses_replicas(state_.members.find(replica.node)->fault_of(replica.disk));
  }
  bool is_usable(const PartitionReplica& replica) const {
    return presence(replica.node) <= Presence::lagging && !is_lost(replica) && !is_faulty(replica);
  }
  bool is_only_full(const PartitionReplica& replica) const {
    return presence(replica.node) <= Presence::lagging && !is_lost(replica) &&
           state_.members.find(replica.node)->fault_of(replica.disk) == disk_fault::kFull;
  }
  // A full replica serves consumers, whose acks free its space.
  bool may_take_over(const PartitionReplica& replica) const {
    return is_usable(replica) || (is_only_full(replica) && !is_only_full(change_.owner));
  }
  bool may_shrink() const { return change_.in_sync.size() > min_in_sync_; }
  void note(ChangeReason reason, const std::string& node) {
    if (!reason_ || reason < reason_->first) reason_.emplace(reason, node);
  }

  // A disk that returns while it is still in sync has every record, unlike its replacement.
  void take_back_disks() {
    for (const PartitionReplica& former : change_.in_sync) {
      const auto entry = std::ranges::find(change_.replicas, former.node, &PartitionReplica::node);
      if (entry == change_.replicas.end() || row_->is_in_sync(*entry)) continue;
      if (!is_usable(former)) continue;
      *entry = former;
      note(ChangeReason::disk_returned, former.node);
    }
  }

  // Without records, every replica is in sync. The new epoch makes an owner that is just creating
  // the log start again with the new members.
  void admit_all() {
    for (const PartitionReplica& replica : change_.replicas) {
      if (lists(change_.in_sync, replica) || !is_usable(replica)) continue;
      change_.in_sync.push_back(replica);
      change_.new_epoch = true;
      note(ChangeReason::follower_returned, replica.node);
    }
  }

  template <class Predicate>
  void drop_if(ChangeReason reason, Predicate unwanted) {
    for (auto at = change_.in_sync.begin(); at != change_.in_sync.end() && may_shrink();) {
      if (*at == change_.owner || !unwanted(*at)) {
        ++at;
        continue;
      }
      note(reason, at->node);
      at = change_.in_sync.erase(at);
    }
  }

  std::optional<ChangeReason> why_owner_cannot_serve() const {
    const PartitionReplica& owner = change_.owner;
    if (is_lost(owner)) return ChangeReason::owner_disk_lost;
    if (presence(owner.node) >= Presence::down) return ChangeReason::owner_down;
    if (!is_faulty(owner)) return std::nullopt;
    // An owner that must stay in sync is handed the partition back if its log is the longest.
    // Taking the partition from it once more would repeat that without end.
    const metastore::Member& member = *state_.members.find(owner.node);
    const bool handed_back = row_->owned_by_move > member.changed_at;
    if (handed_back && !may_shrink() && member.can_read(owner.disk)) return std::nullopt;
    return ChangeReason::owner_disk_faulty;
  }

  // Prefers a member that has space and the store, is up to date and will stay, then the one that
  // has been given the fewest partitions in this plan, and then the order of the replicas.
  const PartitionReplica* successor() {
    const auto rank = [&](const PartitionReplica& r) {
      const metastore::Member& member = *state_.members.find(r.node);
      return std::tuple(is_only_full(r), needs_store_ && member.lacks_store(), presence(r.node),
                        !member.receives(), given_[r.node]);
    };
    const PartitionReplica* best = nullptr;
    for (const PartitionReplica& replica : change_.replicas) {
      if (!lists(change_.in_sync, replica)) continue;
      if (may_take_over(replica) && (best == nullptr || rank(replica) < rank(*best)))
        best = &replica;
    }
    return best;
  }

  void replace_owner() {
    const std::optional<ChangeReason> reason = why_owner_cannot_serve();
    const PartitionReplica* next = reason ? successor() : nullptr;
    if (next == nullptr) return;
    ++given_[next->node];
    const PartitionReplica former = std::exchange(change_.owner, *next);
    if (may_shrink() && !is_expected(former)) std::erase(change_.in_sync, former);
    note(*reason, former.node);
  }

  // The owner fills the new replica and admits it. The lost one may have to stay in sync till then.
  void replace_lost_disks() {
    for (PartitionReplica& replica : change_.replicas) {
      if (replica == change_.owner || !is_lost(replica)) continue;
      if (presence(replica.node) > Presence::lagging) continue;
      const metastore::Member& member = *state_.members.find(replica.node);
      const auto rank = [&](const std::string& disk) {
        return std::pair(!member.fault_of(disk).empty(), placed_[{member.id, disk}]);
      };
      const std::string* best = nullptr;
      for (const std::string& disk : member.disks) {
        if (member.is_draining(disk) || is_faulty({member.id, disk})) continue;
        if (best == nullptr || rank(disk) < rank(*best)) best = &disk;
      }
      if (best == nullptr) continue;
      replica.disk = *best;
      ++placed_[replica];
      note(ChangeReason::disk_replaced, replica.node);
    }
  }

  const metastore::State& state_;
  const FailoverInputs& inputs_;
  std::map<std::string, std::size_t> given_;        // partitions, by new owner
  std::map<PartitionReplica, std::size_t> placed_;  // replicas, by new disk

  // The partition that is being decided.
  const Assignment* row_ = nullptr;
  std::size_t min_in_sync_ = 1;
  bool needs_store_ = false;
  metastore::ReplicaChange change_;
  std::optional<std::pair<ChangeReason, std::string>> reason_;
};

}  // namespace

std::string_view describe(ChangeReason reason) {
  switch (reason) {
    case ChangeReason::owner_down:
      return "the owner does not respond";
    case ChangeReason::owner_disk_lost:
      return "the owner no longer has the disk";
    case ChangeReason::owner_disk_faulty:
      return "the owner's disk has a fault";
    case ChangeReason::disk_returned:
      return "a disk that is still in sync has returned";
    case ChangeReason::disk_replaced:
      return "another disk of the node replaces a lost one";
    case ChangeReason::follower_disk_lost:
      return "a follower no longer has the disk";
    case ChangeReason::follower_absent:
      return "a follower does not respond";
    case ChangeReason::follower_returned:
      return "a replica of an unused partition is available";
  }
  NARAD_ASSERT(false, "unknown reason");
}

void FailoverScan::follow(const metastore::State& state, const FailoverInputs& inputs) {
  Basis basis{inputs.nodes, inputs.drops_absent, inputs.awaits_restarts, state.versions.members};
  // Whether a node lags affects only the choice among successors.
  for (auto& [node, presence] : basis.nodes) presence = std::max(presence, Presence::lagging);
  if (basis != basis_) {
    basis_ = std::move(basis);
    unsettled_.clear();
    seen_ = {};
  }
  seen_.diff(state.topics, [&](const metastore::TopicRow* before, const metastore::TopicRow* now) {
    if (before != nullptr) unsettled_.erase(before->key());
    if (now != nullptr) unsettled_.emplace_hint(unsettled_.end(), now->key(), now);
  });
  seen_ = state.topics;
}

std::vector<PlannedChange> FailoverScan::plan(const metastore::State& state,
                                              const FailoverInputs& inputs) {
  follow(state, inputs);
  FailoverPlanner planner(state, inputs);
  std::vector<PlannedChange> urgent, others;
  std::size_t urgent_bytes = 0, other_bytes = 0;
  // Returns true if no partition of the topic needs a change.
  const auto examine = [&](const metastore::TopicRow& topic) {
    bool settled = true;
    for (std::uint32_t p = 0; p < topic.assignments.size(); ++p) {
      const Assignment& row = topic.assignments[p];
      if (urgent_bytes >= inputs.bytes_max) return false;
      if (!row.used && other_bytes >= inputs.bytes_max) {
        settled = false;
        continue;
      }
      if (!row.replicated() || awaits_promotion(row) || planner.is_settled(row)) continue;
      std::optional<PlannedChange> planned = planner.decide(topic.topic, PartitionId(p), row);
      if (!planned) continue;
      settled = false;
      const bool is_urgent = row.used && is_failover(planned->reason);
      std::size_t& bytes = is_urgent ? urgent_bytes : other_bytes;
      if (bytes >= inputs.bytes_max) continue;
      bytes += estimated_bytes(planned->change);
      (is_urgent ? urgent : others).push_back(std::move(*planned));
    }
    return settled;
  };
  std::erase_if(unsettled_, [&](const auto& item) { return examine(*item.second); });
  return urgent.empty() ? std::move(others) : std::move(urgent);
}

}  // namespace narad::cluster
