#pragma once
// Waiting for a current view, for callers that go on with an old one if no leader responds.

#include <functional>

#include "internal/cluster/metastore/metastore.h"

namespace narad::metastore {

struct CatchUp {
  Nanos limit;                                            // of the whole wait
  Nanos round;                                            // of one barrier
  Nanos pause;                                            // after a barrier that failed
  std::function<bool()> is_needed = [] { return true; };  // asked before each barrier
};

// Repeats a read barrier until one passes, the limit is over, or the view is no longer needed.
Task<void> catch_up(Env& env, Proposer& metastore, CatchUp how);

}  // namespace narad::metastore
