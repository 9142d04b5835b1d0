#pragma once
// The rules for promoting the staged copy of a move whose source is dead: by the destination itself
// (a force-promote), or at an operator's request. Pure. See docs/internals/moves.md.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "internal/cluster/metastore/state.h"
#include "internal/core/wire/promote_messages.h"
#include "pkg/base/text.h"

namespace narad::moves {

// ---- Force-promote. It needs a wait of zero, and then a copy that is `promotable`.

// How long the source has been dead, by two independent clocks.
struct DeadFor {
  Nanos here{0};       // since the destination first saw the source's present dead mark
  Nanos at_leader{0};  // the source's heartbeat age
};
// Returns how much longer the source must stay dead before it may be replaced. Zero once both
// clocks have passed `delay`. An operator's promotion waits for the same time.
Nanos remaining_wait(DeadFor dead_for, Nanos delay);

enum class CopyVerdict : std::uint8_t {
  promotable,    // it is intact, and has every record that the source ever reported
  behind,        // it ends too early, or the source was never reached; intact or not
  unverifiable,  // it is long enough, but failed verification
};
// Decides whether a copy that ends at `end` may be promoted without its source. `highest_hwm` is
// the highest high watermark that the source ever reported, or empty if it was never reached.
CopyVerdict check_force_promote(bool verified, Offset end, std::optional<Offset> highest_hwm);

// ---- Promotion by an operator

// Returns `promotion` as refused by `rule`.
wire::Promotion refused(wire::Promotion promotion, std::string_view rule, std::string detail);

// Applies the rules that depend only on the metadata. If they allow the request, the outcome is
// `planned` and names the move, and its `copy` is still empty. Errors: not_found (topic or
// partition).
Result<wire::Promotion> check_promotable_move(const metastore::State& state,
                                              const wire::PromoteRequest& request);

// Applies the rules that depend on the copy and on the remaining wait. `usable`: the copy has an
// intact frame. Returns `plan` unchanged if they allow the request.
wire::Promotion check_promotable_copy(wire::Promotion plan, bool usable,
                                      const wire::PromoteRequest& request);

// Returns the end reason that the move history records.
std::string promotion_reason(const wire::Promotion& plan, const wire::PromoteRequest& request);

}  // namespace narad::moves
