// cancel_cycles(): spreading topics is a minimum-cost flow with convex costs, and a flow has the
// lowest cost exactly if its residual graph has no cycle of negative cost.
//
// The graph here has only the nodes as vertices. The arc from one node to another is the cheapest
// way to have one partition less on the first and one more on the second. Related partitions and
// disk space are not part of a flow, so a cycle is tried on the real plan before it is accepted.
#include <algorithm>
#include <set>
#include <utility>

#include "internal/placement/spread/search.h"

namespace narad::spread {
namespace {

// Related partitions differ in where they can go, so this many of a topic may be sent home.
constexpr std::size_t kRelatedReturnsMax = 16;

struct Arc {
  Cost cost;
  std::size_t partition = kNowhere;  // that leaves the first node; kNowhere if there is no arc
  // If set, `partition` replaces this moving partition of its topic, which goes home instead.
  std::size_t replaces = kNowhere;
};

struct Link {
  std::size_t from = 0, to = 0;
};

class CycleCanceller {
 public:
  explicit CycleCanceller(Search& search)
      : search_(search), plan_(search.plan()), size_(plan_.nodes().size()) {}

  void run() {
    for (bool changed = true; changed && !search_.exhausted();) {
      changed = false;
      find_all_arcs();
      // An arc is brought up to date only when a cycle uses it. The next round finds the others.
      while (!search_.exhausted()) {
        const std::vector<Link> cycle = negative_cycle();
        if (cycle.empty()) break;
        Cost total;
        for (const Link link : cycle) {
          find_arc(link);
          total = total + cost_of(link).value_or(Cost{.moves = INT32_MAX});
        }
        if (total < Cost{} && apply(cycle)) changed = true;
      }
    }
  }

 private:
  const Partition& partition(std::size_t i) const { return plan_.partitions()[i]; }
  Arc& arc(Link link) { return arcs_[link.from * size_ + link.to]; }

  // Lists the moving partitions that another one can replace: for each topic, one from each home.
  void find_returns() {
    returns_.assign(plan_.topic_count(), {});
    for (const std::size_t n : search_.takers()) {
      for (const std::size_t i : search_.candidates_on(n)) {
        const std::size_t home = partition(i).home;
        if (home == n || home == kNowhere) continue;
        std::vector<std::size_t>& listed = returns_[plan_.topic_of(i)];
        search_.spend(1 + listed.size());
        const bool differs = !plan_.related_to(i).empty() && listed.size() < kRelatedReturnsMax;
        const auto same_home = [&](std::size_t other) { return partition(other).home == home; };
        if (differs || std::ranges::none_of(listed, same_home)) listed.push_back(i);
      }
    }
  }

  void find_all_arcs() {
    arcs_.assign(size_ * size_, {});
    search_.spend(arcs_.size() + plan_.topic_count());
    find_returns();
    for (std::size_t n = 0; n < size_ && !search_.exhausted(); ++n) {
      for (const std::size_t i : search_.candidates_on(n)) {
        const Cost here = plan_.cost_at({i, n});
        for (const std::size_t to : search_.takers()) offer({i, to}, here);
        offer({i, partition(i).home}, here);
        for (const std::size_t other : returns_[plan_.topic_of(i)]) offer_in_place(i, other, here);
      }
    }
  }

  void find_arc(Link link) {
    arc(link) = {};
    for (const std::size_t i : search_.candidates_on(link.from)) {
      const Cost here = plan_.cost_at({i, link.from});
      offer({i, link.to}, here);
      for (const std::size_t other : returns_[plan_.topic_of(i)]) {
        if (partition(other).home == link.to) offer_in_place(i, other, here);
      }
    }
  }

  // `here` is the partition's cost on its present node.
  void offer(Step step, const Cost& here) {
    search_.spend(1 + plan_.related_to(step.partition).size());
    if (!search_.allows(step)) return;
    const Cost cost = plan_.cost_at(step) - here;
    Arc& best = arc({partition(step.partition).node, step.node});
    if (best.partition != kNowhere && cost >= best.cost) return;
    if (!refused_.contains(step)) best = {cost, step.partition};
  }

  void offer_in_place(std::size_t i, std::size_t replaced, const Cost& here) {
    search_.spend(1 + plan_.related_to(i).size());
    const Partition& other = partition(replaced);
    const Step step{i, other.node};
    if (other.node == other.home || other.home == partition(i).node) return;
    if (!search_.allows(step)) return;
    // The topic's count on the node in the middle does not change.
    const Cost cost = plan_.cost_at(step) - here + plan_.cost_at({replaced, other.home}) -
                      plan_.cost_at({replaced, other.node}) - Cost{.topics = 2};
    Arc& best = arc({partition(i).node, other.home});
    if (best.partition != kNowhere && cost >= best.cost) return;
    if (!refused_.contains(step)) best = {cost, i, replaced};
  }

  // A cycle can also go from a node to a fuller one without a partition. The first then keeps the
  // partition that it got, and the second is left with one less.
  std::optional<Cost> cost_without_partition(Link link) const {
    const std::int64_t gap = plan_.nodes()[link.to].load - plan_.nodes()[link.from].load;
    return gap < 1 ? std::nullopt : std::optional(Cost{.load = 2 * (1 - gap)});
  }

  bool moves_partition(Link link) {
    if (arc(link).partition == kNowhere) return false;
    const std::optional<Cost> without = cost_without_partition(link);
    return !without || arc(link).cost < *without;
  }

  std::optional<Cost> cost_of(Link link) {
    return moves_partition(link) ? arc(link).cost : cost_without_partition(link);
  }

  // Runs Bellman-Ford from all nodes at once. Returns nothing if there is no negative cycle.
  std::vector<Link> negative_cycle() {
    std::vector<Cost> distance(size_);
    std::vector<std::size_t> before(size_, kNowhere);
    std::vector<bool> due(size_, true);
    while (!search_.exhausted() && std::find(due.begin(), due.end(), true) != due.end()) {
      for (std::size_t from = 0; from < size_; ++from) {
        if (!due[from]) continue;
        due[from] = false;
        search_.spend(size_);
        for (std::size_t to = 0; to < size_; ++to) {
          const std::optional<Cost> cost = cost_of({from, to});
          if (!cost || distance[from] + *cost >= distance[to]) continue;
          distance[to] = distance[from] + *cost;
          before[to] = from;
          due[to] = true;
        }
      }
      if (std::vector<Link> cycle = cycle_in(before); !cycle.empty()) return cycle;
    }
    return {};
  }

  static std::vector<Link> cycle_in(const std::vector<std::size_t>& before) {
    std::vector<std::size_t> reached_from(before.size(), kNowhere);
    for (std::size_t start = 0; start < before.size(); ++start) {
      std::size_t n = start;
      for (; n != kNowhere && reached_from[n] == kNowhere; n = before[n]) reached_from[n] = start;
      if (n == kNowhere || reached_from[n] != start) continue;
      std::vector<Link> cycle{{before[n], n}};
      while (cycle.back().from != n)
        cycle.push_back({before[cycle.back().from], cycle.back().from});
      return cycle;
    }
    return {};
  }

  // Makes the cycle's steps if they improve the plan. Otherwise it rules out one of them.
  bool apply(const std::vector<Link>& cycle) {
    std::vector<Step> steps;
    for (const Link link : cycle) {
      if (!moves_partition(link)) continue;
      const Arc& a = arc(link);
      if (a.replaces != kNowhere) steps.push_back({a.partition, partition(a.replaces).node});
      steps.push_back({a.replaces == kNowhere ? a.partition : a.replaces, link.to});
    }
    // A cycle that uses a partition twice consists of two shorter ones, which do not replace it.
    for (const Step& step : steps) {
      if (std::ranges::count(steps, step.partition, &Step::partition) == 1) continue;
      std::erase(returns_[plan_.topic_of(step.partition)], step.partition);
      return false;
    }
    const Score before = plan_.score();
    std::vector<Step> undo;
    for (const Step& step : steps) undo.push_back(plan_.put(step));
    const std::optional<Step> wrong =
        search_.improves_on(before) ? search_.accept(undo) : worst_of(steps);
    if (!wrong) return true;
    for (const Step& back : undo) plan_.put(back);
    if (!refused_.insert(*wrong).second) {
      std::erase(returns_[plan_.topic_of(wrong->partition)], wrong->partition);
    }
    return false;
  }

  // Returns the step that has ended closest to related partitions.
  Step worst_of(const std::vector<Step>& steps) const {
    return std::ranges::max(steps, {}, [&](const Step& step) { return plan_.related_cost(step); });
  }

  Search& search_;
  Arrangement& plan_;
  const std::size_t size_;                         // the number of nodes
  std::vector<Arc> arcs_;                          // see arc()
  std::vector<std::vector<std::size_t>> returns_;  // by topic
  std::set<Step> refused_;
};

}  // namespace

void cancel_cycles(Search& search) { CycleCanceller(search).run(); }

}  // namespace narad::spread
