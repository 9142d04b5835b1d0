#include "internal/placement/moves/host/move_metrics.h"

#include <algorithm>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/json/document.h"

namespace narad::moves::host {
namespace {

std::optional<std::uint64_t> frozen_ms_of(const std::string& receipt) {
  constexpr std::size_t kDepthMax = 8;
  const auto document = json::Document::parse(receipt, kDepthMax);
  if (!document || !document.value().root().is(json::Kind::object)) return std::nullopt;
  const auto frozen = document.value().root().find("frozen_ms");
  return frozen && frozen->is(json::Kind::number) ? frozen->as_uint64() : std::nullopt;
}

}  // namespace

void MoveMetrics::publish(const RunnerStats& stats, const std::vector<wire::MoveReport>& in_flight,
                          const metastore::ViewPtr& state, const std::string& self) {
  const auto blocked = [&](std::string_view reason, std::uint64_t count) {
    registry_.gauge("narad_moves_blocked", {std::string(reason)}).set(static_cast<double>(count));
  };
  blocked("copy_unverifiable", stats.blocked_unverifiable);
  blocked("source_dead_copy_behind", stats.blocked_copy_behind);
  blocked("source_went_back", stats.blocked_went_back);
  blocked("source_data_missing", stats.blocked_data_missing);
  blocked("repeated_failure", stats.blocked_failing);
  registry_.gauge("narad_moves_inflight").set(static_cast<double>(in_flight.size()));
  registry_.clear("narad_move_bytes_remaining");
  for (const wire::MoveReport& r : in_flight) {
    const TopicPartition& id = r.move.partition;
    registry_.gauge("narad_move_bytes_remaining", {id.topic, to_string(id.partition)})
        .set(static_cast<double>(r.bytes_total - std::min(r.bytes_done, r.bytes_total)));
  }
  registry_.counter("narad_moves_bytes_total").add(static_cast<double>(stats.bytes - bytes_));
  bytes_ = stats.bytes;
  count_ended(state, self);
}

void MoveMetrics::count_ended(const metastore::ViewPtr& state, const std::string& self) {
  const metastore::ViewPtr before = std::exchange(seen_, state);
  if (before == nullptr || before == state) return;
  using metastore::MoveOutcome;
  using metastore::MoveRecord;
  before->moves.diff(state->moves, [&](const MoveRecord* was, const MoveRecord* is) {
    if (is == nullptr || is->to_node != self) return;
    const bool moved = is->outcome == MoveOutcome::moved;
    if (!moved && is->outcome != MoveOutcome::promoted) return;
    if (was != nullptr && was->outcome == is->outcome) return;
    registry_.counter("narad_moves_total", {moved ? "completed" : "force_promoted"}).add(1);
    const auto took = static_cast<double>(is->ended.value() - is->started.value()) / 1000;
    if (is->started.value() != 0 && took >= 0)
      registry_.histogram("narad_moves_duration_seconds").observe(took);
    if (const auto frozen_ms = frozen_ms_of(is->receipt); moved && frozen_ms) {
      registry_.histogram("narad_move_freeze_seconds")
          .observe(static_cast<double>(*frozen_ms) / 1000);
    }
  });
}

}  // namespace narad::moves::host
