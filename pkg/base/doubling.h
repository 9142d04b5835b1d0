#pragma once
// A value that doubles up to a limit: the pause between attempts, or the size of a batch. Pure.
//
//   for (Doubling<Nanos> pause{.first = 50ms, .max = 1s}; !co_await attempt();)
//     co_await sleep_for(env, pause.next());
#include <algorithm>

namespace narad {

template <class T>
struct Doubling {
  T first{};
  T max{};
  T last{};  // the result of next(), or zero before it; the owner may assign a value to go on from

  // Returns twice the last value, but at least `first` and at most `max`.
  constexpr T next() { return last = std::min<T>(std::max<T>(2 * last, first), max); }
  constexpr void reset() { last = T{}; }
};

}  // namespace narad
