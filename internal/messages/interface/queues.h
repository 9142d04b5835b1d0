#pragma once
// Queues is the interface through which the HTTP handlers list, find, change, purge and redrive the
// messages of a topic. internal/messages/queue_admin implements it. All calls are made on the
// node's event loop, on any node.
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/queues/backup_state.h"
#include "internal/core/model/queues/expiring.h"
#include "internal/core/model/queues/queue.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"

namespace narad::messages {

// Messages are listed by partition, and then by offset.
struct PeekPlace {
  PartitionId partition{0};
  Offset offset{0};
};

struct PeekRequest {
  PeekPlace from;
  bool one_partition = false;  // only that of `from`
  std::uint32_t limit = 100;
  std::optional<MessageState> state = {};
  MessageFilter filter = {};
  // Counts the causes of the messages for up to this long, and lists none.
  std::optional<std::chrono::milliseconds> counts_for = {};
};

using PlacedRecord = std::pair<PartitionId, PeekedRecord>;

struct PeekedMessages {
  std::vector<PlacedRecord> messages;
  std::optional<PeekPlace> next;
  std::vector<std::pair<PartitionId, std::string>> unavailable;  // with the reason
  std::uint64_t examined = 0;  // unsettled messages, by a filter or a count
  CauseCounts counts = {};
};

struct PurgeRequest {
  bool dry_run = false;
  bool partial = false;      // purge what can be reached, even if that is not everything
  bool forgets_ids = false;  // empty the deduplication window too
};

// Selects messages as a peek does.
struct DiscardRequest {
  MessageFilter filter;  // REQUIRES: not empty
  std::optional<MessageState> state = {};
  std::optional<PartitionId> partition = {};
  bool dry_run = false;
};

struct PurgeReport {
  std::uint64_t messages = 0;
  std::vector<std::string> obstacles;  // what keeps the purge or the discard from being complete
};

struct ExpiringReport {
  ExpiringCount count;
  std::vector<std::pair<PartitionId, std::string>> uncounted;  // with the reason
};

struct TopicKeys {
  std::vector<std::pair<PartitionId, KeyLoad>> keys;             // the busiest first
  std::uint64_t total = 0, unread = 0;                           // as in KeyList
  std::vector<std::pair<PartitionId, std::string>> unavailable;  // with the reason
};

struct RedriveRequest {
  std::string to;  // the fields are as in RedriveOrder
  std::uint64_t count = 0;
  std::uint64_t rate = 0;
  std::string user = {};
  std::vector<MessageId> ids = {};  // at most kSearchIdsMax
  MessageFilter filter = {};        // not together with ids
};

// What a redrive would do now.
struct RedrivePreview {
  RedriveOrder order;
  std::uint64_t movable = 0;  // of the order's total: ready, and with a target that exists
  bool complete = true;       // the count has covered every message
};

// Names all unsettled messages that have the id. If there is one at the given place, the rest of
// the topic is not searched.
struct MessageName {
  MessageId id;
  std::optional<PartitionId> partition = {};
  std::optional<Offset> offset = {};  // REQUIRES: a partition
};

class Queues {
 public:
  virtual ~Queues() = default;

  // Errors: not_found.
  virtual Task<Result<PeekedMessages>> peek(metastore::TopicRowPtr topic, PeekRequest request) = 0;
  // Errors: not_found, and unavailable if there is an obstacle, unless the request is partial or a
  // dry run. The text says whether anything was purged.
  virtual Task<Result<PurgeReport>> purge(metastore::TopicRowPtr topic, PurgeRequest request) = 0;
  // Settles the selected messages that it can reach, and reports the obstacles.
  // Errors: not_found, and unavailable if nothing was changed because there is no leader.
  virtual Task<Result<PurgeReport>> discard(metastore::TopicRowPtr topic,
                                            DiscardRequest request) = 0;
  // Errors: not_found, invalid_argument, conflict, and those of Proposer::propose.
  virtual Task<Result<Redrive>> start_redrive(metastore::TopicRowPtr topic,
                                              RedriveRequest request) = 0;
  // Changes nothing. It returns within about 20 seconds.
  virtual Task<Result<RedrivePreview>> preview_redrive(metastore::TopicRowPtr topic,
                                                       RedriveRequest request) = 0;
  virtual Task<Result<Redrive>> cancel_redrive(metastore::TopicRowPtr topic, RaftIndex id) = 0;

  // These fail with not_found only if the topic or the message is
  // certainly gone, and with unavailable if a node or a partition that might have it is away.
  //
  // Returns the first of the messages.
  virtual Task<Result<PlacedRecord>> find(metastore::TopicRowPtr topic, MessageName name) = 0;
  // Settles the messages, or makes them due after `delay`. That is stored before it returns.
  // Further errors: conflict (a message to reschedule is leased or exhausted), invalid_argument
  // (retention would delete it first), and unknown_outcome (some may have been changed).
  // With `force`, a reschedule ends a lease.
  virtual Task<Result<void>> change(metastore::TopicRowPtr topic, MessageName name,
                                    std::optional<std::chrono::milliseconds> delay,
                                    bool force = false) = 0;
  // Returns the retention under which all unsettled messages last until they are due, or a longer
  // one. Leaves out the partitions that do not respond.
  virtual Task<std::chrono::milliseconds> retention_needed(metastore::TopicRowPtr topic) = 0;
  // Counts the unsettled messages that a positive retention would delete. Returns
  // within a few seconds.
  virtual Task<ExpiringReport> expiring(metastore::TopicRowPtr topic,
                                        std::int64_t retention_ms) = 0;
  // Waits up to a second for the ingress WALs of all nodes to dispatch their messages of the topic.
  // Counts those that are left, and names each WAL that has any, or may have, as an obstacle.
  virtual Task<PurgeReport> undispatched(metastore::TopicRowPtr topic) = 0;
  // Lists up to `most` keys within a few seconds. REQUIRES: the topic is fair.
  virtual Task<TopicKeys> keys(metastore::TopicRowPtr topic, std::uint32_t most,
                               KeyOrder order) = 0;

  // These are the steps of a backup. They change nothing. The first two
  // complete a barrier, and report what they cannot read as obstacles. Errors: not_found, and
  // unavailable.
  virtual Task<Result<TopicBackupState>> backup_positions(std::string topic) = 0;
  // The ends cover every message that was accepted before the call.
  virtual Task<Result<TopicBackupState>> backup_ends(std::string topic) = 0;
  // See LocalBroker::backup_records(). Also fails with gone if the partition has given up records
  // since the request's `given_up_at`.
  virtual Task<Result<std::string>> backup_records(TopicPartition id,
                                                   BackupRecordsRequest request) = 0;

  // Waits up to `timeout` until the messages that this node has accepted for the topic have reached
  // their partitions. Returns whether they have.
  virtual Task<bool> await_own_messages(metastore::TopicRowPtr topic,
                                        std::chrono::milliseconds timeout) = 0;

  // Call before accepting a delayed message. Fails with unavailable while kDelayedMessagesMax
  // messages of the partition are known to wait. Waits at most a quarter of a second.
  virtual Task<Result<void>> admit_delayed(metastore::TopicRowPtr topic, PartitionId partition) = 0;
};

}  // namespace narad::messages
