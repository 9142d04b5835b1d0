#include "internal/storage/delivery/offset_set.h"

#include "pkg/base/assert.h"

namespace narad::delivery {

Offset OffsetSet::run_end(Offset at) const {
  const auto it = runs_.upper_bound(at);
  return it != runs_.end() && it->second <= at ? it->first : at;
}

std::optional<Offset> OffsetSet::next_begin(Offset at) const {
  auto it = runs_.upper_bound(at);
  if (it != runs_.end() && it->second < at) ++it;
  return it == runs_.end() ? std::nullopt : std::optional(it->second);
}

std::uint64_t OffsetSet::count_in(OffsetRun range) const {
  std::uint64_t count = 0;
  for (auto it = runs_.upper_bound(range.begin); it != runs_.end(); ++it) {
    const Offset begin = std::max(it->second, range.begin);
    const Offset end = std::min(it->first, range.end);
    if (begin >= end) break;
    count += end.minus(begin);
  }
  return count;
}

std::uint64_t OffsetSet::insert(OffsetRun range) {
  NARAD_ASSERT(range.begin < range.end);
  std::uint64_t held = 0;  // offsets of the merged run that were in the set before
  auto it = runs_.lower_bound(range.begin);
  for (; it != runs_.end() && it->second <= range.end; it = runs_.erase(it)) {
    held += run_at(it).count();
    range = {std::min(range.begin, it->second), std::max(range.end, it->first)};
  }
  runs_.emplace_hint(it, range.end, range.begin);
  size_ += range.count() - held;
  return range.count() - held;
}

std::uint64_t OffsetSet::erase(OffsetRun range) {
  if (range.begin >= range.end) return 0;
  std::uint64_t removed = 0;
  std::optional<Offset> head;  // of a run that begins before the range
  auto it = runs_.upper_bound(range.begin);
  for (; it != runs_.end() && it->second < range.end; it = runs_.erase(it)) {
    const OffsetRun run = run_at(it);
    removed += std::min(run.end, range.end).minus(std::max(run.begin, range.begin));
    if (run.begin < range.begin) head = run.begin;
    if (run.end <= range.end) continue;
    it->second = range.end;
    break;
  }
  if (head) runs_.emplace_hint(it, range.begin, *head);
  size_ -= removed;
  return removed;
}

Offset OffsetSet::pop_first() {
  NARAD_ASSERT(!runs_.empty());
  const Offset at = first();
  erase(at);
  return at;
}

std::vector<OffsetRun> OffsetSet::runs(std::size_t most) const {
  std::vector<OffsetRun> out(std::min(most, runs_.size()));
  auto it = runs_.end();
  for (std::size_t n = out.size(); n > 0; --n) out[n - 1] = run_at(--it);
  return out;
}

std::vector<OffsetRun> OffsetSet::gaps_in(OffsetRun range) const {
  std::vector<OffsetRun> gaps;
  for (auto it = runs_.upper_bound(range.begin); range.begin < range.end; ++it) {
    const Offset stop = it == runs_.end() ? range.end : std::min(it->second, range.end);
    if (range.begin < stop) gaps.push_back({range.begin, stop});
    if (it == runs_.end()) break;
    range.begin = it->first;
  }
  return gaps;
}

bool OffsetSet::invariants_hold() const {
  std::uint64_t count = 0;
  Offset last_end{0};
  for (const auto& [end, begin] : runs_) {
    if (begin >= end) return false;
    if (count > 0 && begin <= last_end) return false;  // touching runs must have merged
    last_end = end;
    count += end.minus(begin);
  }
  return count == size_;
}

}  // namespace narad::delivery
