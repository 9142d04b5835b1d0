#pragma once
// WriteBehind is the base of a writer that stores state some time after it has changed. Its one
// task starts every write, so writes never overlap, even if a caller of flush() is cancelled. A
// failed write is repeated. The owner spawns run(), and awaits closed() before it stops that task.
// Runs on the node's loop.
#include <cstdint>

#include "pkg/async/event.h"
#include "pkg/base/result.h"

namespace narad::delivery {

class WriteBehind {
 public:
  explicit WriteBehind(Env& env) : work_(env), written_(env) {}
  virtual ~WriteBehind() = default;

  Task<void> run();
  void note_unsaved();
  // Writes at once. On success, every change so far is on disk.
  Task<Result<void>> flush();
  // Begins the last write. REQUIRES: the state no longer changes.
  void close();
  // Waits for the last write, and returns its result.
  Task<Result<void>> closed();

 protected:
  // Whether the previous write has failed.
  bool is_failing() const { return !result_; }

 private:
  // Returns the time from a change, or from a failure, to the next write.
  virtual Nanos delay() const = 0;
  // Whether close() must write although nothing has changed.
  virtual bool needs_last_write() const = 0;
  virtual Task<Result<void>> write(bool last) = 0;

  bool is_urgent() const { return flushes_done_ != flushes_wanted_ || phase_ != Phase::open; }

  enum class Phase : std::uint8_t { open, closing, closed };
  Phase phase_ = Phase::open;
  bool unsaved_ = false;
  std::uint64_t flushes_wanted_ = 0;
  std::uint64_t flushes_done_ = 0;
  Result<void> result_ = ok();
  Event work_;
  Event written_;
};

}  // namespace narad::delivery
