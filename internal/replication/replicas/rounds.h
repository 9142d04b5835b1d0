#pragma once
// Rounds lets the small writes of one partition gather. A follower takes one call at a time, so a
// write that begins before the last one is committed would only wait for that call. It waits here
// instead, where later requests can join it, and the log and the journal of leases then share the
// next call. Runs on the node's loop. See docs/internals/commits.md.
#include <memory>
#include <optional>

#include "pkg/async/event.h"
#include "pkg/async/task.h"

namespace narad::replication {

// Decides when the next round may begin. Pure.
class RoundPace {
 public:
  // A round that takes longer holds up no write.
  static constexpr Nanos kRoundMax = std::chrono::milliseconds(20);

  Nanos next_round_at() const { return began_ ? *began_ + kRoundMax : rest_until_; }
  void begin(Nanos now) { began_ = now; }
  // Everything that was written is committed. `others_wait`: a write is waiting for the next round.
  void end(Nanos now, bool others_wait);

 private:
  std::optional<Nanos> began_;
  Nanos rest_until_{0};
  Nanos fastest_ = kRoundMax;
  Nanos usual_{0};  // a moving average
};

class Rounds {
 public:
  explicit Rounds(Env& env) : env_(env), changed_(env) {}

  // Returns when a write may begin: at the latest after RoundPace::kRoundMax and one rest.
  static Task<void> join(std::shared_ptr<Rounds> rounds);
  // Call when everything that was written is committed.
  void end();

 private:
  Env& env_;
  RoundPace pace_;
  std::uint64_t begun_ = 0;
  bool has_waiters_ = false;
  Event changed_;
};

}  // namespace narad::replication
