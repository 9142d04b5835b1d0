#pragma once
// The responses of the rebalance and explain routes. Pure.
#include <optional>

#include "internal/core/model/operations/operations.h"
#include "internal/frontend/responses/moves.h"

namespace narad::responses {

struct RebalanceBody : RebalanceOutcome {
  bool dry_run = false;
};

// For a replicated partition, the response has further fields.
struct ExplanationBody : Explanation {
  std::optional<TooSlow> slow;  // of its running move, or of the one that the planner would start
};

void describe(RebalanceBody& m, json::Table& t);
void describe(ExplanationBody& m, json::Table& t);

}  // namespace narad::responses
