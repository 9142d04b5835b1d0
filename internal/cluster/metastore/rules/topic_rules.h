#pragma once
// Checks of a new topic, or of new partitions, against the rest of the cluster. Pure.
#include <string_view>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// Returns conflict if another topic's name differs from `name` only in letter case. Clients look
// for the words "differs only in letter case" in the text.
Result<void> check_letter_case(const State& state, std::string_view name);

// Returns unavailable if there are live members and all of them are being decommissioned.
Result<void> check_a_member_stays(const State& state);

}  // namespace narad::metastore
