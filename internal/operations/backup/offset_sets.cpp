#include "internal/operations/backup/offset_sets.h"

#include <algorithm>

namespace narad::backup {
namespace {

std::size_t bounds_up_to(const OffsetBounds& set, Offset offset) {
  return static_cast<std::size_t>(std::ranges::upper_bound(set, offset) - set.begin());
}

}  // namespace

bool contains(const OffsetBounds& set, Offset offset) { return bounds_up_to(set, offset) % 2 == 1; }

std::uint64_t size_of(const OffsetBounds& set) {
  std::uint64_t size = 0;
  for (std::size_t i = 0; i < set.size(); i += 2) size += set[i + 1].minus(set[i]);
  return size;
}

OffsetBounds united(const OffsetBounds& a, const OffsetBounds& b) {
  OffsetBounds out;
  for (std::size_t i = 0, k = 0; i < a.size() || k < b.size();) {
    const bool takes_a = k == b.size() || (i < a.size() && a[i] <= b[k]);
    const OffsetBounds& set = takes_a ? a : b;
    std::size_t& at = takes_a ? i : k;
    append_run(out, set[at], set[at + 1]);
    at += 2;
  }
  return out;
}

OffsetBounds gaps_in(const OffsetBounds& set, Offset begin, Offset end) {
  OffsetBounds out;
  for (std::size_t i = 0; i < set.size(); i += 2) {
    append_run(out, begin, std::min(set[i], end));
    begin = std::max(begin, set[i + 1]);
  }
  append_run(out, begin, end);
  return out;
}

OffsetBounds runs_from(const OffsetBounds& set, Offset begin, std::size_t runs_max) {
  OffsetBounds out;
  for (std::size_t i = bounds_up_to(set, begin) / 2 * 2;
       i < set.size() && out.size() / 2 < runs_max; i += 2)
    append_run(out, std::max(begin, set[i]), set[i + 1]);
  return out;
}

}  // namespace narad::backup
