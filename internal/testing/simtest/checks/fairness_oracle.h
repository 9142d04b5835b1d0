#pragma once
// Checks that no ready message of one topic is passed over more often than docs/work-queue.md says.
// It is told what the workers of one node receive and give back. Pure.
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "internal/messages/interface/broker.h"

namespace narad::simtest {

class FairnessOracle {
 public:
  // `in_hand` is the most messages that the workers hold at once. Responses can overtake each other
  // by that many.
  FairnessOracle(std::uint32_t partitions, std::uint64_t in_hand)
      : partitions_(partitions), in_hand_(in_hand) {}

  // `ends` has each partition's high watermark from before the request, or 0 if it is unknown.
  // Returns what is violated, or an empty string.
  std::string received(const std::vector<broker::LeasedMessage>& messages,
                       const std::vector<Offset>& ends);
  void gave_back(const ReceiptHandle& handle);
  // A partition has changed its owner, which pauses it and forgets its leases.
  void begin_again();

 private:
  struct Partition {
    Offset fresh{0};
    std::uint64_t responses_without = 0;        // in a row, while a fresh message was ready
    std::uint64_t retries_ahead = 0;            // of the fresh messages, while those were ready
    std::map<Offset, std::uint64_t> came_back;  // with the deliveries since
    std::size_t came_back_max = 0;
  };
  std::string delivered(Partition& partition, const broker::LeasedMessage& message,
                        Offset end) const;

  std::vector<Partition> partitions_;
  const std::uint64_t in_hand_;
};

}  // namespace narad::simtest
