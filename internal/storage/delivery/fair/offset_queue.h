#pragma once
// OffsetQueue is a first-in, first-out queue of ascending offsets. Consecutive offsets form a run.
// The first and the last run take no memory of their own, and each of the others takes a varint or
// two. Pure.
#include <cstddef>
#include <cstdint>
#include <vector>

#include "internal/storage/delivery/lease_types.h"
#include "pkg/base/bytes.h"

namespace narad::delivery {

class OffsetQueue {
 public:
  bool empty() const { return size_ == 0; }
  std::uint64_t size() const { return size_; }
  std::size_t heap_bytes() const { return encoded_.capacity(); }
  // REQUIRES of both: not empty.
  Offset front() const { return head_.begin; }
  Offset back() const { return Offset(tail_.end.value() - 1); }

  // REQUIRES: the run begins above back().
  void push(OffsetRun run);
  // Removes the offsets below `end`.
  void pop_below(Offset end);
  // Returns the first `most` runs.
  std::vector<OffsetRun> runs(std::size_t most) const;

 private:
  // Returns the run after `run`, and advances `at` over its encoding. REQUIRES: there is one.
  OffsetRun run_after(OffsetRun run, std::size_t& at) const;

  OffsetRun head_;
  OffsetRun tail_;  // while there is one run, it ends where `head_` does
  // The runs between those two, from `read_` on. Each is twice its distance from the run before,
  // plus 1 if its length follows.
  Bytes encoded_;
  std::size_t read_ = 0;
  Offset encoded_end_{0};  // of the run before `tail_`
  std::uint64_t size_ = 0;
};

}  // namespace narad::delivery
