#include "internal/core/model/operations/operations.h"

#include <algorithm>

#include "pkg/base/assert.h"

namespace narad {

std::string_view to_string(DrainRule rule) {
  switch (rule) {
    case DrainRule::owns_partitions:
      return "owns_partitions";
    case DrainRule::move_target:
      return "move_target";
    case DrainRule::min_voters:
      return "min_voters";
    case DrainRule::no_live_majority:
      return "no_live_majority";
    case DrainRule::is_leader:
      return "is_leader";
    case DrainRule::no_receiver:
      return "no_receiver";
    case DrainRule::dead_owner:
      return "dead_owner";
    case DrainRule::ingress_backlog:
      return "ingress_backlog";
    case DrainRule::unreachable:
      return "unreachable";
    case DrainRule::stale_copies:
      return "stale_copies";
  }
  NARAD_ASSERT(false, "unknown rule");
}

std::string_view reason_code(const DrainReason& reason) {
  switch (reason.rule) {
    case DrainRule::owns_partitions:
      return reason.waits_for_slot ? "move_budget_full" : "";
    case DrainRule::move_target:
      return "move_target";
    case DrainRule::min_voters:
      return "below_min_voters";
    case DrainRule::no_live_majority:
      return "no_healthy_majority";
    case DrainRule::is_leader:
      return "leader_transfer";
    case DrainRule::no_receiver:
      return "no_receivers";
    case DrainRule::dead_owner:
      return "owner_dead";
    case DrainRule::ingress_backlog:
      return "dispatch_backlog";
    case DrainRule::unreachable:
      return "node_status_unavailable";
    case DrainRule::stale_copies:
      return "";
  }
  NARAD_ASSERT(false, "unknown rule");
}

std::string_view to_string(StopRule rule) {
  switch (rule) {
    case StopRule::owns_partitions:
      return "owns_partitions";
    case StopRule::min_in_sync:
      return "min_in_sync";
    case StopRule::object_store:
      return "object_store";
    case StopRule::move_source:
      return "move_source";
    case StopRule::move_target:
      return "move_target";
    case StopRule::ingress_backlog:
      return "ingress_backlog";
    case StopRule::no_live_majority:
      return "no_live_majority";
    case StopRule::unreachable:
      return "unreachable";
  }
  NARAD_ASSERT(false, "unknown rule");
}

std::string_view to_string(QuarantineKind kind) {
  switch (kind) {
    case QuarantineKind::partition:
      return "partition";
    case QuarantineKind::staged:
      return "staged";
    case QuarantineKind::topic:
      return "topic";
  }
  NARAD_ASSERT(false, "unknown kind");
}

std::string_view to_string(SalvageState state) {
  switch (state) {
    case SalvageState::none:
      return "none";
    case SalvageState::started:
      return "started";
    case SalvageState::complete:
      return "complete";
    case SalvageState::partial:
      return "partial";
  }
  NARAD_ASSERT(false, "unknown state");
}

bool DrainVerdict::hopeless() const {
  return std::any_of(reasons.begin(), reasons.end(), [](const auto& r) { return r.hopeless; });
}

bool DrainVerdict::has(DrainRule rule) const {
  return std::any_of(reasons.begin(), reasons.end(), [&](const auto& r) { return r.rule == rule; });
}

}  // namespace narad
