#include "internal/cluster/planner.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>

#include "internal/cluster/replicas.h"
#include "internal/cluster/targets.h"
#include "internal/metastore/rules/plan_rules.h"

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
  const std::vector<RelatedTopic>* related = nullptr;
};

struct Receiver {
  const Member* member = nullptr;
  std::size_t count = 0;  // partitions that are here or moving here
  std::size_t share = 0;
  std::vector<Item> movable;
  std::map<std::string, std::size_t> on_disk;
  std::vector<std::string> disks;  // the disks that are neither full nor draining
  std::size_t next_swap = 0;       // index of the first choice that swap_apart() has not tried
};

// A partition and its destination, before the limits decide whether its move starts now.
struct Choice {
  Item item;
  std::string_view reason;
  Receiver* to = nullptr;
  std::string disk;
};

class Planner {
 public:
  Planner(const State& state, const PlannerLimits& limits)
      : state_(state),
        limits_(limits),
        plan_runs_(metastore::any_plan_runs(state)),
        capacity_(limits.capacity) {}

  MovePlan run() {
    find_receivers();
    state_.topics.for_each([&](const metastore::TopicRowPtr& row) { count(*row); });
    if (state_.feature_level >= kPlansFeatureLevel) relieve_disks();
    empty_draining_disks();
    share_out();
    choose();
    swap_apart();
    for (const Choice& choice : choices_) start(choice);
    for (Share& s : plan_.shares) s.share = receivers_.at(s.node).share;
    return std::move(plan_);
  }

 private:
  void find_receivers() {
    state_.members.for_each([&](const std::shared_ptr<const Member>& m) {
      if (!m->receives()) return;
      Receiver& r = receivers_[m->id];
      r.member = m.get();
      for (const std::string& disk : m->disks) {
        if (!is_full(m->id, disk) && !m->is_draining(disk)) r.disks.push_back(disk);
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
    const std::vector<RelatedTopic>& related = related_.emplace_back(related_topics(state_, topic));
    for (std::uint32_t p = 0; p < topic.assignments.size(); ++p) {
      const Assignment& a = topic.assignments[p];
      Item item{{topic.topic.name, PartitionId(p)}, &a, &topic, plan_.explained.size(), &related};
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
    const bool pinned = item.row->pinned || limits_.pinned.contains(item.partition);
    if (auto it = receivers_.find(owner); it != receivers_.end()) {
      // It puts no load on its owner, so it does not count towards the owner's share.
      if (lost_disk(item, *it->second.member)) return Verdict::disk_missing;
      if (!held && it->second.member->is_draining(item.row->owner_disk)) {
        on_draining_disks_.push_back(std::move(item));
        return Verdict::waits;
      }
      const bool planned = metastore::in_running_plan(state_, *item.row);
      if (!item.row->used && !held && !pinned && !planned &&
          !fits(owner, item.row->owner_disk, 1) && any_receiver_has_space()) {
        displaced_.push_back(std::move(item));
        return Verdict::waits;
      }
      take_in(owner, item.row->owner_disk);
      if (held) return Verdict::held;
      if (pinned) return Verdict::pinned;
      if (!planned) it->second.movable.push_back(std::move(item));
      return Verdict::at_home;
    }
    const Member* member = state_.members.find(owner);
    const bool dead = member == nullptr || member->status == MemberStatus::dead;
    const bool used = item.row->used;
    if (dead && (used || member == nullptr || !member->draining)) return Verdict::dead_owner;
    if (held) return Verdict::held;
    if (!dead && lost_disk(item, *member)) return Verdict::disk_missing;
    // If the owner is held for a stop, only its unused partitions move, because their first record
    // would otherwise wait until the member is back.
    const bool drains = member->draining || member->is_draining(item.row->owner_disk);
    if (!drains && pinned) return Verdict::pinned;
    if (!drains && used) return Verdict::at_home;
    displaced_.push_back(std::move(item));
    return receivers_.empty() ? Verdict::no_receiver : Verdict::waits;
  }

  bool any_receiver_has_space() const {
    return std::any_of(receivers_.begin(), receivers_.end(),
                       [](const auto& r) { return !r.second.disks.empty(); });
  }

  // Takes one partition off each full disk, for another disk of the same node.
  void relieve_disks() {
    for (auto& [id, r] : receivers_) {
      for (const std::string& disk : r.member->disks) {
        if (!fits(id, disk, 1) && !limits_.settling.contains({id, disk})) relieve(r, disk);
      }
    }
  }

  // Chooses the move that leaves the most capacity on the fuller of the two disks. A partition of
  // unknown size is not moved, because it might fill the other disk or free nothing.
  void relieve(Receiver& r, const std::string& full_disk) {
    const std::optional<std::string> disk = roomiest_disk(r);
    if (!disk) return;
    const std::uint64_t room = room_for_relief(r, *disk);
    const std::uint64_t capacity = capacity_.at({r.member->id, *disk});
    auto best = r.movable.end();
    std::uint64_t best_gain = 0;
    std::size_t candidates = 0;
    for (auto it = r.movable.begin(); it != r.movable.end(); ++it) {
      if (!it->row->used || it->row->owner_disk != full_disk) continue;
      if (++candidates > kReliefCandidatesMax) break;
      plan_.relief_candidates.push_back(it->partition);
      const std::uint64_t size = size_of(*it);
      const std::uint64_t gain = size > room ? 0 : std::min(size, capacity - size);
      if (gain <= best_gain) continue;
      best = it;
      best_gain = gain;
    }
    if (best == r.movable.end()) return;
    --r.count;
    add_choice({std::move(*best), kDiskFull, &r, *disk});
    r.movable.erase(best);
  }

  // Returns the bytes that relief may move to the disk; 0 if its capacity is unknown.
  std::uint64_t room_for_relief(const Receiver& r, const std::string& disk) const {
    const auto capacity = capacity_.find({r.member->id, disk});
    const auto total = limits_.disk_bytes.find({r.member->id, disk});
    if (capacity == capacity_.end() || total == limits_.disk_bytes.end()) return 0;
    const std::uint64_t margin = total->second / 100 * kReliefMarginPercent;
    return capacity->second - std::min(capacity->second, margin);
  }

  std::optional<std::string> roomiest_disk(const Receiver& r) const {
    std::optional<std::string> best;
    std::uint64_t best_room = 0;
    for (const std::string& disk : r.disks) {
      const std::uint64_t room = room_for_relief(r, disk);
      if (room <= best_room) continue;
      best = disk;
      best_room = room;
    }
    return best;
  }

  // A partition leaves its node only if none of the node's other disks has room for it.
  void empty_draining_disks() {
    for (Item& item : on_draining_disks_) {
      Receiver& owner = receivers_.at(item.row->owner_node);
      if (std::optional<std::string> disk = emptiest_disk(owner, need_of(item))) {
        add_choice({std::move(item), kDiskDraining, &owner, std::move(*disk)});
      } else {
        displaced_.push_back(std::move(item));
      }
    }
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
    for (const Item& item : displaced_) place_displaced(item);
    for (auto& [id, r] : receivers_) {
      std::size_t surplus = r.count > r.share ? r.count - r.share : 0;
      for (const Effect effect : {Effect::separates, Effect::neutral, Effect::any}) {
        shed(r, effect, surplus);
      }
    }
  }

  // Returns the move reason for a partition that cannot stay where it is.
  std::string_view reason_of(const Item& item) const {
    const Member& owner = *state_.members.find(item.row->owner_node);
    if (owner.draining) return kDraining;
    if (owner.is_draining(item.row->owner_disk)) return kDiskDraining;
    return owner.held() ? kHeld : kDiskFull;
  }

  void place_displaced(const Item& item) {
    const RelatedNodes related = related_nodes(item);
    bool too_large = false;  // for some receiver that is below its share
    Receiver* target = best_for(item, related, too_large);
    // A partition that cannot stay goes to any receiver with free space; balance comes second.
    if (target == nullptr && too_large) target = any_receiver_for(item, related);
    plan_.explained[item.explained].reason = reason_of(item);
    if (target != nullptr) {
      send(item, reason_of(item), *target);
    } else if (share_capped_ || too_large) {
      plan_.explained[item.explained].verdict = Verdict::no_room;
    }
  }

  // The worst effect that a move may have on keeping related partitions apart.
  enum class Effect : std::uint8_t { separates, neutral, any };

  // Moves up to `surplus` partitions away from `from`, starting with the last in name order. Skips
  // those that are too large for every receiver below its share, and those with a worse effect.
  void shed(Receiver& from, Effect effect, std::size_t& surplus) {
    for (auto it = from.movable.rbegin(); surplus > 0 && it != from.movable.rend(); ++it) {
      if (!plan_.explained[it->explained].to.empty()) continue;
      const RelatedNodes related = related_nodes(*it);
      const std::size_t cost = related.cost_of(from.member->id);
      if (effect == Effect::separates && cost == 0) continue;
      bool too_large = false;
      Receiver* target = best_for(*it, related, too_large);
      if (target == nullptr) {
        if (!too_large) surplus = 0;  // moves in flight have filled the shares
        continue;
      }
      const std::size_t new_cost = related.cost_of(target->member->id);
      if (effect == Effect::separates && new_cost >= cost) continue;
      if (effect == Effect::neutral && new_cost > cost) continue;
      send(*it, kJoined, *target);
      --surplus;
    }
  }

  // REQUIRES: `to` has room for the partition.
  void send(const Item& item, std::string_view reason, Receiver& to) {
    if (Receiver* lender = lender_for(to)) std::swap(lender->share, to.share);
    add_choice({item, reason, &to, *emptiest_disk(to, need_of(item))});
  }

  void add_choice(Choice choice) {
    reserve(choice);
    choices_.push_back(std::move(choice));
  }

  // Counts the partition towards its destination. release() undoes this.
  void reserve(const Choice& c) {
    const std::string& node = c.to->member->id;
    ++c.to->count;
    ++c.to->on_disk[c.disk];
    const auto capacity = capacity_.find({node, c.disk});
    if (capacity != capacity_.end()) capacity->second -= size_of(c.item);
    plan_.explained[c.item.explained].to = node;
    if (!c.item.related->empty()) destinations_[c.item.row] = node;
  }

  void release(const Choice& c) {
    --c.to->count;
    --c.to->on_disk[c.disk];
    const auto capacity = capacity_.find({c.to->member->id, c.disk});
    if (capacity != capacity_.end()) capacity->second += size_of(c.item);
  }

  // The last partitions to be placed may find only the nodes of their related partitions below
  // their share. Each of those exchanges destinations with another choice, which changes no count.
  // A receiver is offered each choice only once, so this takes at most receivers * choices steps.
  void swap_apart() {
    for (Choice& choice : choices_) {
      if (stays_on_node(choice) || choice.item.related->empty()) continue;
      Receiver& receiver = *choice.to;
      const RelatedNodes related = related_nodes(choice.item);
      if (related.cost_of(receiver.member->id) == 0) continue;
      while (receiver.next_swap < choices_.size()) {
        if (swap_if_better(choice, related, choices_[receiver.next_swap++])) break;
      }
    }
  }

  static bool stays_on_node(const Choice& c) { return c.to->member->id == c.item.row->owner_node; }

  bool swap_if_better(Choice& a, const RelatedNodes& related_to_a, Choice& b) {
    const std::string& a_to = a.to->member->id;
    const std::string& b_to = b.to->member->id;
    if (stays_on_node(b) || b_to == a.item.row->owner_node || a_to == b.item.row->owner_node) {
      return false;
    }
    if (related_to_a.cost_of(b_to) >= related_to_a.cost_of(a_to)) return false;
    const RelatedNodes related_to_b = related_nodes(b.item);
    if (related_to_a.cost_of(b_to) + related_to_b.cost_of(a_to) >=
        related_to_a.cost_of(a_to) + related_to_b.cost_of(b_to)) {
      return false;
    }
    release(a);
    release(b);
    std::optional<std::string> a_disk = emptiest_disk(*b.to, need_of(a.item));
    std::optional<std::string> b_disk = emptiest_disk(*a.to, need_of(b.item));
    const bool both_fit = a_disk && b_disk;
    if (both_fit) {
      std::swap(a.to, b.to);
      a.disk = std::move(*a_disk);
      b.disk = std::move(*b_disk);
    }
    reserve(a);
    reserve(b);
    return both_fit;
  }

  // Adds the move to the plan, unless it has to wait.
  void start(const Choice& choice) {
    const Item& item = choice.item;
    Explained& explained = plan_.explained[item.explained];
    explained.reason = choice.reason;
    if (plan_runs_ && choice.reason == kJoined) {
      explained.verdict = Verdict::plan_running;
      return;
    }
    ++plan_.wanted;
    if (!take_slot(item)) {
      explained.verdict = Verdict::waits;
      return;
    }
    explained.verdict = Verdict::moves;
    metastore::SetTarget move;
    move.name = item.partition.topic;
    move.incarnation = item.topic->topic.incarnation;
    move.partition = item.partition.partition;
    move.owner_node = item.row->owner_node;
    move.move_id = item.row->move_id;
    move.target_node = choice.to->member->id;
    move.target_disk = choice.disk;
    move.reason = choice.reason;
    plan_.moves.push_back(std::move(move));
  }

  bool take_slot(const Item& item) {
    std::size_t& taken = item.row->used ? in_flight_ : plan_.given;
    const std::size_t most = item.row->used ? limits_.in_flight_max : limits_.unused_max;
    if (taken >= most) return false;
    ++taken;
    return true;
  }

  // Returns where the related partitions will be after the moves in flight and those chosen so far.
  RelatedNodes related_nodes(const Item& item) const {
    RelatedNodes nodes;
    for (const RelatedTopic& topic : *item.related) {
      const Assignment& a = topic.row->assignments[item.partition.partition.value()];
      const auto chosen = destinations_.find(&a);
      nodes.add(chosen == destinations_.end() ? std::string_view(next_owner(a)) : chosen->second,
                topic);
    }
    return nodes;
  }

  // Among the receivers below their share, returns the one that keeps the partition furthest from
  // related ones, and then the one furthest below its share. Sets `too_large` if one of them lacks
  // the free space for this partition.
  Receiver* best_for(const Item& item, const RelatedNodes& related, bool& too_large) {
    Receiver* best = nullptr;
    std::size_t best_cost = 0;
    for (auto& [id, r] : receivers_) {
      if (r.count >= r.share || r.disks.empty()) continue;
      const std::size_t cost = related.cost_of(id);
      const bool better = best == nullptr || cost < best_cost ||
                          (cost == best_cost && r.share - r.count > best->share - best->count);
      if (!better) continue;
      if (!emptiest_disk(r, need_of(item))) {
        too_large = true;
        continue;
      }
      best = &r;
      best_cost = cost;
    }
    // A receiver at the smaller share is as good for the balance, if it can take over a larger one.
    for (auto it = receivers_.begin(); best_cost > 0 && it != receivers_.end(); ++it) {
      auto& [id, r] = *it;
      const std::size_t cost = related.cost_of(id);
      if (cost >= best_cost || id == item.row->owner_node) continue;
      if (lender_for(r) == nullptr || !emptiest_disk(r, need_of(item))) continue;
      best = &r;
      best_cost = cost;
    }
    return best;
  }

  // If `r` is exactly at the smaller share, returns a receiver that has not filled a larger one.
  // The two can exchange shares without any further move.
  Receiver* lender_for(const Receiver& r) {
    if (r.count != r.share) return nullptr;
    for (auto& [id, other] : receivers_) {
      if (other.share == r.share + 1 && other.count < other.share) return &other;
    }
    return nullptr;
  }

  // Among the receivers with enough free space, returns the one that keeps the partition furthest
  // from related ones, and then the one with the fewest partitions.
  Receiver* any_receiver_for(const Item& item, const RelatedNodes& related) {
    Receiver* best = nullptr;
    std::pair<std::size_t, std::size_t> best_rank;
    for (auto& [id, r] : receivers_) {
      const std::pair rank(related.cost_of(id), r.count);
      if ((best != nullptr && rank >= best_rank) || !emptiest_disk(r, need_of(item))) continue;
      best = &r;
      best_rank = rank;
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
  const bool plan_runs_;
  std::map<std::pair<std::string, std::string>, std::uint64_t> capacity_;  // left after this plan
  std::map<std::string, Receiver> receivers_;
  std::vector<Item> displaced_;  // partitions that cannot stay on their owner
  std::vector<Item> on_draining_disks_;
  std::deque<std::vector<RelatedTopic>> related_;  // one per topic; items point into it
  std::vector<Choice> choices_;                    // in the order in which they get move slots
  // The chosen node of each partition that has related ones. Only looked up, never iterated.
  std::map<const Assignment*, std::string_view> destinations_;
  bool share_capped_ = false;  // a receiver's share was capped because its disks are full
  std::size_t in_flight_ = 0;  // moves, those of this plan included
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
    case Verdict::plan_running:
      return "plan_running";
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
