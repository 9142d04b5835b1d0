#pragma once
// Shares the process's file descriptors (RLIMIT_NOFILE) between client connections and open
// partitions. Either may use what the other leaves, and neither can shut the other out. Pure.
#include <algorithm>
#include <cstdint>

namespace narad::node {

class DescriptorBudget {
 public:
  static constexpr std::uint64_t kLimitMin = 128;
  static constexpr std::uint64_t kPerPartition = 2;  // the active segment and the ack journal

  // REQUIRES: limit >= kLimitMin.
  explicit constexpr DescriptorBudget(std::uint64_t limit)
      : reserved_(std::clamp<std::uint64_t>(limit / 4, 64, 1024)), shared_(limit - reserved_) {}

  // Partitions always have an eighth of the shared descriptors.
  constexpr std::uint64_t connections_max(std::uint64_t open_partitions) const {
    return shared_ - std::min(shared_, std::max(eighth(), open_partitions * kPerPartition));
  }
  // Leaves an eighth free for new connections, as long as partitions keep their own eighth.
  constexpr std::uint64_t partitions_max(std::uint64_t connections) const {
    return std::max(eighth(), shared_ - std::min(shared_, connections + eighth())) / kPerPartition;
  }
  // Connections over the limit that are still accepted to get a response. They use the reserve.
  constexpr std::uint64_t turned_away_max() const {
    return std::min<std::uint64_t>(64, reserved_ / 4);
  }

 private:
  constexpr std::uint64_t eighth() const { return shared_ / 8; }

  // For the WAL, the metastore, connections between nodes, and files that jobs open briefly.
  std::uint64_t reserved_;
  std::uint64_t shared_;
};

}  // namespace narad::node
