#include "internal/storage/tiering/format/settled.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::tiering {

std::string settled_name(const SettledProof& proof) {
  return cat(kSettledNameStart, name_before(proof.below), '-', to_hex16(proof.claim));
}

// A field that cannot be parsed becomes 0, so the final comparison fails.
std::optional<SettledProof> parse_settled_name(std::string_view name) {
  if (!name.starts_with(kSettledNameStart)) return std::nullopt;
  const std::string_view fields = name.substr(kSettledNameStart.size());
  const std::size_t dash = fields.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const SettledProof proof{Offset(parse_number<std::uint64_t>(fields.substr(0, dash)).value_or(0)),
                           parse_hex16(fields.substr(dash + 1)).value_or(0)};
  return settled_name(proof) == name ? std::optional(proof) : std::nullopt;
}

Offset settled_below(const std::vector<SettledProof>& proofs, std::optional<std::uint64_t> claim) {
  Offset highest{0};
  for (const SettledProof& proof : proofs) {
    if (!claim || proof.claim == *claim) highest = std::max(highest, proof.below);
  }
  return highest;
}

Offset start_after_freed(const RemoteLog& remote, const std::vector<RemoteSegment>& listed,
                         Offset settled) {
  const std::vector<OffsetSpan> missing = missing_spans(remote, listed);
  if (missing.empty() || missing.front().from > remote.start) return remote.start;
  return std::clamp(settled, remote.start, missing.front().to);
}

}  // namespace narad::tiering
