#pragma once
// A move's rules about its staged copy: which consumer positions the copy gets, and whether a
// staging directory is removed or quarantined. Pure.
#include <cstdint>
#include <optional>
#include <string>

#include "internal/core/model/operations/listing.h"
#include "internal/storage/delivery/lease_types.h"

namespace narad::moves {

// The consumer positions that the copy starts with. No offset at or past `hwm` counts as acked.
struct CopiedPositions {
  delivery::ConsumerPositions positions;
  bool capped = false;  // the listed frontier was past `hwm`
};
CopiedPositions copied_positions(const Listing& listing, Offset hwm);

// The facts about a staging directory that no running move needs.
struct DisposalCase {
  bool topic_deleted = false;  // the deletion of this incarnation is applied (behind a barrier)
  bool row_exists = false;     // in this incarnation
  bool holds_records = false;
  LogId log{0};   // of the staged copy; 0 if unknown
  Offset end{0};  // of the staged copy
  bool owned_here = false;
  // The partition's path holds a copy that a move from the same source installed. Unless this move
  // has uninstalled a copy (the next field), the flip of an earlier attempt was applied after all.
  bool installed_from_source = false;
  bool uninstalled = false;
  bool source_gone = false;  // the source is marked dead or is not a member
  // The current owner's listing after the move had ended; empty until it has been queried.
  struct Owner {
    LogId log{0};
    Offset hwm{0};
    std::string divergence;  // how its history differs from the staged one; empty if it does not
  };
  std::optional<Owner> owner;
};
enum class Disposal : std::uint8_t {
  remove,
  quarantine,
  keep,       // leave it in place for an operator
  ask_owner,  // fill in DisposalCase::owner and decide again
};
Disposal decide_disposal(const DisposalCase& c);

}  // namespace narad::moves
