#pragma once
// MoveProgress paces and measures the copies that an owner makes for the move of one partition.
// Runs on the node's loop.
#include <optional>
#include <string>

#include "internal/storage/transfer/throttle.h"
#include "pkg/env/env.h"
#include "pkg/seglog/view.h"

namespace narad::replication {

class MoveProgress {
 public:
  explicit MoveProgress(Env& env)
      : throttle(env, 0), clock_(env.clock), since_(clock_.mono()), copied_at_(since_) {}

  // Counts bytes against the move's own limit.
  void copied(std::uint64_t bytes) {
    throttle.take_now(bytes);
    copied_at_ = clock_.mono();
    if (const Nanos span = copied_at_ - since_; span >= kWindow) {
      rate_ = static_cast<std::uint64_t>(static_cast<double>(bytes_) /
                                         std::chrono::duration<double>(span).count());
      bytes_ = 0;
      since_ = copied_at_;
    }
    bytes_ += bytes;
  }

  std::uint64_t bytes_per_second() const { return idle() > 10 * kWindow ? 0 : rate_; }
  Nanos idle() const { return clock_.mono() - copied_at_; }

  transfer::Throttle throttle;
  std::optional<seglog::Position> disk_end;  // of the copy on another disk
  std::string last_error;

 private:
  static constexpr Nanos kWindow = std::chrono::milliseconds(500);

  const Clock& clock_;
  Nanos since_;  // the start of the window in which `bytes_` were copied
  Nanos copied_at_;
  std::uint64_t bytes_ = 0;
  std::uint64_t rate_ = 0;
};

}  // namespace narad::replication
