#pragma once
// Deadline is a point in time on the monotonic clock of one Env. Pass one down through the layers
// of a call, so that each layer does not start a new timeout.
#include "pkg/async/task.h"

namespace narad {

class Deadline {
 public:
  // A delay too large to represent means never.
  static Deadline after(Env& env, Nanos delay) {
    const Nanos now = env.clock.mono();
    return Deadline(delay > Nanos::max() - now ? Nanos::max() : now + delay);
  }
  Nanos left(Env& env) const { return at_ - env.clock.mono(); }
  bool passed(Env& env) const { return left(env) <= Nanos(0); }
  Nanos at() const { return at_; }

 private:
  explicit Deadline(Nanos at) : at_(at) {}
  Nanos at_;
};

}  // namespace narad
