#pragma once
// Budget limits the time and the memory of compiling a schema or validating documents. It counts
// steps and bytes instead of reading a clock, so a verdict does not depend on the machine or its
// load. A step takes roughly 20 ns. Not thread-safe: a budget belongs to one piece of work.
#include <cstdint>
#include <limits>

namespace narad::jsonschema {

class Budget {
 public:
  static constexpr std::uint64_t kUnlimited = std::numeric_limits<std::uint64_t>::max() / 64;

  explicit Budget(std::uint64_t steps_max = kUnlimited) : steps_max_(steps_max) {}

  // Returns a budget for a caller that cannot afford to overrun it, such as an event loop. Work
  // whose cost is known only afterwards is charged in advance, at its worst case. Running out of
  // such a budget is no verdict: the caller repeats the work elsewhere with an ordinary budget.
  static Budget cautious(std::uint64_t steps_max) {
    Budget out(steps_max);
    out.cautious_ = true;
    return out;
  }
  // Returns a budget of the same kind for a part of the work. The caller charges what it spends.
  Budget part(std::uint64_t steps_max) const {
    Budget out(steps_max < steps_left() ? steps_max : steps_left());
    out.cautious_ = cautious_;
    return out;
  }
  void limit_memory(std::uint64_t bytes_max) { bytes_max_ = bytes_max; }

  // Both return whether the work may go on.
  bool charge(std::uint64_t steps) {
    steps_ += steps;
    return !exhausted();
  }
  bool hold(std::uint64_t bytes) {
    bytes_ += bytes;
    return !exhausted();
  }

  bool exhausted() const { return steps_ > steps_max_ || out_of_memory(); }
  bool out_of_memory() const { return bytes_ > bytes_max_; }
  bool is_cautious() const { return cautious_; }
  std::uint64_t steps() const { return steps_; }
  std::uint64_t steps_max() const { return steps_max_; }
  std::uint64_t steps_left() const { return exhausted() ? 0 : steps_max_ - steps_; }
  std::uint64_t bytes() const { return bytes_; }

 private:
  std::uint64_t steps_max_;
  std::uint64_t bytes_max_ = kUnlimited;
  std::uint64_t steps_ = 0;
  std::uint64_t bytes_ = 0;
  bool cautious_ = false;
};

}  // namespace narad::jsonschema
