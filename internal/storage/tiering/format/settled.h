#pragma once
// The empty object with which a partition that frees its messages says, before it deletes objects,
// that the records below an offset are settled or have expired. A restored cluster relies on it.
// Pure.
//   settled-OFFSET-CLAIM
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/storage/tiering/format/chain.h"

namespace narad::tiering {

// Sorts after the names of all segments and positions.
inline constexpr std::string_view kSettledNameStart = "settled-";

struct SettledProof {
  Offset below{0};
  // The writer's StoreWriter::excused. A restored cluster must claim the store before it deletes,
  // so this tells its proofs from those of another history.
  std::uint64_t claim = 0;
  friend bool operator==(const SettledProof&, const SettledProof&) = default;
};

std::string settled_name(const SettledProof& proof);
// Accepts only what settled_name() returns.
std::optional<SettledProof> parse_settled_name(std::string_view name);

// Returns the highest offset of these proofs, or 0. With `claim`, only those that have it count.
Offset settled_below(const std::vector<SettledProof>& proofs,
                     std::optional<std::uint64_t> claim = std::nullopt);

// Returns where the remote log begins without its first objects that are missing and lie below
// `settled`. An object that the store still has is never left out.
// REQUIRES: `listed` is a whole listing.
Offset start_after_freed(const RemoteLog& remote, const std::vector<RemoteSegment>& listed,
                         Offset settled);

}  // namespace narad::tiering
