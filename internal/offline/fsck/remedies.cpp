// Adds `narad fsck --repair` to the remedies of the findings that it can repair, and refers damage
// in the log of a replica to the running cluster.
#include <algorithm>

#include "internal/offline/fsck/survey.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::fsck {
namespace {

constexpr Code kRepairable[] = {Code::node_json_missing,
                                Code::node_json_damaged,
                                Code::disk_id_missing,
                                Code::disk_id_damaged,
                                Code::disk_foreign,
                                Code::incarnation_missing,
                                Code::incarnation_damaged,
                                Code::log_id_mixed,
                                Code::hwm_damaged,
                                Code::consumer_state_foreign,
                                Code::consumer_snapshot_damaged,
                                Code::consumer_journal_damaged,
                                Code::delivery_counts_damaged,
                                Code::wal_checkpoint_missing,
                                Code::wal_checkpoint_damaged,
                                Code::wal_header_damaged,
                                Code::wal_refused,
                                Code::metastore_foreign,
                                Code::current_missing,
                                Code::current_damaged,
                                Code::raft_log_damaged,
                                Code::state_damaged};

constexpr Code kRepairedByReplicas[] = {Code::log_missing,           Code::log_id_unknown,
                                        Code::log_id_mixed,          Code::segment_corrupt,
                                        Code::segment_short,         Code::segments_missing,
                                        Code::acked_records_lost,    Code::hwm_damaged,
                                        Code::consumer_ahead_of_log, Code::cursor_ahead_of_log};

void refer_to_replicas(Report& report) {
  report.edit([](Finding& finding) {
    if (finding.kind != Kind::problem || std::ranges::count(kRepairedByReplicas, finding.code) == 0)
      return;
    finding.remedy =
        "check the disk, and start the node: the running cluster restores this replica from the "
        "others. Do not edit its files, and stop no other node until narad cluster verify finds no "
        "difference";
  });
}

void suggest(Report& report, const std::string& operands) {
  const std::string command = cat("narad fsck --repair ", operands);
  report.edit([&](Finding& finding) {
    if (finding.in_copy || finding.kind == Kind::note) return;
    std::string& remedy = finding.remedy;
    if (finding.code == Code::repair_interrupted) {
      remedy = cat("run ", command, " again, or take it back with narad fsck --undo ", operands);
    } else if (finding.code == Code::newer_format) {
      remedy += cat(". If no newer release has run here, run ", command);
    } else if (finding.kind != Kind::problem ||
               std::ranges::count(kRepairable, finding.code) == 0) {
      return;
    } else if (remedy.starts_with("none needed")) {
      remedy += cat(". To repair it now, run ", command);
    } else {
      remedy = cat("run ", command, remedy.empty() ? "" : ". Alternatively, ", remedy);
    }
  });
}

std::string operands_of(const NodeData& node) {
  std::string words;
  for (const datadir::Disk& disk : node.disks) {
    words += cat(words.empty() ? "" : " ", shell_path(disk.path));
  }
  return words;
}

}  // namespace

void suggest_repairs(Survey& survey) {
  for (const auto& node : survey.nodes) suggest(node->report, operands_of(*node));
  for (Unit& unit : survey.units) {
    if (unit.node != nullptr) suggest(unit.report, operands_of(*unit.node));
    if (!unit.data_dir.empty()) suggest(unit.report, shell_path(unit.data_dir));
    const CopyKind kind = unit.copy.kind;
    if ((unit.copy.replicated && kind == CopyKind::partition) || kind == CopyKind::incoming) {
      refer_to_replicas(unit.report);
    }
  }
}

}  // namespace narad::fsck
