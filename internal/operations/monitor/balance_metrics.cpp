#include "internal/operations/monitor/balance_metrics.h"

#include <map>
#include <string_view>

#include "internal/cluster/metastore/rules/move_blocks.h"

namespace narad::monitor {

void BalanceMetrics::publish(const placement::BalancerReport& report) {
  publish_moves(report);
  publish_drains(report);
  registry_.gauge("narad_colocated_child_partitions")
      .set(static_cast<double>(report.colocated_child_partitions));
}

void BalanceMetrics::publish_moves(const placement::BalancerReport& report) {
  std::map<std::string_view, std::uint64_t> counts;
  // Each series is 0 without such a move, so that an alert sees it rise and fall.
  for (const metastore::BlockText& block : metastore::kBlocksInMetadata) counts[block.word] = 0;
  for (const placement::MoveInFlight& move : report.blocked) {
    for (const std::string_view block : move.blocks) ++counts[block];
  }
  for (const auto& [block, count] : counts) {
    registry_.gauge("narad_moves_blocked", {std::string(block)}).set(static_cast<double>(count));
  }
}

void BalanceMetrics::publish_drains(const placement::BalancerReport& report) {
  std::set<std::pair<std::string, std::string>> now;
  for (const DrainVerdict& drain : report.drains) {
    for (const DrainReason& reason : drain.reasons) {
      const std::string_view name = reason_code(reason);
      if (!name.empty()) now.emplace(drain.node, std::string(name));
    }
  }
  drains_.insert(now.begin(), now.end());
  for (const auto& series : drains_) {
    registry_.gauge("narad_decommission_blocked", {series.first, series.second})
        .set(now.contains(series) ? 1 : 0);
  }
}

}  // namespace narad::monitor
