#include "internal/placement/spread/arrangement.h"

#include <utility>

#include "pkg/base/assert.h"

namespace narad::spread {

Arrangement::Arrangement(Problem& problem) : problem_(problem), bytes_(problem.nodes.size()) {
  std::size_t cells = 0;
  topic_of_.reserve(problem.partitions.size());
  for (const Topic& topic : problem.topics) {
    first_.push_back(topic_of_.size());
    topic_of_.insert(topic_of_.end(), topic.partitions, row_.size());
    row_.push_back(topic.partitions > 1 ? cells : kNowhere);
    if (topic.partitions > 1) cells += problem.nodes.size();
  }
  NARAD_ASSERT(topic_of_.size() == problem.partitions.size());
  counts_.resize(cells);
  // The partitions are added one by one, so that each pair of related ones is counted once.
  std::vector<std::size_t> places;
  places.reserve(problem.partitions.size());
  for (Partition& p : problem.partitions) places.push_back(std::exchange(p.node, kNowhere));
  for (std::size_t i = 0; i < places.size(); ++i) {
    if (places[i] != kNowhere) count({i, places[i]}, Change::arrives);
  }
  for (const Node& node : problem.nodes) score_.cost.load += node.load * node.load;
}

std::int64_t Arrangement::related_cost(Step at) const {
  const std::size_t number = at.partition - first_[topic_of_[at.partition]];
  std::int64_t cost = 0;
  for (const Relation& other : related_to(at.partition)) {
    if (number >= problem_.topics[other.topic].partitions) continue;
    if (partitions()[first_[other.topic] + number].node == at.node) cost += other.cost;
  }
  return cost;
}

void Arrangement::count(Step at, Change change) {
  Partition& p = problem_.partitions[at.partition];
  const bool arrives = change == Change::arrives;
  score_.cost = arrives ? score_.cost + cost_at(at) : score_.cost - cost_at(at);
  p.node = arrives ? at.node : kNowhere;
  if (const std::size_t row = row_[topic_of_[at.partition]]; row != kNowhere) {
    counts_[row + at.node] += static_cast<std::int32_t>(change);
  }
  const std::uint64_t added = arrives ? p.bytes : -p.bytes;
  std::uint64_t& bytes = bytes_[at.node];
  score_.bytes -= __uint128_t{bytes} * bytes;
  bytes += added;
  score_.bytes += __uint128_t{bytes} * bytes;
  if (at.node != p.home) score_.copied_bytes += added;
}

Step Arrangement::put(Step step) {
  const Step back{step.partition, partitions()[step.partition].node};
  if (back.node != kNowhere) {
    count(back, Change::leaves);
    score_.cost.load -= 2 * --problem_.nodes[back.node].load + 1;
  }
  count(step, Change::arrives);
  score_.cost.load += 2 * problem_.nodes[step.node].load++ + 1;
  return back;
}

std::optional<std::size_t> Arrangement::disk_for(Step at) const {
  if (nodes()[at.node].lacks_store && partitions()[at.partition].needs_store) return std::nullopt;
  const std::vector<Disk>& disks = nodes()[at.node].disks;
  std::optional<std::size_t> best;
  for (std::size_t d = 0; d < disks.size(); ++d) {
    if (disks[d].free_bytes < partitions()[at.partition].needs_bytes) continue;
    if (!best || disks[d].partitions < disks[*best].partitions) best = d;
  }
  return best;
}

void Arrangement::book(Step at, std::size_t disk) {
  Partition& p = problem_.partitions[at.partition];
  if (at.node == p.home) return;
  p.disk = disk;
  problem_.nodes[at.node].disks[disk].free_bytes -= p.takes_bytes;
  ++problem_.nodes[at.node].disks[disk].partitions;
}

void Arrangement::release(Step at) {
  const Partition& p = partitions()[at.partition];
  if (at.node == p.home) return;
  problem_.nodes[at.node].disks[p.disk].free_bytes += p.takes_bytes;
  --problem_.nodes[at.node].disks[p.disk].partitions;
}

}  // namespace narad::spread
