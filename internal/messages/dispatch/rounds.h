#pragma once
// Rounds is the timetable by which an overloaded node sends the batches of many partitions. Pure.
//
// A commit costs about the same for one record as for a hundred. So each partition gets one time in
// every round, which all nodes derive from the wall clock. Their batches then reach the owner
// together, and share a write, a sync and the calls to the followers. Clocks that differ only make
// commits smaller.
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace narad::dispatch {

using Nanos = std::chrono::nanoseconds;

class Rounds {
 public:
  // A round lasts kShortest times a power of two. So the times of a long round are also times of a
  // shorter one, and nodes need not agree on the length.
  static constexpr Nanos kShortest = std::chrono::milliseconds(56);
  // A partition that is quiet for a second stores its high watermark, which costs further syncs.
  static constexpr Nanos kLongest = 16 * kShortest;
  // The times of all partitions are multiples of this. Batches that are sent at one of them are
  // committed at the next.
  static constexpr Nanos kStep = kShortest / 2;
  static constexpr Nanos kGrowAfter = std::chrono::milliseconds(100);

  // `wall` is the wall clock's time at the monotonic time `now`.
  void set_clock(Nanos now, Nanos wall) { wall_offset_ = wall - now; }
  // Moves towards the longest round that is at most `wanted`. The length doubles once more has been
  // wanted for kGrowAfter, so a short stall starts no rounds. It halves after half a round in which
  // less was wanted.
  void want(Nanos wanted, Nanos now);
  void end() { length_ = Nanos(0); }

  bool active() const { return length_ != Nanos(0); }
  // Returns the next time of the partition with that hash. REQUIRES: active().
  Nanos next_time(std::size_t hash, Nanos now) const;
  // Returns how long a batch that arrives now waits for those of the other nodes.
  Nanos until_step(Nanos now) const;

 private:
  Nanos until(Nanos phase, Nanos period, Nanos now) const;

  Nanos wall_offset_{0};
  Nanos length_{0};      // 0: there are no rounds
  Nanos wanted_at_{0};   // the last call of want()
  Nanos more_since_{0};  // since when every call has wanted a longer round
  Nanos less_since_{0};  // or a shorter one
};

}  // namespace narad::dispatch
