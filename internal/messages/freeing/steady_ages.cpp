#include "internal/messages/freeing/steady_ages.h"

#include <utility>

#include "pkg/base/assert.h"

namespace narad::freeing {

void SteadyAges::note(const std::vector<seglog::SegmentInfo>& segments, Offset committed,
                      Nanos now) {
  NARAD_ASSERT(!segments.empty());
  const std::map<Offset, Nanos> known = std::exchange(committed_by_, {});
  const auto keep = [&](Offset end) {
    const auto earlier = known.lower_bound(end);
    if (end <= committed) committed_by_[end] = earlier != known.end() ? earlier->second : now;
  };
  for (const seglog::SegmentInfo& segment : segments) keep(segment.end);
  keep(segments.back().base.next());
}

Offset SteadyAges::older_than(Nanos age, Nanos now) const {
  Offset end{0};
  for (const auto& [offset, at] : committed_by_) {
    if (now - at <= age) break;
    end = offset;
  }
  return end;
}

}  // namespace narad::freeing
