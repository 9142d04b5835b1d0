#pragma once
// The state of a Delivery, which its source files share. Private to this directory.
#include <algorithm>
#include <optional>
#include <utility>

#include <span>
#include "internal/storage/delivery/delivery.h"
#include "internal/storage/delivery/history_file.h"
#include "internal/storage/delivery/leases.h"
#include "internal/storage/delivery/ordered/attempts.h"
#include "internal/storage/delivery/ordered/key_table.h"
#include "internal/storage/delivery/ordered/lease_journal.h"
#include "pkg/async/timeout.h"

namespace narad::delivery {

struct Delivery::Impl {
  static constexpr Nanos kNever = Nanos::max();

  Impl(Env& e, DeliveryConfig c, std::shared_ptr<RecordSource> s, ConsumerFiles::Opened opened)
      : env(e),
        config(std::move(c)),
        source(std::move(s)),
        files(std::move(opened.files)),
        table(opened.positions, first_nonce(env.random.next())),
        ahead(config.read_ahead),
        waiters(std::make_shared<Waiters>()),
        read_lock(env),
        lease_added(env),
        leases_ended(env),
        changed(env),
        hurry(env),
        saved(env),
        history_lock(env),
        history_changed(env),
        state_changed(env),
        call_ended(env),
        tasks(env) {}

  Env& env;
  const DeliveryConfig config;
  const std::shared_ptr<RecordSource> source;
  // Touched only inside jobs of the writer task, one at a time.
  const std::shared_ptr<ConsumerFiles> files;
  LeaseTable table;
  ReadAhead ahead;
  IdIndex ids;
  Offset due_times_read{0};  // the table has been told the due times of the records below it
  std::uint64_t changes_made = 0, changes_confirmed = 0;
  DeliveryStats counters;
  const std::shared_ptr<Waiters> waiters;
  LeaseCaps caps;                    // as last seen
  std::uint64_t dropped_logged = 0;  // of table.dropped_total()
  Mutex read_lock;

  // When the expiry task will next wake up.
  Nanos armed = kNever;
  Event lease_added;
  Event leases_ended;  // no lease is live

  // Saving. The writer task alone starts jobs on the files.
  std::vector<OffsetRun> pending;  // acks not yet passed to a job
  bool unsaved = false;            // there is state to save
  bool must_snapshot = true;       // ConsumerFiles::must_snapshot() after the last job
  bool went_back = false;          // the table was clamped, so the journal is invalid
  bool failing = false;
  std::uint64_t journal_bytes = 0;
  std::optional<Nanos> last_snapshot;
  std::uint64_t flush_wanted = 0;
  std::uint64_t flush_done = 0;
  Result<void> last_save = ok();
  Event changed;  // `unsaved` or `flush_wanted` or `closing` was set
  Event hurry;    // do not wait for the tick
  Event saved;    // flush_done moved on, or the writer ended
  bool writer_ended = false;

  // Saving the history.
  Mutex history_lock;  // held during a write
  Event history_changed;
  std::uint64_t history_version = 0;              // table.history_version() as last seen
  std::uint64_t exhausted_total = 0;              // table.exhausted_total() as last seen
  std::optional<DeliveryHistory> history_stored;  // nullopt: unknown, or too large to keep
  bool history_unsaved = false;
  bool history_file_exists = false;
  bool stores_due_times = false;  // that file has a rescheduled message
  bool history_failing = false;
  bool history_closed = false;

  StateChanges changes;
  Event state_changed;

  std::uint64_t offered = 0;  // ready records for which a waiter has already been woken

  bool closing = false;
  std::size_t calls = 0;  // consume() in progress
  Event call_ended;
  TaskGroup tasks;

  // What only an ordered partition has.
  struct Ordered {
    Ordered(Impl& me, LeaseJournal::Options options)
        : keys(me.table),
          journal(me.env, std::move(options)),
          memory(me.config.key_memory),
          scan_lock(me.env) {}
    std::vector<TableChange> changes;  // that the keys and the journal have not followed yet
    KeyTable keys;
    Attempts attempts;
    LeaseJournal journal;
    MemoryShare memory;
    Mutex scan_lock;
  };
  std::optional<Ordered> ordered;

  Nanos now() const { return env.clock.mono(); }

  // Call after every change to the table or the log. Wakes one waiter per record that has become
  // ready since the last call. Waking one per ready record each time would let a few records make
  // all waiters poll repeatedly.
  void offer() {
    if (ordered) follow_changes();
    if (!table.has_leases()) leases_ended.notify_all();
    if (table.history_version() != history_version) note_history();
    const bool topic_waits = config.topic_waiters && config.topic_waiters->wanted();
    if (!topic_waits && waiters->size() == 0) {
      offered = 0;  // a new waiter polls before it waits
      return;
    }
    const std::uint64_t count = ready();
    const std::uint64_t more = count - std::min(count, offered);
    offered = count;
    waiters->wake(more);
    if (topic_waits) config.topic_waiters->wake(more, config.partition.partition);
  }
  // Like offer(), but also wakes the expiry task if a lease or a delay ends before its timer.
  void offer_and_arm() {
    offer();
    if (auto next = table.next_expiry(); next && *next < armed) lease_added.notify_all();
  }
  // Returns an upper bound on the consumers that would find a record.
  std::uint64_t ready() {
    return ordered ? ready_in_order() : table.ready(now(), source->bounds(), caps);
  }
  void log_dropped();
  void note_history();
  void adopt(const LoadedHistory& loaded);
  DeliveryHistory history(HistoryScope scope = HistoryScope::full);
  void remember_stored(DeliveryHistory history);
  // Returns when a record that is not due yet will be, on the monotonic clock.
  std::optional<Nanos> wait_until(std::optional<UnixMillis> due) const;
  // The same for the due time in the record's attributes, if that still applies.
  std::optional<Nanos> wait_of(const StoredRecord& record) const;
  // Tells the table the due times of undelivered records, which it may have lost in a crash or a
  // failover. Returns the offset up to which it knows them, from `from` on, when the time is up.
  Task<Result<Offset>> read_due_times(Offset from);
  // Adds the content to what the table has said about the record.
  void complete(PeekedRecord& found, StoredRecord record) const;

  // ---- saving
  void note_ack(Offset offset) {
    ++counters.unsaved_acks;
    if (!pending.empty() && pending.back().end == offset) {
      pending.back().end = offset.next();
    } else {
      pending.push_back({offset, offset.next()});
    }
    note_unsaved();
  }
  void note_change() {
    ++changes.consumers;
    state_changed.notify_all();
  }
  void note_unsaved() {
    note_change();
    if (unsaved) return;
    unsaved = true;
    changed.notify_all();
  }
  bool snapshot_due(bool last) const {
    if (must_snapshot || went_back || last || journal_bytes >= kJournalBytesMax) return true;
    return journal_bytes >= kJournalBytesSnapshot &&
           (!last_snapshot || now() - *last_snapshot >= kSnapshotInterval);
  }

  SettleStatus settle(const Settlement& how, Lease lease, Nanos visibility, Nanos at);
  Task<Result<void>> flush_now();
  Task<Result<void>> go_back_to_hwm();

  // Tasks. The delivery outlives them (close() waits).
  static Task<void> write_states(Impl& me);
  static Task<void> write_histories(Impl& me);
  static Task<void> save_history(Impl& me, bool last);
  static Task<void> expire_leases(Impl& me);
  static Task<void> watch_commits(Impl& me);
  static Task<Result<void>> save(Impl& me, bool last);

  // The leases of one consume() call. Those that are not returned to the caller are released.
  struct Taken;
  Task<Result<void>> read_taken(Taken& taken, ConsumeOptions options, ConsumeResult& out);
  Result<void> accept(Taken& taken, ReadBatch batch, ConsumeOptions options, ConsumeResult& out);
  // Of the leased records, it skips only those of `unread`.
  void skip_lost(std::span<const Lease> unread, const std::vector<OffsetRun>& runs);
  void take_from_memory(Taken& taken, std::uint64_t bytes_max, ConsumeResult& out);
  void hand_out(Taken& taken, StoredRecord record, ConsumeResult& out);
  // Adds the wanted records of a read that began at `from` to the page. Returns where to go on.
  Offset take_matches(Offset from, ReadBatch batch, const IdSearch& search, PeekPage& page);
  DeliveryLimits limits_of(ReserveOutcome outcome);
  ReserveOutcome reserve(Taken& taken, const ConsumeOptions& options);

  // ---- ordered/delivery_ordered.cpp
  void open_ordered(const DecodedLeases& stored);
  void resume_leases(const LeaseState& state);
  LeaseState describe_leases();
  void follow_changes();
  void note_held(Lease lease, Nanos length);
  // Catches up with the clock and the log, and returns how many more leases the caps allow.
  std::uint64_t room_in_order();
  std::uint64_t ready_in_order();
  bool scan_is_full() const;
  // Returns once reserve_in_order() is worth calling.
  Task<Result<void>> prepare_in_order(std::size_t records_max);
  Task<Result<void>> scan();
  ReserveOutcome reserve_in_order(Taken& taken, const ConsumeOptions& options);
  // Takes out of the result whatever follows a record of its key that is not in it.
  void keep_prefixes(Taken& taken, ConsumeResult& out);
  Task<Result<ConsumeResult>> repeat_attempt(ConsumeOptions options);
};

struct Delivery::Impl::Taken {
  explicit Taken(Impl& i) : impl(i) { ++impl.calls; }
  Taken(const Taken&) = delete;
  ~Taken() {
    const std::size_t in_result = returned ? 0 : next;
    // A consume that could not even try must wake nobody, or waiting ones would poll without end.
    if (!leases.empty()) release_rest();
    for (std::size_t n = in_result; n-- > 0;) (void)impl.table.release(impl.now(), leases[n]);
    if (in_result > 0) impl.offer_and_arm();
    if (--impl.calls == 0) impl.call_ended.notify_all();
  }
  bool done() const { return next == leases.size(); }
  // Goes backwards, so that the first of them is next.
  void release_rest() {
    for (std::size_t n = leases.size(); n-- > next;) release(leases[n]);
    next = leases.size();
    impl.offer_and_arm();
  }
  void release_next() { release(leases[next++]); }
  // No consumer has seen the lease, so it is not a delivery even if it has expired.
  void release(Lease lease) {
    if (impl.table.release(impl.now(), lease) == SettleStatus::stale && !exhausted) {
      impl.table.discount(lease);
    }
  }

  Impl& impl;
  std::vector<Lease> leases;  // in the order of their turns, or ascending in an ordered partition
  std::vector<std::uint64_t> keys;  // of those leases, in an ordered partition
  std::size_t next = 0;             // earlier leases are in the result, or lost
  std::uint64_t bytes = 0;          // of the records in the result
  bool exhausted = false;           // ConsumeOptions::exhausted
  bool returned = false;            // the caller gets the result
};

}  // namespace narad::delivery
