#pragma once
// PerTopic keeps one value for each topic that is in use. It may forget values, and a reference to
// one is valid only until the next call.
#include <map>

#include "internal/cluster/metastore/state.h"

namespace narad::broker {

template <class T>
class PerTopic {
 public:
  T& of(const metastore::State& view, Incarnation topic) {
    if (values_.size() > 2 * view.topics.size()) values_.clear();  // most belong to deleted topics
    return values_[topic];
  }

 private:
  std::map<Incarnation, T> values_;
};

}  // namespace narad::broker
