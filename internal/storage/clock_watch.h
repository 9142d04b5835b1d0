#pragma once
// Asks TrustedClock about the clocks of this node: brings it what the leader said and what an
// earlier life wrote down, and tells people when its answer changes. Lives on the node's loop.
//
//   ClockWatch clock(env, data_dir, alone, heard);
//   co_await clock.start(has_topics);
//   every minute: if (clock.trusted()) ...; co_await clock.remember();
#include <functional>
#include <optional>
#include <string>

#include "internal/storage/trusted_clock.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

namespace narad::storage {

class ClockWatch {
 public:
  // The cluster's time, from the leader's answer to a heartbeat.
  struct LeaderTime {
    Nanos sent_boot{0};  // Clock::boot() just before the heartbeat was sent
    UnixMillis wall{0};  // the time according to most members' clocks; 0 if unknown
  };
  using Answer = std::optional<LeaderTime>;
  // `alone`: this node has no other members beside it. `heard`: the last answer of the leader.
  ClockWatch(Env& env, const std::string& data_dir, std::function<bool()> alone,
             std::function<Answer()> heard);

  // `has_topics`: something is on the disks that could expire.
  Task<void> start(bool has_topics);
  // Looks at the clocks.
  bool trusted();
  // What the others may be told that the wall clock shows; 0: nothing.
  UnixMillis told_to_others();
  const TrustedClock::Misdated& misdated() const { return clock_.misdated(); }
  // Nothing is kept for longer than `longest`: see TrustedClock::forget.
  void forget(Nanos longest);
  // Writes down what the next life has to know; at most once a minute, unless it matters at once.
  Task<void> remember();

 private:
  TrustedClock::Reading now() const { return {env_.clock.boot(), env_.clock.wall()}; }

  Env& env_;
  const std::string path_;
  const std::function<bool()> alone_;
  const std::function<Answer()> heard_;
  TrustedClock clock_;
  std::optional<Nanos> last_heard_;
  std::optional<Nanos> written_at_;
  TrustedClock::Misdated written_misdated_;
  std::string trouble_;
  bool told_ = false;  // that it is in doubt
};

}  // namespace narad::storage
