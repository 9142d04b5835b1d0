// plan_greedily(): the first plan. It is greedy, and close enough to the best plan that refine()
// has little left to do. That matters in a cluster so large that refine() reaches its work limit.
#include <algorithm>
#include <iterator>
#include <map>
#include <numeric>
#include <tuple>

#include "internal/placement/spread/arrangement.h"
#include "internal/placement/spread/spread.h"

namespace narad::spread {
namespace {

// The partitions that may leave a node with a surplus. Each level includes those before it.
enum class Movable : std::uint8_t {
  separating,  // the move separates related partitions
  harmless,    // the move brings none together
  reluctant,   // the same, but the partition may be a reluctant one
  any,
};

class GreedyPlanner {
 public:
  explicit GreedyPlanner(Problem& problem) : plan_(problem), all_(problem.nodes.size()) {
    std::iota(all_.begin(), all_.end(), 0);
    std::ranges::copy_if(all_, std::back_inserter(open_),
                         [&](std::size_t n) { return surplus(n) < 0 && !node(n).disks.empty(); });
  }

  void run() {
    for (std::size_t i = 0; i < plan_.partitions().size(); ++i) {
      if (plan_.partitions()[i].freedom == Freedom::must_move) place(i);
    }
    list_candidates();
    for (const Movable movable :
         {Movable::separating, Movable::harmless, Movable::reluctant, Movable::any}) {
      move_surplus(movable);
    }
  }

 private:
  // The partitions of one topic that one node can give up: candidates_[begin] to candidates_[end -
  // 1].
  struct Candidates {
    std::size_t last = 0;  // the last of these partitions
    std::size_t begin = 0, end = 0;
    std::size_t node = 0;
  };

  const Node& node(std::size_t n) const { return plan_.nodes()[n]; }
  std::int64_t surplus(std::size_t n) const { return node(n).load - node(n).share; }

  // Returns the node with room for the partition that has the lowest rank, or kNowhere.
  template <class Rank>
  std::size_t best_of(const std::vector<std::size_t>& nodes, std::size_t i, Rank rank) const {
    std::size_t best = kNowhere;
    decltype(rank(Step{})) lowest;
    for (const std::size_t n : nodes) {
      const auto now = rank(Step{i, n});
      if ((best != kNowhere && now >= lowest) || !plan_.disk_for({i, n})) continue;
      best = n;
      lowest = now;
    }
    return best;
  }

  std::size_t best_below_share(std::size_t i) const {
    return best_of(open_, i, [&](Step at) {
      return std::tuple(plan_.related_cost(at), plan_.siblings(at), surplus(at.node));
    });
  }

  void send(Step step) {
    plan_.book(step, *plan_.disk_for(step));
    plan_.put(step);
    if (surplus(step.node) == 0) std::erase(open_, step.node);
  }

  // A partition that cannot stay goes to any node with room for it; balance comes second.
  void place(std::size_t i) {
    std::size_t to = best_below_share(i);
    if (to == kNowhere) {
      to = best_of(all_, i, [&](Step at) {
        return std::tuple(plan_.related_cost(at), node(at.node).load, plan_.siblings(at));
      });
    }
    if (to != kNowhere) send({i, to});
  }

  // Lists the candidates topic by topic.
  void list_candidates() {
    const std::vector<Partition>& partitions = plan_.partitions();
    std::vector<std::vector<std::size_t>> by_node(all_.size());  // of one topic
    std::vector<std::size_t> sources;                            // likewise
    for (std::size_t i = 0; i < partitions.size(); ++i) {
      const Partition& p = partitions[i];
      const bool may = p.freedom == Freedom::may_move || p.freedom == Freedom::reluctant;
      if (may && surplus(p.home) > 0) {
        if (by_node[p.home].empty()) sources.push_back(p.home);
        by_node[p.home].push_back(i);
      }
      if (i + 1 < partitions.size() && plan_.topic_of(i + 1) == plan_.topic_of(i)) continue;
      for (const std::size_t n : sources) {
        std::vector<std::size_t>& here = by_node[n];
        groups_.push_back({here.back(), candidates_.size(), candidates_.size() + here.size(), n});
        candidates_.insert(candidates_.end(), here.begin(), here.end());
        here.clear();
      }
      sources.clear();
    }
  }

  // Returns how many more partitions of the topic the node has than the best destination. It never
  // rises, so an earlier result is an upper bound. REQUIRES: a node is below its share.
  std::int64_t gain_of(const Candidates& group) const {
    const auto count = [&](std::size_t n) {
      return plan_.siblings({group.last, n}) + (plan_.partitions()[group.last].node == n ? 1 : 0);
    };
    std::int64_t fewest = INT64_MAX;
    for (const std::size_t n : open_) fewest = std::min(fewest, count(n));
    return count(group.node) - fewest;
  }

  // Moves one surplus partition at a time, from wherever a topic is the most uneven.
  void move_surplus(Movable movable) {
    if (open_.empty()) return;
    std::map<std::int64_t, std::vector<Candidates>> by_gain;  // as last computed; no list is empty
    for (const Candidates& group : groups_) {
      if (movable == Movable::separating && plan_.related_to(group.last).empty()) continue;
      if (surplus(group.node) > 0) by_gain[gain_of(group)].push_back(group);
    }
    while (!by_gain.empty() && !open_.empty()) {
      const auto best = std::prev(by_gain.end());
      const std::int64_t best_gain = best->first;
      Candidates group = best->second.back();
      best->second.pop_back();
      if (best->second.empty()) by_gain.erase(best);
      if (surplus(group.node) <= 0) continue;
      const std::int64_t gain = gain_of(group);
      if (gain >= best_gain) {
        while (group.end > group.begin && !try_to_move(candidates_[--group.end], movable)) continue;
      }
      if (group.end > group.begin) by_gain[gain].push_back(group);
    }
  }

  bool try_to_move(std::size_t i, Movable movable) {
    const Partition& p = plan_.partitions()[i];
    if (p.node != p.home) return false;
    if (p.freedom == Freedom::reluctant && movable < Movable::reluctant) return false;
    const std::int64_t cost = plan_.related_cost({i, p.home});
    if (movable == Movable::separating && cost == 0) return false;
    const std::size_t to = best_below_share(i);
    if (to == kNowhere) return false;
    const std::int64_t new_cost = plan_.related_cost({i, to});
    if (movable == Movable::separating && new_cost >= cost) return false;
    if (movable != Movable::any && new_cost > cost) return false;
    send({i, to});
    return true;
  }

  Arrangement plan_;
  std::vector<std::size_t> all_;   // every node
  std::vector<std::size_t> open_;  // the nodes that are below their share and have a disk
  std::vector<std::size_t> candidates_;
  std::vector<Candidates> groups_;
};

}  // namespace

void plan_greedily(Problem& problem) { GreedyPlanner(problem).run(); }

}  // namespace narad::spread
