#include "internal/storage/delivery/write_behind.h"

#include <utility>

namespace narad::delivery {

Task<void> WriteBehind::run() {
  while (phase_ != Phase::closed) {
    while (!unsaved_ && !is_urgent()) co_await work_.wait();
    if (!is_urgent()) (void)co_await work_.wait_for(delay());
    const bool last = phase_ == Phase::closing;
    const std::uint64_t wanted = flushes_wanted_;
    if (std::exchange(unsaved_, false) || (last && needs_last_write())) {
      result_ = co_await write(last);
      if (!result_) unsaved_ = true;
    }
    flushes_done_ = wanted;
    if (last) phase_ = Phase::closed;
    written_.notify_all();
  }
}

void WriteBehind::note_unsaved() {
  if (!std::exchange(unsaved_, true)) work_.notify_all();
}

Task<Result<void>> WriteBehind::flush() {
  const std::uint64_t mine = ++flushes_wanted_;
  work_.notify_all();
  while (flushes_done_ < mine && phase_ != Phase::closed) co_await written_.wait();
  co_return result_;
}

void WriteBehind::close() {
  if (phase_ == Phase::open) phase_ = Phase::closing;
  work_.notify_all();
}

Task<Result<void>> WriteBehind::closed() {
  while (phase_ != Phase::closed) co_await written_.wait();
  co_return result_;
}

}  // namespace narad::delivery
