#pragma once
// Connects TrustedClock to this node. It feeds in the leader's time and the state that the previous
// process saved in the `clock` file, saves that state again, and logs when the wall clock loses or
// regains trust. Owned by the node; runs on its event loop.
//
//   ClockWatch clock(env, data_dir, alone, heard);
//   co_await clock.start(has_topics);
//   every minute: if (clock.trusted()) ...; co_await clock.remember();
#include <functional>
#include <optional>
#include <string>

#include "internal/storage/partitions/trusted_clock.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

namespace narad::storage {

class ClockWatch {
 public:
  // The cluster's time, from the leader's response to a heartbeat.
  struct LeaderTime {
    Nanos sent_boot{0};  // Clock::boot() just before the heartbeat was sent
    UnixMillis wall{0};  // the time according to most members' clocks; 0 if unknown
  };
  using Answer = std::optional<LeaderTime>;
  // `alone` returns true if this node is the only member. `heard` returns the latest leader time.
  ClockWatch(Env& env, const std::string& data_dir, std::function<bool()> alone,
             std::function<Answer()> heard);

  // Loads the `clock` file. `has_topics` is true if the disks hold data that could expire.
  Task<void> start(bool has_topics);
  // Checks the clocks. Returns true if the wall clock may be used to expire data.
  bool trusted();
  // Whether, in addition, no file was written while the clock was behind, and so looks older.
  bool files_are_dated() { return trusted() && misdated().by == Nanos(0); }
  // Returns the wall time to report to other members, or 0 if this node cannot vouch for it.
  UnixMillis reported_time();
  const TrustedClock::Misdated& misdated() const { return clock_.misdated(); }
  // Returns which file times may look too old to another node. While the clock is not trusted, it
  // may have stepped ahead, so that is all of them.
  TrustedClock::Misdated doubtful_times() {
    return trusted() ? misdated() : TrustedClock::Misdated{Nanos::max(), Nanos::max()};
  }
  // `longest` is the longest retention of any topic. See TrustedClock::forget().
  void forget(Nanos longest);
  // Saves the state for the next process: about once a minute, or at once if misdated() changed.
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
  std::string trouble_;  // the error of the last write; empty if it succeeded
  bool warned_ = false;  // the loss of trust has been logged
};

}  // namespace narad::storage
