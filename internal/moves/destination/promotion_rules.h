#pragma once
// The rules for an operator's request to promote the staged copy of a move whose source is dead.
// Pure. See docs/internals/moves.md, "Promotion by an operator".
#include <string>
#include <string_view>

#include "internal/metastore/state.h"
#include "internal/wire/promote_messages.h"

namespace narad::moves {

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
