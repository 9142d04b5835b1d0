#include "internal/testing/simtest/checks/fairness_oracle.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::simtest {

std::string FairnessOracle::delivered(Partition& partition, const broker::LeasedMessage& message,
                                      Offset end) const {
  const Offset offset = message.record.offset;
  if (message.delivery_count <= 1) {
    partition.fresh = std::max(partition.fresh, offset.next());
    partition.responses_without = 0;
    if (partition.retries_ahead > 0) --partition.retries_ahead;
  } else if (end <= partition.fresh.plus(in_hand_)) {
    partition.retries_ahead = 0;
  } else if (++partition.retries_ahead > in_hand_ + 1) {
    return "retries get more than half of its deliveries";
  }
  partition.came_back.erase(offset);
  for (auto& [waiting, deliveries] : partition.came_back) {
    // Two rounds, in which it gets at least a quarter of the deliveries.
    if (++deliveries > 8 * (partition.came_back_max + 1) + in_hand_)
      return cat("offset ", waiting, " came back, and was passed over ", deliveries, " times");
  }
  return {};
}

std::string FairnessOracle::received(const std::vector<broker::LeasedMessage>& messages,
                                     const std::vector<Offset>& ends) {
  if (messages.empty()) return {};
  for (std::size_t p = 0; p < partitions_.size(); ++p) {
    Partition& partition = partitions_[p];
    partition.responses_without = ends[p] > partition.fresh ? partition.responses_without + 1 : 0;
    if (partition.responses_without > 64 + 4 * partitions_.size() + in_hand_) {
      return cat("partition ", p, ": offset ", partition.fresh, " is ready, and was passed over ",
                 partition.responses_without, " times");
    }
  }
  for (const broker::LeasedMessage& message : messages) {
    const std::uint32_t p = message.handle.partition.value();
    if (const std::string why = delivered(partitions_[p], message, ends[p]); !why.empty())
      return cat("partition ", p, ": ", why);
  }
  return {};
}

void FairnessOracle::gave_back(const ReceiptHandle& handle) {
  Partition& partition = partitions_[handle.partition.value()];
  partition.came_back[handle.offset] = 0;
  partition.came_back_max = std::max(partition.came_back_max, partition.came_back.size());
}

void FairnessOracle::begin_again() {
  for (Partition& partition : partitions_) {
    partition.responses_without = partition.retries_ahead = 0;
    partition.came_back.clear();
  }
}

}  // namespace narad::simtest
