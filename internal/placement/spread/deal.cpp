// deal(): the first plan. It is greedy, and close enough to the best plan that refine() has little
// left to do. That matters in a cluster so large that refine() reaches its work limit.
#include <algorithm>
#include <iterator>
#include <map>
#include <numeric>
#include <tuple>

#include "internal/placement/spread/arrangement.h"
#include "internal/placement/spread/spread.h"

namespace narad::spread {
namespace {

// The partitions that a node is willing to give up. Each level includes those before it.
enum class Willing : std::uint8_t {
  separating,  // the move separates related partitions
  harmless,    // the move brings none together
  reluctant,   // the same, but the partition may be a reluctant one
  any,
};

class Dealer {
 public:
  explicit Dealer(Problem& problem) : plan_(problem), all_(problem.nodes.size()) {
    std::iota(all_.begin(), all_.end(), 0);
    std::ranges::copy_if(all_, std::back_inserter(open_),
                         [&](std::size_t n) { return surplus(n) < 0 && !node(n).disks.empty(); });
  }

  void run() {
    for (std::size_t i = 0; i < plan_.partitions().size(); ++i) {
      if (plan_.partitions()[i].freedom == Freedom::must_move) place(i);
    }
    list_offers();
    for (const Willing willing :
         {Willing::separating, Willing::harmless, Willing::reluctant, Willing::any}) {
      shed(willing);
    }
  }

 private:
  // The partitions of one topic that one node can give up: offered_[begin] to offered_[end - 1].
  struct Offer {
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

  // Lists the offers topic by topic.
  void list_offers() {
    const std::vector<Partition>& partitions = plan_.partitions();
    std::vector<std::vector<std::size_t>> by_node(all_.size());  // of one topic
    std::vector<std::size_t> givers;                             // likewise
    for (std::size_t i = 0; i < partitions.size(); ++i) {
      const Partition& p = partitions[i];
      const bool may = p.freedom == Freedom::may_move || p.freedom == Freedom::reluctant;
      if (may && surplus(p.home) > 0) {
        if (by_node[p.home].empty()) givers.push_back(p.home);
        by_node[p.home].push_back(i);
      }
      if (i + 1 < partitions.size() && plan_.topic_of(i + 1) == plan_.topic_of(i)) continue;
      for (const std::size_t n : givers) {
        std::vector<std::size_t>& here = by_node[n];
        offers_.push_back({here.back(), offered_.size(), offered_.size() + here.size(), n});
        offered_.insert(offered_.end(), here.begin(), here.end());
        here.clear();
      }
      givers.clear();
    }
  }

  // Returns how many more partitions of the topic the node has than the best destination. It never
  // rises, so an earlier result is an upper bound. REQUIRES: a node is below its share.
  std::int64_t gain_of(const Offer& offer) const {
    const auto count = [&](std::size_t n) {
      return plan_.siblings({offer.last, n}) + (plan_.partitions()[offer.last].node == n ? 1 : 0);
    };
    std::int64_t fewest = INT64_MAX;
    for (const std::size_t n : open_) fewest = std::min(fewest, count(n));
    return count(offer.node) - fewest;
  }

  // Moves one surplus partition at a time, from wherever a topic is the most uneven.
  void shed(Willing willing) {
    if (open_.empty()) return;
    std::map<std::int64_t, std::vector<Offer>> by_gain;  // as last computed; no list is empty
    for (const Offer& offer : offers_) {
      if (willing == Willing::separating && plan_.related_to(offer.last).empty()) continue;
      if (surplus(offer.node) > 0) by_gain[gain_of(offer)].push_back(offer);
    }
    while (!by_gain.empty() && !open_.empty()) {
      const auto best = std::prev(by_gain.end());
      const std::int64_t best_gain = best->first;
      Offer offer = best->second.back();
      best->second.pop_back();
      if (best->second.empty()) by_gain.erase(best);
      if (surplus(offer.node) <= 0) continue;
      const std::int64_t gain = gain_of(offer);
      if (gain >= best_gain) {
        while (offer.end > offer.begin && !try_to_move(offered_[--offer.end], willing)) continue;
      }
      if (offer.end > offer.begin) by_gain[gain].push_back(offer);
    }
  }

  bool try_to_move(std::size_t i, Willing willing) {
    const Partition& p = plan_.partitions()[i];
    if (p.node != p.home) return false;
    if (p.freedom == Freedom::reluctant && willing < Willing::reluctant) return false;
    const std::int64_t cost = plan_.related_cost({i, p.home});
    if (willing == Willing::separating && cost == 0) return false;
    const std::size_t to = best_below_share(i);
    if (to == kNowhere) return false;
    const std::int64_t new_cost = plan_.related_cost({i, to});
    if (willing == Willing::separating && new_cost >= cost) return false;
    if (willing != Willing::any && new_cost > cost) return false;
    send({i, to});
    return true;
  }

  Arrangement plan_;
  std::vector<std::size_t> all_;   // every node
  std::vector<std::size_t> open_;  // the nodes that are below their share and have a disk
  std::vector<std::size_t> offered_;
  std::vector<Offer> offers_;
};

}  // namespace

void deal(Problem& problem) { Dealer(problem).run(); }

}  // namespace narad::spread
