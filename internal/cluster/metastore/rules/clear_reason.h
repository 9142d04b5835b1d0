#pragma once
// Classifies the reason for which a move was cleared. The reason is a text in ClearTarget and in
// the move history, whose first words are a stored format. Only this function reads them. Pure.
#include <cstdint>
#include <string_view>

#include "internal/cluster/metastore/rules/move_rules.h"

namespace narad::metastore {

enum class ClearReason : std::uint8_t {
  aborted,          // by an operator
  target_full,      // the destination lacks free space
  target_unusable,  // the leader found the destination dead, draining, faulty or missing
  other,
};

// apply() decides by the result, so it must stay the same for every text.
constexpr ClearReason parse_clear_reason(std::string_view text) {
  if (text.starts_with(kAbortedBy)) return ClearReason::aborted;
  if (text.starts_with(kTargetFull)) return ClearReason::target_full;
  return text.starts_with("target_") ? ClearReason::target_unusable : ClearReason::other;
}

}  // namespace narad::metastore
