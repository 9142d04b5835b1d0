#pragma once
// A state machine that decides whether the wall clock may be used to expire data. A clock that is a
// year ahead would otherwise make retention delete every record. Pure: ClockWatch does the I/O, and
// saves Memory across restarts.
//
// The reference time is the time that other members reported, or that this node last trusted,
// advanced by the steady clock (Clock::boot), which clock steps do not affect. The wall clock is
// trusted while it agrees with the reference. Without a reference, nothing expires.
//
// The source of the reference sets the tolerance:
// - Other members: the wall clock must be within 5 minutes of the time that the leader last
//   reported. A member whose clock is ahead of its own reference reports no time for a day. So if
//   all members follow a time server that steps a year ahead, or a whole site starts with such a
//   time, no member vouches for it.
// - Only this node's last trusted time: within 5 minutes of that. At start-up the wall clock may
//   be up to 15 minutes later still, because the machine may have been off. A single node may have
//   taken a fast clock for that downtime, so it also accepts a clock that is 20 minutes earlier.
// - No source: the wall clock is not trusted yet.
//
// A single node cannot tell a longer downtime from a wrong clock, nor can a cluster in which most
// nodes were off. The node then waits until it has run for a day, which gives NTP or an operator
// time to correct the clock. After that it accepts the clock, because a node that never expired
// anything would fill its disk.
//
// An error within the tolerance can still exceed a short retention, so misdated() includes it.
#include <optional>

#include "pkg/base/ids.h"
#include "pkg/env/clock.h"

namespace narad::storage {

class TrustedClock {
 public:
  static constexpr Nanos kNegligible = std::chrono::seconds(2);
  // A single node that finds its clock further ahead at a start does not rely on that gap.
  static constexpr Nanos kRestartMax = std::chrono::minutes(2);
  static constexpr Nanos kApartMax = std::chrono::minutes(5);
  static constexpr Nanos kPauseMax = std::chrono::minutes(15);
  static constexpr Nanos kDoubtMax = std::chrono::hours(24);
  // An upper bound on any retention that a topic may be given later.
  static constexpr Nanos kKeptMax = std::chrono::hours(10 * 366 * 24);

  // Both clocks of this machine at one moment.
  struct Reading {
    Nanos steady{0};  // Clock::boot()
    Nanos wall{0};
    Nanos correction{0};  // what the node adds to `wall` to get the time that it uses
  };
  // The wall clock was behind until `until` (if it still is, `until` is the current reference
  // time). A file last written before then may appear older than it is, by at most `by`.
  struct Misdated {
    Nanos until{0};
    Nanos by{0};
    // Returns the time against which to compare file times with a retention period. It is earlier
    // than `now` until a full period has passed since the clock was corrected.
    UnixMillis age_at(UnixMillis now, std::int64_t retention_ms) const;
    // Returns the latest time at which a file with that time can have been written.
    UnixMillis latest(UnixMillis modified) const;
    friend bool operator==(const Misdated&, const Misdated&) = default;
  };
  // The state that is saved across restarts.
  struct Memory {
    Nanos right{0};    // the reference time; 0 if there was none
    Nanos seen{0};     // the wall clock's reading
    Nanos doubted{0};  // how long the node has run with an untrusted clock
    Misdated misdated;
    friend bool operator==(const Memory&, const Memory&) = default;
  };

  // Records that the cluster's time was `wall` when the steady clock read `steady`.
  void heard(Nanos steady, Nanos wall);
  // Records that another clock, which may be the right one, read `wall` at that moment.
  void heard_latest(Nanos steady, Nanos wall) { latest_ = wall - steady; }
  // Restores the saved state at start-up.
  void recall(Reading now, const Memory& memory);
  // Makes the wall clock the reference. REQUIRES: the node has no data that could expire too early.
  void believe(Reading now);

  // An operator's word stands for the day of doubt. A member then vouches for its clock, and still
  // trusts it only once most members agree.
  void confirm() { doubted_ = kDoubtMax; }

  // Returns true if the wall clock may expire data now. Call it every few seconds; the next call
  // detects a clock step. `alone` means that there is no other member to report the time.
  bool check(Reading now, bool alone);
  // Returns true if the wall time may be reported to other members. REQUIRES: check() was just
  // called.
  bool vouches(Reading now) const;
  // Clears Misdated once it no longer matters. `longest` is the longest retention of any topic:
  // that long after `until`, every misdated file has expired whatever its timestamp. Unlimited
  // retention counts as kKeptMax. REQUIRES: trusted().
  void forget(Nanos wall, Nanos longest);
  bool trusted() const { return trusted_; }
  // Returns the reference time, or nullopt if none was reported or restored.
  std::optional<Nanos> right(Nanos steady) const;
  // Includes by how much the node's time was ahead of the reference at the last check.
  Misdated misdated() const;
  Memory memory(Reading now) const;

 private:
  bool check_trust(Reading now, bool alone);
  bool agrees(Nanos ahead, bool alone) const;
  void trust(Reading now);
  // Makes the wall clock of a single node the reference, after a start or a day of a small error.
  void follow_own_clock(Reading now, Nanos passed);
  void note_behind(Nanos until, Nanos by);
  // Returns true once the clock has been untrusted for kDoubtMax.
  bool waited(Nanos ahead, Nanos passed);

  // Wall times are stored as offsets from the steady clock.
  std::optional<Nanos> right_;       // the reference time
  bool own_ = false;                 // right_ is based only on this node's clock
  std::optional<Nanos> reported_;    // the time that the leader last reported
  std::optional<Nanos> latest_;      // from heard_latest()
  Nanos pause_{0};                   // extra tolerance above right_, for downtime
  std::optional<Nanos> before_;      // the previous process's last reading
  std::optional<Nanos> seen_;        // the reading at the last check
  std::optional<Nanos> checked_at_;  // the steady clock at the last check
  std::optional<Nanos> lowest_;      // the lowest reading since just before trust was lost
  Nanos doubted_{0};
  Nanos apart_for_{0};  // how long a trusted clock has differed from a single node's reference
  Misdated misdated_;
  Misdated lead_;  // of the node's time over the reference
  bool trusted_ = false;
};

}  // namespace narad::storage
