#pragma once
// Decides whether the mirrors can speak for an ingress WAL whose node does not respond. Pure.
#include <string>

#include "internal/cluster/metastore/state.h"
#include "pkg/base/result.h"

namespace narad::queue_admin {

// Succeeds only if each message of the topic that `node` has confirmed, and that is not dispatched,
// has a copy on another member. Otherwise the error says why one may have none.
Result<void> check_mirrors_cover(const metastore::State& state, const Topic& topic,
                                 const std::string& node);

}  // namespace narad::queue_admin
