#pragma once
// Padding keeps zeros ahead of a file that grows by small synced writes. The writes then overwrite
// blocks that exist, so their syncs need not wait for the file system's journal. The calls block.
// See docs/internals/commits.md.
#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "pkg/env/clock.h"
#include "pkg/env/fs.h"

namespace narad {

// A file takes whole blocks, so zeros up to the end of its last one take no space.
inline constexpr std::uint64_t kPaddingBlockBytes = 4096;

struct PaddingRules {
  std::uint64_t total_bytes = 256U << 20U;  // of all files together; 0: none is padded
  // A file is busy after this many small writes within a minute.
  std::uint32_t busy_writes = 8;
  std::uint64_t small_write_bytes = 32U << 10U;
  // Each run of zeros is twice as long as the last, within these limits.
  std::uint64_t step_bytes_min = 16U << 10U;
  std::uint64_t step_bytes_max = 256U << 10U;
};

// Limits the zeros of all files that share it. Thread-safe.
class PaddingBudget {
 public:
  // `clock` must outlive this object.
  PaddingBudget(const Clock& clock, PaddingRules rules) : clock_(clock), rules_(rules) {}

  // Returns the size to which a quiet file with that much content is padded.
  std::uint64_t quiet_size(std::uint64_t bytes) const;
  std::uint64_t used() const { return used_; }

 private:
  friend class Padding;
  bool take(std::uint64_t bytes);

  const Clock& clock_;
  const PaddingRules rules_;
  std::atomic<std::uint64_t> used_ = 0;
};

// The zeros of one file. Use it from one job at a time.
class Padding {
 public:
  // With `always`, a file that is not busy is padded to the end of its block.
  enum class When : std::uint8_t { busy, always };
  // The file is in `directory`. Without a budget, it is never padded.
  Padding(FileSystem& fs, std::string directory, std::shared_ptr<PaddingBudget> budget,
          When when = When::busy)
      : fs_(fs), directory_(std::move(directory)), budget_(std::move(budget)), when_(when) {}
  ~Padding() { forget(); }
  Padding(const Padding&) = delete;

  struct Write {
    std::uint64_t at = 0;
    std::uint64_t bytes = 0;
  };
  // Call between a write at the end of the content and its sync. If a small write has used up the
  // zeros, this writes more, but none beyond `file_bytes_max`. A failure is ignored.
  void follow(File& file, Write write, std::uint64_t file_bytes_max = UINT64_MAX);
  // Returns where the zeros end at the latest, or 0 if there are none.
  std::uint64_t end() const { return end_; }
  // Whether removing the zeros would free space.
  bool takes_space() const { return held_ > 0; }
  // Call once the file has been truncated or replaced.
  void forget();

 private:
  // Counts the write. Returns whether it is a small one, and the file is busy.
  bool is_busy_after(Write write);

  FileSystem& fs_;
  const std::string directory_;
  const std::shared_ptr<PaddingBudget> budget_;
  const When when_;
  std::uint64_t end_ = 0;
  std::uint64_t held_ = 0;  // of the budget
  std::uint64_t last_step_ = 0;
  std::uint32_t small_writes_ = 0;
  Nanos counted_since_{0};
};

}  // namespace narad
