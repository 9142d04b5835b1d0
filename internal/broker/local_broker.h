#pragma once
// Serves consume, settle, replay, statistics and commit requests from the partitions that this node
// owns. Its callers are this node's Broker and, through peer_routes.h, other nodes. It never waits
// for messages or forwards a request. Owned by the node; runs on its event loop.
#include <optional>
#include <string>
#include <vector>

#include "internal/api/broker.h"
#include "internal/broker/rotation.h"
#include "internal/metastore/metastore.h"
#include "internal/moves/source.h"
#include "internal/storage/partitions.h"

namespace narad::broker {

class LocalBroker {
 public:
  // The referenced objects must outlive the broker. `moves` decides whether leasing and settling
  // are allowed while a partition is moved. If it is null, they always are.
  LocalBroker(Env& env, std::string node_id, metastore::Proposer& metastore,
              storage::Partitions& partitions, moves::Source* moves = nullptr);

  // Leases up to `max` records from `partition`, or from any local partitions, starting at a
  // rotating position. A partition that is frozen for a move returns no records. Errors: not_found,
  // not_owner (pinned only), unavailable, data_loss. If nothing was found and some partitions could
  // not be read, the error is that of one of them, and `unavailable` (which may be null) receives
  // their number.
  Task<Result<std::vector<api::LeasedMessage>>> consume(std::string topic, Incarnation incarnation,
                                                        std::optional<PartitionId> partition,
                                                        std::uint32_t max,
                                                        std::uint32_t* unavailable = nullptr);
  // See api::Broker::replay().
  Task<Result<std::optional<StoredRecord>>> replay(TopicPartition id, Incarnation incarnation,
                                                   Offset offset);
  // Returns one outcome per handle, in order. Errors: those of api::Broker::settle(), and
  // not_owner.
  Task<std::vector<Result<void>>> settle(std::string topic, Incarnation incarnation,
                                         std::vector<ReceiptHandle> handles, SettleMode mode);
  // Returns statistics in the order of `partitions`. Errors: not_found, not_owner, unavailable.
  Task<Result<std::vector<api::PartitionStat>>> stats(std::string topic, Incarnation incarnation,
                                                      std::vector<PartitionId> partitions);
  // See dispatch::CommitTarget::commit(). Fails with not_owner if another node owns the partition.
  Task<Result<CommitOutcome>> commit(TopicPartition id, CommitBatch batch);

 private:
  // Returns the row of that incarnation of the topic, or not_found.
  Result<metastore::TopicRowPtr> row(const std::string& topic, Incarnation incarnation) const;
  Result<void> may_lease(const TopicPartition& id, Incarnation incarnation) const;
  Result<void> may_settle(const TopicPartition& id, Incarnation incarnation) const;
  Task<Result<std::vector<api::LeasedMessage>>> consume_from(TopicPartition id,
                                                             metastore::TopicRowPtr row,
                                                             std::uint32_t max,
                                                             std::uint64_t bytes_max);
  Task<Result<api::PartitionStat>> stat(TopicPartition id, metastore::TopicRowPtr row);

  Env& env_;
  std::string node_id_;
  metastore::Proposer& metastore_;
  storage::Partitions& partitions_;
  moves::Source* const moves_;
  Rotation rotation_;  // where the next unpinned consume begins
};

}  // namespace narad::broker
