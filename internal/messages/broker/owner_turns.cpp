#include "internal/messages/broker/owner_turns.h"

#include <algorithm>

namespace narad::broker {
namespace {

// A message has waited clearly longer than another if it is twice as old, and older by this much.
constexpr std::int64_t kClearlyOlderMs = 100;

}  // namespace

void OwnerTurns::note_asked(Owner& owner, Time now) const {
  owner.asked_at = now;
  owner.asked_at_turn = turns_;
}

std::optional<std::string> OwnerTurns::take_turn(const Rows& rows, const std::string& self,
                                                 Time now, const Usable& usable) {
  // A consume that finds nothing here asks the others anyway.
  if (!local_oldest_) return std::nullopt;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const Assignment& row = rows[slot_++ % rows.size()];
    if (!row.used) continue;
    if (row.owner_node == self) break;
    Owner& owner = owners_[row.owner_node];
    const bool due = owner.behind || !owner.asked_at || now - *owner.asked_at >= kAskEvery ||
                     turns_ - owner.asked_at_turn >= kTurnsMax;
    if (!due || !usable(row.owner_node)) continue;
    note_asked(owner, now);
    return row.owner_node;
  }
  return std::nullopt;
}

bool OwnerTurns::take_fill(const std::string& node, Time now) {
  Owner& owner = owners_[node];
  const Time pause = owner.attended ? kAskEvery : kFillWait;
  const bool due = owner.behind || !owner.asked_at || now - *owner.asked_at >= pause;
  // One slow answer must not end the filling for good, as no other call may follow it.
  const bool slow = owner.took > kFillWait && now - *owner.asked_at < 10 * owner.took;
  if (!due || slow) return false;
  note_asked(owner, now);
  return true;
}

OwnerTurns::Time OwnerTurns::patience(const std::string& node) const {
  const auto owner = owners_.find(node);
  return owner == owners_.end() ? kAskEvery : std::max(kAskEvery, 4 * owner->second.took);
}

void OwnerTurns::on_local(std::optional<UnixMillis> oldest) {
  ++turns_;
  local_oldest_ = oldest;
}

void OwnerTurns::on_answer(const std::string& node, const Answer& answer, Time now,
                           UnixMillis wall) {
  Owner& owner = owners_[node];
  if (answer.oldest) ++turns_;
  note_asked(owner, now);
  owner.attended = answer.attended;
  owner.took = answer.took;
  const auto age_ms = [wall](std::optional<UnixMillis> at) {
    return std::max<std::int64_t>(wall.value() - at.value_or(wall).value(), 0);
  };
  const std::int64_t here = age_ms(local_oldest_);
  const bool older = age_ms(answer.oldest) > here + std::max(here, kClearlyOlderMs);
  owner.behind = answer.full && (!answer.attended || older);
}

}  // namespace narad::broker
