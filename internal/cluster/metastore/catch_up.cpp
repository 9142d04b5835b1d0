#include "internal/cluster/metastore/catch_up.h"

#include <algorithm>

#include "pkg/async/timeout.h"

namespace narad::metastore {

Task<void> catch_up(Env& env, Proposer& metastore, CatchUp how) {
  const Deadline deadline = Deadline::after(env, how.limit);
  while (how.is_needed() && !deadline.passed(env) &&
         !co_await metastore.barrier(std::min(how.round, deadline.left(env))))
    co_await sleep_for(env, how.pause);
}

}  // namespace narad::metastore
