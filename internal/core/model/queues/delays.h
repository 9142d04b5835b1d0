#pragma once
// The rule between a message's delay and the retention of the topic that gets it. Pure.
#include <cstdint>

#include "internal/core/model/topics/topic.h"

namespace narad {

// Whether `topic` still has a message when it is due, `wait_ms` after it has arrived there.
inline bool retention_outlasts(const Topic& topic, std::int64_t wait_ms) {
  return topic.retention_ms == 0 || wait_ms < topic.retention_ms;
}

}  // namespace narad
