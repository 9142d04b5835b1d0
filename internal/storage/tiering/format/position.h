#pragma once
// The names of a partition's consumer positions in the store. Pure.
//
// Each position is an object of its own:
//   acked-OFFSET-DIGEST.position.json
// A restore or an adoption can give an offset to another record. So the digest identifies the
// content of the object that holds the last acked record.
//
// Clusters below feature level 13 wrote one plain position, named kPositionName. A bucket may still
// have it, so an adoption reads it, and the first position with a digest replaces it.
#include <optional>
#include <string>
#include <string_view>

#include "internal/storage/tiering/format/chain.h"

namespace narad::tiering {

// Sorts after the names of all segments, and before those of all positions.
inline constexpr std::string_view kPositionNameStart = "acked-";

// Returns nullopt if the chain lacks the last acked record. Position 0 always has a name.
std::optional<std::string> position_name(Offset acked_below, const Chain& chain);
// Returns the offset in such a name, whichever chain it was made for.
std::optional<Offset> offset_in_position_name(std::string_view name);

}  // namespace narad::tiering
