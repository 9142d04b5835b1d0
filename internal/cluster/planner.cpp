#include "internal/cluster/planner.h"

#include <algorithm>
#include <map>
#include <optional>

#include "internal/cluster/targets.h"

namespace narad::cluster {
namespace {

using metastore::Member;
using metastore::MemberStatus;
using metastore::State;

struct Item {
  TopicPartition partition;
  const Assignment* row = nullptr;
  const metastore::TopicRow* topic = nullptr;
  std::size_t explained = 0;  // index into MovePlan::explained
};

struct Receiver {
  const Member* member = nullptr;
  std::size_t count = 0;  // partitions that are here or moving here
  std::size_t share = 0;
  std::vector<Item> movable;
  std::map<std::string, std::size_t> on_disk;
  std::vector<std::string> disks;  // the disks that are not full
};

class Planner {
 public:
  Planner(const State& state, const PlannerLimits& limits)
      : state_(state), limits_(limits), capacity_(limits.capacity) {}

  MovePlan run() {
    find_receivers();
    state_.topics.for_each([&](const metastore::TopicRowPtr& row) { count(*row); });
    share_out();
    choose();
    return std::move(plan_);
  }

 private:
  void find_receivers() {
    state_.members.for_each([&](const std::shared_ptr<const Member>& m) {
      if (!m->receives()) return;
      Receiver& r = receivers_[m->id];
      r.member = m.get();
      for (const std::string& disk : m->disks) {
        if (!is_full(m->id, disk)) r.disks.push_back(disk);
      }
    });
  }

  bool is_full(const std::string& node, const std::string& disk) const {
    const auto capacity = capacity_.find({node, disk});
    return limits_.full.contains({node, disk}) ||
           (capacity != capacity_.end() && capacity->second == 0);
  }
  // Unknown capacity counts as enough.
  bool fits(const std::string& node, const std::string& disk, std::uint64_t bytes) const {
    const auto capacity = capacity_.find({node, disk});
    return capacity == capacity_.end() || capacity->second >= bytes;
  }
  std::uint64_t size_of(const Item& item) const {
    const auto size = limits_.sizes.find(item.partition);
    return size == limits_.sizes.end() || !item.row->used ? 0 : size->second;
  }
  // Returns the free space that a disk needs to receive this partition. An unused partition leaves
  // a disk that is completely full; without a margin it would move back as soon as one byte was
  // free.
  std::uint64_t need_of(const Item& item) const {
    return item.row->used ? size_of(item) : kFreeBytesForUnused;
  }

  void count(const metastore::TopicRow& topic) {
    for (std::uint32_t p = 0; p < topic.assignments.size(); ++p) {
      const Assignment& a = topic.assignments[p];
      Item item{{topic.topic.name, PartitionId(p)}, &a, &topic, plan_.explained.size()};
      plan_.explained.push_back({item.partition, Verdict::at_home});
      Verdict& verdict = plan_.explained.back().verdict;
      if (a.owner_node.empty()) {
        verdict = Verdict::unassigned;
      } else if (!a.target_node.empty()) {
        verdict = Verdict::in_flight;
        if (occupies_move_slot(state_, a)) ++in_flight_;
        take_in(a.target_node, a.target_disk);
      } else {
        verdict = classify(std::move(item));
      }
    }
  }

  void take_in(const std::string& node, const std::string& disk) {
    const auto it = receivers_.find(node);
    if (it == receivers_.end()) return;
    ++it->second.count;
    ++it->second.on_disk[disk];
  }

  // A move would block on the missing disk and occupy a slot that another move could use.
  static bool lost_disk(const Item& item, const Member& owner) {
    const auto& disks = owner.disks;
    return item.row->used &&
           std::find(disks.begin(), disks.end(), item.row->owner_disk) == disks.end();
  }

  Verdict classify(Item item) {
    const std::string owner = item.row->owner_node;
    const bool held = limits_.held.contains(item.partition);
    if (auto it = receivers_.find(owner); it != receivers_.end()) {
      // It puts no load on its owner, so it does not count towards the owner's share.
      if (lost_disk(item, *it->second.member)) return Verdict::disk_missing;
      const bool asked_for = held || limits_.pinned.contains(item.partition);
      if (!item.row->used && !asked_for && !fits(owner, item.row->owner_disk, 1) &&
          any_receiver_has_space()) {
        displaced_.push_back(std::move(item));
        return Verdict::waits;
      }
      take_in(owner, item.row->owner_disk);
      if (held) return Verdict::held;
      if (limits_.pinned.contains(item.partition)) return Verdict::pinned;
      it->second.movable.push_back(std::move(item));
      return Verdict::at_home;
    }
    const Member* member = state_.members.find(owner);
    const bool dead = member == nullptr || member->status == MemberStatus::dead;
    const bool used = item.row->used;
    if (dead && (used || member == nullptr || !member->draining)) return Verdict::dead_owner;
    if (held) return Verdict::held;
    if (!dead && lost_disk(item, *member)) return Verdict::disk_missing;
    // The owner is held for a stop. Only its unused partitions move, because their first record
    // would otherwise wait until the member is back.
    if (!dead && !member->draining && used) return Verdict::at_home;
    displaced_.push_back(std::move(item));  // its owner drains, or is held
    return receivers_.empty() ? Verdict::no_receiver : Verdict::waits;
  }

  bool any_receiver_has_space() const {
    return std::any_of(receivers_.begin(), receivers_.end(),
                       [](const auto& r) { return !r.second.disks.empty(); });
  }

  // Computes the shares. A receiver whose disks are all full is capped at its current count.
  void share_out() {
    std::vector<Receiver*> sharing;
    for (auto& [id, r] : receivers_) sharing.push_back(&r);
    for (std::size_t before = 0; before != sharing.size();) {
      share_out(sharing);
      before = sharing.size();
      std::erase_if(sharing, [](Receiver* r) {
        const bool short_of_space = r->disks.empty() && r->count < r->share;
        if (short_of_space) r->share = r->count;
        return short_of_space;
      });
      share_capped_ = share_capped_ || before != sharing.size();
    }
    for (const auto& [id, r] : receivers_) plan_.shares.push_back({id, r.count, r.share});
  }

  // The receivers that own the most get the larger shares, which minimises the number of moves.
  void share_out(std::vector<Receiver*> by_count) const {
    if (by_count.empty()) return;
    std::size_t all = displaced_.size();
    for (const Receiver* r : by_count) all += r->count;
    std::sort(by_count.begin(), by_count.end(), [](const Receiver* a, const Receiver* b) {
      return a->count != b->count ? a->count > b->count : a->member->id < b->member->id;
    });
    const std::size_t floor = all / by_count.size();
    std::size_t larger = all % by_count.size();
    for (Receiver* r : by_count) {
      r->share = floor + (larger > 0 ? 1 : 0);
      if (larger > 0) --larger;
    }
  }

  void choose() {
    if (receivers_.empty()) return;
    for (const Item& item : displaced_) (void)place(item, reason_of(item));
    for (auto& [id, r] : receivers_) {
      // Move the partitions that come last in name order. If one is too large for every receiver
      // below its share, try the one before it.
      std::size_t surplus = r.count > r.share ? r.count - r.share : 0;
      while (surplus > 0 && !r.movable.empty()) {
        const Item item = std::move(r.movable.back());
        r.movable.pop_back();
        if (place(item, kJoined) != Placed::too_large) --surplus;
      }
    }
  }

  // Returns the move reason for a partition that cannot stay on its owner.
  std::string_view reason_of(const Item& item) const {
    const Member& owner = *state_.members.find(item.row->owner_node);
    if (owner.draining) return kDraining;
    return owner.held() ? kHeld : kDiskFull;
  }

  enum class Placed : std::uint8_t { yes, all_at_share, too_large };
  Placed place(const Item& item, std::string_view reason) {
    bool too_large = false;  // for some receiver that is below its share
    Receiver* target = best_for(item, too_large);
    // A partition that cannot stay goes to any receiver with free space; balance comes second.
    if (target == nullptr && too_large && reason != kJoined) target = any_receiver_for(item);
    if (target == nullptr) {
      // No receiver is available: moves in flight have filled the shares, or a receiver has no free
      // space for its share.
      const bool no_room = reason != kJoined && (share_capped_ || too_large);
      if (no_room) plan_.explained[item.explained].verdict = Verdict::no_room;
      return too_large ? Placed::too_large : Placed::all_at_share;
    }
    ++plan_.wanted;
    Explained& explained = plan_.explained[item.explained];
    explained.to = target->member->id;
    const std::string disk = *emptiest_disk(*target, need_of(item));
    ++target->count;
    ++target->on_disk[disk];
    if (const auto capacity = capacity_.find({target->member->id, disk});
        capacity != capacity_.end()) {
      capacity->second -= size_of(item);
    }
    if (!take_slot(item)) {
      explained.verdict = Verdict::waits;
      return Placed::yes;
    }
    explained.verdict = Verdict::moves;
    metastore::SetTarget move;
    move.name = item.partition.topic;
    move.incarnation = item.topic->topic.incarnation;
    move.partition = item.partition.partition;
    move.owner_node = item.row->owner_node;
    move.move_id = item.row->move_id;
    move.target_node = target->member->id;
    move.target_disk = disk;
    move.reason = reason;
    plan_.moves.push_back(std::move(move));
    return Placed::yes;
  }

  bool take_slot(const Item& item) {
    std::size_t& taken = item.row->used ? in_flight_ : plan_.given;
    const std::size_t most = item.row->used ? limits_.in_flight_max : limits_.unused_max;
    if (taken >= most) return false;
    ++taken;
    return true;
  }

  // Returns the receiver furthest below its share. On a tie it prefers one that does not hold the
  // parent topic's partition, so balance wins over keeping parent and child apart. Sets `too_large`
  // if a receiver below its share lacks the free space for this partition.
  Receiver* best_for(const Item& item, bool& too_large) {
    Receiver* best = nullptr;
    bool best_apart = false;
    for (auto& [id, r] : receivers_) {
      if (r.count >= r.share || r.disks.empty()) continue;
      if (!emptiest_disk(r, need_of(item))) {
        too_large = true;
        continue;
      }
      const std::size_t lack = r.share - r.count;
      const bool apart = !holds_parent(id, item);
      const std::size_t best_lack = best == nullptr ? 0 : best->share - best->count;
      if (best == nullptr || lack > best_lack || (lack == best_lack && apart && !best_apart)) {
        best = &r;
        best_apart = apart;
      }
    }
    return best;
  }

  bool holds_parent(const std::string& node, const Item& item) const {
    const std::string& parent = item.topic->topic.parent;
    if (parent.empty()) return false;
    const Assignment* a = state_.assignment(parent, item.partition.partition);
    return a != nullptr && (a->target_node.empty() ? a->owner_node : a->target_node) == node;
  }

  // Returns the receiver with the fewest partitions among those with enough free space.
  Receiver* any_receiver_for(const Item& item) {
    Receiver* best = nullptr;
    for (auto& [id, r] : receivers_) {
      const bool fewer = best == nullptr || r.count < best->count;
      if (fewer && emptiest_disk(r, need_of(item))) best = &r;
    }
    return best;
  }

  // Returns the disk with the fewest partitions among those with `bytes` free, if there is one.
  std::optional<std::string> emptiest_disk(const Receiver& r, std::uint64_t bytes) const {
    const std::string* best = nullptr;
    std::size_t best_load = 0;
    for (const std::string& disk : r.disks) {
      const auto it = r.on_disk.find(disk);
      const std::size_t load = it == r.on_disk.end() ? 0 : it->second;
      if (!fits(r.member->id, disk, bytes) || (best != nullptr && load >= best_load)) continue;
      best = &disk;
      best_load = load;
    }
    return best == nullptr ? std::nullopt : std::optional(*best);
  }

  const State& state_;
  const PlannerLimits& limits_;
  std::map<std::pair<std::string, std::string>, std::uint64_t> capacity_;  // left after this plan
  std::map<std::string, Receiver> receivers_;
  std::vector<Item> displaced_;  // partitions that cannot stay on their owner
  bool share_capped_ = false;    // a receiver's share was capped because its disks are full
  std::size_t in_flight_ = 0;    // moves, those of this plan included
  MovePlan plan_;
};

}  // namespace

std::string_view to_string(Verdict verdict) {
  switch (verdict) {
    case Verdict::moves:
      return "moves";
    case Verdict::in_flight:
      return "in_flight";
    case Verdict::at_home:
      return "at_home";
    case Verdict::waits:
      return "waits";
    case Verdict::pinned:
      return "pinned";
    case Verdict::held:
      return "held";
    case Verdict::dead_owner:
      return "dead_owner";
    case Verdict::disk_missing:
      return "disk_missing";
    case Verdict::no_receiver:
      return "no_receiver";
    case Verdict::no_room:
      return "no_room";
    case Verdict::unassigned:
      return "unassigned";
  }
  return "";
}

MovePlan plan_moves(const State& state, const PlannerLimits& limits) {
  return Planner(state, limits).run();
}

}  // namespace narad::cluster
