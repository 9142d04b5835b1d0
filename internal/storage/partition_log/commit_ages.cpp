#include "internal/storage/partition_log/commit_ages.h"

#include <algorithm>
#include <cstdlib>

namespace narad {

void CommitAges::reset(Offset end, Nanos steady) {
  begin_ = end;
  begin_ms_ = std::chrono::ceil<std::chrono::milliseconds>(steady).count();
  runs_.clear();
}

void CommitAges::add(Offset end, UnixMillis commit_time, Nanos steady) {
  const std::int64_t at_ms = std::chrono::ceil<std::chrono::milliseconds>(steady).count();
  const std::int64_t lead_ms = commit_time.value() - at_ms;
  if (!runs_.empty() && std::abs(lead_ms - runs_.back().lead_ms) <= kJitterMs) {
    runs_.back().end = end;
    runs_.back().last_ms = at_ms;
    return;
  }
  if (runs_.size() == kRunsMax) join_shortest();
  runs_.push_back({end, lead_ms, at_ms});
}

// Joins the two runs that span the least time, which makes their records seem younger.
void CommitAges::join_shortest() {
  const auto span_ms = [this](std::size_t i) {
    return runs_[i + 1].last_ms - (i == 0 ? begin_ms_ : runs_[i - 1].last_ms);
  };
  std::size_t first = 0;
  for (std::size_t i = 1; i + 1 < runs_.size(); ++i) {
    if (span_ms(i) < span_ms(first)) first = i;
  }
  runs_[first + 1].lead_ms = std::min(runs_[first].lead_ms, runs_[first + 1].lead_ms);
  runs_.erase(runs_.begin() + static_cast<std::ptrdiff_t>(first));
}

Nanos CommitAges::least_age(Offset offset, UnixMillis commit_time, Nanos steady) const {
  std::int64_t at_ms = begin_ms_;
  if (has_seen(offset)) {
    const auto run = std::ranges::upper_bound(runs_, offset, {}, &Run::end);
    if (run == runs_.end()) return Nanos(0);
    at_ms = std::min(commit_time.value() - run->lead_ms + kJitterMs, run->last_ms);
  }
  return std::max<Nanos>(steady - std::chrono::milliseconds(at_ms), Nanos(0));
}

}  // namespace narad
