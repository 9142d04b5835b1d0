#pragma once
// Reads and writes the objects from which an adoption rebuilds a topic (manifest.h). Runs on the
// node's loop.
#include <string>

#include "internal/storage/tiering/context.h"

namespace narad::tiering {

// Returns the text of the manifest below a topic's prefix. It is empty if the object is missing,
// archived or too large.
Task<Result<std::string>> read_manifest_text(ClusterStore& store, std::string prefix);

// Writes a position below a partition's prefix. Fails with conflict if the chain lacks the last
// acked record.
Task<Result<void>> write_position(Context& context, std::string prefix, Offset acked_below,
                                  ChainPtr chain);
// Removes the positions that a written one replaces, including a plain one (format/position.h).
Task<Result<void>> remove_replaced_positions(Context& context, std::string prefix,
                                             Offset acked_below);

}  // namespace narad::tiering
