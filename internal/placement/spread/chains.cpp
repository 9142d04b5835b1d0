// try_chains(): a local search. A chain sends a partition to another node, then one of that node's
// partitions to a further node, and so on. Short chains are tried first.
#include <algorithm>

#include "internal/placement/spread/search.h"

namespace narad::spread {
namespace {

constexpr std::size_t kChainStepsMax = 6;
// Chains of more than two steps matter only in small clusters, where they are few.
constexpr std::int64_t kLongChainsWorkMax = 100'000;

class ChainSearch {
 public:
  explicit ChainSearch(Search& search) : search_(search), plan_(search.plan()) {}

  void run() {
    for (steps_max_ = 2; steps_max_ <= kChainStepsMax && !search_.exhausted();) {
      steps_max_ = sweep() ? 2 : steps_max_ + 1;
      if (steps_max_ > 2) search_.limit_work(kLongChainsWorkMax);
    }
  }

 private:
  // Starts a chain at each candidate. The moving partitions come first and in order, because their
  // moves are the first to start. Returns whether the plan has improved.
  bool sweep() {
    std::vector<std::size_t> moving, staying;
    for (std::size_t n = 0; n < plan_.nodes().size(); ++n) {
      for (const std::size_t i : search_.candidates_on(n)) {
        (plan_.partitions()[i].home == n ? staying : moving).push_back(i);
      }
    }
    std::ranges::sort(moving);
    bool improved = false;
    for (const std::vector<std::size_t>* starts : {&moving, &staying}) {
      for (const std::size_t i : *starts) {
        if (search_.exhausted()) return improved;
        before_ = plan_.score();
        undo_.clear();
        if (send_on(i)) improved = true;
      }
    }
    return improved;
  }

  // Extends the chain by the partition. Returns true once a chain has been accepted.
  bool send_on(std::size_t i) {
    if (undo_.size() + 1 == steps_max_) return take({i, undo_.front().node});
    const std::size_t home = plan_.partitions()[i].home;
    return take({i, home}) || std::ranges::any_of(search_.takers(), [&](std::size_t to) {
             return to != home && take({i, to});
           });
  }

  bool take(Step step) {
    search_.spend(1);
    if (search_.exhausted() || !search_.allows(step)) return false;
    search_.spend(2 + plan_.related_to(step.partition).size());
    undo_.push_back(plan_.put(step));
    if (search_.improves_on(before_) && !search_.accept(undo_)) return true;
    if (undo_.size() < steps_max_) {
      // An accepted chain changes this list, but it also ends the loop.
      for (const std::size_t next : search_.candidates_on(step.node)) {
        if (search_.exhausted()) break;
        if (plan_.partitions()[next].node == step.node && send_on(next)) return true;
      }
    }
    plan_.put(undo_.back());
    undo_.pop_back();
    return false;
  }

  Search& search_;
  Arrangement& plan_;
  std::size_t steps_max_ = 0;
  Score before_;            // without the chain
  std::vector<Step> undo_;  // for each step of the chain
};

}  // namespace

void try_chains(Search& search) { ChainSearch(search).run(); }

}  // namespace narad::spread
