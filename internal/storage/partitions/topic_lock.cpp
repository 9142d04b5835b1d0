#include "internal/storage/partitions/topic_lock.h"

#include <utility>

namespace narad::storage {

void TopicLock::Leave::operator()(TopicLock* lock) const {
  if (--lock->sharers_ > 0) return;
  lock->ready_.reset();
  lock->left_.notify_all();
}

TopicLock::Stripe& TopicLock::stripe(PartitionId partition) {
  std::unique_ptr<Stripe>& found = stripes_[partition.value() % kStripes];
  if (!found) found = std::make_unique<Stripe>(env_);
  return *found;
}

Task<TopicLock::Guard> TopicLock::lock_all() {
  Mutex::Guard whole = co_await whole_.lock();
  while (sharers_ > 0) co_await left_.wait();
  co_return Guard{.whole = std::move(whole)};
}

Task<TopicLock::Guard> TopicLock::lock(PartitionId partition) {
  Guard guard{co_await stripe(partition).lock.lock()};
  guard.whole = co_await whole_.lock();
  share(guard);
  co_return guard;
}

Task<TopicLock::Guard> TopicLock::lock_in(Directory directory, PartitionId partition,
                                          std::function<bool()> is_in_use) {
  Guard guard{co_await stripe(partition).lock.lock()};
  guard.whole = co_await whole_.lock();
  const auto is_ready = [&] { return ready_ == directory || is_in_use(); };
  while (sharers_ > 0 && !is_ready()) co_await left_.wait();
  if (is_ready()) share(guard);
  co_return guard;
}

void TopicLock::report_ready(Guard& guard, Directory directory) {
  if (guard.shared) return;
  ready_ = std::move(directory);
  share(guard);
}

void TopicLock::share(Guard& guard) {
  ++sharers_;
  guard.shared.reset(this);
  guard.whole.release();
}

}  // namespace narad::storage
