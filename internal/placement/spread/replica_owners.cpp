// ReplicaSpread::even_owners(): changes the order of the nodes in replica sets, and nothing else.
#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "internal/placement/spread/replica_sets.h"
#include "internal/placement/spread/spread.h"

namespace narad::spread {

class ReplicaSpread::OwnerSearch {
 public:
  explicit OwnerSearch(ReplicaSpread& spread)
      : s_(spread), owned_(spread.zones_.size()), of_topic_(spread.of_topic_.size()) {
    for (const ReplicaSet& set : s_.sets_) {
      if (!set.nodes.empty() && set.weight > 0) count(set, 1);
    }
  }

  void run() {
    if (s_.receivers_.empty()) return;
    const auto [least, most] =
        std::ranges::minmax(s_.receivers_, {}, [&](std::size_t n) { return owned_[n]; });
    if (owned_[most] - owned_[least] <= 1) return;
    hand_over_directly(true);
    hand_over_directly(false);
    for (std::size_t i = 0; i < s_.sets_.size(); ++i) list_ways(i);
    for (std::vector<std::size_t> open = s_.receivers_; !open.empty();) {
      const auto from =
          std::ranges::max_element(open, {}, [&](std::size_t n) { return owned_[n]; });
      if (!hand_over_along_a_chain(*from)) open.erase(from);
    }
  }

 private:
  bool may_change(const ReplicaSet& set) const {
    return set.movable && set.weight > 0 && !set.nodes.empty() && s_.receives_[set.nodes.front()];
  }

  void count(const ReplicaSet& set, int sign) {
    owned_[set.nodes.front()] += sign;
    of_topic_[s_.cell(set.topic, set.nodes.front())] += sign;
  }

  void prefer(ReplicaSet& set, std::size_t node) {
    count(set, -1);
    const auto at = std::ranges::find(set.nodes, node);
    std::rotate(set.nodes.begin(), at, at + 1);
    count(set, 1);
  }

  // Hands over only from above the mean to below it, so that no partition changes in vain.
  void hand_over_directly(bool keeps_topics_even) {
    std::int64_t total = 0;
    for (const std::size_t node : s_.receivers_) total += owned_[node];
    const auto count = std::ssize(s_.receivers_);
    for (ReplicaSet& set : s_.sets_) {
      if (!may_change(set) || owned_[set.nodes.front()] * count <= total) continue;
      const std::size_t from = set.nodes.front();
      const auto of_topic = [&](std::size_t node) { return of_topic_[s_.cell(set.topic, node)]; };
      const auto suits = [&](std::size_t node) {
        return s_.receives_[node] && owned_[node] * count < total &&
               owned_[node] + 1 < owned_[from] &&
               (!keeps_topics_even || of_topic(node) < of_topic(from));
      };
      const std::size_t to = std::ranges::min(
          set.nodes, {}, [&](std::size_t node) { return std::pair(!suits(node), owned_[node]); });
      if (suits(to)) prefer(set, to);
    }
  }

  void list_ways(std::size_t index) {
    const ReplicaSet& set = s_.sets_[index];
    if (!may_change(set)) return;
    for (const std::size_t node : set.nodes) {
      if (node != set.nodes.front() && s_.receives_[node])
        ways_[set.nodes.front()][node].push_back(index);
    }
  }

  // Finds the shortest chain of hand-overs that ends at a node with at least two partitions fewer.
  bool hand_over_along_a_chain(std::size_t from) {
    std::vector<std::size_t> reached_by(owned_.size(), kNowhere);  // a set, by node
    for (std::deque<std::size_t> queue{from}; !queue.empty(); queue.pop_front()) {
      const std::size_t node = queue.front();
      for (auto& [next, sets] : ways_[node]) {
        while (!sets.empty() && s_.sets_[sets.back()].nodes.front() != node) sets.pop_back();
        if (sets.empty() || next == from || reached_by[next] != kNowhere) continue;
        reached_by[next] = sets.back();
        queue.push_back(next);
        if (owned_[next] + 1 >= owned_[from]) continue;
        for (std::size_t to = next; to != from;) {
          const std::size_t index = reached_by[to];
          prefer(s_.sets_[index], std::exchange(to, s_.sets_[index].nodes.front()));
          list_ways(index);
        }
        return true;
      }
    }
    return false;
  }

  ReplicaSpread& s_;
  std::vector<std::int64_t> owned_;
  std::vector<int> of_topic_;
  // By owner and follower, the sets that the one could hand to the other. Entries may be outdated.
  std::map<std::size_t, std::map<std::size_t, std::vector<std::size_t>>> ways_;
};

void ReplicaSpread::even_owners() { OwnerSearch(*this).run(); }

}  // namespace narad::spread
