#pragma once
// OffsetSet is a set of offsets stored as disjoint, non-adjacent runs. It holds the offsets that
// are acked ahead, lost or returned. Adjacent runs merge, so a run costs one map node whatever its
// length.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "pkg/base/ids.h"

namespace narad::delivery {

// The offsets [begin, end). REQUIRES: begin < end wherever a run is passed as an argument.
struct OffsetRun {
  Offset begin{0};
  Offset end{0};
  std::uint64_t count() const { return end.minus(begin); }
  friend bool operator==(const OffsetRun&, const OffsetRun&) = default;
};

class OffsetSet {
 public:
  bool empty() const { return runs_.empty(); }
  // Offsets and runs in the set.
  std::uint64_t size() const { return size_; }
  std::size_t run_count() const { return runs_.size(); }
  // REQUIRES: not empty.
  OffsetRun first_run() const { return run_at(runs_.begin()); }
  Offset first() const { return runs_.begin()->first; }
  Offset last() const { return Offset(runs_.rbegin()->second.value() - 1); }

  bool contains(Offset at) const { return run_end(at) != at; }
  // Returns the end of the run that holds `at`, or `at` itself if none does.
  Offset run_end(Offset at) const;
  // Returns the start of the first run that begins at or after `at`, or nullopt.
  std::optional<Offset> next_begin(Offset at) const {
    auto it = runs_.lower_bound(at);
    return it == runs_.end() ? std::nullopt : std::optional(it->first);
  }
  // Returns how many offsets of `range` are in the set.
  std::uint64_t count_in(OffsetRun range) const;

  // These return how many offsets were added or removed. Cost: logarithmic in the number of runs,
  // plus linear in the runs that `range` touches.
  std::uint64_t insert(OffsetRun range);
  std::uint64_t insert(Offset at) { return insert({at, at.next()}); }
  std::uint64_t erase(OffsetRun range);
  std::uint64_t erase(Offset at) { return erase({at, at.next()}); }
  // Removes and returns the lowest offset. REQUIRES: not empty.
  Offset pop_first();

  std::vector<OffsetRun> runs() const;
  bool invariants_hold() const;

 private:
  using Map = std::map<Offset, Offset>;  // begin -> end
  static OffsetRun run_at(Map::const_iterator it) { return {it->first, it->second}; }

  Map runs_;
  std::uint64_t size_ = 0;
};

}  // namespace narad::delivery
