#pragma once
// The rules that decide which records of a quarantined copy its partition's owner holds, and
// whether the copy may be removed. Pure. In doubt, the owner lacks a record and the copy stays.
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/listing.h"
#include "internal/core/model/operations/operations.h"
#include "internal/core/wire/quarantine_messages.h"
#include "pkg/seglog/frame.h"

namespace narad::quarantine {

// The committed part of a segment, which holds the offsets [base, end).
struct SegmentExtent {
  Offset base{0};
  Offset end{0};
  std::uint64_t bytes = 0;
  friend bool operator==(const SegmentExtent&, const SegmentExtent&) = default;
};

// Returns the owner's segment that begins at `base`, or nothing if it has none or serves a log
// other than `log`.
std::optional<SegmentExtent> segment_at_owner(const Listing& owner, LogId log, Offset base);

using BlockDigests = std::vector<std::optional<std::uint64_t>>;
// Returns whether the owner's segment has all the records of the local one. `digests_there` must
// have been read from the owner's device.
bool holds_segment(const SegmentExtent& there, const SegmentDigests& digests_there,
                   const SegmentExtent& here, const BlockDigests& digests_here);

// Returns whether `bytes_there`, which the owner has at the position of a local frame, begin with
// an intact copy of that frame that is part of the owner's log.
bool holds_frame(const SegmentExtent& there, std::string_view bytes_there, LogId log,
                 const seglog::FrameHeader& frame);

// Add a finding to the report, and keep its lists within their limits. A record that is not part of
// the copy's log has no offset.
void count_stranded(PartReport& report, std::optional<Offset> offset, std::uint64_t bytes);
// The salvage then ends as partial.
void count_presumed(PartReport& report);
void count_unreadable(PartReport& report, std::string_view what, std::uint64_t records);

struct RemovalCase {
  bool accept_loss = false;
  // The state of the salvage on record, if it is about the copy's present files and the partition's
  // present log.
  SalvageState salvage = SalvageState::none;
  // The findings for the whole copy; nothing until the comparison with the owners has ended.
  std::optional<std::vector<PartReport>> examined;
};
bool may_remove(const RemovalCase& c);

}  // namespace narad::quarantine
