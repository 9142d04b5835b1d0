#pragma once
// The findings for what the nodes report about themselves. Pure.
#include "internal/operations/findings/collector.h"

namespace narad::findings {

// Nodes report this setting, but may differ in it.
inline constexpr std::string_view kMoveRateSetting = "moves.max_bytes_per_second=";

// Adds a finding for each trouble and each alert of the member.
void check_reports(const MemberFacts& member, Collector& out);
// Names each setting in which the members differ, with its values.
void check_settings(const std::vector<MemberFacts>& members, Collector& out);

}  // namespace narad::findings
