#include "internal/storage/delivery/id_index.h"

#include <algorithm>
#include <iterator>

namespace narad::delivery {

void IdSummary::add(const MessageId& id, std::uint64_t record_bytes) {
  bytes += record_bytes;
  const std::optional<UnixMillis> time = id.time();
  has_untimed = has_untimed || !time;
  if (!time) return;
  earliest = std::min(earliest, *time);
  latest = std::max(latest, *time);
}

IdIndex::Wanted::Wanted(const std::vector<MessageId>& ids) {
  for (const MessageId& id : ids) {
    const std::optional<UnixMillis> time = id.time();
    has_untimed_ = has_untimed_ || !time;
    if (time) times_.push_back(*time);
  }
  std::ranges::sort(times_);
}

bool IdIndex::Wanted::may_be_in(const IdSummary& summary) const {
  const auto time = std::ranges::lower_bound(times_, summary.earliest);
  return (time != times_.end() && *time <= summary.latest) || (has_untimed_ && summary.has_untimed);
}

void IdIndex::add(OffsetRun records, const IdSummary& summary) {
  const auto next = ranges_.upper_bound(records.begin);
  if (next != ranges_.end() && next->second.begin < records.end) return;
  const auto before = next == ranges_.begin() ? ranges_.end() : std::prev(next);
  if (before == ranges_.end() || before->first != records.begin ||
      records.end.minus(before->second.begin) > kIdRangeRecords ||
      before->second.summary.bytes + summary.bytes > kIdRangeBytes) {
    ranges_.emplace_hint(next, records.end, Range{records.begin, summary});
    return;
  }
  auto grown = ranges_.extract(before);
  grown.key() = records.end;
  IdSummary& both = grown.mapped().summary;
  both = {std::min(both.earliest, summary.earliest), std::max(both.latest, summary.latest),
          both.has_untimed || summary.has_untimed, both.bytes + summary.bytes};
  ranges_.insert(next, std::move(grown));
}

void IdIndex::forget_below(Offset end) { ranges_.erase(ranges_.begin(), ranges_.upper_bound(end)); }

OffsetRun IdIndex::next_to_read(Offset at, const Wanted& wanted) const {
  for (auto range = ranges_.upper_bound(at); range != ranges_.end(); at = (range++)->first) {
    if (at < range->second.begin) return {at, range->second.begin};
    if (wanted.may_be_in(range->second.summary)) return {at, range->first};
  }
  return {at, Offset(UINT64_MAX)};
}

}  // namespace narad::delivery
