#include "internal/placement/planner/planner.h"

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <unordered_map>

#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/placement/planner/related_topics.h"
#include "internal/placement/planner/targets.h"
#include "internal/placement/spread/spread.h"

namespace narad::placement {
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
  std::vector<std::string> disks;  // the disks that are neither full nor draining
  std::size_t index = 0;           // among the receivers, in order of id
};

// A partition and its destination, before the limits decide whether its move starts now.
struct Choice {
  Item item;
  std::string_view reason;
  Receiver* to = nullptr;
  std::string disk;
};

std::span<const std::optional<std::uint64_t>> estimates_of(const PlannerLimits& limits,
                                                           const std::string& topic) {
  if (limits.estimates == nullptr) return {};
  const auto sizes = limits.estimates->find(topic);
  if (sizes == limits.estimates->end()) return {};
  return sizes->second;
}

class Planner {
 public:
  Planner(const State& state, const PlannerLimits& limits)
      : state_(state),
        limits_(limits),
        plan_runs_(metastore::any_plan_runs(state)),
        capacity_(limits.capacity) {}

  MovePlan run() {
    find_receivers();
    std::size_t partitions = 0;
    state_.topics.for_each([&](const metastore::TopicRowPtr& row) {
      topics_.push_back(row.get());
      partitions += row->assignments.size();
    });
    plan_.explained.reserve(partitions);
    for (const metastore::TopicRow* topic : topics_) count(*topic);
    relieve_disks();
    empty_draining_disks();
    share_out();
    choose();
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
        if (!is_full(m->id, disk) && m->receives_on(disk)) r.disks.push_back(disk);
      }
    });
    for (auto& [id, r] : receivers_) {
      r.index = by_index_.size();
      by_index_.push_back(&r);
    }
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
    return item.row->used ? known_size(limits_, item.partition).value_or(0) : 0;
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
      } else if (a.replicated()) {
        const bool held = !limits_.held.empty() && limits_.held.contains(item.partition);
        verdict = held ? Verdict::held : Verdict::replicated;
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
    return item.row->used && !owner.can_read(item.row->owner_disk);
  }

  Verdict classify(Item item) {
    const std::string owner = item.row->owner_node;
    const bool held = limits_.held.contains(item.partition);
    const bool pinned = item.row->pinned;
    if (auto it = receivers_.find(owner); it != receivers_.end()) {
      // It puts no load on its owner, so it does not count towards the owner's share.
      if (lost_disk(item, *it->second.member)) return Verdict::disk_missing;
      if (!held && it->second.member->is_draining(item.row->owner_disk)) {
        on_draining_disks_.push_back(std::move(item));
        return Verdict::waits;
      }
      if (!held && lacks_store(item, *it->second.member) && any_receiver_has_store()) {
        displaced_.push_back(std::move(item));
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

  static bool lacks_store(const Item& item, const Member& owner) {
    return owner.lacks_store() && metastore::needs_store(item.topic->topic, *item.row);
  }
  bool any_receiver_has_store() const {
    return std::ranges::any_of(by_index_,
                               [](const Receiver* r) { return !r->member->lacks_store(); });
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

  // Chooses the moves between nodes: first those of displaced partitions, then those of the
  // surplus.
  void choose() {
    const auto has_surplus = [](const Receiver* r) {
      return r->count > r->share && !r->movable.empty();
    };
    if (receivers_.empty() || (displaced_.empty() && std::ranges::none_of(by_index_, has_surplus)))
      return;
    spread::Problem problem = describe();
    spread::plan_greedily(problem);
    spread::refine(problem);
    const auto take = [&](const Item& item, std::string_view reason) {
      const spread::Partition& p = problem.partitions[item.explained];
      if (p.node == p.home) return false;
      Receiver& to = *by_index_[p.node];
      add_choice({item, reason, &to, to.disks[p.disk]});
      return true;
    };
    for (const Item& item : displaced_) {
      plan_.explained[item.explained].reason = reason_of(item);
      if (take(item, reason_of(item))) continue;
      Explained& stuck = plan_.explained[item.explained];
      stuck.verdict = Verdict::no_room;
      const Assignment& row = *state_.assignment(stuck.partition.topic, stuck.partition.partition);
      if (auto misfit = misfit_of(state_, limits_, stuck.partition, row.owner_node))
        plan_.misfits.push_back(std::move(*misfit));
    }
    for (Receiver* r : by_index_) {
      r->share = static_cast<std::size_t>(problem.nodes[r->index].share);
      for (const Item& item : r->movable) take(item, kJoined);
    }
  }

  // Returns the receivers and all partitions, the latter in the order of MovePlan::explained.
  spread::Problem describe() {
    spread::Problem problem;
    problem.partitions.reserve(plan_.explained.size());
    std::map<std::string_view, std::size_t> topic_index;
    for (const metastore::TopicRow* row : topics_) {
      const bool linked = !row->topic.parent.empty() || !row->topic.children.empty();
      if (linked) topic_index[row->topic.name] = problem.topics.size();
      problem.topics.push_back({row->assignments.size()});
    }
    for (const auto& [name, index] : topic_index) {
      for (const RelatedTopic& other : related_topics(state_, *topics_[index])) {
        problem.topics[index].related.push_back(
            {topic_index.at(other.row->topic.name), static_cast<std::int64_t>(other.cost())});
      }
    }
    describe_partitions(problem.partitions);
    const bool has_store = any_receiver_has_store();
    const auto offer = [&](const Item& item, spread::Freedom freedom) {
      spread::Partition& p = problem.partitions[item.explained];
      p.freedom = freedom;
      if (freedom == spread::Freedom::must_move) p.home = p.node = spread::kNowhere;
      const auto exact = limits_.sizes.find(item.partition);
      if (item.row->used && exact != limits_.sizes.end()) p.takes_bytes = exact->second;
      p.needs_bytes = item.row->used ? p.takes_bytes : kFreeBytesForUnused;
      p.needs_store = metastore::needs_store(item.topic->topic, *item.row) && has_store;
    };
    for (const Item& item : displaced_) offer(item, spread::Freedom::must_move);
    for (Receiver* r : by_index_) {
      for (const Item& item : r->movable) offer(item, spread::Freedom::may_move);
      spread::Node& node = problem.nodes.emplace_back();
      node.lacks_store = r->member->lacks_store();
      node.load = static_cast<std::int64_t>(r->count);
      node.share = static_cast<std::int64_t>(r->share);
      for (const std::string& disk : r->disks) {
        const auto capacity = capacity_.find({r->member->id, disk});
        node.disks.push_back({capacity == capacity_.end() ? UINT64_MAX : capacity->second,
                              static_cast<std::int64_t>(r->on_disk[disk])});
      }
    }
    return problem;
  }

  // Lists each partition where it is or is moving to, with its estimated size. One whose size is
  // unknown weighs as much as the average, so that a node that did not report does not look empty.
  void describe_partitions(std::vector<spread::Partition>& out) const {
    std::unordered_map<std::string_view, std::size_t> node_index;  // only looked up
    for (const auto& [id, r] : receivers_) node_index[id] = r.index;
    std::vector<std::size_t> unknown;
    std::uint64_t known = 0, known_bytes = 0;
    for (const metastore::TopicRow* row : topics_) {
      const auto sizes = estimates_of(limits_, row->topic.name);
      for (std::size_t p = 0; p < row->assignments.size(); ++p) {
        const Assignment& a = row->assignments[p];
        const auto node = node_index.find(next_owner(a));
        spread::Partition& partition = out.emplace_back();
        if (node != node_index.end()) partition.home = partition.node = node->second;
        if (!a.used) continue;
        if (p >= sizes.size() || !sizes[p]) {
          unknown.push_back(out.size() - 1);
          continue;
        }
        partition.bytes = partition.takes_bytes = *sizes[p];
        known_bytes += *sizes[p];
        ++known;
      }
    }
    for (const std::size_t i : unknown) out[i].bytes = known == 0 ? 0 : known_bytes / known;
  }

  // Returns the move reason for a partition that cannot stay where it is.
  std::string_view reason_of(const Item& item) const {
    const Member& owner = *state_.members.find(item.row->owner_node);
    if (owner.draining) return kDraining;
    if (owner.is_draining(item.row->owner_disk)) return kDiskDraining;
    if (disk_fault::refuses(owner.fault_of(item.row->owner_disk))) return kDiskFault;
    if (lacks_store(item, owner)) return kStoreFault;
    return owner.held() ? kHeld : kDiskFull;
  }

  // Counts the partition towards its destination.
  void add_choice(Choice c) {
    const std::string& node = c.to->member->id;
    ++c.to->count;
    ++c.to->on_disk[c.disk];
    const auto capacity = capacity_.find({node, c.disk});
    if (capacity != capacity_.end()) capacity->second -= size_of(c.item);
    plan_.explained[c.item.explained].to = node;
    choices_.push_back(std::move(c));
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
    if (item.row->used || choice.reason == kJoined) plan_.wants_estimates = true;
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
    const std::size_t most =
        item.row->used ? limits_.in_flight_max : unused_per_plan(limits_, plan_.explained.size());
    if (taken >= most) return false;
    ++taken;
    return true;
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
  std::vector<Receiver*> by_index_;
  std::vector<Item> displaced_;  // partitions that cannot stay on their owner
  std::vector<Item> on_draining_disks_;
  std::vector<const metastore::TopicRow*> topics_;
  std::vector<Choice> choices_;  // in the order in which they get move slots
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
    case Verdict::replicated:
      return "replicated";
  }
  return "";
}

std::optional<std::uint64_t> known_size(const PlannerLimits& limits,
                                        const TopicPartition& partition) {
  if (const auto size = limits.sizes.find(partition); size != limits.sizes.end())
    return size->second;
  const auto sizes = estimates_of(limits, partition.topic);
  const std::size_t p = partition.partition.value();
  return p < sizes.size() ? sizes[p] : std::nullopt;
}

MovePlan plan_moves(const State& state, const PlannerLimits& limits) {
  return Planner(state, limits).run();
}

}  // namespace narad::placement
