#pragma once
// The state of a Delivery, which its source files share. Private to this directory.
#include <algorithm>
#include <optional>
#include <utility>

#include "internal/storage/delivery/delivery.h"
#include "internal/storage/delivery/history_file.h"
#include "internal/storage/delivery/leases.h"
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
  bool history_failing = false;
  bool history_closed = false;

  StateChanges changes;
  Event state_changed;

  std::uint64_t offered = 0;  // ready records for which a waiter has already been woken

  bool closing = false;
  std::size_t calls = 0;  // consume() in progress
  Event call_ended;
  TaskGroup tasks;

  Nanos now() const { return env.clock.mono(); }

  // Call after every change to the table or the log. Wakes one waiter per record that has become
  // ready since the last call. Waking one per ready record each time would let a few records make
  // all waiters poll repeatedly.
  void offer() {
    if (!table.has_leases()) leases_ended.notify_all();
    if (table.history_version() != history_version) note_history();
    const bool topic_waits = config.topic_waiters && config.topic_waiters->wanted();
    if (!topic_waits && waiters->size() == 0) {
      offered = 0;  // a new waiter polls before it waits
      return;
    }
    const std::uint64_t count = table.ready(now(), source->bounds(), caps);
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
  void log_dropped();
  void note_history();
  void adopt(const LoadedHistory& loaded);
  DeliveryHistory history(HistoryScope scope = HistoryScope::full);
  void remember_stored(DeliveryHistory history);
  // Returns when a record that is not due yet will be, on the monotonic clock.
  std::optional<Nanos> wait_until(std::optional<UnixMillis> due) const;
  // The same for the due time in the record's attributes, if that still applies.
  std::optional<Nanos> wait_of(const StoredRecord& record) const;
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
  void skip_lost(Taken& taken, const std::vector<OffsetRun>& runs);
  void take_from_memory(Taken& taken, std::uint64_t bytes_max, ConsumeResult& out);
  void hand_out(Taken& taken, StoredRecord record, ConsumeResult& out);
  // Adds the wanted records of a read that began at `from` to the page. Returns where to go on.
  Offset take_matches(Offset from, ReadBatch batch, const IdSearch& search, PeekPage& page);
  DeliveryLimits limits_of(ReserveOutcome outcome);
};

}  // namespace narad::delivery
