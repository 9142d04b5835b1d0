#pragma once
// A Selection lists the partitions whose assignments pass a test, for a loop that would otherwise
// scan all partitions in every round. It tests only the topics whose rows differ from those of its
// previous call, so a round in which nothing has changed costs nothing for the other partitions. It
// keeps those rows alive until the next call. Pure.
#include <functional>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

class Selection {
 public:
  // The result must depend on nothing but the arguments and constants.
  using Test = std::function<bool(const Topic&, const Assignment&)>;
  using Visit = std::function<void(const TopicRow&, PartitionId, const Assignment&)>;

  explicit Selection(Test test) : test_(std::move(test)) {}

  // Visits the selected partitions of `state`, by topic name and partition. `visit` must not use
  // this selection.
  void for_each(const State& state, const Visit& visit);

 private:
  struct Selected {
    const TopicRow* row = nullptr;
    std::vector<PartitionId> partitions;
  };

  const Test test_;
  RowMap<TopicRow> tested_;
  std::map<std::string_view, Selected> selected_;  // keys and rows point into `tested_`
};

}  // namespace narad::metastore
