// The part of Plan that decides how long a partition gathers records before its next batch.
#include <algorithm>
#include <utility>

#include "internal/messages/dispatch/plan.h"

namespace narad::dispatch {

bool Plan::has_much(const Slot& slot) const {
  return slot.queue.size() + slot.unread >= options_.rest_records_max ||
         slot.bytes >= options_.rest_bytes_max;
}

void Plan::note_gathering(Slot& slot) {
  if (slot.resting && slot.has_records() && !std::exchange(slot.gathers, true)) ++gathering_;
}

// Batches that were sent before `sent_since` hang, and do not count.
std::int64_t Plan::busy_partitions(Nanos sent_since) const {
  auto busy = static_cast<std::int64_t>(gathering_);
  for (auto it = in_flight_.rbegin(); it != in_flight_.rend(); ++it, ++busy) {
    if (it->second.sent_at < sent_since) break;
  }
  return busy;
}

Nanos Plan::time_of_turns(std::int64_t turns) const {
  return std::max(loop_turn_ - options_.idle_turn, Nanos(0)) * turns;
}

// Pauses a slot after its batch. Only other slots with records lengthen the pause, so a single
// sequential producer is never delayed.
void Plan::rest(Slot& slot, const Batch& batch, std::size_t records, Nanos now) {
  const Nanos gap = std::min(now - std::exchange(dispatched_at_, now), options_.rest_max);
  record_gap_ +=
      (gap / std::max<std::int64_t>(static_cast<std::int64_t>(records), 1) - record_gap_) / 64;
  if (has_much(slot)) return;
  if (rounds_.active()) {
    if (slot.has_records()) wait_for_round(slot, now);
    return;
  }
  const std::int64_t busy = busy_partitions(batch.sent_at - options_.rest_max);
  if (std::cmp_greater_equal(busy, options_.round_partitions_min))
    crowded_until_ = now + options_.rest_max;
  Nanos pause = std::min(2 * (now - batch.sent_at) * busy, options_.rest_max);
  if (records < options_.large_batch_records && batch.bytes < options_.large_batch_bytes) {
    // With many partitions, so short a rest would gather nothing.
    const bool gathers = record_gap_ < options_.brisk_gap && now >= crowded_until_;
    const Nanos brisk = gathers ? options_.brisk_rest_max : Nanos(0);
    pause = std::min(pause, std::max(brisk, time_of_turns(busy * options_.turns_per_batch)));
  }
  if (pause > Nanos(0)) rest_until(slot, now + pause);
}

void Plan::rest_until(Slot& slot, Nanos end) {
  slot.resting = true;
  note_gathering(slot);
  set_timer(slot, end);
}

// Returns false if the slot is to be decided on at once.
bool Plan::wait_for_round(Slot& slot, Nanos now) {
  if (!rounds_.active() || has_much(slot) || slot.failing || slot.ready) return false;
  rest_until(slot, rounds_.next_time(KeyHash{}(slot.key), now));
  return true;
}

void Plan::update_rounds(Nanos now) {
  acted_at_ = now;
  // Rounds must not fill the memory, or no new record could be read until they end.
  if (half_full()) return rounds_.end();
  if (now < rounds_due_) return;
  rounds_due_ = now + Rounds::kStep / 4;
  const std::int64_t busy = busy_partitions(now - options_.slow_after);
  const bool many = std::cmp_greater_equal(busy, options_.round_partitions_min);
  rounds_.want(many ? time_of_turns(busy * options_.round_turns_per_batch) : Nanos(0), now);
}

}  // namespace narad::dispatch
