#pragma once
// LeaseTable tracks which records of one partition are acked, which are leased to a consumer, and
// which to deliver next. It does no I/O: the caller passes in the monotonic time and the log's
// bounds. Delivery (delivery.h) owns it and makes acks and delivery counts durable. Leases are
// never stored, so after a restart every unacked record is delivered again.
//
// A record is "settled" once it is acked, unreadable or deleted by retention. The "frontier" is the
// lowest offset that is not settled. Every offset at or above it is in exactly one state: acked
// ahead, lost (unreadable), leased, returned (expired or nacked), delayed (returned, but not due
// yet), exhausted (it has used up its deliveries), or fresh (not delivered since the table was
// created). The lowest returned or fresh offset is delivered first.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "internal/delivery/offset_set.h"
#include "pkg/base/text.h"

namespace narad::delivery {

// Identifies one lease while the partition stays open. At least 1.
using LeaseNonce = StrongNumber<struct LeaseNonceTag>;

// The settled offsets, in the form that is stored and moved: every offset below `frontier`, plus
// the runs of `acked_ahead`, which are above it, ascending and not adjacent.
struct ConsumerPositions {
  Offset frontier{0};  // the lowest offset that is not settled
  std::vector<OffsetRun> acked_ahead;
  friend bool operator==(const ConsumerPositions&, const ConsumerPositions&) = default;
};

// The topic's limits. They are passed with each call, so a change takes effect at the next one.
struct LeaseCaps {
  std::uint64_t in_flight_max = 1024;
  std::uint64_t acked_ahead_max = 1024;
};

// The topic's settings for records whose lease was nacked or has expired.
struct RetryRules {
  std::uint32_t deliveries_max = 0;  // 0: no limit
  Nanos backoff{0};
  friend bool operator==(const RetryRules&, const RetryRules&) = default;
};

// An unsettled record that has been delivered.
struct DeliveryCount {
  Offset offset{0};
  std::uint32_t deliveries = 1;  // at least 1
  std::uint32_t wait_ms = 0;     // the rest of its delay
  friend bool operator==(const DeliveryCount&, const DeliveryCount&) = default;
};

// What is stored and moved about past deliveries, in addition to the positions.
struct DeliveryHistory {
  std::vector<DeliveryCount> counts;  // ascending
  // Offsets that a consumer is known to have acked, ascending and not adjacent. The positions also
  // cover records that were dead-lettered, unreadable or deleted by retention.
  std::vector<OffsetRun> acked;
  friend bool operator==(const DeliveryHistory&, const DeliveryHistory&) = default;
};
inline constexpr std::size_t kHistoryCountsMax = 65'536;  // the lowest offsets are kept
inline constexpr std::size_t kHistoryRunsMax = 4096;      // the highest runs are kept

// Whether LeaseTable::history() counts a live lease as a delivery. It may yet be released unseen,
// so count it only when it is about to be forgotten.
enum class LiveLeases : std::uint8_t { not_counted, counted };

// The records of a partition that exist: [oldest, hwm).
struct LogBounds {
  Offset oldest{0};
  Offset hwm{0};
  Offset local{0};  // the records below it are only in the object store
};

struct Lease {
  Offset offset{0};
  LeaseNonce nonce{0};
  std::uint32_t deliveries = 0;  // of the record, set when it is leased; not part of the identity
  friend bool operator==(const Lease& a, const Lease& b) {
    return a.offset == b.offset && a.nonce == b.nonce;
  }
};

enum class ReserveOutcome : std::uint8_t {
  leased,        // at least one
  empty,         // everything below the HWM is settled
  cap,           // as many leases are live as the topic allows
  ahead_full,    // the acked-ahead limit is reached and the record at the frontier is not free
  all_reserved,  // every remaining record is leased, delayed or exhausted
};
std::string_view to_string(ReserveOutcome outcome);

enum class SettleStatus : std::uint8_t {
  done,
  stale,  // no live lease of that nonce (410)
};

class LeaseTable {
 public:
  // Nonces count up from `first_nonce` (see first_nonce()). `start` is normalised: runs below or
  // adjacent to the frontier are merged into it.
  LeaseTable(const ConsumerPositions& start, LeaseNonce first_nonce);
  // Adopts a stored history, and ignores its counts of settled records. REQUIRES: nothing was
  // leased yet; its offsets are below the HWM.
  void restore(Nanos now, const DeliveryHistory& history);
  DeliveryHistory history(Nanos now, LiveLeases live) const;

  // Applies to leases that end from now on. A new `deliveries_max` also decides anew which records
  // are exhausted. Running delays keep their end.
  void set_rules(RetryRules rules);
  const RetryRules& rules() const { return rules_; }

  // Leases up to `count` records, lowest first, until `now + visibility`, and appends them to
  // `out`. First expires overdue leases and skips records that retention deleted (dropped_total).
  // Never leases an offset at or above the HWM. REQUIRES: count > 0.
  ReserveOutcome reserve(Nanos now, LogBounds bounds, LeaseCaps caps, Nanos visibility,
                         std::size_t count, std::vector<Lease>& out);
  // Returns an upper bound on the records that reserve() could lease at this time (the count may
  // include settled ones), or 0 if there are none.
  std::uint64_t ready(Nanos now, LogBounds bounds, LeaseCaps caps);

  // Returns the first record that reserve() would lease at this time, if any.
  std::optional<Offset> next_to_lease(Nanos now, LogBounds bounds, LeaseCaps caps);

  // Like reserve(), but leases exhausted records so that they can be dead-lettered. Such a lease is
  // not a delivery and counts against no cap. Its record stays exhausted until it is acked.
  ReserveOutcome reserve_exhausted(Nanos now, LogBounds bounds, Nanos hold, std::size_t count,
                                   std::vector<Lease>& out);

  // Settles the record, and advances the frontier over consecutive settled records.
  SettleStatus ack(Nanos now, Lease lease);
  // Moves the lease's expiry to `now + visibility`. The nonce stays the same.
  SettleStatus extend(Nanos now, Lease lease, Nanos visibility);
  // Ends the lease. Unless the record is exhausted, it can be delivered again after `delay`, or
  // after the backoff if there is none.
  SettleStatus nack(Nanos now, Lease lease, std::optional<Nanos> delay = {});
  // Ends a lease that no consumer has seen. It does not count as a delivery and causes no delay.
  SettleStatus release(Nanos now, Lease lease);
  // Takes back the delivery and the backoff of a lease that expired before any consumer saw it.
  // REQUIRES: `lease` came from reserve(), is no longer live, and is passed only once.
  void discount(Lease lease);
  // Returns true if a consumer is known to have acked the record.
  bool was_acked(Offset offset) const {
    return (offset < frontier_ || acked_.contains(offset)) && !not_acked_.contains(offset);
  }

  // Ends a live lease whose record proved unreadable, and marks the record lost. Returns false if
  // the lease no longer exists.
  bool lose(Nanos now, Lease lease);
  // Marks the records of `range` below `hwm` as unreadable, so that they are not delivered again.
  // Settled records stay settled, and records with a live lease stay leased because they were
  // delivered. Returns the number of newly lost records.
  std::uint64_t mark_lost(OffsetRun range, Offset hwm);

  // Ends the expired leases and delays, and returns the number of those leases.
  std::uint64_t expire(Nanos now);
  // Returns the earliest end of a live lease or a delay, or nullopt if there is none.
  std::optional<Nanos> next_expiry();

  // Call when retention has deleted everything below `oldest`. Advances the frontier there and ends
  // the leases below it. Returns how many of the deleted records were not settled.
  std::uint64_t advance_to(Offset oldest);
  // Forgets all state at or above `hwm`, so that records that later reuse those offsets are
  // delivered. Returns true if a settled position was forgotten; the stored state must then be
  // rewritten before the HWM rises.
  bool clamp(Offset hwm);

  Offset frontier() const { return frontier_; }
  // Returns the exclusive end of all tracked offsets. If the HWM is below it, call clamp().
  Offset position_end() const {
    const Offset end = acked_.empty() ? fresh_ : std::max(fresh_, acked_.last().next());
    return failed_.empty() ? end : std::max(end, failed_.rbegin()->first.next());
  }
  ConsumerPositions positions() const { return {frontier_, acked_.runs()}; }
  // Returns the number of consumers' leases. has_leases() includes those of reserve_exhausted().
  std::uint64_t in_flight() const { return leases_.size() - exhausted_leases_; }
  bool has_leases() const { return !leases_.empty(); }
  std::uint64_t delayed() const { return delayed_.size(); }
  std::uint64_t exhausted() const { return exhausted_.size(); }
  // These grow whenever a count or a delay changes, a record becomes exhausted, and an exhausted
  // record is acked.
  std::uint64_t history_version() const { return history_version_; }
  std::uint64_t exhausted_total() const { return exhausted_total_; }
  std::uint64_t dead_lettered_total() const { return dead_lettered_total_; }
  std::uint64_t acked_ahead() const { return acked_.size(); }
  std::uint64_t lost_ahead() const { return lost_.size(); }
  // Returns the number of unsettled records in [frontier, oldest), which retention deleted before
  // they were acked.
  std::uint64_t dropped_below(Offset oldest) const;
  std::uint64_t dropped_total() const { return dropped_total_; }
  bool is_live(Nanos now, Lease lease) { return find_live(now, lease) != leases_.end(); }
  // Returns the offset from which no record has been delivered yet.
  Offset fresh() const { return fresh_; }

  // Checks the whole table and aborts, naming the violated invariant. Visits every entry.
  void check_invariants() const;

 private:
  struct Held {
    LeaseNonce nonce;
    Nanos expiry;
    std::uint32_t deliveries;  // including this one; 0 for a lease of reserve_exhausted()
  };
  // An unsettled record that has been delivered, and that no consumer holds.
  struct Failed {
    std::uint32_t deliveries;
    Nanos due;  // meaningful while the record is delayed
  };
  // An entry of the expiry heap. Extending or settling a lease leaves its old slot in the heap, so
  // a slot is valid only if its nonce and expiry match the lease.
  struct Slot {
    Nanos expiry;
    Offset offset;
    LeaseNonce nonce;
  };
  struct Later {
    bool operator()(const Slot& a, const Slot& b) const {
      return a.expiry != b.expiry ? a.expiry > b.expiry : a.offset > b.offset;
    }
  };
  using Leases = std::unordered_map<Offset, Held>;

  // Returns why reserve() would lease nothing, or `leased` with `limit` set to the most that the
  // caps allow.
  ReserveOutcome check_caps(LogBounds bounds, LeaseCaps caps, std::uint64_t& limit);
  void follow(Nanos now, LogBounds bounds);
  // Returns the lowest deliverable offset below `hwm`. Advances fresh_ over settled records.
  std::optional<Offset> lowest_free(Offset hwm);
  // Returns true if leasing this free record could let the waiting records grow without bound.
  bool too_many_wait(Offset offset, LeaseCaps caps) const;
  void lease(Offset offset, Nanos expiry, std::vector<Lease>& out);
  void hold(Offset offset, Nanos expiry, std::uint32_t deliveries, std::vector<Lease>& out);
  Leases::iterator find_live(Nanos now, Lease lease);
  // Removes the lease, and leaves its record in no state.
  void erase_lease(Leases::iterator it);
  // Ends a lease without an ack, at time `at`.
  void give_back(Leases::iterator it, Nanos at, Nanos delay);
  // Makes a record that is in no state exhausted, delayed until `due`, or free.
  void put_back(Offset offset, std::uint32_t deliveries, std::optional<Nanos> due);
  bool is_exhausted(std::uint32_t deliveries) const {
    return rules_.deliveries_max != 0 && deliveries >= rules_.deliveries_max;
  }
  // Removes the records of `range` from the returned, delayed and exhausted ones, with their
  // counts.
  void forget(OffsetRun range);
  // Records that `range` is settled without a consumer's ack.
  void note_not_acked(OffsetRun range);
  // Advances the frontier over settled runs that begin at it.
  void absorb();
  bool ahead_full(LeaseCaps caps) const;
  bool slot_is_live(const Slot& slot) const;
  void push_slot(Slot slot);
  void compact_slots();
  std::vector<Offset> leased_in(OffsetRun range) const;

  Offset frontier_{0};
  Offset fresh_{0};  // no offset at or above it is returned or held by a consumer
  OffsetSet acked_;
  OffsetSet lost_;
  OffsetSet returned_;
  OffsetSet delayed_;
  OffsetSet exhausted_;
  std::map<Offset, Failed> failed_;
  std::set<std::pair<Nanos, Offset>> delays_;  // the delayed records by their due time
  // Covers every settled offset that no consumer is known to have acked. It may cover more.
  OffsetSet not_acked_;
  RetryRules rules_;
  Leases leases_;
  std::uint64_t exhausted_leases_ = 0;
  std::vector<Slot> slots_;  // heap, earliest expiry first
  LeaseNonce next_nonce_;
  std::uint64_t dropped_total_ = 0;
  std::uint64_t history_version_ = 0;
  std::uint64_t exhausted_total_ = 0;
  std::uint64_t dead_lettered_total_ = 0;
};

// Derives a table's first nonce from 64 random bits. A random start keeps receipt handles from
// before a reopening from matching new leases. The result is at least 1 and fits 62 bits, so the
// counter never leaves the range of a handle.
LeaseNonce first_nonce(std::uint64_t random);

}  // namespace narad::delivery
