#pragma once
// Replicas is the interface through which the HTTP handlers inspect the replicas of a partition and
// promote one. internal/operations/admin implements it. All calls are made on the node's event
// loop, on any node.
#include "internal/cluster/metastore/replica_commands.h"
#include "internal/core/wire/replica_comparison.h"
#include "internal/operations/interface/replica_verdicts.h"
#include "pkg/async/task.h"

namespace narad::operations {

class Replicas {
 public:
  virtual ~Replicas() = default;

  // Queries all replicas of `row` in parallel, and returns within 2 s. They open their logs.
  virtual Task<ReplicaSurvey> survey(TopicPartition id, Assignment row) = 0;

  // Compares the committed bytes of the replicas for a few seconds, from the start if `page_token`
  // is empty. Errors: not_found, invalid_argument (the token), unavailable.
  virtual Task<Result<wire::ReplicaComparison>> compare(TopicPartition id,
                                                        std::string page_token) = 0;

  // Commits the entry to the metastore. Errors: not_found, conflict (the assignment has changed),
  // unavailable, unknown_outcome.
  virtual Task<Result<>> promote(metastore::PromoteReplica entry) = 0;
};

}  // namespace narad::operations
