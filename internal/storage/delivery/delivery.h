#pragma once
// Delivery leases the records of one owned partition to consumers and durably records their acks.
// It is an actor on the node's loop, and every member function must be called there. The node opens
// it on the first consume or settle (ack, nack or extend) of a partition, and closes it before the
// partition's log.
//
// An ack returns as soon as it is applied in memory. It is written within the journal tick, with
// one write and one sync for all acks of that tick, and is durable at the latest when close() or
// flush() succeeds. An ack
// whose journal sync completed is never redelivered.
//
// While journal writes fail, consume and ack continue in memory, and a crash would redeliver the
// records acked in that time. The failure is counted and logged, and the state is rewritten as soon
// as the disk accepts writes.
//
// Delivery counts and delays are written by a separate task, kHistoryInterval after they change,
// and by close(). A crash lowers them to the last write (history_file.h).
//
// Leases are stored in a journal (journal/stored_leases.h). In an ordered partition, consume()
// waits for it, and whoever settles must do so too.
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/memory_budget.h"
#include "internal/core/model/queues/fairness.h"
#include "internal/core/model/queues/receipt.h"
#include "internal/storage/delivery/consumer_files.h"
#include "internal/storage/delivery/id_index.h"
#include "internal/storage/delivery/lease_types.h"
#include "internal/storage/delivery/read_ahead.h"
#include "internal/storage/delivery/record_source.h"
#include "internal/storage/delivery/waiters.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"
#include "pkg/async/turns.h"

namespace narad {
class PaddingBudget;
}

namespace narad::delivery {

class StoredLeases;
struct DeliveryState;

inline constexpr Nanos kJournalTick = std::chrono::milliseconds(100);
// Delay before a failed write is retried.
inline constexpr Nanos kJournalRetry = std::chrono::seconds(1);
// Minimum time between snapshots, unless the journal has grown to kJournalBytesMax.
inline constexpr Nanos kSnapshotInterval = std::chrono::seconds(30);
// Time from a nack or an expiry to the write of the delivery counts. The file is written as a
// whole, so each kHistoryEntriesPerInterval waiting records add another interval.
inline constexpr Nanos kHistoryInterval = std::chrono::seconds(1);
inline constexpr std::uint64_t kHistoryEntriesPerInterval = 250'000;

struct DeliveryConfig {
  TopicPartition partition;
  std::string directory;       // the partition's directory; must exist
  std::uint64_t identity = 0;  // the topic's incarnation, which stored state must match
  // Long-polls that wait for any partition of the topic. They are woken like this partition's own
  // waiters. May be null.
  std::shared_ptr<Waiters> topic_waiters;
  std::shared_ptr<ReadAheadBudget> read_ahead;  // null disables read-ahead
  Nanos journal_tick = kJournalTick;            // from an ack to the start of its write
  // Called when records have become exhausted. Must not call the Delivery. May be empty.
  std::function<void()> on_exhausted;
  bool ordered = false;
  bool replicated = false;  // see LeaseJournal::Options
  // Returns false while the node is starting or stopping, and takes no settlements. Empty: never.
  std::function<bool()> is_in_service;
  Event* service_began = nullptr;  // notified when that may have become true; required with it
  Backoff backoff;                 // until set_retry_rules() is called
  bool exact_visibility = false;   // likewise
  // Gets the end of the highest stored ack after each write of the acks. May be empty.
  std::function<void(Offset)> on_acks_stored;
  std::shared_ptr<PaddingBudget> padding;       // for the journals; may be null
  std::shared_ptr<MemoryBudget> fair_memory;    // null: no limit
  std::shared_ptr<MemoryBudget> reason_memory;  // for the reasons of nacks; likewise
  // No owner has leased a record since then. Unset: one may have until the opening.
  std::optional<Nanos> idle_since;
  // These two count only if it is ordered.
  Nanos visibility = std::chrono::seconds(30);  // the topic's
  std::shared_ptr<MemoryBudget> key_memory;     // null: no limit
};

struct ConsumeOptions {
  std::size_t records_max = 1;                 // at least 1
  std::uint64_t bytes_max = 16 * 1024 * 1024;  // of keys and payloads; one record may exceed it
  Nanos visibility = std::chrono::seconds(30);
  LeaseCaps caps;
  // If set, called before each attempt to take leases. When it returns false, consume() takes none
  // and returns no records. When it fails, so does consume().
  std::function<Result<bool>()> may_lease;
  // Lease exhausted records for `visibility` instead (LeaseTable::reserve_exhausted).
  bool exhausted = false;
  ReceiveAttempt attempt;  // counts only in an ordered partition
  std::uint64_t call = kUnnamedCall;
  // Receives the leases that the next owner may have even if this call fails. May be null.
  std::vector<Lease>* stranded = nullptr;
  FairTerms fair;             // count only in a fair partition
  LeasesElsewhere elsewhere;  // likewise
  HolderPtr holder;

  Result<bool> ask_gate() const { return may_lease ? may_lease() : true; }
};

// An observer reads keys only while that needs neither the object store nor scarce memory.
enum class KeyReader : std::uint8_t { observer, redrive };
// Whether a redrive may move a record while the ready one at this offset, of the same key, stays.
using MayPass = std::function<bool(Offset)>;

struct LeasedRecord {
  StoredRecord record;
  LeaseNonce nonce{0};
  std::uint32_t deliveries = 1;               // so far, including this one
  std::optional<std::string> rejection = {};  // of an exhausted record: the consumer's reason
  std::uint32_t uncounted = 0;                // earlier receives that were no deliveries
  std::string nack_reason = {};               // the last one, of an exhausted record
};

struct ConsumeResult {
  // Empty unless `leased`. They ascend, unless keys or priorities take turns in a fair partition.
  std::vector<LeasedRecord> records;
  ReserveOutcome outcome = ReserveOutcome::all_reserved;  // why there are none
  DeliveryLimits limits = 0;  // without records: what holds back one that is ready
};

struct DeliveryStats {
  std::uint64_t in_flight = 0;    // live leases
  std::uint64_t acked_ahead = 0;  // acked records above the frontier
  std::uint64_t delayed = 0;      // waiting for the end of a delay or the backoff
  std::uint64_t exhausted = 0;    // waiting to be dead-lettered
  Offset frontier{0};             // everything below it is settled
  std::uint64_t lag = 0;          // HWM - frontier
  std::uint64_t dropped = 0;      // deleted by retention before an ack; not skipped yet
  std::uint64_t unscanned = 0;    // of a fair partition: those that take no turns yet
  // Returns the number of retained records that are not acked.
  std::uint64_t backlog() const {
    return lag > acked_ahead + dropped ? lag - acked_ahead - dropped : 0;
  }
  // Since opening:
  std::uint64_t dropped_total = 0;  // deleted by retention before an ack, and skipped
  std::uint64_t delivered_total = 0;
  std::uint64_t delivered_bytes_total = 0;  // payloads
  std::uint64_t acked_total = 0;
  std::uint64_t extended_total = 0;
  std::uint64_t nacked_total = 0;
  std::uint64_t failed_total = 0;            // nacks, rejects and expiries
  std::uint64_t dead_lettered_total = 0;     // not included in acked_total
  std::uint64_t discarded_total = 0;         // by purges and by change()
  std::uint64_t corrupt_skipped_total = 0;   // unreadable records skipped (data loss)
  std::uint64_t state_unreadable_total = 0;  // stored files that did not verify
  std::uint64_t write_failures_total = 0;    // journal or snapshot
  std::uint64_t unsaved_acks = 0;            // settled in memory, not on disk yet

  std::uint64_t settled_total() const {
    return acked_total + dead_lettered_total + discarded_total;
  }
};

// Counters that grow when state changes that the partition's followers keep a copy of.
struct StateChanges {
  std::uint64_t consumers = 0;  // positions() or history()
  std::uint64_t cursors = 0;    // the fan-out cursors in the same directory
  friend bool operator==(const StateChanges&, const StateChanges&) = default;
};

class Delivery : public std::enable_shared_from_this<Delivery> {
 public:
  // Loads the stored state and clamps it to the high watermark (see ConsumerFiles::open). Fails
  // with unavailable or the file system's error, leaving nothing open.
  static Task<Result<std::shared_ptr<Delivery>>> open(Env& env, DeliveryConfig config,
                                                      std::shared_ptr<RecordSource> source);
  // REQUIRES: close() has returned.
  ~Delivery();
  Delivery(const Delivery&) = delete;

  // Leases and reads up to `records_max` records, each in its turn, without waiting for new
  // messages. Unreadable records are skipped and counted. If the source fails, the unread records'
  // leases are released, and the call returns the records already read or, if there are none, the
  // error. Fails with unavailable when closing, and with busy while the next record is being
  // fetched from the object store; all waiters are woken when that fetch ends. Cancellation
  // releases all leases that the call took. The caller must hold a reference until it returns.
  Task<Result<ConsumeResult>> consume(ConsumeOptions options);
  // Returns when a fetch ends, the deadline passes or the delivery closes. REQUIRES: consume() has
  // just been busy.
  Task<void> wait_for_fetch(Deadline deadline);
  // Returns true as soon as consume() would find a record, or false if the deadline passes or the
  // delivery closes first.
  Task<bool> wait_for_messages(LeaseCaps caps, Deadline deadline);
  // Returns true once no lease is live, or false if the deadline passes or the delivery closes
  // first. It does not wait for the leases of an ordered partition, whose acks need
  // no copying.
  Task<bool> wait_for_leases(Deadline deadline);
  // Whether that call is running.
  bool waits_for_leases() const;
  // Returns this partition's long-poll queue, for callers that wait for several things at once.
  const std::shared_ptr<Waiters>& waiters() const { return waiters_; }
  // Wakes all waiters so that they poll again, for example after caps or routing changed.
  void wake_all();

  // These calls settle a lease in memory and return immediately; the top of this file covers
  // durability. After close() every handle is stale.
  SettleStatus ack(Lease lease);
  SettleStatus extend(Lease lease, Nanos visibility);
  SettleStatus nack(Lease lease);
  // Returns one status per lease, in the same order. An extend sets each lease to `visibility`, but
  // shortens one only if `how` names a length.
  std::vector<SettleStatus> settle_many(Settlement how, const std::vector<Lease>& leases,
                                        Nanos visibility);
  // Acks or extends without a live lease (LeaseTable::ack_late). REQUIRES: the caller has checked
  // that the lease was one of the record that now has its offset, and for an extension
  // is_at_lease_limit().
  SettleStatus settle_late(SettleMode mode, Lease lease, Nanos visibility);
  // Takes back leases that no client has seen, in memory.
  void revoke(const Revocation& unseen);
  // Keeps a ready record from consumers while the caller copies it. The lease is never stored. Ack
  // or revoke it afterwards. Returns nullopt if the record or its key is not ready.
  std::optional<Lease> hold(const StoredRecord& record, Nanos time, const MayPass& may_pass = {});
  // Reads the keys of an ordered partition's records below `end`, as far as its limits allow.
  // hold() and behind_keys() know only those. Returns false if the deadline has passed first.
  Task<Result<bool>> read_keys(Offset end, KeyReader reader, Deadline deadline);
  // Returns how many ready records wait for their keys.
  std::uint64_t behind_keys();
  // Settles every record below `end` in memory, and returns how many were not settled. Fails with
  // unavailable when closing.
  Result<std::uint64_t> purge(Offset end);
  // Takes over what another replica of the same log knows: its acks, and its later delivery
  // counts and waits. Returns whether any of that was news.
  bool adopt(const ConsumerPositions& positions, const DeliveryHistory& history);
  // Writes the stored state again, because it was found damaged.
  void rewrite();
  // Lists unsettled records without leasing them. Errors: those of the source.
  Task<Result<PeekPage>> peek(PeekRange range);
  // Like peek(), for a range that is_search(). It examines a bounded number of records, and ends
  // after about half a second. Each read takes one of the `turns`.
  Task<Result<PeekPage>> search(PeekRange range, Turns& turns);
  // Like peek(), by id. A result has the id that clients see. The call ends after about a second,
  // and `next` then says where to go on. Each read takes one of the `turns`.
  Task<Result<PeekPage>> search(IdSearch search, Turns& turns);
  // Call for records that were just committed, so that search() need not read them.
  void note_committed(OffsetRun records, const IdSummary& ids);
  // Applies the change in memory and to the journal, and returns how many of the records
  // were not settled. REQUIRES: the caller has checked their ids. Errors: conflict (a record to
  // reschedule is leased or exhausted) and unavailable.
  Result<std::uint64_t> change(const MessageChange& change);
  // Counts the calls of change(), and those of them whose results confirm_changes() says are safe.
  std::uint64_t changes_made() const;
  bool has_unconfirmed_changes() const;
  void confirm_changes(std::uint64_t made);
  // Returns the time until the last delay or backoff ends, or 0.
  Nanos longest_wait();
  // Call for a committed record that has a due time, so that it counts as delayed before a consumer
  // reaches it. Without this call it is still not delivered early.
  void note_due_time(Offset offset, UnixMillis due);
  // Returns the oldest retained record that is neither settled nor delayed.
  std::optional<Offset> first_due();
  // Looks at those records, or only at the ones that are also neither leased nor exhausted.
  LongestDue longest_due(bool only_ready);
  // Learns the delays of the last records before the opening, which a crash or a failover may have
  // kept from being stored. It goes on where the last call ended, and is cheap once it is done.
  Task<void> read_last_due_times(Deadline deadline);
  // Makes that function also read the records that have been written from this offset on.
  void expect_unknown_due_times(Offset from);
  // Returns the consumers that hold leases, or have ended some lately.
  std::vector<SeenConsumer> holders();
  // Drops the records below `end`, as if retention had deleted them. REQUIRES (proof): it may.
  void expire_below(Offset end);
  // Returns true if a consumer is known to have acked the record.
  bool was_acked(Offset offset) const;
  // Returns true if the record is unsettled, and has its due time only from its attributes.
  bool is_unsettled_and_not_rescheduled(Offset offset) const;
  // Returns true if a consumer holds the record.
  bool is_leased(Offset offset) const;
  // Call with the topic's current settings before consuming or settling. Cheap if they are the
  // same.
  void set_retry_rules(RetryRules rules);
  // Likewise. Late extends and the list of keys depend on the caps, and may precede any consume.
  void set_caps(LeaseCaps caps);
  // Likewise, and also before committing, so that the keys are scanned while they are in memory.
  // An ordered partition ignores it.
  void set_fair_rules(const FairRules& rules);
  // These REQUIRE that the partition is fair.
  //
  // Returns what consume() would lease next.
  FairOffer fair_offer(LeaseCaps caps);
  // Whether that offer is final. If not, a consume with FairTerms::probe() improves it.
  bool is_offer_prepared();
  // Whether the Tenant::key holds as many leases as it may. A new owner first reads the keys of the
  // leases that it has resumed. Errors: unavailable (that takes longer), and those of the source.
  Task<Result<bool>> is_at_lease_limit(std::uint64_t key);
  // Lists up to `most` keys. Errors: those of the source.
  Task<Result<KeyList>> list_keys(std::uint32_t most, KeyOrder order, Deadline deadline);

  StoredLeases& stored_leases();

  // On success, every ack so far is on disk.
  Task<Result<void>> flush();
  // The same for the delivery counts and delays.
  Task<Result<void>> flush_history();
  // Returns the current frontier and acked-ahead set, for moves and statistics.
  ConsumerPositions positions() const;
  // The same for freeing: unreadable records and all known absent offsets count as settled.
  ConsumerPositions settled();
  // Reports and skips records that another reader has found unreadable, unless they are leased.
  void skip_unreadable(const std::vector<OffsetRun>& runs);
  // Returns the first offset from `at` on that is not settled.
  Offset next_unsettled(Offset at) const;
  DeliveryHistory history(HistoryScope scope = HistoryScope::full) const;
  DeliveryStats stats();
  StateChanges changes() const;
  // Notified when changes() grows.
  Event& state_changed();
  // Call after a fan-out cursor of this partition, or a mark of an unreadable record, has been
  // stored.
  void note_side_file_stored();

  // Refuses new calls, waits for running ones, and writes a final snapshot. Idempotent. Returns the
  // result of the last write. The delivery is closed even if that failed, and records whose acks
  // were not stored are redelivered.
  Task<Result<void>> close();

 private:
  explicit Delivery(std::unique_ptr<DeliveryState> state);
  std::unique_ptr<DeliveryState> state_;
  std::shared_ptr<Waiters> waiters_;
};

}  // namespace narad::delivery
