#pragma once
// CommitLatency counts a node's commits (syncs of the ingress WAL and of partitions), and those of
// them that were slow. Moves back off while too many are slow (latency_pacer.h). Pure.
//
// A commit is slow if it took longer than the target, and also more than three times as long as
// commits take without a move. Without the second condition, a disk that is always slower than the
// target would hold back every move. The latency without a move is the 99th percentile of the last
// quiet commits, which are those that did not overlap any disk work of a copy. A move that has
// backed off leaves gaps, so quiet commits are also seen on a node whose clients began to write
// during a move.
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace narad::transfer {

// Both counts start at 0 with the process.
struct CommitCounts {
  std::uint64_t all = 0;
  std::uint64_t slow = 0;
};

class CommitLatency {
 public:
  using Nanos = std::chrono::nanoseconds;
  explicit CommitLatency(Nanos target) : target_(target), threshold_(target) {}

  // Records a commit that ended at `now`.
  void on_commit(Nanos now, Nanos took);
  // Mark the start and the end of a copy's disk work on this node. They need not be paired: a
  // start counts until the next end, and for ten seconds at most, because its task may be
  // cancelled.
  void begin_copy(Nanos now);
  void end_copy(Nanos now);

  CommitCounts counts() const { return counts_; }

 private:
  Nanos threshold();

  const Nanos target_;
  CommitCounts counts_;
  bool copying_ = false;              // the last mark was a start
  std::optional<Nanos> copy_marked_;  // the last start or end
  std::array<Nanos, 256> quiet_{};    // a ring of the latest quiet commits
  std::size_t quiet_seen_ = 0;
  // Computed only when needed, because most commits happen without any move.
  Nanos threshold_;
  std::size_t threshold_seen_ = 0;  // quiet_seen_ when threshold_ was computed
};

}  // namespace narad::transfer
