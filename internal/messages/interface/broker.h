#pragma once
// Interface declares the calls through which the HTTP handlers manage topics and produce, consume
// and settle messages. Broker implements it. All calls are made on the node's event loop and take
// their arguments by value. wire::status_of() maps an error's code to the HTTP status, and its text
// is shown to the client.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/children.h"
#include "internal/cluster/metastore/state.h"
#include "internal/cluster/metastore/topics.h"
#include "internal/core/model/messages/message.h"
#include "internal/core/model/queues/queue.h"
#include "internal/core/model/queues/receipt.h"
#include "pkg/async/task.h"

namespace narad::broker {

// A request to lease up to `max` records. It returns as soon as at least one record is available,
// or with no records once `wait` has passed.
struct ConsumeRequest {
  std::string topic;
  Incarnation incarnation{0};            // of the topic row that the handler checked
  std::optional<PartitionId> partition;  // if unset, the partitions take turns
  std::uint32_t max = 1;                 // 1 to api::kConsumeMax
  Nanos wait{0};                         // long-poll timeout, already clamped
  bool local_only = false;               // read only this node's partitions and never wait
  // With an empty result, receives the number of partitions that could not be read. May be null.
  std::uint32_t* unavailable = nullptr;
  // Leasing stops once keys and payloads reach this size. 0: the owner's own limit.
  std::uint64_t bytes_max = 0;
  // The length of the leases, in place of the topic's visibility timeout.
  std::optional<std::chrono::milliseconds> visibility = {};
  // With an empty result, receives the limits that hold back messages. May be null.
  DeliveryLimits* limits = nullptr;
  // While no partition is available, waits for all of `wait`, and then ends empty and not in error.
  bool outlasts_outage = false;
  // Only for an ordered topic. While leases of a request with this id last, they are returned in
  // place of new ones.
  ReceiveAttempt attempt = {};
  // If an ordered topic's dead-letter topic was deleted, its exhausted messages are delivered again
  // while such requests come.
  bool takes_exhausted = false;
  FairTerms fair = {};  // the broker sets them for its calls to the owners of a fair topic
  HolderPtr holder = {};
};

struct LeasedMessage {
  StoredRecord record;
  ReceiptHandle handle;  // carries the partition
  // Includes this delivery.
  std::uint32_t delivery_count = 1;
  // By this node's clock, and a little early, because it counts from before the owner was asked.
  UnixMillis lease_ends{0};
  std::optional<std::string> rejection = {};  // of an exhausted record: the consumer's reason
  // How often consumers have had it without that counting as a delivery.
  std::uint32_t uncounted_receives = 0;
  std::string nack_reason = {};  // the last one, of an exhausted record
};

inline std::vector<ReceiptHandle> handles_of(const std::vector<LeasedMessage>& messages) {
  std::vector<ReceiptHandle> handles;
  handles.reserve(messages.size());
  for (const LeasedMessage& message : messages) handles.push_back(message.handle);
  return handles;
}

// Returns the length of a lease of this topic. Very long timeouts are capped at a century, so that
// adding them to a clock cannot overflow. Release 0.13.0 could store a timeout of 0, with which no
// message would be delivered.
inline std::chrono::milliseconds lease_length(const Topic& topic,
                                              std::optional<std::chrono::milliseconds> wanted) {
  constexpr std::int64_t kMillisMax = 100ll * 365 * 24 * 3'600'000;
  const std::int64_t ms = topic.visibility_timeout_ms;
  return wanted.value_or(
      std::chrono::milliseconds(ms == 0 ? kVisibilityTimeoutMillis : std::min(ms, kMillisMax)));
}

// The reason of an `unreachable` error whose request was certainly not sent to the owner.
inline constexpr ErrorReason kNotSent{"not_sent"};

struct ReplayRequest {
  std::string topic;
  Incarnation incarnation{0};
  PartitionId partition{0};
  Offset offset{0};
};

struct PartitionStat {
  PartitionId index{0};
  std::uint64_t segments = 0;
  Offset oldest_offset{0};
  Offset next_offset{0};
  Offset high_watermark{0};
  std::uint64_t size_bytes = 0;
  std::int64_t oldest_segment_at_s = 0;  // Unix seconds; 0 if unknown (omitted from the JSON)
  std::string owner_node;                // omitted from the JSON if empty
  std::optional<ConsumerProgress> consumers = {};  // unset if the owner did not report it
  // Empty if the owner reported. Otherwise the figures are zero, and this says why: "dead",
  // "unreachable", "unknown" (the owner is not a member) or "unassigned".
  std::string owner_liveness = {};
  std::string commits_wait = {};  // why a replicated partition takes no commits; empty if it does
  // Of a tiered partition: the sealed segments that are not uploaded yet, and the age of the
  // oldest.
  std::uint64_t upload_lag_bytes = 0;
  std::uint64_t upload_lag_ms = 0;
};

struct Readiness {
  bool ready = false;
  bool shutting_down = false;
  // Human-readable reasons why the node is not ready. If it is ready, problems that do not prevent
  // it from serving.
  std::vector<std::string> waiting_for;
  // If not empty, the reason why this node's writes would not be durable.
  std::string data_lost = {};
  // Codes of the problems that /readyz lists as `degraded`, such as "raft_tls_ca_expired".
  std::vector<std::string> degraded = {};
};

class Interface {
 public:
  virtual ~Interface() = default;

  // Returns the metadata that this node has applied so far.
  virtual metastore::ViewPtr view() const = 0;

  // Waits until view() includes every change that any node acknowledged before this call. Errors:
  // unavailable, if that takes longer than about a second.
  virtual Task<Result<void>> catch_up() { co_return ok(); }

  // ---- Topics. A change is durable and visible in view() when its method returns.

  // Creates a topic. Errors: exists, unavailable, unknown_outcome.
  virtual Task<Result<Topic>> create_topic(metastore::TopicSpec spec) = 0;
  // Changes a topic's settings or partition count. Errors: not_found, invalid_argument (the
  // partition count would not grow), conflict.
  virtual Task<Result<Topic>> alter_topic(std::string name, metastore::TopicPatch patch) = 0;
  // Deletes a topic. On return, its metadata is gone and its local data has been removed, or a
  // retry of the removal is pending. Errors: not_found.
  virtual Task<Result<void>> delete_topic(std::string name) = 0;
  // Adds a schema version. Errors: not_found, conflict (its number is no longer the latest + 1,
  // or the schema history is full).
  virtual Task<Result<void>> put_schema(metastore::PutSchema version) = 0;
  // Create, attach and detach a fan-out child. See metastore/children.h for results and errors.
  virtual Task<Result<Topic>> create_child(metastore::ChildSpec spec) = 0;
  virtual Task<Result<Topic>> attach_child(std::string child, Incarnation incarnation,
                                           metastore::LinkSpec link) = 0;
  virtual Task<Result<void>> detach_child(std::string parent, std::string child) = 0;
  // Returns one entry per assigned partition in ascending order, or only the entry for `partition`.
  // If no partition is assigned, returns a zero-valued entry for each. Errors: not_found,
  // not_owner, unavailable, owner_down (an owner is dead or did not respond; the text names it).
  virtual Task<Result<std::vector<PartitionStat>>> partition_stats(
      std::string topic, std::optional<PartitionId> partition) = 0;
  // Like partition_stats(), but waits at most two seconds for other nodes, and returns an entry
  // with `owner_liveness` for each partition whose owner is missing or did not respond.
  virtual Task<Result<std::vector<PartitionStat>>> partial_partition_stats(
      std::string topic, std::optional<PartitionId> partition) {
    return partition_stats(std::move(topic), partition);
  }

  // ---- Messages.

  // On success, the messages are durable in this node's ingress WAL. A batch is accepted or refused
  // as a whole. Errors: unavailable (the disk is full or failing, the backlog is over its limit, or
  // the node is shutting down).
  virtual Task<Result<void>> produce(MessagePtr message) = 0;
  virtual Task<Result<void>> produce_batch(std::vector<MessagePtr> messages) = 0;
  // Takes their place for a topic with a deduplication window. On success, the messages are
  // committed, or were before. Returns a placement for each. Errors: not_found, unavailable (with
  // reasons::kDeduplicationFull, or because this node takes no messages), and unknown_outcome.
  // After the last two, some of the messages may be stored.
  virtual Task<Result<std::vector<Placement>>> send(std::vector<MessagePtr> messages) = 0;
  // Leases messages. Returns an empty vector if none became available within the wait. Errors:
  // not_found, not_owner, data_loss, unavailable (including when none of the eligible partitions
  // can be read).
  virtual Task<Result<std::vector<LeasedMessage>>> consume(ConsumeRequest request) = 0;
  // Reads one record without leasing it. Returns nullopt for an offset at or above the high
  // watermark. Errors: not_found, gone (the offset is no longer retained, or is unreadable),
  // not_owner, unavailable.
  virtual Task<Result<std::optional<StoredRecord>>> replay(ReplayRequest request) = 0;
  // Acks, extends, nacks, releases or rejects a lease. Errors: gone (lease_lost() or
  // already_acked()), conflict (a reject in a topic without a dead-letter topic),
  // unavailable, owner_down, and unreachable, which alone leaves open whether it was applied.
  virtual Task<Result<void>> settle(std::string topic, Incarnation incarnation,
                                    ReceiptHandle handle, Settlement how) = 0;
  // Like settle(), for several handles. Returns one result per handle, in the same order.
  virtual Task<std::vector<Result<void>>> settle_batch(std::string topic, Incarnation incarnation,
                                                       std::vector<ReceiptHandle> handles,
                                                       Settlement how) = 0;
  // Takes back leases from consume() that no client will see. Their messages are next, and nothing
  // is counted. The node keeps trying after this has returned.
  virtual Task<void> revoke(std::string topic, Incarnation incarnation,
                            std::vector<ReceiptHandle> handles) {
    (void)co_await settle_batch(std::move(topic), incarnation, std::move(handles),
                                SettleMode::release);
  }

  // Returns the state that /healthz and /readyz report.
  virtual Readiness readiness() const = 0;
};

}  // namespace narad::broker
