#include "internal/placement/spread/search.h"

#include <algorithm>

namespace narad::spread {

Search::Search(Arrangement& plan)
    : plan_(plan),
      on_(plan.nodes().size()),
      position_(plan.partitions().size()),
      takes_(plan.nodes().size()),
      room_(plan.nodes().size()) {
  std::vector<Node> unbooked = plan.nodes();
  std::vector<bool> gives(unbooked.size());
  std::int64_t lowest_giver = INT64_MAX, highest_taker = 0;
  for (const Partition& p : plan.partitions()) {
    if (p.node == p.home) continue;
    takes_[p.node] = 1;
    highest_taker = std::max(highest_taker, unbooked[p.node].load);
    unbooked[p.node].disks[p.disk].free_bytes += p.takes_bytes;
    if (p.home == kNowhere) continue;
    gives[p.home] = true;
    lowest_giver = std::min(lowest_giver, unbooked[p.home].load);
  }
  for (std::size_t n = 0; n < unbooked.size(); ++n) {
    const Node& node = unbooked[n];
    if (node.load > lowest_giver) gives[n] = true;
    if (node.load < highest_taker && !node.disks.empty()) takes_[n] = 1;
    if (takes_[n] != 0) takers_.push_back(n);
    for (const Disk& disk : node.disks) room_[n] = std::max(room_[n], disk.free_bytes);
  }
  for (std::size_t i = 0; i < plan.partitions().size(); ++i) {
    const Partition& p = plan.partitions()[i];
    if (p.freedom == Freedom::stays || p.node == kNowhere) continue;
    if (p.node != p.home || gives[p.node]) list(i);
  }
}

void Search::list(std::size_t partition) {
  std::vector<std::size_t>& there = on_[plan_.partitions()[partition].node];
  position_[partition] = there.size();
  there.push_back(partition);
}

bool Search::improves_on(const Score& before) const {
  const Score& now = plan_.score();
  return now < before && now.cost.related <= before.cost.related &&
         now.cost.load <= before.cost.load;
}

std::optional<Step> Search::accept(const std::vector<Step>& undo) {
  const auto made = [&](const Step& back) {
    return Step{back.partition, plan_.partitions()[back.partition].node};
  };
  std::vector<std::size_t> old_disks;
  for (const Step& back : undo) {
    old_disks.push_back(plan_.partitions()[back.partition].disk);
    plan_.release(back);
  }
  for (std::size_t booked = 0; booked < undo.size(); ++booked) {
    const Step step = made(undo[booked]);
    if (step.node == plan_.partitions()[step.partition].home) continue;
    if (const std::optional<std::size_t> disk = plan_.disk_for(step)) {
      plan_.book(step, *disk);
      continue;
    }
    for (std::size_t i = 0; i < booked; ++i) plan_.release(made(undo[i]));
    for (std::size_t i = 0; i < undo.size(); ++i) plan_.book(undo[i], old_disks[i]);
    return step;
  }
  for (const Step& back : undo) {
    std::vector<std::size_t>& there = on_[back.node];
    position_[there.back()] = position_[back.partition];
    there[position_[back.partition]] = there.back();
    there.pop_back();
    list(back.partition);
  }
  return std::nullopt;
}

Cost refine(Problem& problem, Effort effort) {
  for (Node& node : problem.nodes) node.share -= node.load;
  Arrangement plan(problem);
  Search search(plan);
  search.set_work(effort.for_topics);
  cancel_cycles(search);
  // The chains also find some exchanges of related partitions that the cycles cannot express.
  if (plan.score().bytes > 0 || plan.score().cost.related > 0) {
    search.set_work(effort.for_bytes);
    try_chains(search);
  }
  for (Node& node : problem.nodes) node.share += node.load;
  return plan.score().cost;
}

}  // namespace narad::spread
