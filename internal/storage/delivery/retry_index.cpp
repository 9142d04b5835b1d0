#include "internal/storage/delivery/retry_index.h"

#include <algorithm>

#include "pkg/base/assert.h"

namespace narad::delivery {

RetryIndex::Entry RetryIndex::unpack(Packed packed) {
  Entry entry{static_cast<std::uint32_t>(packed.deliveries), std::nullopt, packed.ran_out != 0};
  if (packed.due_ms != 0) entry.due = std::chrono::milliseconds(std::uint64_t{packed.due_ms});
  return entry;
}

void RetryIndex::put(Offset offset, Entry entry) {
  if (entry.deliveries == 0 && !entry.due) return;
  Packed packed{0, std::min(entry.deliveries, kDeliveriesMax), entry.ran_out ? 1u : 0u};
  if (entry.due) {
    const std::int64_t due_ms = std::chrono::ceil<std::chrono::milliseconds>(*entry.due).count();
    packed.due_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(due_ms, 1));
    by_due_.emplace(std::uint64_t{packed.due_ms}, offset);
    if (entry.deliveries > 0) ++backing_off_;
  }
  const bool added = entries_.emplace(offset, packed).second;
  NARAD_ASSERT(added);
}

std::optional<RetryIndex::Entry> RetryIndex::find(Offset offset) const {
  const auto it = entries_.find(offset);
  return it == entries_.end() ? std::nullopt : std::optional(unpack(it->second));
}

void RetryIndex::erase(OffsetRun range) {
  for (auto it = entries_.lower_bound(range.begin); it != entries_.end() && it->first < range.end;
       it = entries_.erase(it)) {
    if (it->second.due_ms == 0) continue;
    by_due_.erase({std::uint64_t{it->second.due_ms}, it->first});
    if (it->second.deliveries > 0) --backing_off_;
  }
}

std::optional<Offset> RetryIndex::pop_due(Nanos now) {
  if (const std::optional<Nanos> due = next_due(); !due || *due > now) return std::nullopt;
  const Offset offset = by_due_.begin()->second;
  by_due_.erase(by_due_.begin());
  const auto it = entries_.find(offset);
  if (it->second.deliveries == 0) {
    entries_.erase(it);
  } else {
    it->second.due_ms = 0;
    --backing_off_;
  }
  return offset;
}

std::optional<Nanos> RetryIndex::next_due() const {
  if (by_due_.empty()) return std::nullopt;
  return std::chrono::milliseconds(by_due_.begin()->first);
}

std::optional<Nanos> RetryIndex::last_due() const {
  if (by_due_.empty()) return std::nullopt;
  return std::chrono::milliseconds(by_due_.rbegin()->first);
}

Offset RetryIndex::delayed_end(Offset at) const {
  for (auto it = entries_.find(at);
       it != entries_.end() && it->first == at && it->second.due_ms != 0; ++it) {
    at = at.next();
  }
  return at;
}

void RetryIndex::check_invariants() const {
  std::uint64_t delayed = 0, backing_off = 0;
  for (const auto& [offset, packed] : entries_) {
    NARAD_ASSERT(packed.due_ms != 0 || packed.deliveries != 0);
    if (packed.due_ms == 0) continue;
    NARAD_ASSERT(by_due_.contains({std::uint64_t{packed.due_ms}, offset}));
    ++delayed;
    if (packed.deliveries > 0) ++backing_off;
  }
  NARAD_ASSERT(delayed == by_due_.size() && backing_off == backing_off_);
}

}  // namespace narad::delivery
