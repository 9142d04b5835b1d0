#include "internal/testing/simtest/checks/turn_bounds.h"

#include "pkg/base/text.h"

namespace narad::simtest::swarm {
namespace {

int priority_of(const Content& message) { return message.priority == 0 ? 3 : message.priority; }

}  // namespace

void TurnBounds::waits(const Content& message) {
  ++priorities_[priority_of(message)].messages;
  ++keys_[{priority_of(message), message.key}].messages;
}

std::string TurnBounds::delivered(const Content& message, bool has_waited) {
  const int served = priority_of(message);
  for (Waiter* own : {&priorities_[served], &keys_[{served, message.key}]})
    *own = {own->messages - (has_waited ? 1 : 0), -1};
  for (auto& [priority, waiter] : priorities_) {
    // Each better priority may be the leader, or have a better place.
    if (++waiter.passed > 10 * (priority - 1 + 3 + batch_) && waiter.messages > 0)
      return cat("priority ", priority, " has waited for ", waiter.passed, " leases");
  }
  for (auto& [lane, waiter] : keys_) {
    if (lane.first == served && ++waiter.passed > of_key_ && waiter.messages > 0)
      return cat("key ", lane.second, " has waited for ", waiter.passed, " leases of its priority");
  }
  return {};
}

}  // namespace narad::simtest::swarm
