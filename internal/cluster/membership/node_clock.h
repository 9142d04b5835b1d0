#pragma once
// NodeClock is the clock of everything in a node. Its wall time is the machine's, unless that
// differs from the other members' clocks. It is then the cluster's time, advanced by the steady
// clock, so a step of one machine's clock changes no commit time and no due time. A node that has
// not heard the cluster's time uses its machine's.
//
// The kernel still dates files by the machine's clock; storage::ClockWatch accounts for that.
// Owned by the node. Any thread may read it.
#include <atomic>

#include "internal/cluster/membership/member_clocks.h"
#include "pkg/env/clock.h"

namespace narad::cluster {

class NodeClock final : public Clock {
 public:
  // The cluster's time is used for this long after it was last heard.
  static constexpr Nanos kValidity = std::chrono::minutes(10);

  explicit NodeClock(const Clock& machine) : machine_(machine) {}
  Nanos mono() const noexcept override { return machine_.mono(); }
  Nanos boot() const noexcept override { return machine_.boot(); }
  Nanos wall() const noexcept override;
  const Clock& machine() const { return machine_; }

  // The calls below belong on the node's loop.

  // Takes a time that had come before this process started.
  void recall(Nanos wall) { floor_ = wall - boot(); }
  // Whether two clocks have agreed on the time.
  bool is_confirmed() const { return confirmed_ && boot() < valid_until_.load(); }
  // Takes the bounds from the response to a heartbeat that was sent when boot() read `sent`. Call
  // it as soon as the response arrives.
  void heard(Nanos sent, TimeBounds bounds);

 private:
  const Clock& machine_;
  Nanos floor_{0};  // the lowest plausible `offset_`
  bool confirmed_ = false;
  std::atomic<Nanos> offset_{Nanos(0)};           // of the wall time from boot()
  std::atomic<Nanos> valid_until_{Nanos::min()};  // by boot()
};

}  // namespace narad::cluster
