#pragma once
// TurnBounds checks how long a fair topic lets a key or a priority wait, by the bounds that the
// manual states. It follows the deliveries through one node, while nobody has a debt. Pure.
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "internal/testing/simtest/checks/job.h"

namespace narad::simtest::swarm {

class TurnBounds {
 public:
  // `keys` is at least the number of those in any partition, and `batch` the size of each consume.
  TurnBounds(std::int64_t partitions, std::int64_t keys, std::int64_t batch)
      : of_key_(10 * partitions * (1 + keys + batch)), batch_(batch) {}
  // In leases of its priority.
  std::int64_t of_key() const { return of_key_; }

  // Call it for each message that is certain to wait from now on.
  void waits(const Content& message);
  // Returns which bound the delivery exceeds, or an empty string.
  std::string delivered(const Content& message, bool has_waited);

 private:
  struct Waiter {
    std::int64_t messages = 0;
    std::int64_t passed = 0;  // the leases since it was last served
  };

  const std::int64_t of_key_, batch_;
  std::map<int, Waiter> priorities_;
  std::map<std::pair<int, std::string>, Waiter> keys_;
};

}  // namespace narad::simtest::swarm
