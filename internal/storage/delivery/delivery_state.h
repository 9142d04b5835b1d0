#pragma once
// The state of a Delivery, which its source files and its parts share. Private to this directory.
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "internal/storage/delivery/ack_writer.h"
#include "internal/storage/delivery/delivery.h"
#include "internal/storage/delivery/history_writer.h"
#include "internal/storage/delivery/leases.h"
#include "internal/storage/delivery/nack_reasons.h"
#include "internal/storage/delivery/ordered/committed_leases.h"
#include "internal/storage/delivery/selector.h"
#include "pkg/async/timeout.h"

namespace narad::delivery {

class FairSelector;

struct DeliveryState {
  static constexpr Nanos kNever = Nanos::max();

  DeliveryState(Env& e, DeliveryConfig c, std::shared_ptr<RecordSource> s,
                ConsumerFiles::Opened opened, const LoadedHistory& loaded, ClockSteps::Reading read)
      : env(e),
        config(std::move(c)),
        source(std::move(s)),
        table(opened.positions, first_nonce(env.random.next())),
        acks(env, config, table, std::move(opened.files)),
        history(env, config, table, acks, loaded, read) {
    // The reason of an earlier nack does not say why this delivery has failed.
    table.report_expiries([this](Offset offset) { reasons.erase({offset, offset.next()}); });
  }

  Env& env;
  const DeliveryConfig config;
  const std::shared_ptr<RecordSource> source;
  LeaseTable table;
  LeaseCaps caps;                          // as last seen
  std::vector<TableChange> table_changes;  // that follow_changes() has not passed on yet
  std::unique_ptr<Selector> selector;
  FairSelector* fair_selector = nullptr;  // the same, once the topic has been fair
  const Nanos opened_at = env.clock.mono();
  bool opened_with_deliveries = false;
  NackReasons reasons{config.reason_memory};

  // Storing.
  AckWriter acks;
  HistoryWriter history;
  std::unique_ptr<StoredLeases> stored_leases;
  CommittedLeases* committed_leases = nullptr;  // the same, if the partition is ordered
  StateChanges changes;
  Event state_changed{env};
  std::uint64_t changes_made = 0, changes_confirmed = 0;  // by Delivery::change()

  // Reading.
  ReadAhead ahead{config.read_ahead};
  Mutex read_lock{env};
  IdIndex ids;
  Offset due_times_read{0};  // the table has been told the due times of the records below it
  Offset last_due_times_from = source->bounds().hwm;  // likewise, from it up to the opening
  std::optional<UnixMillis> last_committed_at;        // before the opening, once it has been read
  // Records from here on may be committed without a running call: those of an earlier owner, and
  // those of a call that has failed. Unset once all that were written until then have been read.
  std::optional<Offset> inherited_from = last_due_times_from;
  UnixMillis inherited_until = env.clock.wall_millis();
  std::set<Offset> fetching;  // from the object store, for consumers
  Event fetch_ended{env};

  // Waking.
  const std::shared_ptr<Waiters> waiters = std::make_shared<Waiters>();
  std::uint64_t offered = 0;  // ready records for which a waiter has already been woken
  Nanos armed = kNever;       // when the expiry task will next wake up
  Event lease_added{env};
  Event leases_ended{env};  // no lease is live
  Nanos waits_for_leases_until = Nanos::min();

  DeliveryStats counters;
  // The table's counters as last seen.
  std::uint64_t dropped_total = 0, history_version = 0, exhausted_total = 0;

  bool closing = false;
  std::size_t calls = 0;  // consume() in progress
  Event call_ended{env};
  TaskGroup tasks{env};

  Nanos now() const { return env.clock.mono(); }
  Error closing_error() const;
  Error read_error(const Error& why) const;

  // Call after every change to the table or the log. Wakes one waiter per record that has become
  // ready since the last call. Waking one per ready record each time would let a few records make
  // all waiters poll repeatedly.
  void offer();
  // Like offer(), but also wakes the expiry task if a lease or a delay ends before its timer.
  void offer_and_arm();
  // Returns when a lease or a delay ends, or the selector needs the time.
  std::optional<Nanos> next_timer();
  // Passes the table's changes on to the stored leases and the selector.
  void follow_changes();
  // Like RecordSource::try_prefetch(). If that is busy, all waiters are woken when the fetch ends.
  Result<void> try_prefetch(Offset offset);

  SettleStatus settle(const Settlement& how, Lease lease, Nanos visibility, Nanos at);
  // Extends the lease so that it ends after `length`, even if that is earlier.
  SettleStatus set_lease_length(Lease lease, Nanos length);
  // Call for records that the table has settled. `count` is as for AckWriter::add().
  void note_settled(OffsetRun records, std::uint64_t count);
  // Call if the frontier may have moved for any other reason.
  void note_positions();
  // Tells the followers that there is a new state to copy.
  void note_change();
  // Settles what another replica or the journal of leases knows to be settled. Returns whether any
  // of that was news.
  bool adopt(const ConsumerPositions& positions);
  void skip_absent(const std::vector<OffsetRun>& runs);
  // Settles the offsets that the log knows to hold no message, so that no count includes them.
  void follow_absent();
  // Of the leased records, it skips only those of `unread`.
  void skip_lost(std::span<const Lease> unread, const std::vector<OffsetRun>& runs);
  void log_dropped();

  // Corrects the waits and their stored form after a step of the wall clock.
  void follow_clock();
  // Returns when a record that is not due yet will be, on the monotonic clock.
  std::optional<Nanos> wait_until(std::optional<UnixMillis> due);
  // The same for the due time in the record's attributes, if that still applies.
  std::optional<Nanos> wait_of(const StoredRecord& record);
  // Tells the table that due time.
  void note_due_time(const StoredRecord& record);
  // Returns the reason of the record's reject, or else of its last nack.
  std::string_view reason_of(Offset offset) const;
  // Adds the content to what the table has said about the record.
  void complete(PeekedRecord& found, StoredRecord record);
};

}  // namespace narad::delivery
