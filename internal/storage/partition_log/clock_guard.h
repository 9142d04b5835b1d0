#pragma once
// What a partition needs to know about the errors of its machine's wall clock.
// internal/storage/partitions implements it. It is used on the loop.
#include "internal/core/model/clock_setback.h"
#include "pkg/async/task.h"
#include "pkg/base/ids.h"

namespace narad {

class ClockGuard {
 public:
  virtual ~ClockGuard() = default;
  // Checks the clocks. Returns true if the wall clock may be used to expire data.
  virtual bool trusted() = 0;
  // Returns the node's time, or a later one if the clock is known to have gone back.
  virtual UnixMillis latest_time() const = 0;
  // Returns the latest time at which a file with that modification time can have been written.
  virtual UnixMillis latest_write(UnixMillis modified) const = 0;
  // Returns the latest setback of a single node's clock, if any.
  virtual ClockSetback setback() { return {}; }
  // Whether a write would now make a file look old, without a durable record of that. After a
  // crash, the file would expire early. remember() makes that record.
  virtual bool must_remember() = 0;
  virtual Task<void> remember() = 0;
};

}  // namespace narad
