#pragma once
// Search is what the two searches of refine() share: which partitions may go to which nodes, how
// much work is left, and the rule for accepting a change.
//
// In a plan with the fewest moves, a node either gives or takes. So the searches consider only the
// partitions that move and those on nodes that give, and send them only home or to nodes that take.
// A node that does neither is included if it could take over the part of one that does.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "internal/placement/spread/arrangement.h"

namespace narad::spread {

class Search {
 public:
  explicit Search(Arrangement& plan);

  Arrangement& plan() { return plan_; }
  // The partitions on the node that may go elsewhere. Only accept() changes these lists.
  const std::vector<std::size_t>& candidates_on(std::size_t node) const { return on_[node]; }
  const std::vector<std::size_t>& takers() const { return takers_; }
  // Returns whether the partition is elsewhere and may go there. Whether it fits beside the plan's
  // other moves is left to accept().
  bool allows(Step step) const {
    const Partition& p = plan_.partitions()[step.partition];
    if (step.node == p.node || step.node == kNowhere) return false;
    return step.node == p.home || (takes_[step.node] != 0 && p.needs_bytes <= room_[step.node]);
  }

  void set_work(std::int64_t steps) { work_left_ = steps; }
  void limit_work(std::int64_t steps) { work_left_ = std::min(work_left_, steps); }
  void spend(std::size_t steps) { work_left_ -= static_cast<std::int64_t>(steps); }
  bool exhausted() const { return work_left_ <= 0; }

  // Returns whether the plan's score is better than `before`, under the rules of refine().
  bool improves_on(const Score& before) const;
  // Books the space for steps that were made with Arrangement::put(). `undo` holds what put()
  // returned, at most once for each partition. Returns the step that does not fit, if there is one;
  // nothing is booked then, and the caller must undo the steps.
  std::optional<Step> accept(const std::vector<Step>& undo);

 private:
  void list(std::size_t partition);

  Arrangement& plan_;
  std::vector<std::vector<std::size_t>> on_;
  std::vector<std::size_t> position_;  // by partition: its index in its node's list
  std::vector<std::size_t> takers_;
  std::vector<std::uint8_t> takes_;  // by node
  std::vector<std::uint64_t> room_;  // by node: the most free bytes on one disk, without the plan
  std::int64_t work_left_ = 0;
};

// Lowers Score::cost until it is the lowest or the work is exhausted.
void cancel_cycles(Search& search);
// Lowers the whole Score until no short chain of steps does, or the work is exhausted.
void try_chains(Search& search);

}  // namespace narad::spread
