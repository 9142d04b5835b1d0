#include "internal/storage/partitions/topic_lock.h"

#include <utility>

namespace narad::storage {

void TopicLock::Leave::operator()(TopicLock* lock) const {
  if (--lock->sharers_ == 0) lock->left_.notify_all();
}

TopicLock::Stripe& TopicLock::stripe(PartitionId partition) {
  std::unique_ptr<Stripe>& found = stripes_[partition.value() % kStripes];
  if (!found) found = std::make_unique<Stripe>(env_);
  return *found;
}

Task<TopicLock::Guard> TopicLock::lock_all() {
  Mutex::Guard whole = co_await whole_.lock();
  while (sharers_ > 0) co_await left_.wait();
  co_return Guard{std::move(whole)};
}

Task<TopicLock::Guard> TopicLock::lock(PartitionId partition) {
  Guard guard{co_await stripe(partition).lock.lock()};
  const Mutex::Guard passing = co_await whole_.lock();
  ++sharers_;
  guard.shared.reset(this);
  co_return guard;
}

}  // namespace narad::storage
