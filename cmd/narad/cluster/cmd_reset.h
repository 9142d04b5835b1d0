#pragma once
// The part of `narad cluster decommission` that resets the node's lost partitions.
#include <optional>

#include "cmd/narad/common/session.h"

namespace narad::cli {

// Implements --reset-partitions. `verdict_target` is the route of the decommission's dry run.
// Returns the exit status if the command ends here, or nullopt if the decommission should start.
Task<Result<std::optional<int>>> reset_for_decommission(Session& s, std::string verdict_target);

}  // namespace narad::cli
