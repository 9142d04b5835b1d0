#include "internal/frontend/api/cluster/operation_json.h"

#include <utility>
#include <vector>

#include "internal/frontend/responses/drains.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

responses::DrainState drain_state(const DrainVerdict& v) {
  responses::DrainState drain{v.leaving, v.partitions, v.unused, v.inbound, {}};
  for (const DrainReason& r : v.reasons) {
    drain.reasons.push_back(
        {{std::string(to_string(r.rule)), r.detail}, r.hopeless, std::string(reason_code(r))});
  }
  return drain;
}

void write_blocking_codes(json::Writer& w, std::vector<DrainReason> reasons) {
  std::erase_if(reasons, [](const DrainReason& r) { return reason_code(r).empty(); });
  if (reasons.empty()) return;
  w.key("decommission_blocked").begin_array();
  for (const DrainReason& r : reasons) {
    w.begin_object().member("code", reason_code(r)).member("message", r.detail).end_object();
  }
  w.end_array();
}

responses::QuarantineBody all_copies(const operations::QuarantineByNode& quarantined) {
  responses::QuarantineBody body;
  for (const auto& [node, answer] : quarantined) {
    if (!answer) {
      body.unanswered.push_back({node, answer.error().text()});
      continue;
    }
    body.left_out += answer.value().left_out;
    for (const QuarantinedCopy& copy : answer.value().copies) {
      const std::string salvage(copy.salvage == SalvageState::none ? "" : to_string(copy.salvage));
      body.copies.push_back({copy, node, std::string(to_string(copy.kind)), salvage});
    }
  }
  return body;
}

}  // namespace

void write_drain(json::Writer& w, const DrainVerdict& verdict) {
  w.key("drain").raw(json::encode(drain_state(verdict), responses::describe));
  write_blocking_codes(w, verdict.reasons);
}

std::string verdict_body(const DrainVerdict& verdict, const operations::ClusterInfo& cluster,
                         const operations::QuarantineByNode& quarantined) {
  // Repeating a decommission that is already in progress always succeeds.
  const bool possible = verdict.draining || verdict.leaving || !verdict.hopeless();
  responses::VerdictBody body{verdict.node, possible, verdict.draining,
                              cluster.is_voter(verdict.node), drain_state(verdict)};
  for (const responses::DrainObstacle& r : std::exchange(body.drain.reasons, {}))
    (r.hopeless && !possible ? body.drain.reasons : body.waiting_for).push_back(r);
  body.outlook = verdict.outlook;
  body.replicated = verdict.replicated;
  if (const auto kept = quarantined.find(verdict.node); kept != quarantined.end())
    body.quarantine = copies_on(verdict.node, all_copies({*kept}));
  return to_body(body);
}

Refusal hopeless_drain(const DrainVerdict& verdict) {
  NARAD_ASSERT(verdict.hopeless());
  Refusal refusal;
  refusal.text = cat("member ", verdict.node, " cannot be decommissioned: ");
  for (const DrainReason& r : verdict.reasons) {
    if (!r.hopeless) continue;
    if (!refusal.reasons.empty()) refusal.text += "; ";
    refusal.text += r.detail;
    refusal.reasons.push_back(
        {std::string(to_string(r.rule)), r.detail, std::string(reason_code(r))});
  }
  refusal.code = refusal.reasons.front().rule;
  return refusal;
}

std::string stop_body(const StopVerdict& verdict) {
  responses::StopBody body{
      verdict.node, verdict.safe(), {}, verdict.replicated, verdict.held_until};
  for (const StopReason& r : verdict.reasons)
    body.reasons.push_back({std::string(to_string(r.rule)), r.detail});
  return to_body(body);
}

std::string quarantine_body(const operations::QuarantineByNode& quarantined) {
  return to_body(all_copies(quarantined));
}

}  // namespace narad::api
