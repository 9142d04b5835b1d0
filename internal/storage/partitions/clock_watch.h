#pragma once
// Connects TrustedClock to this node. It feeds in the leader's time and the state that the previous
// process saved in the `clock` file, saves that state again, and logs when the wall clock loses or
// regains trust. On a single node, it does the same for ClockJumps. It also takes an operator's
// confirmation of the clock. Owned by the node; runs on its event loop.
#include <functional>
#include <optional>
#include <string>

#include "internal/core/model/clock_setback.h"
#include "internal/storage/partition_log/clock_guard.h"
#include "internal/storage/partitions/clock_jumps.h"
#include "internal/storage/partitions/trusted_clock.h"
#include "pkg/async/event.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

namespace narad::storage {

class ClockWatch final : public ClockGuard {
 public:
  // The cluster's time, from the leader's response to a heartbeat.
  struct LeaderTime {
    Nanos sent_boot{0};    // Clock::boot() just before the heartbeat was sent
    UnixMillis wall{0};    // the time according to most members' clocks; 0 if unknown
    UnixMillis latest{0};  // the latest time that may be the right one; 0 if unknown
    Nanos received_boot{0};
  };
  using Answer = std::optional<LeaderTime>;
  // `alone` returns true if this node is the only member. `heard` returns the latest leader time.
  // `machine` is the clock that dates files, which the one in `env` may correct.
  ClockWatch(Env& env, const Clock& machine, const std::string& data_dir,
             std::function<bool()> alone, std::function<Answer()> heard);

  // Loads the `clock` file. `has_topics` is true if the disks hold data that could expire.
  Task<void> start(bool has_topics);
  // Checks the clocks every second and saves the state, until it is cancelled. Calls `stepped` when
  // the machine's or the node's time has jumped.
  Task<void> run(std::function<void()> stepped);

  // Returns the time that the node last relied on, advanced to now, or 0.
  Nanos reference_time() const { return clock_.right(machine_.boot()).value_or(Nanos(0)); }
  bool trusted() override;
  UnixMillis latest_time() const override;
  UnixMillis latest_write(UnixMillis modified) const override {
    return misdated().latest(modified);
  }
  ClockSetback setback() override;
  bool must_remember() override;
  // Saves the state for the next process, if must_remember() or about a minute has passed.
  Task<void> remember() override;

  // Whether the clock is trusted, and no file was written while it was far behind.
  bool files_are_dated() { return trusted() && misdated().by <= TrustedClock::kApartMax; }
  // Returns the time against which to compare file times, or nullopt if nothing may expire.
  std::optional<UnixMillis> expiry_time(std::int64_t retention_ms);
  // Returns the wall time to report to other members, or 0 if this node cannot vouch for it.
  UnixMillis reported_time();
  TrustedClock::Misdated misdated() const { return clock_.misdated(); }
  // Returns which file times may look too old to another node. While the clock is not trusted, it
  // may have stepped ahead, so that is all of them.
  TrustedClock::Misdated doubtful_times() {
    return trusted() ? misdated() : TrustedClock::Misdated{Nanos::max(), Nanos::max()};
  }
  // `longest` is the longest retention of any topic. See TrustedClock::forget().
  void forget(Nanos longest);

 private:
  TrustedClock::Reading now() const;
  // Takes a new reading, passes it and the leader's time to `clock_` and `jumps_`, and logs a
  // change of trust.
  void check_clocks();
  void follow_jumps(TrustedClock::Reading last, bool alone);
  // Whether the file lacks a change of `jumps_` that it may hold.
  // Ends this node's own doubt if an operator has just created the file that confirms its clock.
  Task<void> take_confirmation();

  Env& env_;
  const Clock& machine_;
  const std::string path_;
  const std::string confirmation_path_;
  const std::function<bool()> alone_;
  const std::function<Answer()> heard_;
  TrustedClock clock_;
  ClockJumps jumps_, written_jumps_;
  std::optional<Nanos> last_heard_;
  TrustedClock::Reading checked_ = now();  // by the last call of check_clocks()
  bool trusted_ = false;                   // whether that reading is trusted
  bool stepped_ = false;                   // since run() last reported a step
  Mutex writing_{env_};
  Nanos write_due_ = Nanos::min();  // by the steady clock
  TrustedClock::Misdated written_misdated_;
  std::string trouble_;  // the error of the last write; empty if it succeeded
  bool warned_ = false;  // the loss of trust has been logged
};

}  // namespace narad::storage
