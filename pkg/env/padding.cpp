#include "pkg/env/padding.h"

#include <algorithm>

namespace narad {
namespace {

constexpr Nanos kBusyWindow = std::chrono::minutes(1);
constexpr std::uint64_t kFreePercentMin = 5;

}  // namespace

bool PaddingBudget::take(std::uint64_t bytes) {
  for (std::uint64_t used = used_; bytes <= rules_.total_bytes - used;) {
    if (used_.compare_exchange_weak(used, used + bytes)) return true;
  }
  return false;
}

std::uint64_t PaddingBudget::quiet_size(std::uint64_t bytes) const {
  if (rules_.total_bytes == 0) return bytes;
  return (bytes + kPaddingBlockBytes - 1) / kPaddingBlockBytes * kPaddingBlockBytes;
}

bool Padding::is_busy_after(Write write) {
  const PaddingRules& rules = budget_->rules_;
  const Nanos now = budget_->clock_.mono();
  if (small_writes_ == 0 || now - counted_since_ > kBusyWindow) {
    if (small_writes_ < rules.busy_writes) last_step_ = 0;
    small_writes_ = 0;
    counted_since_ = now;
  }
  if (write.bytes > rules.small_write_bytes) return false;
  small_writes_ = std::min(small_writes_ + 1, rules.busy_writes);
  return small_writes_ == rules.busy_writes;
}

void Padding::follow(File& file, Write write, std::uint64_t file_bytes_max) {
  if (!budget_) return;
  const bool busy = is_busy_after(write);
  const std::uint64_t from = write.at + write.bytes;
  if (from < end_) return;
  forget();
  const PaddingRules& rules = budget_->rules_;
  if (write.bytes > rules.small_write_bytes || from >= file_bytes_max) return;
  const std::uint64_t step = std::clamp(2 * last_step_, rules.step_bytes_min, rules.step_bytes_max);
  std::uint64_t bytes = std::min(step, file_bytes_max - from);
  if (busy && budget_->take(bytes)) {
    held_ = bytes;
  } else {
    bytes = when_ == When::always ? std::min(budget_->quiet_size(from), file_bytes_max) - from : 0;
  }
  if (bytes == 0) return;
  const Result<DiskSpace> space = fs_.space(directory_);
  if (!space || space.value().available < space.value().total / 100 * kFreePercentMin + bytes)
    return forget();
  if (takes_space()) last_step_ = step;
  end_ = from + bytes;
  // A later write into zeros that are missing only extends the file.
  (void)write_all(file, Bytes(static_cast<std::size_t>(bytes)), from);
}

void Padding::forget() {
  end_ = 0;
  if (held_ > 0) budget_->used_ -= std::exchange(held_, 0);
}

}  // namespace narad
