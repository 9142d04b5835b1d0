#pragma once
// A LeaseTable waits by the monotonic clock, but some of its waits were computed from wall times.
// ClockSteps shortens those when the wall clock proves to have been slow. Pure.
//
// A wait for a message's own delay may be shortened at will, because the record is checked again
// before it is delivered. A backoff or a reschedule exists only in the table, and depends on the
// wall clock only for the time that its history was on disk.
#include <algorithm>
#include <vector>

#include "internal/storage/delivery/leases.h"

namespace narad::delivery {

class ClockSteps {
 public:
  static constexpr Nanos kStepMin = std::chrono::seconds(2);
  // A longer step forward is taken for an error, which must not release every delayed message,
  // unless the clock was seen to be slow or is trusted afterwards.
  static constexpr Nanos kPlausibleStepMax = std::chrono::days(7);
  // A clock that is trusted this long after the history was read has had its correction.
  static constexpr Nanos kSettlingTime = std::chrono::minutes(10);
  struct Reading {
    Nanos mono{0};
    Nanos wall{0};
    Nanos offset() const { return wall - mono; }
  };

  // Restores `history` in the table. It was stored at `written_at`, and read at `read`.
  ClockSteps(LeaseTable& table, const DeliveryHistory& history, UnixMillis written_at,
             Reading read);

  // Call whenever a wait is computed from the wall clock.
  void note(Reading now) { lowest_ = std::min(lowest_, now.offset()); }
  // Call if something that has happened is dated after the wall clock's time.
  void note_slow() { was_slow_ = true; }
  // Call every few seconds while records wait, and before the waits are stored or copied.
  void follow(Reading now, bool trusted);
  // Ends the waits for messages' own delays, so that their records are read again.
  void forget_delays(Nanos now);
  Nanos restored_offset() const { return restored_offset_; }

 private:
  struct Restored {
    Offset offset{0};
    Nanos due{0};  // in the table; another one shows that the record waits for a new reason
  };
  void shorten_restored(Reading now);

  LeaseTable& table_;
  const Nanos read_at_;
  bool was_slow_ = false;
  Nanos lowest_;  // the lowest Reading::offset() from which a wait may have been computed
  std::vector<Restored> restored_;  // the backoffs and reschedules
  Nanos restored_offset_;           // the Reading::offset() with which their due times are right
};

}  // namespace narad::delivery
