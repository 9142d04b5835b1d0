#pragma once
// Arrangement is a plan that is being changed. It keeps the plan's score up to date, and books the
// disk space of its moves. It changes the Problem that it is given, which must outlive it.
#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "internal/placement/spread/spread.h"

namespace narad::spread {

inline Cost operator+(const Cost& a, const Cost& b) {
  return {a.moves + b.moves, a.related + b.related, a.load + b.load, a.reluctant + b.reluctant,
          a.topics + b.topics};
}
inline Cost operator-(const Cost& a, const Cost& b) {
  return {a.moves - b.moves, a.related - b.related, a.load - b.load, a.reluctant - b.reluctant,
          a.topics - b.topics};
}

struct Score {
  Cost cost;
  __uint128_t bytes = 0;           // the sum of the nodes' squared bytes
  std::uint64_t copied_bytes = 0;  // by the moves
  friend auto operator<=>(const Score&, const Score&) = default;
};

// A partition, by its index in Problem::partitions, and a node for it.
struct Step {
  std::size_t partition = kNowhere;
  std::size_t node = kNowhere;
  friend auto operator<=>(const Step&, const Step&) = default;
};

class Arrangement {
 public:
  explicit Arrangement(Problem& problem);

  const Score& score() const { return score_; }
  const std::vector<Node>& nodes() const { return problem_.nodes; }
  const std::vector<Partition>& partitions() const { return problem_.partitions; }
  std::size_t topic_count() const { return problem_.topics.size(); }
  std::size_t topic_of(std::size_t partition) const { return topic_of_[partition]; }
  const std::vector<Relation>& related_to(std::size_t partition) const {
    return problem_.topics[topic_of_[partition]].related;
  }

  // Returns how many other partitions of the same topic are on the node.
  std::int64_t siblings(Step at) const {
    const std::size_t row = row_[topic_of_[at.partition]];
    if (row == kNowhere) return 0;
    return counts_[row + at.node] - (partitions()[at.partition].node == at.node ? 1 : 0);
  }
  // Returns the cost of the related partitions that are on the node.
  std::int64_t related_cost(Step at) const;
  // Returns what the partition adds to the cost on that node, without Cost::load.
  Cost cost_at(Step at) const {
    const Partition& p = partitions()[at.partition];
    const std::int64_t moves = at.node == p.home ? 0 : 1;
    return {moves, related_to(at.partition).empty() ? 0 : related_cost(at), 0,
            p.freedom == Freedom::reluctant ? moves : 0, 2 * siblings(at) + 1};
  }

  // Puts the partition on the node, without booking space. Returns the step that undoes this.
  Step put(Step step);

  // Returns the node's disk with the fewest partitions among those with room for the partition.
  std::optional<std::size_t> disk_for(Step at) const;
  // Books or releases the partition's space on a disk of the node. Both do nothing at its home.
  void book(Step at, std::size_t disk);
  void release(Step at);

 private:
  enum class Change : std::int8_t { leaves = -1, arrives = 1 };
  void count(Step at, Change change);

  Problem& problem_;
  std::vector<std::size_t> topic_of_;  // by partition
  std::vector<std::size_t> first_;     // by topic: its first partition
  // By topic: where its counts begin in counts_. A topic with one partition needs none.
  std::vector<std::size_t> row_;
  std::vector<std::int32_t> counts_;  // the partitions of each topic on each node
  std::vector<std::uint64_t> bytes_;  // by node
  Score score_;
};

}  // namespace narad::spread
