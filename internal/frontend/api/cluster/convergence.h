#pragma once
// Detects moves that will not converge. If a partition is written at least as fast as its move may
// copy, the copy never catches up, and the remainder has to be copied while the partition is
// frozen. The responses that start or explain such a move include a warning.
#include <optional>

#include "internal/frontend/api/cluster/move_json.h"
#include "internal/frontend/api/routes.h"

namespace narad::api {

// Returns both rates if the move will not converge. `move` is the partition's assignment with the
// destination filled in, for a running or a planned move. Also returns nullopt if the owner does
// not report its write rate in time; the list of moves shows that rate later.
Task<std::optional<TooSlow>> too_slow(Context& context, TopicPartition partition, Assignment move);

}  // namespace narad::api
