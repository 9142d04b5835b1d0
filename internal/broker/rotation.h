#pragma once
// Where the next look at a topic begins. Each topic has a count of its own: with one for all, a
// client that reads two topics in turn would begin at every other place only, and starve the rest.
#include <cstddef>
#include <cstdint>
#include <map>

#include "internal/metastore/state.h"

namespace narad::broker {

class Rotation {
 public:
  // One more than the last time for that topic, which is one of `view`.
  std::uint32_t next(const metastore::State& view, Incarnation topic) {
    if (turns_.size() > 2 * view.topics.size()) turns_.clear();  // most are of deleted ones
    return turns_[topic]++;
  }

 private:
  std::map<Incarnation, std::uint32_t> turns_;
};

}  // namespace narad::broker
