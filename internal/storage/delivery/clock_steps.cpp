#include "internal/storage/delivery/clock_steps.h"

#include <algorithm>
#include <utility>

namespace narad::delivery {

ClockSteps::ClockSteps(LeaseTable& table, const DeliveryHistory& history, UnixMillis written_at,
                       Reading read)
    : table_(table), read_at_(read.mono), lowest_(read.offset()), restored_offset_(read.offset()) {
  table_.restore(read.mono, history);
  constexpr std::chrono::milliseconds kOne(1);
  const Nanos written = std::clamp<std::int64_t>(written_at.value(), 0, Nanos::max() / kOne) * kOne;
  // If the file is dated in the future, nothing was subtracted for its age.
  restored_offset_ = std::max(read.wall, written) - read.mono;
  was_slow_ = written > read.wall + kStepMin;
  if (was_slow_) forget_delays(read.mono);
  for (const DeliveryCount& count : history.counts) {
    if (count.deliveries == 0 && !count.rescheduled) continue;
    if (const auto entry = table_.retry_of(count.offset); entry && entry->due)
      restored_.push_back({count.offset, *entry->due});
  }
}

void ClockSteps::follow(Reading now, bool trusted) {
  if (const Nanos step = now.offset() - lowest_;
      step > kStepMin && (step <= kPlausibleStepMax || was_slow_ || trusted)) {
    for (const auto& [offset, due] : table_.first_delays())
      table_.hasten(offset, std::max(due - step, now.mono));
    shorten_restored(now);
    lowest_ = now.offset();
    was_slow_ = false;
  }
  if (trusted && now.mono - read_at_ > kSettlingTime) std::vector<Restored>().swap(restored_);
}

void ClockSteps::forget_delays(Nanos now) {
  for (const auto& [offset, due] : table_.first_delays()) table_.hasten(offset, now);
}

void ClockSteps::shorten_restored(Reading now) {
  const Nanos step = now.offset() - restored_offset_;
  if (step <= kStepMin) return;
  for (const Restored& wait : std::exchange(restored_, {})) {
    if (const auto entry = table_.retry_of(wait.offset); entry && entry->due == wait.due)
      table_.hasten(wait.offset, std::max(wait.due - step, now.mono));
  }
}

}  // namespace narad::delivery
