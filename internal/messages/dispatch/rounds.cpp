#include "internal/messages/dispatch/rounds.h"

namespace narad::dispatch {

void Rounds::want(Nanos wanted, Nanos now) {
  // Time without a call is time without work.
  if (now - wanted_at_ > length_ + kGrowAfter) {
    length_ = Nanos(0);
    more_since_ = now;
  }
  wanted_at_ = now;
  const Nanos longer = active() ? 2 * length_ : kShortest;
  if (wanted < longer || longer > kLongest) more_since_ = now;
  if (wanted >= length_) less_since_ = now;
  if (now - more_since_ >= kGrowAfter) {
    length_ = longer;
  } else if (active() && now - less_since_ >= length_ / 2) {
    length_ = length_ == kShortest ? Nanos(0) : length_ / 2;
  } else {
    return;
  }
  more_since_ = less_since_ = now;
}

// Returns a time above 0 and at most `period`.
Nanos Rounds::until(Nanos phase, Nanos period, Nanos now) const {
  return period - ((now + wall_offset_ - phase) % period + period) % period;
}

Nanos Rounds::next_time(std::size_t hash, Nanos now) const {
  const auto step = static_cast<std::int64_t>(hash % static_cast<std::size_t>(kLongest / kStep));
  return now + until(step * kStep, length_, now);
}

Nanos Rounds::until_step(Nanos now) const {
  const bool current = active() && now - wanted_at_ < length_;
  return current ? until(Nanos(0), kStep, now) : Nanos(0);
}

}  // namespace narad::dispatch
