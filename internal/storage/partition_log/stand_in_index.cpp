#include "internal/storage/partition_log/stand_in_index.h"

#include <algorithm>

#include "pkg/base/assert.h"

namespace narad {

void StandInIndex::add(const seglog::StandInFrame& frame) {
  NARAD_ASSERT(frame.at.offset >= end());
  Offset own = frame.at.offset;
  for (const seglog::Original& original : frame.table.originals) {
    const std::uint64_t late_s = std::min<std::uint64_t>(original.too_late_ms / 1000, UINT32_MAX);
    entries_.push_back({original.offset, own, original.commit_time,
                        static_cast<std::uint32_t>(late_s),
                        static_cast<std::uint32_t>(original.bytes)});
    newest_[original.offset] = own;
    own = own.next();
  }
}

void StandInIndex::remove_below(Offset base) {
  for (; !entries_.empty() && entries_.front().own < base; entries_.pop_front()) {
    const auto at = newest_.find(entries_.front().first);
    if (at != newest_.end() && at->second == entries_.front().own) newest_.erase(at);
  }
}

void StandInIndex::forget_messages_below(Offset end) {
  newest_.erase(newest_.begin(), newest_.lower_bound(end));
}

std::deque<StandInIndex::Entry>::const_iterator StandInIndex::from_own(Offset own) const {
  return std::ranges::lower_bound(entries_, own, {}, &Entry::own);
}

const StandInIndex::Entry* StandInIndex::with_own_offset(Offset own) const {
  const auto at = from_own(own);
  return at != entries_.end() && at->own == own ? &*at : nullptr;
}

const StandInIndex::Entry* StandInIndex::at_or_after(Offset first) const {
  const auto at = newest_.lower_bound(first);
  return at == newest_.end() ? nullptr : with_own_offset(at->second);
}

const StandInIndex::Entry* StandInIndex::find(Offset first) const {
  const auto at = newest_.find(first);
  return at == newest_.end() ? nullptr : with_own_offset(at->second);
}

std::vector<seglog::LostRange> StandInIndex::own_offsets(Offset from) const {
  std::vector<seglog::LostRange> runs;
  for (auto at = from_own(from); at != entries_.end(); ++at) {
    if (runs.empty() || runs.back().to != at->own) runs.push_back({at->own, at->own});
    runs.back().to = at->own.next();
  }
  return runs;
}

std::vector<seglog::LostRange> StandInIndex::gaps_below(Offset end) const {
  std::vector<seglog::LostRange> gaps;
  for (auto at = newest_.begin(); at != newest_.end() && at->first < end;) {
    const Offset from = (at++)->first.next();
    const Offset to = at == newest_.end() ? end : std::min(end, at->first);
    if (from < to) gaps.push_back({from, to});
  }
  return gaps;
}

std::optional<Offset> StandInIndex::first_needed(
    const std::function<bool(Offset)>& is_settled) const {
  for (auto at = from_own(needless_below_); at != entries_.end(); ++at) {
    const auto newest = newest_.find(at->first);
    if (newest != newest_.end() && newest->second == at->own && !is_settled(at->first))
      return at->own;
    needless_below_ = at->own.next();
  }
  return std::nullopt;
}

std::size_t StandInIndex::memory_bytes() const {
  constexpr std::size_t kTreeBytesPerMessage = 20;
  return entries_.size() * sizeof(Entry) + newest_.size() * kTreeBytesPerMessage;
}

}  // namespace narad
