#include "internal/placement/moves/destination/copy_rules.h"

#include <algorithm>

namespace narad::moves {

Disposal decide_disposal(const DisposalCase& c) {
  if (!c.holds_records || c.topic_deleted) return Disposal::remove;
  if (c.owned_here) {
    return c.installed_from_source && !c.uninstalled ? Disposal::remove : Disposal::keep;
  }
  if (!c.row_exists || c.source_gone) return Disposal::quarantine;
  if (!c.owner) return Disposal::ask_owner;
  const bool same_log = c.log == LogId(0) || c.owner->log == LogId(0) || c.log == c.owner->log;
  const bool has_all = same_log && c.owner->hwm >= c.end && c.owner->divergence.empty();
  return has_all ? Disposal::remove : Disposal::quarantine;
}

CopiedPositions copied_positions(const Listing& listing, Offset hwm) {
  CopiedPositions out;
  out.capped = listing.frontier > hwm;
  out.positions.frontier = std::min(listing.frontier, hwm);
  for (const AckedRun& run : listing.acked_ahead) {
    const Offset begin = std::max(run.begin, out.positions.frontier);
    const Offset end = std::min(run.end, hwm);
    if (begin < end) out.positions.acked_ahead.push_back({begin, end});
  }
  return out;
}

}  // namespace narad::moves
