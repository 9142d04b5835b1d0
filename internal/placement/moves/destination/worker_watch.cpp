// Worker: waiting for the sweep before the first pass, and watching the load during the copy.
#include <algorithm>
#include <utility>

#include "internal/placement/moves/destination/worker.h"
#include "internal/placement/moves/sweep/sweep.h"
#include "pkg/base/doubling.h"

namespace narad::moves {
namespace {

constexpr Nanos kFirstSweepPoll = std::chrono::milliseconds(10);

}  // namespace

// A stale copy can be deleted only while the owner is the node that copied from it. If this move
// flipped first, or found that copy in its place, the copy would have to be quarantined.
Task<void> Worker::await_sweep() {
  if (!sweep_wait_ends_) sweep_wait_ends_ = now() + context_.timing.sweep_wait;
  // Proof: a pass is due, so this move has no installed copy. prepare() and install() forbid it.
  if (context_.sweep != nullptr) context_.sweep->allow(key_.move_id);
  Doubling<Nanos> pause{.first = kFirstSweepPoll, .max = transfer::LatencyPacer::kInterval};
  while (!interrupted() && !machine_.source_dead() && now() < *sweep_wait_ends_) {
    if (!co_await sweep_pending()) break;
    if (!std::exchange(awaiting_sweep_, true)) context_.sweep->request();
    co_await sleep_for(env_, pause.next());
  }
  if (std::exchange(awaiting_sweep_, false) && now() >= *sweep_wait_ends_) {
    NARAD_LOG_INFO(env_.log, "move: no longer waiting for the sweep of the previous move",
                   {"partition", to_string(key_.partition)});
  }
  if (interrupted()) co_return;
  may_copy_ = true;
  if (context_.status != nullptr) tasks_.spawn("watch load", watch_load());
}

Task<bool> Worker::sweep_pending() {
  if (context_.sweep == nullptr || context_.status == nullptr) co_return false;
  const metastore::ViewPtr view = context_.metastore.view();
  const Assignment* row = view->assignment(key_.partition.topic, key_.partition.partition);
  if (row == nullptr) co_return false;
  const metastore::MoveRecord* previous = view->moves.find(metastore::move_key(row->owned_by_move));
  if (previous == nullptr || (previous->outcome != metastore::MoveOutcome::moved &&
                              previous->outcome != metastore::MoveOutcome::promoted)) {
    co_return false;
  }
  const metastore::Member* node = view->members.find(previous->from_node);
  if (node == nullptr || node->status == metastore::MemberStatus::dead) co_return false;
  MoveRef move{key_.partition, key_.incarnation, previous->move_id};
  const auto status = co_await context_.status->sweep_status(node->id, std::move(move));
  if (status) co_return status.value().pending;
  // A node that does not respond, and is not dead, may be restarting.
  const Errc code = status.error().code();
  co_return code == Errc::unreachable || code == Errc::unavailable;
}

void Worker::forbid_sweep() {
  if (context_.sweep != nullptr) context_.sweep->forbid(key_.move_id);
}

Task<void> Worker::watch_load() {
  std::optional<transfer::CommitCounts> source;
  Nanos heard = now();
  for (;;) {
    const std::uint64_t write_rate =
        source_status_ ? source_status_->write_bytes_per_second : copier_.figures().write_rate;
    copier_.on_sample(
        {now(), copied_bytes_, write_rate, context_.copies.latency->counts(), source});
    source.reset();
    co_await sleep_for(env_, idle() ? kStatusDeadline / 2 : transfer::LatencyPacer::kInterval);
    if (machine_.ended()) co_return;
    if (!machine_.source_dead()) {
      const auto status = co_await context_.status->source_status(key_.source, ref());
      if (status) {
        heard = now();
        source_status_ = status.value();
        source = transfer::CommitCounts{status.value().commits, status.value().slow_commits};
      }
    }
    // An old write rate is worse than none: it may be that of a burst.
    if (source_status_ && now() - heard >= kStatusDeadline) {
      source_status_->write_bytes_per_second = 0;
    }
  }
}

void Worker::add_status(wire::MoveReport& report) const {
  if (sweep_wait_ends_ && !may_copy_ && report.phase == "copying") report.phase = "queued";
  if (awaiting_sweep_ && report.blocked.empty()) report.blocked = "awaiting_sweep";
  if (source_status_) {
    report.write_bytes_per_second = source_status_->write_bytes_per_second;
    // Includes what was written since the listing of this pass.
    if (report.phase == "copying" && report.bytes_total > 0) {
      report.bytes_total = std::max(report.bytes_total, source_status_->bytes);
    }
  }
  if (const auto side = copier_.slowed_by(); side != transfer::LatencyPacer::Side::none) {
    const bool by_source = side == transfer::LatencyPacer::Side::source;
    report.slowed_by = by_source ? key_.source : key_.self;
  }
}

}  // namespace narad::moves
