#pragma once
// Resets carries out an operator's request to reset lost partitions, on any node. It asks the live
// members what they hold, lets metastore/reset_rules.h decide, and proposes the entries. Owned by
// Admin; runs on the node's event loop.
#include <string>
#include <vector>

#include "internal/cluster/peer/ask_all.h"
#include "internal/core/model/operations/reset.h"
#include "internal/core/wire/operation_messages.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::peer {
class Caller;
}
namespace narad::metastore {
struct ResetFacts;
struct ResetPlan;
}  // namespace narad::metastore

namespace narad::admin {

// Lists the copies of partitions that this node holds and does not serve: the staged copies of its
// running moves, its stale copies and its quarantined copies. Only the last have quarantine names.
Task<Result<QuarantinedCopies>> list_unserved_copies(Env& env, const datadir::DataDir& data,
                                                     metastore::ViewPtr view);

class Resets {
 public:
  // The referenced objects must stay valid until stop() returns. `peers` is null on a node without
  // peers.
  Resets(Env& env, metastore::Proposer& metastore, storage::Partitions& partitions,
         peer::Caller* peers);

  // Implements operations::Admin::reset_partitions().
  Task<Result<std::vector<PartitionReset>>> run(ResetRequest request);
  // Cancels the calls to other nodes that are in flight. Idempotent.
  Task<void> stop() { return copies_.stop(); }

 private:
  Task<metastore::ResetFacts> gather(metastore::ViewPtr view, TopicPartition first);
  Task<Result<void>> open_on_owner(TopicPartition partition, Assignment row);
  Task<Result<QuarantinedCopies>> copies_of(std::string node, Nanos deadline);
  Task<Result<void>> carry_out(metastore::ResetPlan& plan);
  const std::string& self() const { return partitions_.data().identity().node_id; }

  Env& env_;
  metastore::Proposer& metastore_;
  storage::Partitions& partitions_;
  peer::Caller* const peers_;
  peer::AskAll<QuarantinedCopies> copies_;
};

}  // namespace narad::admin
