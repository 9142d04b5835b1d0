#include "internal/replication/replicas/hang_watch.h"

#include "internal/cluster/metastore/catch_up.h"
#include "pkg/async/timeout.h"

namespace narad::replication {

Task<void> HangWatch::run(std::function<void()> resumed) {
  for (;;) {
    awake_at_ = env_.clock.mono();
    co_await sleep_for(env_, silence_ / 4);
    if (!has_hung()) continue;
    catching_up_ = true;
    // Without a leader, the node serves what it has, as one that is cut off does.
    metastore::CatchUp how{2 * silence_, 2 * silence_, silence_ / 16};
    co_await metastore::catch_up(env_, metastore_, std::move(how));
    catching_up_ = false;
    awake_at_.reset();
    resumed();
  }
}

}  // namespace narad::replication
