#pragma once
// Departures, plans and their reasons as bodies (http-api 7). Each ends with a newline, but for
// write_drain(). Pure.
#include <string>

#include "internal/api/admin.h"
#include "internal/api/broker.h"
#include "internal/api/move_json.h"
#include "internal/api/status.h"
#include "internal/model/operations.h"

namespace narad::json {
class Writer;
}

namespace narad::api {

// The two members that the answer about members has of one that drains: `drain` and
// `decommission_blocked`.
void write_drain(json::Writer& w, const DrainVerdict& verdict);

// So many of the copies that a member keeps aside are named in a verdict; the rest is counted.
inline constexpr std::size_t kQuarantinedShown = 5;
// A verdict by itself, `possible` if a drain would be accepted; with what the member keeps in
// quarantine, as far as it was asked.
std::string verdict_body(const DrainVerdict& verdict, const QuarantineByNode& quarantined);
// Why a drain is not begun: everything that would never pass. REQUIRES: verdict.hopeless().
Refusal hopeless_drain(const DrainVerdict& verdict);

std::string stop_body(const StopVerdict& verdict);
// A node that is slower is named as one that did not answer.
inline constexpr Nanos kQuarantineDeadline = std::chrono::milliseconds(1500);
std::string quarantine_body(const QuarantineByNode& quarantined);
std::string rebalance_body(const RebalanceOutcome& outcome, bool dry_run);
// `slow`: of the move that it is on, or would be.
std::string explanation_body(const Explanation& explanation, const std::optional<TooSlow>& slow);

}  // namespace narad::api
