#pragma once
// LeaseTable tracks which records of one partition are acked, which are leased to a consumer, and
// which to deliver next. It does no I/O: the caller passes in the monotonic time and the log's
// bounds. Delivery (delivery.h) owns it and makes acks durable. Leases are never stored, so after a
// restart every unacked record is delivered again.
//
// A record is "settled" once it is acked, unreadable or deleted by retention. The "frontier" is the
// lowest offset that is not settled. Every offset at or above it is in exactly one state: acked
// ahead, lost (unreadable), leased, returned (expired or nacked), or fresh (never delivered). The
// lowest returned or fresh offset is delivered first.
#include <algorithm>
#include <optional>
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

// The records of a partition that exist: [oldest, hwm).
struct LogBounds {
  Offset oldest{0};
  Offset hwm{0};
};

struct Lease {
  Offset offset{0};
  LeaseNonce nonce{0};
  friend bool operator==(const Lease&, const Lease&) = default;
};

enum class ReserveOutcome : std::uint8_t {
  leased,        // at least one
  empty,         // everything below the HWM is settled
  cap,           // as many leases are live as the topic allows
  ahead_full,    // the acked-ahead set is full and the record at the frontier is leased
  all_reserved,  // every remaining record is leased
};
std::string_view to_string(ReserveOutcome outcome);

enum class SettleStatus : std::uint8_t {
  done,
  stale,       // no live lease of that nonce (410)
  ahead_full,  // an ack out of order while the acked-ahead set is full; nothing changed (503)
};

class LeaseTable {
 public:
  // Nonces count up from `first_nonce` (see first_nonce()). `start` is normalised: runs below or
  // adjacent to the frontier are merged into it.
  LeaseTable(const ConsumerPositions& start, LeaseNonce first_nonce);

  // Leases up to `count` records, lowest first, until `now + visibility`, and appends them to
  // `out`. First expires overdue leases and skips records that retention deleted (dropped_total).
  // Never leases an offset at or above the HWM. REQUIRES: count > 0.
  ReserveOutcome reserve(Nanos now, LogBounds bounds, LeaseCaps caps, Nanos visibility,
                         std::size_t count, std::vector<Lease>& out);
  // Returns an upper bound on the records that reserve() could lease at this time (the count may
  // include settled ones), or 0 if there are none.
  std::uint64_t ready(Nanos now, LogBounds bounds, LeaseCaps caps);

  // Settles the record, and advances the frontier over consecutive settled records.
  SettleStatus ack(Nanos now, Lease lease, LeaseCaps caps);
  // Moves the lease's expiry to `now + visibility`. The nonce stays the same.
  SettleStatus extend(Nanos now, Lease lease, Nanos visibility);
  // Ends the lease, so that the record can be delivered again immediately.
  SettleStatus nack(Nanos now, Lease lease);

  // Ends a live lease whose record proved unreadable, and marks the record lost. Returns false if
  // the lease no longer exists.
  bool lose(Nanos now, Lease lease);
  // Marks the records of `range` below `hwm` as unreadable, so that they are not delivered again.
  // Settled records stay settled, and records with a live lease stay leased because they were
  // delivered. Returns the number of newly lost records.
  std::uint64_t mark_lost(OffsetRun range, Offset hwm);

  // Ends the expired leases and returns their number.
  std::uint64_t expire(Nanos now);
  // Returns the earliest expiry of a live lease, or nullopt if there is none.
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
    return acked_.empty() ? fresh_ : std::max(fresh_, acked_.last().next());
  }
  ConsumerPositions positions() const { return {frontier_, acked_.runs()}; }
  std::uint64_t in_flight() const { return leases_.size(); }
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
  void lease(Offset offset, Nanos expiry, std::vector<Lease>& out);
  Leases::iterator find_live(Nanos now, Lease lease);
  void give_back(Leases::iterator it);
  // Advances the frontier over settled runs that begin at it.
  void absorb();
  bool ahead_full(LeaseCaps caps) const;
  bool slot_is_live(const Slot& slot) const;
  void push_slot(Slot slot);
  void compact_slots();
  std::vector<Offset> leased_in(OffsetRun range) const;

  Offset frontier_{0};
  Offset fresh_{0};  // no offset at or above it was ever delivered
  OffsetSet acked_;
  OffsetSet lost_;
  OffsetSet returned_;
  Leases leases_;
  std::vector<Slot> slots_;  // heap, earliest expiry first
  LeaseNonce next_nonce_;
  std::uint64_t dropped_total_ = 0;
};

// Derives a table's first nonce from 64 random bits. A random start keeps receipt handles from
// before a reopening from matching new leases. The result is at least 1 and fits 62 bits, so the
// counter never leaves the range of a handle.
LeaseNonce first_nonce(std::uint64_t random);

}  // namespace narad::delivery
