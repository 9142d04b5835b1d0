#include "internal/storage/transfer/commit_latency.h"

#include <algorithm>

namespace narad::transfer {
namespace {

// A device may still be busy this long after a copy's call has returned.
constexpr auto kSettle = std::chrono::milliseconds(10);
constexpr auto kCopyWorkMax = std::chrono::seconds(10);

}  // namespace

void CommitLatency::on_commit(Nanos now, Nanos took) {
  ++counts_.all;
  const Nanos lasts = copying_ ? Nanos(kCopyWorkMax) : Nanos(kSettle);
  if (!copy_marked_ || *copy_marked_ + lasts <= now - took) {
    quiet_[quiet_seen_++ % quiet_.size()] = took;
  } else if (took > target_ && took > threshold()) {
    ++counts_.slow;
  }
}

void CommitLatency::begin_copy(Nanos now) {
  copying_ = true;
  copy_marked_ = now;
}

void CommitLatency::end_copy(Nanos now) {
  copying_ = false;
  copy_marked_ = now;
}

CommitLatency::Nanos CommitLatency::threshold() {
  if (threshold_seen_ == quiet_seen_) return threshold_;
  threshold_seen_ = quiet_seen_;
  auto sorted = quiet_;
  const std::size_t count = std::min(quiet_seen_, sorted.size());
  const auto at = [&](std::size_t i) { return sorted.begin() + static_cast<std::ptrdiff_t>(i); };
  const std::size_t p99 = (count - 1) * 99 / 100;
  std::nth_element(at(0), at(p99), at(count));
  // Waiting for even the smallest piece of a copy doubles a commit's time on a disk that is
  // limited by seeks, so a factor of two could never be met there.
  threshold_ = 3 * sorted[p99];
  return threshold_;
}

}  // namespace narad::transfer
