#pragma once
// What a partition's deduplication window depends on, apart from its log. The journal of leases
// stores it. Pure.
#include <algorithm>
#include <vector>

#include "pkg/base/ids.h"

namespace narad {

// Records that were committed well after the time that they carry, which is that of their write.
struct LateCommit {
  Offset begin{0};
  Offset end{0};
  UnixMillis at{0};
  friend bool operator==(const LateCommit&, const LateCommit&) = default;
};

struct WindowMarks {
  static constexpr std::size_t kLateCommitsMax = 64;

  Offset forgotten_below{0};          // a purge has taken these records out of the window
  std::vector<LateCommit> late = {};  // the latest ones, ascending and disjoint

  // A record keeps the first time that it was given.
  void add(LateCommit commit) {
    if (!late.empty()) commit.begin = std::max(commit.begin, late.back().end);
    if (commit.begin >= commit.end) return;
    if (late.size() == kLateCommitsMax) late.erase(late.begin());
    late.push_back(commit);
  }
  void merge(const WindowMarks& other) {
    forgotten_below = std::max(forgotten_below, other.forgotten_below);
    for (const LateCommit& commit : other.late) add(commit);
  }
  UnixMillis committed_at(Offset offset, UnixMillis written) const {
    const auto found = std::ranges::upper_bound(late, offset, {}, &LateCommit::end);
    return found != late.end() && found->begin <= offset ? std::max(found->at, written) : written;
  }
  // Returns the offset after the last record that is marked.
  Offset end() const {
    return late.empty() ? forgotten_below : std::max(forgotten_below, late.back().end);
  }
  // Removes the marks of the offsets at or above `hwm`, which other records will get.
  void clamp(Offset hwm) {
    forgotten_below = std::min(forgotten_below, hwm);
    std::erase_if(late, [hwm](const LateCommit& commit) { return commit.begin >= hwm; });
    if (!late.empty()) late.back().end = std::min(late.back().end, hwm);
  }
  friend bool operator==(const WindowMarks&, const WindowMarks&) = default;
};

}  // namespace narad
