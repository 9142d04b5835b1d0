#include "internal/cluster/healing_rules.h"

#include <algorithm>
#include <optional>
#include <tuple>

#include "internal/metastore/rules/disk_rules.h"
#include "internal/model/holders.h"

namespace narad::cluster {
namespace {

constexpr std::size_t kHealingChangesMax = 500;

class HealingPlanner {
 public:
  HealingPlanner(const metastore::State& state, const HealingInputs& inputs)
      : state_(state), inputs_(inputs), free_bytes_(inputs.free_bytes) {}

  HealingPlan run() {
    state_.topics.for_each([&](const metastore::TopicRowPtr& row) {
      if (row->topic.replication_factor == 1) return;
      for (std::uint32_t p = 0; p < row->assignments.size(); ++p)
        examine({&row->topic, PartitionId(p), &row->assignments[p]});
    });
    if (lacking_.empty()) return std::move(plan_);
    loads_ = metastore::disk_loads(state_);
    for (const auto& [partition, replica] : filling_) reserve(replica, size_of(partition));
    std::ranges::sort(lacking_, {}, [](const Item& item) {
      return std::tuple(!item.row->used, item.copies, std::string_view(item.topic->name),
                        item.partition);
    });
    for (const Item& item : lacking_) add_replica(item);
    return std::move(plan_);
  }

 private:
  struct Item {
    const Topic* topic = nullptr;
    PartitionId partition{0};
    const Assignment* row = nullptr;
    std::size_t copies = 0;  // in sync and working
    TopicPartition id() const { return {topic->name, partition}; }
  };

  bool leaves(const PartitionReplica& replica) const {
    const metastore::Member* member = state_.members.find(replica.node);
    return member == nullptr || member->draining;
  }
  bool is_held(const PartitionReplica& replica) const {
    const metastore::Member* member = state_.members.find(replica.node);
    return member != nullptr && member->held();
  }

  // REQUIRES: !leaves(replica).
  bool is_lost(const PartitionReplica& replica, bool commits_wait) const {
    if (!inputs_.replaces_lost || state_.can_hold(replica) || is_held(replica)) return false;
    if (inputs_.overdue.contains(replica.node)) return true;
    if (state_.has_disk(replica)) return commits_wait;
    // The failover puts the replica on another disk of its node, if there is one.
    const metastore::Member& member = *state_.members.find(replica.node);
    return std::ranges::none_of(member.disks, [&](const std::string& disk) {
      return !member.is_draining(disk) && state_.can_hold({member.id, disk});
    });
  }

  // A pause of moves stops a decommission, but not the replacement of a replica that is gone.
  bool needs_replacement(const PartitionReplica& replica, bool commits_wait) const {
    if (!leaves(replica)) return is_lost(replica, commits_wait);
    if (!state_.can_hold(replica)) return true;
    return !state_.moves_paused && !state_.members.find(replica.node)->moves_paused;
  }

  void examine(Item item) {
    const Assignment& row = *item.row;
    const std::size_t factor = item.topic->replication_factor;
    if (awaits_promotion(row)) return;
    std::size_t working = 0;
    for (const PartitionReplica& replica : row.replicas) {
      if (!state_.can_hold(replica)) continue;
      ++working;
      if (row.is_in_sync(replica)) {
        ++item.copies;
      } else if (row.used && row.replicas.size() > factor) {
        filling_.emplace_back(item.id(), replica);
      }
    }
    if (row.replicas.size() > factor) {
      plan_.unfinished = true;
      if (remove_surplus(item)) return;
    }
    const auto staying = std::ranges::count_if(row.replicas, [&](const PartitionReplica& replica) {
      return !needs_replacement(replica, working < item.topic->min_in_sync);
    });
    if (std::cmp_greater_equal(staying, factor)) return;
    plan_.unfinished = true;
    const bool has_source = !row.used || state_.can_hold(row.owner());
    if (has_source && row.replicas.size() < 2 * factor) lacking_.push_back(item);
  }

  // Returns false if every replica is still needed. An owner that leaves must hand over first.
  bool remove_surplus(const Item& item) {
    const Assignment& row = *item.row;
    const auto is_sound = [&](const PartitionReplica& r) {
      return row.is_in_sync(r) && state_.can_hold(r) && !leaves(r) && !is_held(r);
    };
    if (!is_sound(row.owner())) return false;
    std::vector<PartitionReplica> kept;
    std::size_t followers_left = item.topic->replication_factor - 1;
    for (const PartitionReplica& replica : row.replicas) {
      if (replica != row.owner()) {
        if (followers_left == 0 || !is_sound(replica)) continue;
        --followers_left;
      }
      kept.push_back(replica);
    }
    if (followers_left > 0) return false;
    if (plan_.changes.size() == kHealingChangesMax) return true;
    metastore::ReplicaChange change = metastore::unchanged_replicas(item.id(), row);
    change.in_sync = kept;
    change.replicas = std::move(kept);
    plan_.changes.push_back({std::move(change), {}});
    return true;
  }

  void add_replica(const Item& item) {
    const Assignment& row = *item.row;
    if (plan_.changes.size() == kHealingChangesMax) return;
    const bool copies = row.used && best_place(row, 0);
    if (copies && filling_.size() + started_ >= inputs_.in_flight_max) return;
    const std::optional<std::uint64_t> size = copies ? size_of(item.id()) : 0;
    const std::optional<PartitionReplica> place = best_place(row, size.value_or(0));
    if (!place) {
      if (plan_.unplaced++ == 0) plan_.first_unplaced = item.id();
      return;
    }
    started_ += copies ? 1 : 0;
    if (!size) return;
    reserve(*place, size);
    ++loads_[place->node][place->disk].partitions;
    metastore::ReplicaChange change = metastore::unchanged_replicas(item.id(), row);
    change.replicas.push_back(*place);
    if (!row.used) change.in_sync.push_back(*place);
    plan_.changes.push_back({std::move(change), place->node});
  }

  // Returns the emptiest disk of the member with the fewest partitions, among those with room.
  std::optional<PartitionReplica> best_place(const Assignment& row, std::uint64_t size) {
    std::optional<std::tuple<std::uint64_t, std::uint64_t, PartitionReplica>> best;
    state_.members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
      if (!m->receives() || has_replica_on(row, m->id)) return;
      std::uint64_t on_node = 0;
      for (const auto& [disk, load] : loads_[m->id]) on_node += load.partitions;
      for (const std::string& disk : m->disks) {
        const auto room = free_bytes_.find({m->id, disk});
        if (m->is_draining(disk) || !m->fault_of(disk).empty()) continue;
        if (room != free_bytes_.end() && room->second <= size) continue;
        const std::tuple<std::uint64_t, std::uint64_t, PartitionReplica> rank{
            on_node, loads_[m->id][disk].partitions, {m->id, disk}};
        if (!best || rank < *best) best = rank;
      }
    });
    return best ? std::optional(std::get<2>(*best)) : std::nullopt;
  }

  std::optional<std::uint64_t> size_of(const TopicPartition& partition) {
    const auto known = inputs_.sizes.find(partition);
    if (known != inputs_.sizes.end()) return known->second;
    plan_.sizes_wanted.push_back(partition);
    return std::nullopt;
  }

  void reserve(const PartitionReplica& place, std::optional<std::uint64_t> size) {
    const auto room = free_bytes_.find({place.node, place.disk});
    if (room != free_bytes_.end()) room->second -= std::min(room->second, size.value_or(0));
  }

  const metastore::State& state_;
  const HealingInputs& inputs_;
  std::map<std::pair<std::string, std::string>, std::uint64_t> free_bytes_;
  metastore::DiskLoads loads_;
  std::vector<std::pair<TopicPartition, PartitionReplica>> filling_;
  std::vector<Item> lacking_;
  std::size_t started_ = 0;  // copies that this plan starts, or will start once it has their sizes
  HealingPlan plan_;
};

}  // namespace

HealingPlan plan_healing(const metastore::State& state, const HealingInputs& inputs) {
  return HealingPlanner(state, inputs).run();
}

}  // namespace narad::cluster
