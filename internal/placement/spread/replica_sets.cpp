#include "internal/placement/spread/replica_sets.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "internal/placement/spread/spread.h"

namespace narad::spread {

// Moves replicas to the emptiest node from the fullest one that has a replica to give. Every move
// lowers the sum of the squared loads, so the search ends.
class ReplicaSpread::LoadSearch {
 public:
  LoadSearch(ReplicaSpread& spread, std::uint64_t tolerance, std::size_t moves_max)
      : s_(spread),
        tolerance_(tolerance),
        moves_left_(moves_max),
        held_(spread.zones_.size()),
        cursors_(held_.size()) {
    for (std::size_t i = 0; i < s_.sets_.size(); ++i) {
      if (!s_.sets_[i].movable) continue;
      for (const std::size_t node : s_.sets_[i].nodes) held_[node].push_back(i);
    }
  }

  // Returns whether another run may find more.
  bool run() {
    const std::size_t count = held_.size();
    blocked_.assign(count * count, false);
    bool moved = false;
    for (std::vector<std::size_t> open = s_.receivers_; !open.empty();) {
      const auto to =
          std::ranges::min_element(open, {}, [&](std::size_t n) { return s_.loads_[n]; });
      std::size_t from = kNowhere;
      for (const std::size_t node : s_.receivers_) {
        if (s_.loads_[node] <= s_.loads_[*to] + tolerance_ || blocked_[node * count + *to])
          continue;
        if (from == kNowhere || s_.loads_[node] > s_.loads_[from]) from = node;
      }
      if (from == kNowhere) {
        open.erase(to);
      } else if (moves_left_ == 0) {
        stopped_ = true;
        return false;
      } else if (move_one(from, *to)) {
        moved = true;
        --moves_left_;
      }
    }
    return moved;
  }
  bool stopped() const { return stopped_; }

 private:
  static constexpr std::size_t kCandidatesCompared = 32;

  // Prefers the topic that is most uneven between the two nodes, and then a heavy replica.
  bool move_one(std::size_t from, std::size_t to) {
    std::vector<std::size_t>& held = held_[from];
    const std::uint64_t weight_max =
        std::max<std::uint64_t>((s_.loads_[from] - s_.loads_[to]) / 4 * 3, 1);
    std::optional<std::tuple<int, std::uint64_t, std::size_t>> best;
    bool zone_suits = false;
    for (std::size_t i = 0, seen = 0; i < held.size() && seen < kCandidatesCompared; ++i) {
      const std::size_t at = cursors_[from]++ % held.size();
      const ReplicaSet& set = s_.sets_[held[at]];
      if (s_.neighbours(set, to, from) > s_.neighbours(set, from, from)) continue;
      zone_suits = true;
      if (set.weight == 0 || set.weight > weight_max || !s_.may_add(held[at], to)) continue;
      ++seen;
      const std::tuple rank(
          s_.of_topic_[s_.cell(set.topic, to)] - s_.of_topic_[s_.cell(set.topic, from)],
          weight_max - set.weight, at);
      if (!best || rank < *best) best = rank;
    }
    if (!best) {
      for (const std::size_t node : s_.receivers_) {
        if (node == to || (!zone_suits && s_.zones_[node] == s_.zones_[to]))
          blocked_[from * held_.size() + node] = true;
      }
      return false;
    }
    const std::size_t index = std::exchange(held[std::get<2>(*best)], held.back());
    held.pop_back();
    held_[to].push_back(index);
    ReplicaSet& set = s_.sets_[index];
    s_.replace(set, *std::ranges::find(set.nodes, from), to);
    return true;
  }

  ReplicaSpread& s_;
  const std::uint64_t tolerance_;
  std::size_t moves_left_;
  bool stopped_ = false;                        // for lack of moves
  std::vector<std::vector<std::size_t>> held_;  // the movable sets, by node
  std::vector<std::size_t> cursors_;            // where the next search in `held_` starts
  std::vector<bool> blocked_;                   // by source and destination
};

ReplicaSpread::ReplicaSpread(const std::vector<Node>& nodes, std::vector<ReplicaSet>& sets,
                             Accepts accepts)
    : sets_(sets), accepts_(std::move(accepts)), loads_(nodes.size()) {
  std::map<std::string_view, std::size_t> named;
  for (std::size_t n = 0; n < nodes.size(); ++n) {
    zones_.push_back(nodes[n].zone.empty() ? n : named.try_emplace(nodes[n].zone, n).first->second);
    receives_.push_back(nodes[n].receives);
    if (nodes[n].receives) receivers_.push_back(n);
  }
  if (sets.empty()) return;
  of_topic_.resize((std::ranges::max(sets, {}, &ReplicaSet::topic).topic + 1) * nodes.size());
  for (const ReplicaSet& set : sets) {
    for (const std::size_t node : set.nodes) count(set, node, 1);
  }
}

void ReplicaSpread::count(const ReplicaSet& set, std::size_t node, int sign) {
  loads_[node] = sign > 0 ? loads_[node] + set.weight : loads_[node] - set.weight;
  of_topic_[cell(set.topic, node)] += sign;
}

void ReplicaSpread::replace(ReplicaSet& set, std::size_t& place, std::size_t node) {
  count(set, std::exchange(place, node), -1);
  count(set, node, 1);
}

std::size_t ReplicaSpread::neighbours(const ReplicaSet& set, std::size_t node,
                                      std::size_t except) const {
  return static_cast<std::size_t>(std::ranges::count_if(set.nodes, [&](std::size_t other) {
    return other != except && zones_[other] == zones_[node];
  }));
}

bool ReplicaSpread::may_add(std::size_t set, std::size_t node) const {
  return std::ranges::count(sets_[set].nodes, node) == 0 && (!accepts_ || accepts_(set, node));
}

std::size_t ReplicaSpread::best_new_node(std::size_t set) const {
  std::optional<std::tuple<std::size_t, std::uint64_t, int, std::size_t>> best;
  for (const std::size_t node : receivers_) {
    const std::tuple rank(neighbours(sets_[set], node, kNowhere), loads_[node],
                          of_topic_[cell(sets_[set].topic, node)], node);
    if ((!best || rank < *best) && may_add(set, node)) best = rank;
  }
  return best ? std::get<3>(*best) : kNowhere;
}

// Returns the replica, from index `first` on, that the set misses least.
std::vector<std::size_t>::iterator ReplicaSpread::worst_node(ReplicaSet& set, std::size_t first) {
  const auto rank = [&](std::size_t node) {
    return std::tuple(!receives_[node], neighbours(set, node, node), loads_[node],
                      of_topic_[cell(set.topic, node)]);
  };
  return std::ranges::max_element(set.nodes.begin() + static_cast<std::ptrdiff_t>(first),
                                  set.nodes.end(), {}, rank);
}

void ReplicaSpread::complete(std::size_t index) {
  ReplicaSet& set = sets_[index];
  while (set.nodes.size() > set.factor) {
    const auto worst = worst_node(set, 1);
    count(set, *worst, -1);
    set.nodes.erase(worst);
  }
  while (set.nodes.size() < set.factor) {
    const std::size_t node = best_new_node(index);
    if (node == kNowhere) return;
    set.nodes.push_back(node);
    count(set, node, 1);
  }
}

void ReplicaSpread::spread_over_zones() {
  std::set<std::size_t> zones;
  for (const std::size_t node : receivers_) zones.insert(zones_[node]);
  for (std::size_t i = 0; i < sets_.size() && zones.size() > 1; ++i) {
    ReplicaSet& set = sets_[i];
    while (set.movable && !set.nodes.empty()) {
      std::size_t& worst = *worst_node(set, 0);
      const std::size_t crowd = neighbours(set, worst, worst);
      if (crowd == 0) break;
      const std::size_t node = best_new_node(i);
      if (node == kNowhere || neighbours(set, node, worst) >= crowd) break;
      replace(set, worst, node);
    }
  }
}

std::uint64_t ReplicaSpread::even_replicas(std::uint64_t tolerance, std::size_t moves_max) {
  constexpr int kRoundsMax = 8;
  const auto load_of = [this](std::size_t node) { return loads_[node]; };
  if (receivers_.empty()) return 0;
  const auto [least, most] = std::ranges::minmax(receivers_, {}, load_of);
  if (loads_[most] - loads_[least] <= tolerance) return 0;
  LoadSearch search(*this, std::max<std::uint64_t>(tolerance, 1), moves_max);
  for (int round = 0; round < kRoundsMax && search.run(); ++round) continue;
  if (!search.stopped()) return 0;
  const std::uint64_t mean = mean_load();
  std::uint64_t lacking = 0;
  for (const std::size_t node : receivers_) lacking += mean - std::min(mean, loads_[node]);
  return std::max<std::uint64_t>(lacking, 1);
}

std::uint64_t ReplicaSpread::mean_load() const {
  std::uint64_t total = 0;
  for (const std::size_t node : receivers_) total += loads_[node];
  return total / std::max<std::size_t>(receivers_.size(), 1);
}

}  // namespace narad::spread
