#pragma once
// The rules for an operator's request to reset partitions: which partitions it covers, whether each
// may be reset, and which member takes it. Pure; internal/operations/admin/reset.h gathers the
// facts and proposes the commands.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/core/model/operations/reset.h"

namespace narad::metastore {

// Returns the partitions that the request covers. Errors: not_found (topic, partition or member).
Result<std::vector<TopicPartition>> covered_by(const State& state, const ResetRequest& request);

// Returns whether only the owner can tell if the partition's files are missing.
bool must_ask_owner(const State& state, const Assignment& row);

// What the nodes reported after the state was read.
struct ResetFacts {
  // The result of opening the partition on its owner, if must_ask_owner(). At most one is set.
  std::optional<std::string> owner_missing;  // the text of its `data_missing` error
  std::optional<std::string> owner_error;    // the text of any other error
  std::multimap<TopicPartition, UnservedCopy> copies;
  std::vector<std::string> unanswered;  // live members whose copies are not all known
};

struct ResetPlan {
  PartitionReset report;
  ResetPartition command;  // if the report allows the reset; the caller sets `log` and `now`
};
// Returns one plan for each of `partitions`. REQUIRES: they come from covered_by() on this state.
std::vector<ResetPlan> plan_resets(const State& state, const ResetRequest& request,
                                   const std::vector<TopicPartition>& partitions,
                                   const ResetFacts& facts);

}  // namespace narad::metastore
