#pragma once
// Builds a node's tiered storage from its configuration.
#include <memory>

#include "internal/core/config/config.h"
#include "internal/node/node.h"
#include "internal/placement/moves/sweep/sweep.h"
#include "internal/storage/tiering/tiering_service.h"

namespace narad::node {

// Makes no request to the store, so a node also starts while that is down.
Result<std::unique_ptr<tiering::Service>> open_tiering(Env& env, const Config& config,
                                                       const NodeOptions& options,
                                                       tiering::Uses uses);

// Returns the check with which the sweep compares a stale copy with the store.
moves::StoreCheck store_check(tiering::Service& tiering);

}  // namespace narad::node
