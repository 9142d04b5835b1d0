#pragma once
// JSON response bodies of the decommission, safe-to-stop and quarantine routes. Pure functions.
// Every *_body() result ends with a newline.
#include <string>

#include "internal/core/model/operations/operations.h"
#include "internal/frontend/api/broker.h"
#include "internal/frontend/api/status.h"
#include "internal/operations/interface/admin.h"
#include "pkg/json/writer.h"

namespace narad::api {

// Writes the `drain` and `decommission_blocked` fields of a draining member in the member list.
// `decommission_blocked` lists the reasons that have a code, and is left out if there are none.
void write_drain(json::Writer& w, const DrainVerdict& verdict);

// Returns the body for a decommission dry run. `possible` is true if the decommission would be
// accepted. The member's quarantined copies are included if `quarantined` has an entry for it.
// `reasons` has only what refuses the decommission, and `waiting_for` the rest.
std::string verdict_body(const DrainVerdict& verdict, const operations::ClusterInfo& cluster,
                         const operations::QuarantineByNode& quarantined);
// Returns the refusal of a decommission, with every reason that would not clear by itself.
// REQUIRES: verdict.hopeless().
Refusal hopeless_drain(const DrainVerdict& verdict);

std::string stop_body(const StopVerdict& verdict);
// A node that takes longer to list its quarantined copies is reported as not responding.
inline constexpr Nanos kQuarantineDeadline = std::chrono::milliseconds(1500);
std::string quarantine_body(const operations::QuarantineByNode& quarantined);

}  // namespace narad::api
