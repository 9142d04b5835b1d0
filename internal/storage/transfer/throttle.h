#pragma once
// Throttle is a rate limit in bytes per second, for one move or shared by several: all moves to a
// node, or all moves to it from one source. Bandwidth that one move does not use is available to
// the others. Runs on the node's loop.
#include "pkg/async/event.h"
#include "pkg/async/task.h"

namespace narad::transfer {

class Throttle {
 public:
  // `rate` is in bytes per second; 0 means unlimited.
  Throttle(Env& env, std::uint64_t rate) : env_(env), rate_(rate), changed_(env), turn_(env) {}

  // Takes effect at once. Bytes that were taken but not yet waited for are charged at the new rate,
  // which shortens or lengthens current waits.
  void set_rate(std::uint64_t rate);
  std::uint64_t rate() const { return rate_; }

  // Waits until `bytes` more may be requested, first come first served. A caller that is cancelled
  // while waiting is not charged.
  Task<void> take(std::uint64_t bytes);
  // Charges `bytes` without waiting, for a copy that blocks client traffic. Other callers
  // wait correspondingly longer.
  void take_now(std::uint64_t bytes);
  // Returns `wanted`, limited to one second's worth or 64 KiB, whichever is more, so that one
  // request does not use minutes of a low rate.
  std::uint64_t at_once(std::uint64_t wanted) const;

 private:
  Env& env_;
  std::uint64_t rate_;
  Nanos free_at_{0};          // when the bytes taken so far have been waited for
  Nanos in_demand_until_{0};  // before this time, a caller has recently had to wait
  Event changed_;
  Mutex turn_;
};

}  // namespace narad::transfer
