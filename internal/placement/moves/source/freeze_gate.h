#pragma once
// FreezeGate is the state machine that decides, at the owner of a partition, which commits and
// message leases are allowed during a move. It covers one Ownership, and implements the table in
// docs/internals/moves.md, "The freeze at the source". Pure: Source (source.h) passes in rows, the
// results of proposals and the time, and asks what to allow, propose and respond.
//
// Two rules make a freeze safe:
//  - A gate that was shut under a freeze opens only when it sees a row with a higher epoch, never
//    because time has passed.
//  - No record becomes visible after a listing that was reported under a freeze. The caller of
//    report() must first wait for the commits that have already passed the gate.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/topics/ownership.h"
#include "internal/core/model/topics/topic.h"
#include "internal/core/wire/move_messages.h"
#include "internal/storage/partitions/access.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::moves {

using Nanos = std::chrono::nanoseconds;

enum class GatePhase : std::uint8_t {
  unsure,    // no barrier has been applied since the process started
  open,      // no freeze
  arming,    // arm_freeze is proposed; no earlier freeze can be in force
  rearming,  // the same, but replacing a freeze that may be in force, so the gate stays closed
  settling,  // armed; waiting for running commits and message leases to end
  shut,      // the listing was reported, so a flip may be applied
  voiding,   // void_freeze is proposed until a row shows a higher epoch
  gone,      // this ownership is over
};
std::string_view to_string(GatePhase phase);

// Names one attempt at a freeze, within one gate.
using FreezeAttempt = StrongNumber<struct FreezeAttemptTag>;

class FreezeGate {
 public:
  explicit FreezeGate(Ownership ownership) : ownership_(std::move(ownership)) {}

  // Updates the gate from the applied state. Call before each of the methods below; rows must never
  // go back in time. `row` is null if there is no such partition in this incarnation of the topic.
  // `known`: a barrier made after this process started has been applied.
  void see(const Assignment* row, bool known);

  // ---- Freezes requested by a destination

  // Starts a new freeze, replacing any that is in force. The caller must propose arm_freeze for
  // `move`, then call armed() or not_armed(). `current`: this node has caught up with the leader
  // (Proposer::caught_up()). Errors: conflict (not the partition's current move), not_owner,
  // unavailable.
  Result<FreezeAttempt> ask(RaftIndex move, bool current);
  // arm_freeze was applied with `epoch`. The caller waits for message leases and running commits,
  // takes the listing, and calls report(). If it has not done so by `lapse`, the freeze is voided.
  struct Settling {
    std::uint64_t epoch = 0;
    Nanos lapse{0};
  };
  void armed(FreezeAttempt attempt, Settling settling);
  // arm_freeze was refused, or its outcome is unknown. If the entry is applied later, the row shows
  // a freeze without a holder, and the gate voids it.
  void not_armed(FreezeAttempt attempt);
  // The listing was taken. Returns the token that names the freeze, valid until `until`, or
  // `conflict` if that attempt is over.
  Result<wire::FreezeToken> report(FreezeAttempt attempt, std::string nonce, Nanos until);
  // The listing failed; voids the freeze.
  void give_up(FreezeAttempt attempt);

  // Returns ok if the token names the freeze in force, and otherwise `conflict` or `not_owner`.
  Result<void> holds(const wire::FreezeToken& token, Nanos now);
  // Like holds(), and extends the freeze to `until`.
  Result<void> extend(const wire::FreezeToken& token, Nanos now, Nanos until);

  // Starts voiding the freeze if its time is up.
  void tick(Nanos now);
  // Returns when tick() must next be called, if at all.
  std::optional<Nanos> due() const;
  // Returns the epoch to void. The caller keeps proposing void_freeze for as long as it is
  // returned.
  std::optional<std::uint64_t> to_void() const;

  // ---- Permissions. Errors: unavailable (try again), not_owner (never again).

  // It is open only in phases in which no flip can be applied.
  storage::MoveState state() const;
  // Returns what storage::may_serve() says about that state. REQUIRES: the purpose is not a lease.
  Result<void> may(storage::Purpose purpose) const;
  // Checked after the sync of an allowed commit, before it becomes visible and counts as committed.
  Result<void> may_publish() const;
  // Whether commits need the move lease, which they do while the partition is being moved. The row
  // shows a move from its first listing to its end, since its listings are served only then; and
  // nothing is committed before the first barrier after a start. A move between two disks of this
  // node needs no lease, because it cannot be force-promoted.
  bool needs_lease() const { return row_move_ != RaftIndex(0) && !row_stays_on_node_; }

  GatePhase phase() const { return phase_; }
  const Ownership& ownership() const { return ownership_; }
  RaftIndex present_move() const { return row_move_; }
  void check_invariants() const;

 private:
  bool closed() const;
  bool is(FreezeAttempt attempt, GatePhase phase) const {
    return phase_ == phase && attempt == attempt_;
  }
  void begin(const Assignment& row);
  void check_freeze(const Assignment& row);
  void after_proposal();
  void open();
  void void_epoch(std::uint64_t epoch);
  void leave();

  const Ownership ownership_;
  GatePhase phase_ = GatePhase::unsure;
  // From the last row seen.
  RaftIndex row_move_{0};
  std::uint64_t row_epoch_ = 0;
  bool row_armed_ = false;
  bool row_stays_on_node_ = false;

  std::uint64_t epoch_ = 0;  // of the freeze that keeps it closed
  RaftIndex move_{0};        // the move that holds or requests that freeze
  FreezeAttempt attempt_{0};
  bool reported_ = false;  // a destination may hold a listing that was taken under epoch_
  std::string nonce_;      // while shut
  Nanos until_{0};         // while settling or shut
};

}  // namespace narad::moves
