#include "internal/placement/moves/host/move_metrics.h"

#include <gtest/gtest.h>

#include "internal/core/metrics/narad_metrics.h"

namespace narad::moves::host {
namespace {

struct Published {
  Published() { metrics::declare_narad_metrics(registry); }
  void publish(const RunnerStats& stats, std::size_t in_flight) {
    publisher.publish(stats, std::vector<wire::MoveReport>(in_flight),
                      std::make_shared<const metastore::State>(), "d");
  }
  double blocked(const char* reason) {
    return registry.gauge("narad_moves_blocked", {reason}).value();
  }
  metrics::Registry registry;
  MoveMetrics publisher{registry};
};

TEST(MoveMetrics, OBS_5_MovesThatThisDestinationCannotFinish_AreCountedByReason) {
  Published p;
  RunnerStats stats;
  stats.blocked_unverifiable = 1;
  stats.blocked_copy_behind = 2;
  p.publish(stats, 5);
  EXPECT_EQ(p.blocked("copy_unverifiable"), 1);
  EXPECT_EQ(p.blocked("source_dead_copy_behind"), 2);
  EXPECT_EQ(p.blocked("source_went_back"), 0);
  EXPECT_EQ(p.registry.gauge("narad_moves_inflight").value(), 5);
  stats.blocked_unverifiable = 0;
  stats.blocked_copy_behind = 0;
  p.publish(stats, 0);
  EXPECT_EQ(p.blocked("copy_unverifiable"), 0) << "over";
  EXPECT_EQ(p.blocked("source_dead_copy_behind"), 0);
  EXPECT_EQ(p.registry.gauge("narad_moves_inflight").value(), 0);
}

TEST(MoveMetrics, BytesRemaining_AreShownWhileTheMoveLasts) {
  Published p;
  wire::MoveReport report;
  report.move.partition = {"orders", PartitionId(3)};
  report.bytes_done = 30;
  report.bytes_total = 100;
  p.publisher.publish({}, {report}, std::make_shared<const metastore::State>(), "d");
  EXPECT_EQ(p.registry.gauge("narad_move_bytes_remaining", {"orders", "3"}).value(), 70);
  p.publish({}, 0);
  EXPECT_EQ(p.registry.expose().find("orders"), std::string::npos);
}

TEST(MoveMetrics, Freeze_IsThatOfTheReceiptOfAMoveThatFroze) {
  using metastore::MoveOutcome;
  Published p;
  p.publish({}, 0);
  metastore::State state;
  MoveReceipt receipt;
  receipt.frozen_ms = 250;
  for (const MoveOutcome outcome : {MoveOutcome::moved, MoveOutcome::promoted}) {
    auto move = std::make_shared<metastore::MoveRecord>();
    move->id = metastore::move_key(RaftIndex(state.moves.size() + 1));
    move->to_node = "d";
    move->outcome = outcome;
    move->receipt = encode_receipt(receipt);
    state.moves.put(move);
    p.publisher.publish({}, {}, std::make_shared<const metastore::State>(state), "d");
  }
  EXPECT_EQ(p.registry.histogram("narad_move_freeze_seconds").count(), 1u);
  EXPECT_EQ(p.registry.histogram("narad_move_freeze_seconds").sum(), 0.25);
}

}  // namespace
}  // namespace narad::moves::host
