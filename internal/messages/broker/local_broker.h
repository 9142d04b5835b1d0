#pragma once
// Serves consume, settle, replay, statistics and commit requests from the partitions that this node
// owns. Its callers are this node's Broker and, through peer_routes.h, other nodes. It never waits
// for messages or forwards a request. Owned by the node; runs on its event loop.
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/core/model/queues/backup_state.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/queue_messages.h"
#include "internal/messages/broker/commit_room.h"
#include "internal/messages/broker/fair_turns.h"
#include "internal/messages/broker/per_topic.h"
#include "internal/messages/broker/revocations.h"
#include "internal/messages/interface/broker.h"
#include "internal/storage/partitions/access.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/async/event.h"

namespace narad::broker {

// These are as in ConsumeRequest.
struct LeaseTerms {
  std::uint64_t bytes_max = 0;
  std::optional<std::chrono::milliseconds> visibility = {};
  DeliveryLimits* limits = nullptr;
  bool for_peer = false;  // the client is another node's
  ReceiveAttempt attempt = {};
  std::uint64_t call = 0;        // see wire::ConsumeCall::id
  bool takes_exhausted = false;  // see ConsumeRequest
  FairTerms fair = {};
  HolderPtr holder = {};
};

// Returns the limit on keys and payloads in one response, across partitions, for a request with
// that `bytes_max`. One record may exceed it. A response between nodes has space for two records of
// the largest size.
constexpr std::uint64_t answer_bytes_max(std::uint64_t asked) {
  constexpr std::uint64_t kMost = 16u << 20;
  return asked == 0 ? kMost : std::min(asked, kMost);
}

inline bool is_paused(const metastore::State& state, const std::string& topic) {
  const metastore::TopicRow* row = state.topics.find(topic);
  return row != nullptr && row->topic.paused;
}

class LocalBroker {
 public:
  // The referenced objects must outlive the broker. If `moves` is null, no move is in the way.
  LocalBroker(Env& env, std::string node_id, metastore::Proposer& metastore,
              storage::Partitions& partitions, storage::MoveGate* moves = nullptr);

  // Leases up to `max` records from `partition`, or from the local partitions in
  // turn. A partition that is frozen for a move returns no records. Errors: not_found,
  // not_owner (pinned only), unavailable, data_loss. If nothing was found and some partitions could
  // not be read, the error is that of one of them, and `unavailable` (which may be null) receives
  // their number.
  Task<Result<std::vector<LeasedMessage>>> consume(std::string topic, Incarnation incarnation,
                                                   std::optional<PartitionId> partition,
                                                   std::uint32_t max,
                                                   std::uint32_t* unavailable = nullptr,
                                                   LeaseTerms terms = {});
  // Errors: not_found, and not_owner unless this node owns all of the partitions.
  Result<void> check_owns(const std::string& topic, Incarnation incarnation,
                          const std::vector<PartitionId>& partitions) const;
  // Whether a client of this node has just polled all of the topic's partitions here.
  bool is_attended(Incarnation topic);
  // ---- These are in local_fair.cpp.
  // Returns what this node's open partitions would lease next, or nullopt if the topic is not fair.
  std::optional<FairOffer> fair_offer(const std::string& topic, Incarnation incarnation);
  struct Offers {
    FairOffer best;
    std::vector<FairTurns::Source> sources;
    std::vector<PartitionId> unprepared;  // closed, or still to be scanned
  };
  // The same for each partition. REQUIRES: the topic is fair.
  Offers offers_of(const metastore::TopicRow& row, std::optional<PartitionId> pinned = {});
  Task<void> prepare_offers(metastore::TopicRowPtr row, std::vector<PartitionId> partitions);
  // See wire::KeysCall. Errors: not_found, not_owner, unavailable.
  Task<Result<KeyList>> keys(wire::KeysCall call);

  // See Interface::replay().
  Task<Result<std::optional<StoredRecord>>> replay(TopicPartition id, Incarnation incarnation,
                                                   Offset offset);
  // Returns one outcome per handle, in order. Errors: those of Interface::settle(), and
  // not_owner.
  Task<std::vector<Result<void>>> settle(std::string topic, Incarnation incarnation,
                                         std::vector<ReceiptHandle> handles, Settlement how);
  // Returns an outcome for each of the call's partitions. On success, no later owner has the
  // leases.
  Task<std::vector<Result<void>>> revoke(wire::RevokeCall call);
  // `listener` must revoke the leases that a failed or cancelled consume() has left behind. Pass an
  // empty function to remove it.
  using StrandedListener = std::function<void(const Topic&, std::vector<ReceiptHandle>)>;
  void on_stranded(StrandedListener listener) { on_stranded_ = std::move(listener); }
  // Returns statistics in the order of `partitions`. Errors: not_found, not_owner, unavailable.
  Task<Result<std::vector<PartitionStat>>> stats(std::string topic, Incarnation incarnation,
                                                 std::vector<PartitionId> partitions);
  // Opens the partition with the settings that its counts depend on. Returns nullopt if it has
  // never been used. Errors: those of storage::may_serve() and Partitions::open().
  Task<Result<std::optional<storage::Pin>>> open_to_count(TopicPartition id,
                                                          Incarnation incarnation);
  // See dispatch::CommitTarget::commit(). Fails with not_owner if another node owns the partition.
  Task<Result<CommitOutcome>> commit(TopicPartition id, CommitBatch batch);
  // From now on, a small batch first waits as long as `delay` says, to share a write with others.
  void gather_commits(std::function<Nanos()> delay) { commit_delay_ = std::move(delay); }

  // ---- The partition as a queue (local_queue.cpp). Errors: not_found, not_owner, unavailable.

  // Lists unsettled records. With `to_settle`, it fails while a move would not let the caller
  // settle them afterwards.
  Task<Result<PeekPage>> peek(TopicPartition id, Incarnation incarnation, PeekRange range,
                              bool to_settle = false);
  // See wire::PurgeCall. The result is stored before this returns.
  Task<Result<std::uint64_t>> purge(wire::PurgeCall call);
  // See wire::DiscardCall. The result is stored before this returns.
  Task<Result<wire::DiscardProgress>> discard(wire::DiscardCall call);
  // See wire::SearchCall. `to_settle` is as for peek().
  Task<Result<PeekPage>> search(wire::SearchCall call, bool to_settle = false);
  // See wire::ChangeCall. The result is stored before this returns. Fails with conflict too.
  Task<Result<std::uint64_t>> change(wire::ChangeCall call);
  Task<Result<std::uint64_t>> wait_span(wire::WaitSpanCall call);
  // See wire::ExpiringCall. It changes nothing.
  Task<Result<ExpiringCount>> expiring(wire::ExpiringCall call);
  // Tells expiring() where to find the segments of a partition that are in the object store.
  using ObjectDates = std::function<Task<std::vector<seglog::SegmentInfo>>(TopicPartition)>;
  void date_objects_with(ObjectDates dates) { object_dates_ = std::move(dates); }
  // Call before the partition's messages are copied to another topic.
  Task<Result<storage::CopyGuard>> begin_copy(TopicPartition id, Incarnation incarnation);
  // Returns null unless this node has the partition open as its owner.
  std::shared_ptr<delivery::Delivery> delivery_of(const TopicPartition& id,
                                                  Incarnation incarnation) const;
  // Returns once the acks so far are on disk. Waits a few seconds for the followers to have them.
  Task<Result<void>> store_acks(TopicPartition id, Incarnation incarnation);

  // ---- Reading for a backup (local_backup.cpp). Errors are as above.

  Task<Result<PartitionPositions>> backup_positions(BackupCall call);
  // Returns a line with a BackupPageHead, and then one for each record. It covers the first of the
  // call's offsets, up to about 1 MiB.
  Task<Result<std::string>> backup_records(BackupCall call);

  // ---- Freeing settled messages (local_freeing.cpp). Errors are as above.

  // Makes the consumer state durable on every in-sync replica, and returns what was settled
  // before that.
  Task<Result<delivery::ConsumerPositions>> store_position(TopicPartition id,
                                                           Incarnation incarnation);
  struct Copied {
    Offset attached{0};  // the lowest Topic::copied_from() of the children
    Offset from{0}, end{0};
  };
  // Settles the records of the range that a child has got, and returns how far it has come within
  // a second. REQUIRES (proof): all cursors have passed the range, and no consumer needs it.
  Task<Result<Offset>> settle_copied(TopicPartition id, Incarnation incarnation, Copied copied);

  // ---- Dead letters. A record is "exhausted" once its topic has max_deliveries, the record has
  // been delivered that often, and its last lease was nacked or has expired. Consumers no longer
  // get it, and it stays unacked. Raising or removing max_deliveries makes it deliverable again,
  // and retention deletes it like any other unacked record.

  struct Exhausted {
    TopicPartition id;
    Incarnation incarnation{0};
    std::uint64_t records = 0;  // including those that take_exhausted() has leased
  };
  // Returns the open partitions that have exhausted records under the topics' current settings.
  // Such a partition is not closed as idle.
  std::vector<Exhausted> exhausted();
  // Returns their number in one partition; 0 if it is closed.
  std::uint64_t exhausted_in(const TopicPartition& id);
  // `listener` is called when a partition gains exhausted records, but not when they are only given
  // back. It must not call this object.
  void on_exhausted(std::function<void(const TopicPartition&)> listener) {
    partitions_.on_exhausted(std::move(listener));
  }
  // Leases up to `max` exhausted records (about 4 MiB), lowest offset first, for the time `hold`.
  // Opens the partition if necessary. The leases are not deliveries and ignore the topic's caps.
  // Pass their handles to settle(): `ack` once the records are committed to the dead-letter topic,
  // `release` if that failed. If the hold ends, or the partition closes or moves, before the ack,
  // the ack fails and the records are offered again. A frozen partition returns no records.
  // Errors: as for consume().
  Task<Result<std::vector<LeasedMessage>>> take_exhausted(TopicPartition id,
                                                          Incarnation incarnation,
                                                          std::uint32_t max, Nanos hold);
  // Returns once no other replica can resume the leases that have ended here. A replaced owner
  // fails, because it sees leases run out that are being extended at its successor.
  Task<Result<void>> commit_ended_leases(TopicPartition id);

 private:
  // How long a consume that has found messages keeps filling its response from other partitions.
  static constexpr Nanos kFillTime = std::chrono::milliseconds(10);

  // Return the row of that incarnation of the topic, or not_found. The second also needs the
  // partition to exist.
  Result<metastore::TopicRowPtr> row(const std::string& topic, Incarnation incarnation) const;
  Result<metastore::TopicRowPtr> row(const TopicPartition& id, Incarnation incarnation) const;
  // Returns the current facts about a partition of `row`. `open` is null until it has been opened.
  storage::Standing standing(const metastore::TopicRow& row, const TopicPartition& id,
                             const storage::OpenPartition* open = nullptr) const;
  // Asks storage::may_serve() again, for a purpose that is not a lease. Call it after a co_await.
  Result<void> check(storage::Purpose purpose, const metastore::TopicRow& row,
                     const storage::Pin& pin) const;
  // Opens the partition if it may be served for the purpose. Returns nullopt if it has never been
  // used, or has no record to lease now. Errors: those of may_serve() and Partitions::open().
  Task<Result<std::optional<storage::Pin>>> open_for(storage::Purpose purpose,
                                                     const metastore::TopicRow& row,
                                                     const TopicPartition& id);
  // A partition that open_queue() has opened. `pin` is nullopt if it has never been used.
  struct Queue {
    metastore::TopicRowPtr row;
    std::optional<storage::Pin> pin;
  };
  // Until its epoch has begun, a new owner's high watermark may be below committed records.
  enum class Watermark : std::uint8_t { may_lag, current };
  // Opens a partition that this node owns for inspection, with its best known consumer state. For
  // a current watermark, it waits for the epoch, and fails if the partition takes no commits.
  Task<Result<Queue>> open_queue(TopicPartition id, Incarnation incarnation, Watermark watermark);
  Task<Result<std::vector<LeasedMessage>>> consume_from(TopicPartition id,
                                                        metastore::TopicRowPtr row,
                                                        delivery::ConsumeOptions options,
                                                        DeliveryLimits* limits = nullptr);
  // Leases from the partitions of a fair topic in the order of their offers, and ignores their
  // errors. If they have no tenants and the terms are open, it leaves that to the caller.
  Task<void> consume_by_rank(metastore::TopicRowPtr row, std::optional<PartitionId> pinned,
                             std::uint32_t max, const LeaseTerms& terms, Offers offers,
                             std::vector<LeasedMessage>& messages);
  static delivery::ConsumeOptions options_of(const Topic& topic, const LeaseTerms& terms);
  static delivery::LeaseCaps caps_of(const Topic& topic);
  delivery::RetryRules retry_rules_of(const Topic& topic);
  // Passes the topic's current retry and fairness settings to the partition.
  void apply_settings(delivery::Delivery& consumers, const Topic& topic);
  // Reports the leases in its lists as stranded when it is destroyed, unless they are empty by
  // then.
  struct Unsent;

  // These are in local_settle.cpp.
  // Fails with not_owner if the next owner might not learn of a settlement.
  Result<void> check_settling(const metastore::TopicRow& row, const storage::Pin& pin) const;
  Task<Result<void>> revoke_in(PartitionId partition, const wire::RevokeCall& call);
  // Settles handles of one partition, whose positions in `results` are `indices`. In an ordered
  // topic, it waits until the journal of leases has committed the outcome. After an error,
  // `results` do not count.
  Task<Result<void>> settle_in(const metastore::TopicRow& row,
                               const std::vector<ReceiptHandle>& handles,
                               const std::vector<std::size_t>& indices, const Settlement& how,
                               std::vector<Result<void>>& results);
  // Turns each `gone` among the results into a temporary error, unless this node can show that it
  // still owns the partition. A replaced owner does not know the leases of its successor.
  Task<void> confirm_refusals(const metastore::TopicRow& row,
                              const std::vector<ReceiptHandle>& handles,
                              std::vector<Result<void>>& results, Deadline deadline);
  // Commits an empty entry to the journal of leases. The followers refuse that of a replaced owner.
  Task<Result<void>> confirm_by_followers(const metastore::TopicRow& row, TopicPartition id,
                                          Deadline deadline);
  Task<Result<void>> settle_late(const metastore::TopicRow& row, const storage::Pin& pin,
                                 ReceiptHandle handle, SettleMode mode, Nanos visibility);
  // Acks a message whose own record is settled or gone, if it has been carried.
  Task<Result<void>> ack_carried(const metastore::TopicRow& row, const storage::Pin& pin,
                                 ReceiptHandle handle, Deadline deadline);
  Task<Result<PartitionStat>> stat(TopicPartition id, metastore::TopicRowPtr row);
  // Shows that consumers reach this node, so no partition need wait for them any longer.
  void note_consumer();

  Env& env_;
  std::string node_id_;
  metastore::Proposer& metastore_;
  storage::Partitions& partitions_;
  storage::MoveGate* const moves_;
  struct Rotation {
    std::uint32_t next = 0;  // where the next unpinned consume begins
    std::optional<Nanos> attended_at;
    Nanos takes_exhausted_until = Nanos::min();
    std::map<std::optional<PartitionId>, FairTurns> fair;  // by the partition that a consume names
  };
  PerTopic<Rotation> rotations_;
  std::function<Nanos()> commit_delay_;  // may be empty
  StrandedListener on_stranded_;
  ObjectDates object_dates_;  // may be empty
  RevokedCalls revoked_calls_;
  bool has_had_consumers_ = false;  // of any topic, since the start
  Turns search_turns_{env_};
  Event step_{env_};  // ends that delay for all batches at once
  CommitRoom room_{env_};
};

}  // namespace narad::broker
