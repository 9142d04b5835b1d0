#pragma once
// OffsetSet is a set of offsets stored as disjoint, non-adjacent runs. It holds the offsets that
// are acked ahead, lost or returned. Adjacent runs merge, so a run costs about 20 bytes whatever
// its length.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include <absl/container/btree_map.h>
#include <optional>
#include <vector>

#include "internal/storage/delivery/lease_types.h"

namespace narad::delivery {

class OffsetSet {
 public:
  bool empty() const { return runs_.empty(); }
  // Offsets and runs in the set.
  std::uint64_t size() const { return size_; }
  std::size_t run_count() const { return runs_.size(); }
  // REQUIRES: not empty.
  OffsetRun first_run() const { return run_at(runs_.begin()); }
  Offset first() const { return runs_.begin()->second; }
  Offset last() const { return Offset(runs_.rbegin()->first.value() - 1); }

  bool contains(Offset at) const { return run_end(at) != at; }
  // Returns the end of the run that holds `at`, or `at` itself if none does.
  Offset run_end(Offset at) const;
  // Returns the start of the first run that begins at or after `at`, or nullopt.
  std::optional<Offset> next_begin(Offset at) const;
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

  // Returns the highest `most` runs, ascending.
  std::vector<OffsetRun> runs(std::size_t most = SIZE_MAX) const;
  // Returns the parts of `range` that are not in the set.
  std::vector<OffsetRun> gaps_in(OffsetRun range) const;
  bool invariants_hold() const;

 private:
  // From the end of each run to its begin, because removing from the front is the hot case.
  using Map = absl::btree_map<Offset, Offset>;
  static OffsetRun run_at(Map::const_iterator it) { return {it->second, it->first}; }

  Map runs_;
  std::uint64_t size_ = 0;
};

}  // namespace narad::delivery
