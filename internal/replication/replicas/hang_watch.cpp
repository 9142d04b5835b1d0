#include "internal/replication/replicas/hang_watch.h"

#include "pkg/async/timeout.h"

namespace narad::replication {

Task<void> HangWatch::run(std::function<void()> resumed) {
  for (;;) {
    awake_at_ = env_.clock.mono();
    co_await sleep_for(env_, silence_ / 4);
    if (!has_hung()) continue;
    catching_up_ = true;
    // Without a leader, the node serves what it has, as one that is cut off does.
    const Deadline deadline = Deadline::after(env_, 2 * silence_);
    while (!deadline.passed(env_) && !co_await metastore_.barrier(deadline.left(env_)))
      co_await sleep_for(env_, silence_ / 16);
    catching_up_ = false;
    awake_at_.reset();
    resumed();
  }
}

}  // namespace narad::replication
