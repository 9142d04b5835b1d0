#pragma once
// Round-robin counters that choose where the next poll of a topic starts. Each topic has its own.
// With a shared counter, a client that reads two topics in turn would start at only every other
// position and starve the rest.
#include <cstddef>
#include <cstdint>
#include <map>

#include "internal/cluster/metastore/state.h"

namespace narad::broker {

class Rotation {
 public:
  // Returns the topic's counter and increments it. `topic` must exist in `view`.
  std::uint32_t next(const metastore::State& view, Incarnation topic) {
    if (turns_.size() > 2 * view.topics.size()) turns_.clear();  // most belong to deleted topics
    return turns_[topic]++;
  }

 private:
  std::map<Incarnation, std::uint32_t> turns_;
};

}  // namespace narad::broker
