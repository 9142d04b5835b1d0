#include "internal/frontend/sqs/recent_messages.h"

#include <algorithm>

#include "pkg/base/checksum.h"

namespace narad::sqs {

void ExpectedArrivals::expect(Incarnation queue, Nanos now) {
  if (queues_.size() >= sweep_at_) {
    std::erase_if(queues_, [now](const auto& entry) {
      return std::max(entry.second.wait_until, entry.second.paused_until) <= now;
    });
    sweep_at_ = std::max<std::size_t>(64, 2 * queues_.size());
  }
  queues_[queue].wait_until = now + kWaitMax;
}

bool ExpectedArrivals::should_wait(Incarnation queue, Nanos now) const {
  const auto found = queues_.find(queue);
  if (found == queues_.end()) return false;
  return now < found->second.wait_until && now >= found->second.paused_until;
}

void ExpectedArrivals::wait_timed_out(Incarnation queue, Nanos now) {
  queues_[queue].paused_until = now + kPauseAfterTimeout;
}

std::size_t FirstReceives::slot_of(const MessageId& id) {
  return xxh3(as_bytes(id.view()), 0) % kSlots;
}

void FirstReceives::note(const MessageId& id, UnixMillis now) { slots_[slot_of(id)] = {id, now}; }

std::optional<UnixMillis> FirstReceives::find(const MessageId& id) const {
  const auto& [known, time] = slots_[slot_of(id)];
  return known == id ? std::optional(time) : std::nullopt;
}

}  // namespace narad::sqs
