#include "internal/messages/backlog/growth_history.h"

#include <algorithm>
#include <utility>

namespace narad::backlog {
namespace {

constexpr double kGrowthBytesMax = 1e14;  // sums over all partitions cannot overflow

double real(auto number) { return static_cast<double>(number); }
double real_seconds(GrowthHistory::Time time) {
  return std::chrono::duration<double>(time).count();
}

// Returns the most that the topic's limits let one of its partitions hold.
double bytes_allowed(const Topic& topic, const GrowthHistory::Present& present) {
  double bytes = topic.max_size_bytes > 0 ? real(topic.max_size_bytes) : kGrowthBytesMax;
  if (topic.max_backlog_messages > 0 && present.messages > 0 && topic.freed_after_ms()) {
    const double each = real(present.counted_bytes) / real(present.messages);
    bytes = std::min(bytes, each * real(topic.max_backlog_messages));
  }
  return bytes / std::max(real(topic.partitions), 1.0);
}

}  // namespace

GrowthHistory::GrowthHistory(Time now, Sizes sizes) : written_(sizes.written) {
  series_.fill({now, {0, sizes.counted}, {}});
}

void GrowthHistory::sample(Time now, Sizes sizes) {
  const std::uint64_t before = std::exchange(written_, sizes.written);
  written_total_ += written_ >= before ? written_ - before : written_;
  sizes.written = written_total_;
  for (std::size_t i = 0; i < series_.size(); ++i) {
    Series& series = series_[i];
    if (now - series.at < kGrowthScales[i].step) continue;
    const auto rate = [&](std::uint64_t from, std::uint64_t to) {
      return static_cast<float>((real(to) - real(from)) / real_seconds(now - series.at));
    };
    const Rates rates{rate(series.sizes.written, sizes.written),
                      rate(series.sizes.counted, sizes.counted)};
    series = {now, sizes, {rates, series.last[0], series.last[1]}};
  }
}

Growth GrowthHistory::project(Time now, const Topic& topic, const Present& present) const {
  const double size = real(present.counted_bytes);
  const double kept_s = real(topic.tiered() ? topic.local_retention_ms : topic.kept_ms()) / 1000;
  // The records are taken to be spread evenly over this time.
  const double age_s =
      std::max(std::min(real(present.wall.value()) / 1000 - real(topic.created_at_s), kept_s), 1.0);
  Growth growth{};
  for (std::size_t i = 0; i < series_.size(); ++i) {
    const Series& series = series_[i];
    if (now - series.at > 2 * kGrowthScales[i].step) continue;  // the partition has been idle
    const double written = std::ranges::min(series.last, {}, &Rates::written).written;
    const double horizon_s = real_seconds(kGrowthScales[i].horizon);
    double bytes = written * horizon_s;
    if (topic.freed_after_ms()) {
      // Only unfinished work adds up, until its oldest part expires.
      bytes =
          std::min(bytes, std::ranges::min(series.last, {}, &Rates::counted).counted * horizon_s);
      if (kept_s > 0) bytes = std::min(bytes, written * kept_s - size);
    } else if (kept_s > 0) {
      const double expiring = std::clamp((age_s + horizon_s - kept_s) / age_s, 0.0, 1.0);
      bytes = written * std::min(horizon_s, kept_s) - size * expiring;
    }
    bytes = std::min(bytes, bytes_allowed(topic, present) - size);
    growth[i] = static_cast<std::uint64_t>(std::clamp(bytes, 0.0, kGrowthBytesMax));
  }
  return growth;
}

}  // namespace narad::backlog
