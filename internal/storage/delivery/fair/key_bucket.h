#pragma once
// KeyBucket is the token bucket of one key. It gains a token in each `interval`, and holds those of
// one second, or one token if that is more. Pure.
#include <algorithm>
#include <chrono>
#include <cstdint>

namespace narad::delivery {

struct KeyBucket {
  using Time = std::chrono::nanoseconds;

  // Returns a bucket that has just given its last token. The next one comes within a minute.
  static KeyBucket emptied(Time now, Time interval) {
    return {now + burst(interval) + std::min<Time>(interval, std::chrono::minutes(1))};
  }
  // REQUIRES of all: interval > 0.
  Time next_token(Time interval) const { return full_at - burst(interval); }
  std::uint64_t tokens(Time now, Time interval) const {
    const Time spare = now + burst(interval) - std::max(full_at, now);
    return spare < Time(0) ? 0 : static_cast<std::uint64_t>(spare / interval) + 1;
  }
  void take(Time now, Time interval) { full_at = std::max(full_at, now) + interval; }
  void refund(Time interval) { full_at -= interval; }
  // Call when the interval has changed; 0 means no limit. The bucket keeps the tokens that it has,
  // as far as it can hold them.
  void adapt(Time now, Time before, Time interval) {
    if (before == Time(0) || interval == Time(0)) {
      full_at = Time(0);
      return;
    }
    const Time saved = std::max(now + burst(before) + before - std::max(full_at, now), Time(0));
    const std::chrono::duration<double, std::nano> worth =
        interval * (static_cast<double>(saved.count()) / static_cast<double>(before.count()));
    const Time whole = burst(interval) + interval;
    full_at = worth < whole ? now + whole - std::chrono::duration_cast<Time>(worth) : Time(0);
  }

  Time full_at{0};

 private:
  static Time burst(Time interval) {
    return std::max<Time>(std::chrono::seconds(1) - interval, Time(0));
  }
};

}  // namespace narad::delivery
