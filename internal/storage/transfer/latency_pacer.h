#pragma once
// LatencyPacer sets the speed of one move that has no rate limit. The move runs at full speed, and
// backs off while more than 2% of the commits on its source or its destination are slow
// (commit_latency.h). It backs off in steps. The first two make each sync of the copy smaller,
// which shortens a commit's wait at little cost. The others limit the rate. Pure.
//
// A move always makes progress. Its limit is never below a sixteenth of the rate that it reached
// without one, below twice the partition's write rate, or below 1 MiB/s.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "internal/storage/transfer/commit_latency.h"
#include "pkg/base/doubling.h"

namespace narad::transfer {

class LatencyPacer {
 public:
  using Nanos = std::chrono::nanoseconds;
  // The period at which on_sample() is called.
  static constexpr Nanos kInterval = std::chrono::milliseconds(250);

  struct Sample {
    Nanos now{0};
    std::uint64_t copied_bytes = 0;  // by this move, in total
    std::uint64_t write_rate = 0;    // of the partition, in bytes per second
    CommitCounts destination;
    std::optional<CommitCounts> source;  // not set if the source did not report
  };
  void on_sample(const Sample& sample);

  // Returns the bytes to write per sync, given the size at full speed.
  std::uint64_t piece_bytes(std::uint64_t full) const;
  // Returns the limit in bytes per second, or 0 for none.
  std::uint64_t rate() const;

  enum class Side : std::uint8_t { none, source, destination };
  // Returns the node that last made the move back off, or `none` at full speed.
  Side slowed_by() const { return step_ == 0 ? Side::none : side_; }

  void check_invariants() const;

 private:
  // In increasing order of severity.
  enum class Verdict : std::uint8_t { good, undecided, slow };
  // One node's commits since the last verdict on them.
  struct Window {
    std::optional<CommitCounts> start;
    std::uint32_t samples = 0;
    Verdict judge(CommitCounts now);
  };
  void measure(const Sample& sample);
  void back_off(Side side);
  void speed_up();

  std::size_t step_ = 0;  // 0 is full speed
  Side side_ = Side::none;
  Window source_, destination_;
  // Good samples that are needed for a step up. It doubles when a step up has to be taken back, so
  // that a move does not keep disturbing clients to find a limit that it already knows.
  Doubling<std::uint32_t> patience_{.first = 1, .max = 32, .last = 1};
  std::uint32_t good_ = 0;  // good samples since the last step
  bool probing_ = false;    // the last step was up, and has not proved good yet
  std::optional<Sample> last_;
  // The bytes copied without a rate limit, and the time that they took.
  std::uint64_t free_bytes_ = 0;
  Nanos free_time_{0};
};

}  // namespace narad::transfer
