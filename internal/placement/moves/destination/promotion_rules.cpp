#include "internal/placement/moves/destination/promotion_rules.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::moves {
namespace {

std::string command_for(std::string_view command, const TopicPartition& partition) {
  return shell_command(command, {partition.topic, cat(partition.partition)});
}

std::string resume_command(const metastore::State& state, const Assignment& move,
                           const TopicPartition& partition) {
  const std::string_view resume = "narad cluster moves resume";
  if (move.paused) return command_for(resume, partition);
  if (state.moves_paused) return cat(resume, " --all");
  const metastore::Member* source = state.members.find(move.owner_node);
  const bool at_source = source != nullptr && source->moves_paused;
  return cat(resume, " --node ", shell_quote(at_source ? move.owner_node : move.target_node));
}

}  // namespace

Nanos remaining_wait(DeadFor dead_for, Nanos delay) {
  const Nanos shortest = std::min(dead_for.here, dead_for.at_leader);
  if (shortest > delay) return Nanos(0);
  return delay - shortest + Nanos(1);
}

CopyVerdict check_force_promote(bool verified, Offset end, std::optional<Offset> highest_hwm) {
  if (!highest_hwm || end < *highest_hwm) return CopyVerdict::behind;
  return verified ? CopyVerdict::promotable : CopyVerdict::unverifiable;
}

wire::Promotion refused(wire::Promotion promotion, std::string_view rule, std::string detail) {
  promotion.outcome = wire::PromoteOutcome::refused;
  promotion.rule = rule;
  promotion.detail = std::move(detail);
  return promotion;
}

Result<wire::Promotion> check_promotable_move(const metastore::State& state,
                                              const wire::PromoteRequest& request) {
  const std::string name = to_string(request.partition);
  const Assignment* row = state.assignment(request.partition.topic, request.partition.partition);
  if (row == nullptr) return Error(Errc::not_found, cat("there is no partition ", name));
  const metastore::Member* source = state.members.find(row->owner_node);
  wire::Promotion plan;
  plan.outcome = wire::PromoteOutcome::planned;
  plan.source = row->owner_node;
  plan.target = row->target_node;
  plan.move_id = row->move_id;
  if (source != nullptr) plan.dead_mark = source->dead_mark;
  if (plan.target.empty()) {
    return refused(plan, "no_move",
                   cat(name, " is not being moved, so there is no copy to promote",
                       plan.source.empty() ? "" : "; its owner is ", plan.source));
  }
  if (plan.target == plan.source) {
    return refused(plan, "same_node",
                   cat(name, " is moving between two disks of ", plan.source,
                       ", and such a move is never promoted. If the old disk is lost, abort the "
                       "move, reset the partition, and salvage the quarantined copy"));
  }
  if (source != nullptr && source->status != metastore::MemberStatus::dead) {
    return refused(plan, "source_alive",
                   cat("the source ", plan.source,
                       " is not marked dead. If it has lost its copy, stop it and leave it "
                       "stopped; otherwise let the move finish"));
  }
  if (request.move_id.value_or(plan.move_id) != plan.move_id ||
      request.dead_mark.value_or(plan.dead_mark) != plan.dead_mark) {
    return refused(plan, "move_changed",
                   cat("the move of ", name,
                       " was replaced, or its source ran again, after the loss was shown. Check "
                       "the loss again"));
  }
  const metastore::Member* target = state.members.find(plan.target);
  if (target == nullptr || target->status == metastore::MemberStatus::dead) {
    return refused(plan, "target_dead",
                   cat("the destination ", plan.target, ", which has the copy, is dead. Start it"));
  }
  if (state.paused(*row)) {
    return refused(plan, "paused",
                   cat("the move is paused. Resume it first with ",
                       resume_command(state, *row, request.partition)));
  }
  return plan;
}

wire::Promotion check_promotable_copy(wire::Promotion plan, bool usable,
                                      const wire::PromoteRequest& request) {
  if (!usable || (plan.copy.records == 0 && plan.copy.missing_records > 0)) {
    return refused(plan, "nothing_staged",
                   cat(plan.target, " has no intact record of ", to_string(request.partition),
                       ". If the disk of ", plan.source, " is lost, give the partition up: run ",
                       command_for("narad cluster moves abort", request.partition), " and then ",
                       command_for("narad cluster reset-partition", request.partition)));
  }
  if (plan.copy.records < request.records.value_or(0)) {
    return refused(plan, "copy_changed",
                   cat("the copy now has ", plan.copy.records, " intact records, not ",
                       *request.records, ". Check the loss again"));
  }
  if (request.accept_loss && plan.wait_ms > 0) {
    const auto left =
        std::chrono::ceil<std::chrono::seconds>(std::chrono::milliseconds(plan.wait_ms));
    return refused(plan, "too_early",
                   cat(plan.source, " may still be running and committing records. Try again in ",
                       format_duration(left)));
  }
  return plan;
}

std::string promotion_reason(const wire::Promotion& plan, const wire::PromoteRequest& request) {
  return cat("loss accepted by ", request.by.empty() ? "an operator" : request.by, ": source ",
             plan.source, " is dead; records known to be missing: ", plan.copy.missing_records);
}

}  // namespace narad::moves
