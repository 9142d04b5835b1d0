#include "internal/frontend/api/cluster/operation_json.h"

#include <algorithm>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

void write_counts(json::Writer& w, const DrainVerdict& v) {
  w.member("leaving", v.leaving);
  w.member("partitions", v.partitions).member("unused", v.unused).member("inbound", v.inbound);
}

void write_reasons(json::Writer& w, std::string_view key, const std::vector<DrainReason>& reasons) {
  w.key(key).begin_array();
  for (const DrainReason& r : reasons) {
    w.begin_object().member("rule", to_string(r.rule)).member("detail", r.detail);
    w.member("hopeless", r.hopeless);
    if (const std::string_view code = reason_code(r); !code.empty()) w.member("code", code);
    w.member("message", r.detail).end_object();
  }
  w.end_array();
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

void write_partition(json::Writer& w, const TopicPartition& partition) {
  w.member("topic", partition.topic).member("partition", partition.partition);
}

void write_partition_copies(json::Writer& w, const std::vector<PartitionCopy>& copies) {
  w.key("copies").begin_array();
  for (const PartitionCopy& copy : copies) {
    w.begin_object().member("topic", copy.topic).member("node", copy.node);
    w.member("alive", copy.alive).end_object();
  }
  w.end_array();
}

void write_replicated(json::Writer& w, const ReplicatedPartitions& replicated) {
  if (replicated.count == 0) return;
  w.key("replicated").begin_object().member("count", replicated.count);
  w.key("partitions").begin_array();
  for (const ReplicatedPartition& p : replicated.listed) {
    w.begin_object();
    write_partition(w, p.partition);
    write_partition_copies(w, p.copies);
    w.end_object();
  }
  w.end_array().end_object();
}

void write_copy(json::Writer& w, const std::string& node, const QuarantinedCopy& copy) {
  w.begin_object().member("node", node).member("kind", to_string(copy.kind));
  w.member("topic", copy.topic);
  if (copy.partition) w.member("partition", *copy.partition);
  w.member("disk", copy.disk).member("path", copy.path).member("bytes", copy.bytes);
  if (!copy.why.empty()) w.member("why", copy.why);
  if (copy.since.value() > 0) w.member("since", copy.since.value() / 1000);
  if (copy.salvage != SalvageState::none) w.member("salvage", to_string(copy.salvage));
  w.end_object();
}

// Writes the member's quarantined copies. No other node has them, so they leave with the member.
void write_quarantined(json::Writer& w, const std::string& node,
                       const Result<QuarantinedCopies>& kept) {
  w.key("quarantine").begin_object();
  if (!kept) {
    w.member("error", kept.error().text()).end_object();
    return;
  }
  const std::vector<QuarantinedCopy>& copies = kept.value().copies;
  std::uint64_t bytes = 0;
  for (const QuarantinedCopy& copy : copies) bytes += copy.bytes;
  w.member("count", copies.size() + kept.value().left_out).member("bytes", bytes);
  w.key("copies").begin_array();
  const std::size_t shown = std::min(copies.size(), kQuarantinedShown);
  for (std::size_t i = 0; i < shown; ++i) write_copy(w, node, copies[i]);
  w.end_array().end_object();
}

}  // namespace

void write_drain(json::Writer& w, const DrainVerdict& verdict, bool contract_3) {
  w.key("drain").begin_object();
  write_counts(w, verdict);
  write_reasons(w, "reasons", verdict.reasons);
  w.end_object();
  if (contract_3) return write_blocking_codes(w, verdict.reasons);
  w.key("decommission_blocked").begin_array();
  for (const DrainReason& r : verdict.reasons) w.value(to_string(r.rule));
  w.end_array();
}

void write_outlook(json::Writer& w, const DrainOutlook& outlook) {
  if (!outlook.obstacle.empty()) w.member("obstacle", outlook.obstacle);
  if (!outlook.unchecked.empty()) w.member("unchecked", outlook.unchecked);
}

std::string verdict_body(const DrainVerdict& verdict, const operations::ClusterInfo& cluster,
                         const operations::QuarantineByNode& quarantined, bool contract_3) {
  // Repeating a decommission that is already in progress always succeeds.
  const bool possible = verdict.draining || verdict.leaving || !verdict.hopeless();
  json::Writer w;
  w.begin_object().member("node", verdict.node).member("possible", possible);
  w.member("draining", verdict.draining);
  write_counts(w, verdict);
  w.member("member", verdict.node).member("would_decommission", possible);
  w.member("voter", cluster.is_voter(verdict.node));
  w.member("owned_partitions", verdict.partitions).member("inbound_moves", verdict.inbound);
  std::vector<DrainReason> reasons, waiting_for;
  for (const DrainReason& r : verdict.reasons) {
    const bool refuses = r.hopeless && !possible;
    (refuses || !contract_3 ? reasons : waiting_for).push_back(r);
  }
  write_reasons(w, "reasons", reasons);
  if (contract_3) write_reasons(w, "waiting_for", waiting_for);
  write_outlook(w, verdict.outlook);
  write_replicated(w, verdict.replicated);
  const auto kept = quarantined.find(verdict.node);
  if (kept != quarantined.end()) write_quarantined(w, verdict.node, kept->second);
  w.end_object();
  return w.take() + "\n";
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
  json::Writer w;
  w.begin_object().member("node", verdict.node).member("safe", verdict.safe());
  w.key("reasons").begin_array();
  for (const StopReason& r : verdict.reasons) {
    w.begin_object().member("rule", to_string(r.rule)).member("detail", r.detail).end_object();
  }
  w.end_array();
  write_replicated(w, verdict.replicated);
  if (verdict.held_until.value() != 0) {
    w.member("held_until", verdict.held_until.value() / 1000);
  }
  w.end_object();
  return w.take() + "\n";
}

std::string quarantine_body(const operations::QuarantineByNode& quarantined) {
  json::Writer w;
  w.begin_object().key("copies").begin_array();
  std::uint64_t left_out = 0;
  for (const auto& [node, answer] : quarantined) {
    if (!answer) continue;
    left_out += answer.value().left_out;
    for (const QuarantinedCopy& copy : answer.value().copies) write_copy(w, node, copy);
  }
  w.end_array().member("left_out", left_out).key("unanswered").begin_array();
  for (const auto& [node, answer] : quarantined) {
    if (answer) continue;
    w.begin_object().member("node", node).member("error", answer.error().text()).end_object();
  }
  w.end_array().end_object();
  return w.take() + "\n";
}

std::string rebalance_body(const RebalanceOutcome& outcome, bool dry_run) {
  json::Writer w;
  w.begin_object().member("dry_run", dry_run).key("cleared").begin_array();
  for (const ClearedTarget& c : outcome.cleared) {
    w.begin_object();
    write_partition(w, c.partition);
    w.member("to", c.to).member("reason", c.reason).end_object();
  }
  w.end_array().key("moves").begin_array();
  for (const PlannedMove& m : outcome.moves) {
    w.begin_object();
    write_partition(w, m.partition);
    w.member("from", m.from).member("to", m.to).member("to_disk", m.to_disk);
    w.member("reason", m.reason).member("at_once", m.at_once).end_object();
  }
  w.end_array().member("wanted", outcome.wanted);
  if (!outcome.obstacle.empty()) w.member("obstacle", outcome.obstacle);
  w.end_object();
  return w.take() + "\n";
}

void write_explanation(json::Writer& w, const Explanation& e, const std::optional<TooSlow>& slow) {
  write_partition(w, e.partition);
  w.member("owner", e.place.owner).member("owner_disk", e.place.owner_disk).member("used", e.used);
  w.member("target", e.place.target).member("target_disk", e.place.target_disk);
  if (!e.place.target.empty()) w.member("id", e.place.move_id);
  w.member("verdict", e.verdict).member("text", e.text).member("would_go_to", e.would_go_to);
  if (e.pinned) w.member("pinned", true);
  if (!e.queued_to.empty()) {
    w.key("queued").begin_object().member("plan", e.queued_plan);
    w.member("to", e.queued_to).member("to_disk", e.queued_disk).end_object();
  }
  if (!e.copies.empty()) write_partition_copies(w, e.copies);
  if (!e.colocated.empty()) w.member("colocated", e.colocated);
  write_too_slow(w, slow);
  w.key("members").begin_array();
  for (const ReceiverShare& m : e.members) {
    w.begin_object().member("node", m.node).member("standing", m.standing);
    w.member("owned", m.owned).member("share", m.share).end_object();
  }
  w.end_array();
}

}  // namespace narad::api
