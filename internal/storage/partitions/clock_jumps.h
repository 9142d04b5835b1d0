#pragma once
// ClockJumps remembers the jumps of a single node's clock, and finds the ClockSetback when the
// clock undoes one. Pure: ClockWatch supplies the readings, and saves the text in the `clock` file.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/clock_setback.h"

namespace narad::storage {

class ClockJumps {
 public:
  static constexpr std::size_t kJumpsMax = 4;
  // The longest downtime with which a clock that went back may have undone a whole jump.
  static constexpr std::int64_t kDowntimeMaxMs = 20 * 60'000;
  // The previous process may have run for this long after the last reading that it saved.
  static constexpr std::int64_t kUnsavedMaxMs = 110'000;

  struct Change {
    UnixMillis before{0};
    UnixMillis after{0};
  };
  // Call for a step that the steady clock has measured.
  void stepped(Change step);
  // Call at a start, with the last saved reading and the present one.
  void restarted(Change gap);
  const ClockSetback& setback() const { return setback_; }

  // Returns the lines "jump TO BY" and "setback FROM UNTIL TO BY", in milliseconds.
  std::string to_text() const;
  // Returns an empty object if the text is malformed.
  static ClockJumps parse(std::string_view text);
  void check_invariants() const;
  friend bool operator==(const ClockJumps&, const ClockJumps&) = default;

 private:
  // A step forward, or the gap of a restart, which may hide one.
  struct Jump {
    UnixMillis to{0};
    std::int64_t by_ms = 0;
    friend bool operator==(const Jump&, const Jump&) = default;
  };
  void went_forward(Jump jump);
  // Returns the latest jump that a step back by that much may undo, or null.
  Jump* jump_of(std::int64_t back_ms);
  void undo(Jump& jump, const ClockSetback& setback);

  std::vector<Jump> jumps_;  // the oldest first
  ClockSetback setback_;
};

}  // namespace narad::storage
