#include "internal/storage/delivery/returned.h"

#include "pkg/base/assert.h"

namespace narad::delivery {

void Returned::erase(OffsetRun range) {
  for (OffsetSet& set : sets_) {
    if (!set.empty()) set.erase(range);
  }
}

std::optional<Offset> Returned::lowest() const {
  std::optional<Offset> lowest;
  for (const OffsetSet& set : sets_) {
    if (!set.empty()) lowest = std::min(set.first(), lowest.value_or(set.first()));
  }
  return lowest;
}

OffsetSet Returned::all() const {
  OffsetSet all;
  for (const OffsetSet& set : sets_) {
    NARAD_ASSERT(set.invariants_hold());
    for (const OffsetRun& run : set.runs()) all.insert(run);
  }
  NARAD_ASSERT(all.size() == size(), "a record is of two kinds");
  return all;
}

std::optional<Offset> Returned::next_in_round() const {
  const OffsetSet& repeated = of(Kind::repeated);
  const auto next = repeated.contains(round_at_) ? round_at_ : repeated.next_begin(round_at_);
  return next && *next < round_end_ ? next : std::nullopt;
}

std::optional<Offset> Returned::next(std::optional<Offset> fresh) const {
  const auto& [unseen, first_retries, repeated] = sets_;
  if (!unseen.empty()) fresh = unseen.first();
  if ((fresh && unseen_is_next_) || (first_retries.empty() && repeated.empty())) return fresh;
  if (!first_retries.empty() && (repeated.empty() || !repeated_is_next_))
    return first_retries.first();
  return next_in_round().value_or(repeated.first());
}

void Returned::take(Offset offset) {
  auto& [unseen, first_retries, repeated] = sets_;
  if (repeated.contains(offset)) {
    if (offset < round_at_ || offset >= round_end_) round_end_ = repeated.last().next();
    round_at_ = offset.next();
    repeated.erase(offset);
    unseen_is_next_ = true;
    repeated_is_next_ = false;
  } else if (first_retries.contains(offset)) {
    first_retries.erase(offset);
    unseen_is_next_ = repeated_is_next_ = true;
  } else {
    if (!unseen.empty()) unseen.erase(offset);
    unseen_is_next_ = false;
  }
}

void Returned::put_in_front(Offset offset, Kind kind) {
  of(kind).insert(offset);
  unseen_is_next_ = kind == Kind::unseen;
  if (kind == Kind::unseen) return;
  repeated_is_next_ = kind == Kind::repeated;
  if (kind != Kind::repeated) return;
  round_at_ = offset;
  round_end_ = std::max(round_end_, offset.next());
}

}  // namespace narad::delivery
