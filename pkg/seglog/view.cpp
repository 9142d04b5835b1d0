#include "pkg/seglog/view.h"

namespace narad::seglog {

std::uint64_t LogView::bytes_from(Offset from) const {
  const auto part_of = [from](const SegmentInfo& segment, Offset end) -> std::uint64_t {
    if (from <= segment.base) return segment.bytes;
    if (from >= end) return 0;
    const double share =
        static_cast<double>(end.minus(from)) / static_cast<double>(end.minus(segment.base));
    return static_cast<std::uint64_t>(share * static_cast<double>(segment.bytes));
  };
  std::uint64_t bytes = part_of(active, hwm);
  for (auto s = sealed->rbegin(); s != sealed->rend() && s->end > from; ++s)
    bytes += part_of(*s, s->end);
  return bytes;
}

}  // namespace narad::seglog
