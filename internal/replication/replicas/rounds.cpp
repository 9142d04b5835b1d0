#include "internal/replication/replicas/rounds.h"

#include <algorithm>

namespace narad::replication {
namespace {

// A shorter rest is not worth a timer.
constexpr Nanos kRestMin = std::chrono::microseconds(250);
constexpr Nanos kRestMax = std::chrono::milliseconds(4);

}  // namespace

// Rounds take longer than the fastest ones when a disk or a CPU is saturated. A rest then makes
// them fewer and larger, and ends by itself once they are fast again.
void RoundPace::end(Nanos now, bool others_wait) {
  if (!began_) return;
  const Nanos took = std::min(now - *began_, kRoundMax);
  began_.reset();
  usual_ += (took - usual_) / 8;
  // The fastest time drifts up, so that it follows a lasting change of the disks or the links.
  fastest_ = std::min(took, fastest_ + (took - fastest_) / 4096);
  const Nanos rest = std::min(usual_ - fastest_, kRestMax);
  rest_until_ = others_wait && rest >= kRestMin ? now + rest : now;
}

Task<void> Rounds::join(std::shared_ptr<Rounds> rounds) {
  for (const std::uint64_t last = rounds->begun_; rounds->begun_ == last;) {
    const Nanos now = rounds->env_.clock.mono();
    if (const Nanos left = rounds->pace_.next_round_at() - now; left > Nanos(0)) {
      rounds->has_waiters_ = true;
      (void)co_await rounds->changed_.wait_for(left);
      continue;
    }
    rounds->pace_.begin(now);
    ++rounds->begun_;
    rounds->has_waiters_ = false;
    rounds->changed_.notify_all();
  }
}

void Rounds::end() {
  pace_.end(env_.clock.mono(), has_waiters_);
  changed_.notify_all();
}

}  // namespace narad::replication
