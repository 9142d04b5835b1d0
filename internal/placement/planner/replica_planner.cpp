#include "internal/placement/planner/replica_planner.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <unordered_map>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/cluster/metastore/rules/replica_move_rules.h"
#include "internal/core/model/topics/holders.h"
#include "internal/placement/planner/replica_faults.h"
#include "internal/placement/planner/targets.h"
#include "internal/placement/spread/replica_sets.h"

namespace narad::placement {
namespace {

using metastore::Member;

// The search for moves runs on the leader's loop, and only a few of them can start. Searching for
// all would stop that loop for long enough to cause an election in a large cluster.
constexpr std::size_t kBalanceMovesMax = 4096;

class ReplicaPlanner {
 public:
  ReplicaPlanner(const metastore::State& state, const PlannerLimits& limits,
                 const Absences& absences)
      : state_(state), limits_(limits), absences_(absences), room_(limits.capacity) {}

  ReplicaPlan run() {
    state_.members.for_each([&](const std::shared_ptr<const Member>& m) {
      index_of_.emplace(m->id, members_.size());
      members_.push_back(m.get());
      nodes_.push_back({m->zone, m->receives()});
    });
    std::size_t topics = 0;
    state_.topics.for_each([&](const metastore::TopicRowPtr& row) {
      if (!row->topic.replicated()) return;
      for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
        examine({&row->topic, PartitionId(p), &row->assignments[p]}, topics);
      }
      ++topics;
    });
    if (items_.empty()) return {};
    free_slots_ = free_move_slots(state_, limits_.in_flight_max);
    spread::ReplicaSpread spread(nodes_, sets_, [this](std::size_t set, std::size_t node) {
      const bool avoided = lagging_.contains(members_[node]->id) || lacks_store(items_[set], node);
      return !(balancing_ && avoided) && !has_replica_on(*items_[set].row, members_[node]->id) &&
             best_disk(items_[set], *members_[node]) != nullptr;
    });
    start_needed(spread);
    balancing_ = plan_.wanted == 0 && !operator_moves_ && !state_.moves_paused &&
                 !metastore::any_plan_runs(state_);
    if (balancing_) balance(spread);
    return std::move(plan_);
  }

 private:
  struct Item {
    const Topic* topic = nullptr;
    PartitionId partition{0};
    const Assignment* row = nullptr;
    std::string_view reason = {};  // why it must move; empty if it need not
    std::size_t copies = 0;        // in sync and working; counted only if it must move

    TopicPartition id() const { return {topic->name, partition}; }
  };

  // ---- what must move

  bool is_untroubled(const PartitionReplica& replica) const {
    const auto index = index_of_.find(replica.node);
    return index != index_of_.end() && nodes_[index->second].receives &&
           !members_[index->second]->moves_paused &&
           members_[index->second]->receives_on(replica.disk);
  }

  void examine(Item item, std::size_t topic) {
    const Assignment& row = *item.row;
    spread::ReplicaSet set{topic, item.topic->replication_factor, {}};
    const bool settled =
        !row.moving() && row.replicas.size() == set.factor &&
        std::ranges::all_of(row.replicas, [this](const auto& r) { return is_untroubled(r); });
    if (settled) {
      for (const PartitionReplica& r : row.replicas) set.nodes.push_back(index_of_.at(r.node));
      set.movable =
          row.in_sync.size() == set.factor && !row.pinned && !is_held(item) &&
          std::ranges::none_of(set.nodes, [&](std::size_t n) { return lacks_store(item, n); });
    } else {
      const bool stays = awaits_promotion(row) || (row.moving() && !follow_move(item));
      for (const PartitionReplica& r : stays ? planned_replicas(row) : staying_replicas(item)) {
        if (const auto at = index_of_.find(r.node); at != index_of_.end())
          set.nodes.push_back(at->second);
      }
    }
    for (const PartitionReplica& r : row.replicas) {
      if (!row.is_in_sync(r) && !is_adding(row, r.node)) lagging_.insert(r.node);
    }
    if (!item.reason.empty()) needy_.push_back(items_.size());
    items_.push_back(item);
    sets_.push_back(std::move(set));
  }

  // Such a node may hold a replica, but balancing could make it the owner.
  bool lacks_store(const Item& item, std::size_t node) const {
    return members_[node]->lacks_store() && metastore::needs_store(*item.topic, *item.row);
  }

  bool is_held(const Item& item) const {
    return !limits_.held.empty() && limits_.held.contains(item.id());
  }

  // Whether it has too few replicas, other than because the move that added them was aborted.
  bool awaits_more_replicas(const Item& item) const {
    if (planned_replicas(*item.row).size() >= item.topic->replication_factor) return false;
    bool was_adding = false;
    state_.moves.for_each([&](const std::shared_ptr<const metastore::MoveRecord>& move) {
      if (move->topic == item.topic->name && move->partition == item.partition)
        was_adding = move->reason == kReplicationFactor;
    });
    return !was_adding;
  }

  // Counts a running move. Returns false if it is to be aborted.
  bool follow_move(const Item& item) {
    const Assignment& row = *item.row;
    if (std::string why = why_abort(state_, absences_, *item.topic, row); !why.empty()) {
      plan_.aborts.push_back({item.topic->name, row.incarnation, item.partition,
                              ends_of(row).to.node, row.move_id, std::move(why)});
      return false;
    }
    const metastore::MoveRecord* record = state_.moves.find(metastore::move_key(row.move_id));
    if (record != nullptr && record->reason == metastore::kByOperator && !state_.paused(row))
      operator_moves_ = true;
    if (!copies_a_replica(row)) {
      ++without_copy_;
      return true;
    }
    ++copying_;
    if (!room_.empty() && !limits_.sizes.contains(item.id()))
      plan_.sizes_wanted.push_back(item.id());
    if (state_.restores_a_copy(row) && occupies_move_slot(state_, row)) ++restoring_;
    for (const PartitionReplica& place : planned_replicas(row)) {
      if (!row.is_in_sync(place) && (is_adding(row, place.node) || !lists(row.replicas, place)))
        reserve(item, place);
    }
    return true;
  }

  // A running move ends before a drain moves its partition again. A pause stops a drain.
  std::string_view why_drained(const Assignment& row, const PartitionReplica& replica) const {
    const Member* member = state_.members.find(replica.node);
    if (row.moving() || state_.moves_paused || member->moves_paused) return {};
    if (member->draining) return kDraining;
    return member->is_draining(replica.disk) ? kDiskDraining : std::string_view();
  }

  // Returns the replicas that can stay on their nodes, and sets the item's reason.
  ReplicaList staying_replicas(Item& item) {
    const Assignment& row = *item.row;
    const std::size_t factor = item.topic->replication_factor;
    const bool urgent = commits_wait(state_, *item.topic, row);
    const auto lost = [&](const PartitionReplica& r) {
      return is_lost(state_, absences_, r, urgent);
    };
    const auto sound = [&](const PartitionReplica& r) {
      return metastore::is_sound(state_, row, r);
    };
    ReplicaList kept = planned_replicas(row);
    // An operator who aborts a move has not asked to go without a copy.
    if (!urgent && is_held(item) && std::ranges::none_of(row.replicas, lost) &&
        !awaits_more_replicas(item))
      return kept;
    // A queued plan is about to name the replicas.
    if (kept.size() != factor && (row.moving() || !metastore::in_running_plan(state_, row)))
      item.reason = kReplicationFactor;
    if (std::erase_if(kept, [&](const auto& r) { return lost(*row.replica_on(r.node)); }) > 0)
      item.reason = kReplicaLost;
    std::erase_if(kept, [&](const PartitionReplica& r) {
      const std::string_view why = why_drained(row, r);
      if (!why.empty() && item.reason != kReplicaLost) item.reason = why;
      return why == kDraining ||
             (why == kDiskDraining && best_disk(item, *state_.members.find(r.node)) == nullptr);
    });
    if (item.reason.empty()) return kept;
    item.copies = static_cast<std::size_t>(std::ranges::count_if(row.replicas, sound));
    // A replica that a move was about to remove needs no copy.
    for (const std::string& node : removing_nodes(row)) {
      const PartitionReplica& replica = *row.replica_on(node);
      if (kept.size() < factor && sound(replica) && is_untroubled(replica)) kept.push_back(replica);
    }
    for (std::size_t i = kept.size(); i-- > 0 && kept.size() > factor;) {
      if (!sound(*row.replica_on(kept[i].node)))
        kept.erase(kept.begin() + static_cast<std::ptrdiff_t>(i));
    }
    if (row.pinned) kept.resize(std::min(kept.size(), factor));
    // If the preferred replica goes, the present owner needs no hand-over.
    const auto owner = std::ranges::find(kept, row.owner_node, &PartitionReplica::node);
    if (owner != kept.end() && kept.front().node != planned_replicas(row).front().node)
      std::rotate(kept.begin(), owner, owner + 1);
    return kept;
  }

  // ---- space

  std::uint64_t size_of(const Item& item) const {
    return item.row->used && !room_.empty() ? known_size(limits_, item.id()).value_or(0) : 0;
  }

  // Returns the member's disk with the fewest partitions among those with room, or null.
  const std::string* best_disk(const Item& item, const Member& member) {
    if (member.disks.size() > 1 && !loads_) loads_ = metastore::disk_loads(state_);
    const auto load = [&](const std::string& disk) {
      return (*loads_)[member.id][disk].partitions;
    };
    const std::string* best = nullptr;
    for (const std::string& disk : member.disks) {
      if (member.is_draining(disk) || !member.fault_of(disk).empty()) continue;
      const std::pair key(member.id, disk);
      const auto room = room_.find(key);
      if (limits_.full.contains(key) || (room != room_.end() && room->second <= size_of(item)))
        continue;
      if (best == nullptr || load(disk) < load(*best)) best = &disk;
    }
    return best;
  }

  void reserve(const Item& item, const PartitionReplica& place) {
    if (loads_) ++(*loads_)[place.node][place.disk].partitions;
    const auto room = room_.find({place.node, place.disk});
    if (room != room_.end()) room->second -= std::min(room->second, size_of(item));
  }

  // Returns the set's nodes with the disks that have to be named, or nothing if one has no room.
  std::optional<ReplicaList> goal_of(std::size_t index) {
    const Item& item = items_[index];
    ReplicaList goal;
    for (const std::size_t node : sets_[index].nodes) {
      const Member& member = *members_[node];
      const PartitionReplica* present = item.row->replica_on(member.id);
      const PartitionReplica* planned = entry_on(item.row->goal, member.id);
      goal.push_back(planned != nullptr ? *planned : PartitionReplica{member.id, {}});
      if (present != nullptr &&
          (!member.receives() || why_drained(*item.row, *present) != kDiskDraining))
        continue;
      const std::string* disk = best_disk(item, member);
      if (disk == nullptr) return std::nullopt;
      goal.back().disk = *disk;
      reserve(item, goal.back());
    }
    return goal;
  }

  // ---- starting moves

  void start_needed(spread::ReplicaSpread& spread) {
    std::ranges::sort(needy_, {}, [this](std::size_t i) {
      return std::tuple(!items_[i].row->used, items_[i].reason != kReplicaLost, items_[i].copies,
                        i);
    });
    for (const std::size_t index : needy_) {
      const Item& item = items_[index];
      if (item.row->used && !state_.can_hold(item.row->owner())) continue;  // nothing to copy from
      spread.complete(index);
      ReplicaList goal = goal_of(index).value_or(ReplicaList());
      const bool lacks = goal.size() < item.topic->replication_factor;
      if (lacks) note_unplaced(item, goal);
      // A replica that has no replacement stays.
      const ReplicaList planned = planned_replicas(*item.row);
      for (const PartitionReplica& replica : planned) {
        if (goal.size() < item.topic->replication_factor && entry_on(goal, replica.node) == nullptr)
          goal.push_back({replica.node, {}});
      }
      if (!lacks || goal.size() != planned.size() || needs_copy(item, goal))
        start(item, std::move(goal), item.reason);
    }
  }

  void note_unplaced(const Item& item, const ReplicaList& goal) {
    if (plan_.unplaced++ == 0) plan_.first_unplaced = item.id();
    const Assignment& row = *item.row;
    const auto leaving = std::ranges::find_if(row.replicas, [&](const PartitionReplica& r) {
      return entry_on(goal, r.node) == nullptr && !is_untroubled(r);
    });
    const std::string& from = leaving != row.replicas.end() ? leaving->node : row.owner_node;
    std::optional<Misfit> misfit = misfit_of(state_, limits_, item.id(), from);
    if (!misfit) return;
    if (plan_.misfits.empty() && row.used && !misfit->bytes)
      plan_.sizes_wanted.push_back(item.id());
    plan_.misfits.push_back(std::move(*misfit));
  }

  // Hand-overs wait for the copies, which change the owners too.
  void balance(spread::ReplicaSpread& spread) {
    spread.spread_over_zones();
    const std::uint64_t unplanned = spread.even_replicas(
        1, std::max(kBalanceMovesMax, unused_per_plan(limits_, items_.size())));
    if (unplanned == 0) spread.even_owners();
    std::vector<std::size_t> reordered;
    for (std::size_t i = 0; i < sets_.size(); ++i) {
      const Assignment& row = *items_[i].row;
      const auto id_of = [this](std::size_t node) -> const std::string& {
        return members_[node]->id;
      };
      if (!sets_[i].movable ||
          std::ranges::equal(sets_[i].nodes, row.replicas, {}, id_of, &PartitionReplica::node))
        continue;
      if (std::ranges::all_of(sets_[i].nodes,
                              [&](std::size_t n) { return row.replica_on(id_of(n)) != nullptr; })) {
        reordered.push_back(i);
      } else if (std::optional<ReplicaList> goal = goal_of(i)) {
        start(items_[i], std::move(*goal), kBalance);
      }
    }
    plan_.wanted += unplanned;
    if (plan_.wanted + copying_ > 0) return;
    for (const std::size_t i : reordered) start(items_[i], goal_of(i).value(), kBalance);
  }

  static bool needs_copy(const Item& item, const ReplicaList& goal) {
    return std::ranges::any_of(goal, [&](const PartitionReplica& place) {
      return !place.disk.empty() && !lists(item.row->goal, place);
    });
  }

  bool take_slot(const Item& item, bool copies, std::string_view reason) {
    if (item.row->moving()) return true;
    if (!copies) return without_copy_++ < unused_per_plan(limits_, items_.size());
    if (reason == kReplicaLost) return restoring_++ < limits_.in_flight_max;
    if (free_slots_ == 0) return false;
    --free_slots_;
    return true;
  }

  void start(const Item& item, ReplicaList goal, std::string_view reason) {
    const Assignment& row = *item.row;
    const bool copies = row.used && needs_copy(item, goal);
    ++plan_.wanted;
    if (!take_slot(item, copies, reason)) return;
    if (copies && !room_.empty() && !limits_.sizes.contains(item.id())) {
      plan_.sizes_wanted.push_back(item.id());
      return;
    }
    const auto copied =
        std::ranges::find_if(goal, [](const auto& place) { return !place.disk.empty(); });
    const PartitionReplica target = copied == goal.end() ? goal.front() : *copied;
    plan_.moves.push_back({item.topic->name, row.incarnation, item.partition, row.owner_node,
                           row.move_id, target.node, target.disk, std::string(reason),
                           UnixMillis(0), 0, std::move(goal)});
  }

  const metastore::State& state_;
  const PlannerLimits& limits_;
  const Absences& absences_;
  std::map<std::pair<std::string, std::string>, std::uint64_t> room_;
  std::optional<metastore::DiskLoads> loads_;  // counted only if a member has several disks
  std::vector<const Member*> members_;
  std::vector<spread::ReplicaSpread::Node> nodes_;
  std::unordered_map<std::string_view, std::size_t> index_of_;  // only looked up
  std::vector<Item> items_;
  std::vector<spread::ReplicaSet> sets_;  // in the order of `items_`
  std::vector<std::size_t> needy_;        // the items that must move
  // Moves that are running, or that this plan starts.
  std::size_t copying_ = 0, restoring_ = 0, without_copy_ = 0;
  std::size_t free_slots_ = 0;
  // An operator may yet abort or redirect a move, and a node with a replica that is out of sync may
  // be down. Balancing around either would be undone.
  bool operator_moves_ = false;
  std::set<std::string_view> lagging_;
  bool balancing_ = false;
  ReplicaPlan plan_;
};

}  // namespace

ReplicaPlan plan_replicas(const metastore::State& state, const PlannerLimits& limits,
                          const Absences& absences) {
  return ReplicaPlanner(state, limits, absences).run();
}

}  // namespace narad::placement
