#pragma once
// Decides whether the wall clock may be used to expire anything. Pure.
//
// What counts as the right time is what others said it was, or what this node last knew, carried on
// by the clock that no step changes (Clock::boot). The wall clock is trusted while it agrees with
// that. At the start nothing is known, and so nothing expires: a clock that is a year ahead would
// delete every record there is.
//
// Who vouches for it, and how far the wall clock may be from that:
// - the members of the cluster: 5 minutes from what the leader last said that they show. A member
//   whose clock is ahead of what it knows itself says nothing for a day: if all follow a time
//   server that steps a year ahead, or a whole site starts so, nobody vouches for that time;
// - nobody else, but it was trusted here before: 5 minutes from that; at a start up to 15 minutes
//   later than that, since the machine may have been off;
// - nobody, and nothing is known: it is not trusted yet.
//
// A node that is alone cannot tell a longer pause from a clock that is wrong, nor can a cluster of
// which most were off. It waits until it has run for a day with that clock, which is time for NTP
// or a person to put it right, and then takes it as it is: a node that never expired anything would
// fill its disk.
#include <optional>

#include "pkg/env/clock.h"

namespace narad::storage {

class TrustedClock {
 public:
  static constexpr Nanos kApartMax = std::chrono::minutes(5);
  static constexpr Nanos kPauseMax = std::chrono::minutes(15);
  static constexpr Nanos kDoubtMax = std::chrono::hours(24);
  // What is as old as that is too old for whatever a topic may be told to keep later.
  static constexpr Nanos kKeptMax = std::chrono::hours(10 * 366 * 24);

  // Both clocks of this machine at one moment.
  struct Reading {
    Nanos steady{0};  // Clock::boot()
    Nanos wall{0};
  };
  // The clock was behind until `until` (if it still is: until now, by the right time): a file that
  // was last written before may look older than it is, by `by` at most.
  struct Misdated {
    Nanos until{0};
    Nanos by{0};
    friend bool operator==(const Misdated&, const Misdated&) = default;
  };
  // What the next life of the node has to know.
  struct Memory {
    Nanos right{0};    // the time that counted as right; 0: none did
    Nanos seen{0};     // what the wall clock showed
    Nanos doubted{0};  // how long the node has run with a clock in doubt
    Misdated misdated;
    friend bool operator==(const Memory&, const Memory&) = default;
  };

  // The others said that it was `wall` when the steady clock showed that.
  void heard(Nanos steady, Nanos wall);
  // At the start.
  void recall(Reading now, const Memory& memory);
  // Takes the clock as it is. REQUIRES: nothing is here that could expire too early.
  void believe(Reading now);

  // Whether it may expire things now. Ask every few seconds: a step is seen by the next look.
  // `alone`: there is nobody else who could say what time it is.
  bool look(Reading now, bool alone);
  // Whether the others may be told what the wall clock shows. REQUIRES: look() was asked just now.
  bool vouches(Reading now) const;
  // Forgets Misdated once it makes no difference. Nothing is kept for longer than `longest`: what
  // was written before `until` is too old by then, whatever its time says. What is kept for ever
  // counts as kKeptMax. REQUIRES: trusted().
  void forget(Nanos wall, Nanos longest);
  bool trusted() const { return trusted_; }
  // What counts as the right time; nothing if nobody has said and nothing is remembered.
  std::optional<Nanos> right(Nanos steady) const;
  const Misdated& misdated() const { return misdated_; }
  Memory memory(Reading now) const;

 private:
  bool agrees(Nanos ahead, bool alone) const;
  void trust(Reading now);
  // True once it has been in doubt for long enough.
  bool waited(Nanos ahead, Nanos passed);

  // Times of the wall clock are kept as how far it is ahead of the steady one.
  std::optional<Nanos> right_;
  bool own_ = false;             // right_ rests on nothing but this clock
  std::optional<Nanos> word_;    // what the others said last
  Nanos pause_{0};               // so much later than right_ is as good
  std::optional<Nanos> before_;  // what the last life saw last
  std::optional<Nanos> seen_;    // at the last look
  std::optional<Nanos> looked_;  // the steady clock then
  std::optional<Nanos> lowest_;  // since it is in doubt, and just before
  Nanos doubted_{0};
  Misdated misdated_;
  bool trusted_ = false;
};

}  // namespace narad::storage
