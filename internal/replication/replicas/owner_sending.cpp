// The owner's calls to its followers. Each follower has one task, with one call in flight. A call
// carries everything that was written since the last one, so calls grow as the load does.
#include <algorithm>
#include <utility>

#include "internal/core/model/replica_moves.h"
#include "internal/replication/replicas/owner.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/seglog/read.h"

namespace narad::replication {
namespace {

constexpr std::uint64_t kChunkBytes = 4u << 20;
constexpr Nanos kAppendDeadline = std::chrono::seconds(10);
constexpr Nanos kCatchUpDeadline = std::chrono::seconds(30);
constexpr Nanos kSendRetryMin = std::chrono::milliseconds(50);
constexpr Nanos kSendRetryMax = std::chrono::seconds(1);
// How long a new high watermark waits for bytes to travel with.
constexpr Nanos kWatermarkDelay = std::chrono::milliseconds(500);
constexpr Nanos kCaptureInterval = std::chrono::milliseconds(100);
// A copy is sent as a whole, so a large one is taken less often.
constexpr std::size_t kCaptureBytesPerInterval = 256 << 10;
// Frames and a copy that would not fit into one call together are sent one after the other.
constexpr std::size_t kCallContentBytesMax = peer::call_bytes_max(peer::Lane::replica) - (1 << 20);
constexpr Nanos kSharePoll = std::chrono::milliseconds(5);

}  // namespace

Task<void> Owner::send_to(std::size_t follower) {
  Link& link = epoch_->links[follower];
  FollowerProgress& progress = epoch_->in_sync.followers()[follower];
  for (Nanos retry = kSendRetryMin;;) {
    co_await wait_for_news(link);
    co_await pace_move(follower);
    link.call_due = false;
    const Result<void> sent = co_await send_once(follower);
    link.called_at.reset();
    if (sent) {
      if (move_ && retry != kSendRetryMin) move_->last_error.clear();
      if (!progress.failing) retry = kSendRetryMin;
      update();
      continue;
    }
    if (retry == kSendRetryMin) {
      NARAD_LOG_DEBUG(context_.env.log, "a call to a follower failed",
                      {"partition", to_string(id_)}, {"node", progress.replica.node},
                      {"error", sent.error()});
    }
    if (move_) move_->last_error = cat(progress.replica.node, ": ", sent.error().text());
    link = {};
    progress.failing = true;
    progress.joining = false;
    update();
    co_await sleep_for(context_.env, retry);
    retry = std::min(2 * retry, kSendRetryMax);
  }
}

void Owner::call_followers() {
  if (!epoch_) return;
  for (Link& link : epoch_->links) link.call_due = true;
  news_.notify_all();
}

Task<void> Owner::wait_for_news(const Link& link) {
  std::optional<Deadline> watermark_due;
  while (!link.call_due && link.end == log_->view()->end() &&
         link.consumers == consumers_version_) {
    if (link.committed == log_->hwm()) {
      co_await news_.wait();
      continue;
    }
    if (!watermark_due) watermark_due = Deadline::after(context_.env, kWatermarkDelay);
    if (watermark_due->passed(context_.env) || handing_ == Handing::flushing) break;
    (void)co_await news_.wait_for(watermark_due->left(context_.env));
  }
}

Task<Result<void>> Owner::send_once(std::size_t follower) {
  Link& link = epoch_->links[follower];
  const FollowerProgress& progress = epoch_->in_sync.followers()[follower];
  Row row = current();
  if (!row) co_return Error(Errc::not_owner, "the ownership has ended");

  AppendCall call;
  Mutex::Guard turn;
  const bool has_bytes = link.needs_new_log || (link.end && *link.end != log_->view()->end());
  call.throttled = has_bytes && !progress.joining && !row->is_in_sync(progress.replica);
  const bool is_added = is_adding(*row, progress.replica.node);
  row = {};  // the wait for a turn can be long
  if (call.throttled) turn = co_await context_.catch_up_turn(progress.replica.node).lock();

  const seglog::LogViewPtr view = log_->view();
  const bool from_start = link.needs_new_log || (link.end && link.end->segment < view->oldest());
  if (has_bytes) {
    const seglog::Position from = from_start ? view->start() : *link.end;
    if (!call.throttled) call.chunk = recent_from(from);
    const bool moves = call.throttled && move_ && is_added;
    if (!call.chunk) {
      const std::uint64_t bytes_max = moves ? move_->throttle.at_once(kChunkBytes) : kChunkBytes;
      NARAD_CO_TRY(call.chunk,
                   co_await read_older(
                       from, call.throttled ? context_.sending.at_once(bytes_max) : bytes_max));
    }
    if (call.throttled) co_await context_.sending.take(call.chunk->bytes.size());
    if (moves) move_->copied(call.chunk->bytes.size());
    context_.stats.bytes_sent += call.chunk->bytes.size();
    if (call.throttled) context_.stats.catch_up_bytes_sent += call.chunk->bytes.size();
  }
  call.to = {id_, incarnation_, progress.replica.disk, epoch_->number};
  call.log = view->log;
  call.oldest = view->oldest();
  call.committed = log_->hwm();
  call.end = log_->view()->hwm;
  if (from_start || !link.end || !progress.has_marker) call.markers = *view->markers;
  const std::uint64_t consumers_version = consumers_version_;
  const Offset reaches =
      call.chunk ? call.chunk->end : link.end.value_or(seglog::Position{}).offset;
  const bool fits =
      consumers_.size() + (call.chunk ? call.chunk->bytes.size() : 0) <= kCallContentBytesMax;
  if (link.consumers != consumers_version && reaches >= call.committed && fits) {
    call.consumers = consumers_;
  }

  if (!call.throttled) {
    link.called_at = context_.env.clock.mono();
    activity_.notify_all();
  }
  NARAD_CO_TRY(const ReplicaState state,
               co_await context_.call(
                   progress.replica.node, call.throttled ? peer::Lane::bulk : peer::Lane::replica,
                   kAppendPath, encode(call), call.throttled ? kCatchUpDeadline : kAppendDeadline));
  if (call.chunk && !state.matched && from_start)
    co_return Error(Errc::conflict, "the follower did not take a new log");
  if (state.matched) link.committed = call.committed;
  if (state.took_consumers) link.consumers = consumers_version;
  if (!call.consumers.empty() && !state.took_consumers && state.matched &&
      state.end.offset >= call.committed) {
    co_return Error(Errc::unavailable, "the follower did not take the consumer state");
  }
  co_return take_answer(follower, state, view->end());
}

// `own_end` is where the owner's log ended when the call was prepared.
Result<void> Owner::take_answer(std::size_t follower, const ReplicaState& state,
                                seglog::Position own_end) {
  Link& link = epoch_->links[follower];
  FollowerProgress& progress = epoch_->in_sync.followers()[follower];
  if (state.matched && state.end > log_->view()->end()) {
    write_failed(
        Error(Errc::data_loss, "a follower has bytes of this epoch that the owner's log lacks"));
    return Error(Errc::conflict, "the follower is ahead");
  }
  // Without the markers, a follower cannot tell whether its log is of any use.
  const bool was_compared = !link.end || !progress.has_marker;
  const bool wrote = link.end && state.end != *link.end;
  link.needs_new_log = !state.matched && was_compared;
  link.end = state.matched ? std::optional(state.end) : std::nullopt;
  progress.has_marker = state.matched && state.last_epoch == epoch_->number;
  progress.confirmed = state.matched ? state.end.offset : Offset(0);
  // A follower whose writes fail still answers, so it must show that it can write again.
  progress.failing = state.failing && !wrote && state.end != own_end;
  const Row row = current();
  const bool caught_up = progress.has_marker && (progress.joining || state.end >= own_end);
  progress.joining = caught_up && row && !row->is_in_sync(progress.replica);
  return ok();
}

std::optional<seglog::Chunk> Owner::recent_from(seglog::Position from) const {
  auto next = std::ranges::find(recent_, from, &seglog::Chunk::from);
  if (next == recent_.end()) return std::nullopt;
  seglog::Chunk chunk = *next;
  while (++next != recent_.end() && next->from == chunk.to() &&
         chunk.bytes.size() + next->bytes.size() <= kChunkBytes) {
    chunk.bytes.insert(chunk.bytes.end(), next->bytes.begin(), next->bytes.end());
    chunk.end = next->end;
  }
  return chunk;
}

// Damage is passed on only if no replica can repair it, or the follower would never catch up.
Task<Result<seglog::Chunk>> Owner::read_older(seglog::Position from, std::uint64_t bytes_max) {
  for (;;) {
    const seglog::LogViewPtr view = log_->view();
    if (from < view->start()) co_return Error(Errc::gone, "retention has removed the segment");
    auto job = [&fs = context_.env.fs, directory = log_->directory(), view, from, bytes_max] {
      return seglog::read_chunk(fs, directory, *view, from, bytes_max);
    };
    NARAD_CO_TRY(seglog::Chunk chunk,
                 co_await blocking(context_.env, "replica read", std::move(job)));
    if (!chunk.damaged) co_return chunk;
    // The damage is in the previous segment if that ended too early.
    NARAD_CO_TRY(bool repaired, co_await log_->repair_segment(from.segment));
    if (!repaired && chunk.from.segment != from.segment) {
      NARAD_CO_TRY(repaired, co_await log_->repair_segment(chunk.from.segment));
    }
    // The sender for another follower may have repaired it since this read.
    const auto has_changed = [&, now = log_->view()](Offset segment) {
      return segment < now->oldest() || seglog::segment_of(*now, segment).generation !=
                                            seglog::segment_of(*view, segment).generation;
    };
    if (repaired || has_changed(from.segment) || has_changed(chunk.from.segment)) continue;
    // Records that are not committed can be sent again, so they must not be committed as damage.
    if (chunk.end <= log_->hwm()) co_return chunk;
    if (bytes_max > 1) {
      bytes_max = 1;
      continue;
    }
    write_failed(Error(Errc::data_loss, "records that are not committed yet are damaged"));
    reopen_();
    co_return Error(Errc::data_loss, "the owner's log is damaged");
  }
}

Task<void> Owner::capture_consumers() {
  for (;;) {
    auto copy = co_await capture_.capture();
    const bool captured = copy.has_value();
    if (captured && !copy.value().empty() && copy.value() != consumers_) {
      consumers_ = std::move(copy).value();
      ++consumers_version_;
      news_.notify_all();
    }
    if (captured && handing_ == Handing::flushing) {
      progress_.notify_all();
    } else {
      const std::size_t intervals =
          captured ? 1 + consumers_.size() / kCaptureBytesPerInterval : 10;
      (void)co_await capture_due_.wait_for(kCaptureInterval * intervals);
    }
    if (captured) co_await capture_.changed();
  }
}

Task<void> Owner::share_consumers(Nanos timeout) {
  const Deadline end = Deadline::after(context_.env, timeout);
  const delivery::StateChanges wanted = capture_.changes();
  const auto may_wait = [&] { return !stopped_ && epoch_ && !end.passed(context_.env); };
  capture_due_.notify_all();
  while (may_wait() && !capture_.includes(wanted)) co_await sleep_for(context_.env, kSharePoll);
  const std::uint64_t version = consumers_version_;
  for (std::size_t i = 0; may_wait() && i < epoch_->links.size();) {
    if (epoch_->in_sync.followers()[i].failing || epoch_->links[i].consumers >= version) {
      ++i;
    } else {
      co_await sleep_for(context_.env, kSharePoll);
    }
  }
}

}  // namespace narad::replication
