#include "internal/replication/replicas/owner/senders.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "internal/core/model/topics/replica_moves.h"
#include "internal/replication/replicas/owner/commits.h"
#include "internal/replication/replicas/owner/consumer_merger.h"
#include "internal/replication/replicas/owner/follower_space.h"
#include "internal/replication/replicas/owner/lease_sharing.h"
#include "internal/replication/replicas/owner/log_reader.h"
#include "internal/replication/replicas/owner/mover.h"
#include "internal/replication/replicas/replica_calls.h"
#include "pkg/base/assert.h"
#include "pkg/base/doubling.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::replication {
namespace {

constexpr std::uint64_t kChunkBytes = 4u << 20;
constexpr Nanos kAppendDeadline = std::chrono::seconds(10);
constexpr Nanos kCatchUpDeadline = std::chrono::seconds(30);
constexpr Nanos kSendRetryMin = std::chrono::milliseconds(50);
constexpr Nanos kSendRetryMax = std::chrono::seconds(1);
// How long a new high watermark waits for bytes to travel with.
constexpr Nanos kWatermarkDelay = std::chrono::milliseconds(500);
constexpr Nanos kFramesDelay = std::chrono::milliseconds(1);
// A follower stores the consumer state a second after it has taken it.
constexpr Nanos kStorageDelay = std::chrono::milliseconds(1250);
// Frames and a copy that would not fit into one call together are sent one after the other.
constexpr std::size_t kCallContentBytesMax = peer::call_bytes_max(peer::Lane::replica) - (1 << 20);

// Returns 0 for bytes that are new, or whose age is in doubt.
std::uint64_t age_ms_of(const seglog::Chunk& chunk, const Context& context) {
  const UnixMillis now = context.env.clock.wall_millis();
  storage::ClockWatch& clock = *context.options.clock;
  if (chunk.modified == UnixMillis(0) || !clock.trusted()) return 0;
  const UnixMillis written = clock.latest_write(chunk.modified);
  return written.plus(1000) < now ? static_cast<std::uint64_t>(now.minus(written)) : 0;
}

}  // namespace

void Senders::start() {
  NARAD_ASSERT(core_.epoch() && tasks_.of_epoch().size() == 0);
  for (std::size_t i = 0; i < core_.followers(); ++i)
    tasks_.of_epoch().spawn("replica sender", send_to(i));
}

Task<void> Senders::send_to(std::size_t follower) {
  const FollowerProgress& progress = core_.follower(follower);
  bool fast = false;
  for (Doubling<Nanos> retry{.first = kSendRetryMin, .max = kSendRetryMax};;) {
    co_await wait_for_news(follower);
    co_await mover_.pace(follower);
    const Result<void> sent = co_await send_once(follower, fast);
    if (sent) {
      if (retry.last > Nanos(0)) mover_.forget_failure();
      if (!progress.failing) retry.reset();
      commits_.update();
      continue;
    }
    if (retry.last == Nanos(0)) {
      NARAD_LOG_DEBUG(context_.env.log, "a call to a follower failed",
                      {"partition", to_string(owned_.id())}, {"node", progress.replica.node},
                      {"error", sent.error()});
    }
    mover_.note_failed_call(progress.replica.node, sent.error());
    if (const Row row = owned_.current();
        row && sent.error().has(reasons::kCompleteButFull) &&
        core_.on_complete_but_full(follower, *row, commits_.own_log(), context_.env.clock.mono()))
      wakeups_.activity.notify_all();
    core_.on_call_failed(follower);
    commits_.update();
    co_await sleep_for(context_.env, retry.next());
  }
}

bool Senders::may_depart(std::size_t follower) const {
  if (!commits_.is_departing(follower)) return false;
  // A commit that still waits for another follower would fail with this one.
  const bool has_no_commit = log_.hwm() == log_.view()->hwm || !core_.refusal().empty();
  return core_.follower(follower).failing ||
         (!log_.writing_since() && has_no_commit && core_.end_of(follower) == log_.view()->end());
}

Task<void> Senders::wait_for_news(std::size_t follower) {
  std::optional<Deadline> due;
  for (;;) {
    const OwnerCore::News news = core_.news_for(follower, commits_.own_log());
    if (news == OwnerCore::News::urgent || may_depart(follower)) break;
    if (news == OwnerCore::News::none) {
      co_await wakeups_.news.wait();
      continue;
    }
    const Deadline latest = Deadline::after(
        context_.env, news == OwnerCore::News::storage ? kStorageDelay : kWatermarkDelay);
    if (!due || latest.at() < due->at()) due = latest;
    if (due->passed(context_.env)) break;
    (void)co_await wakeups_.news.wait_for(due->left(context_.env));
  }
  // Frames that are about to be offered would otherwise wait for this whole call.
  if (const OwnLog own = commits_.own_log();
      log_.writing_since() && !own.syncing_end && core_.end_of(follower) == own.end)
    (void)co_await wakeups_.news.wait_for(kFramesDelay);
}

Task<Result<void>> Senders::send_once(std::size_t follower, bool& fast) {
  NARAD_ASSERT(follower < core_.followers());
  const PartitionReplica& replica = core_.follower(follower).replica;
  Row row = owned_.current();
  if (!row) co_return Error(Errc::not_owner, "the ownership has ended");
  if (may_depart(follower))
    co_return Error(Errc::unavailable, cat("node ", replica.node, " is stopping"));

  AppendCall call;
  call.to = {owned_.id(), owned_.incarnation(), replica.disk};
  const bool has_bytes = core_.begin_call(follower, commits_.own_log(), context_.env.clock.mono());
  call.throttled = has_bytes && core_.catches_up(follower, *row);
  const bool is_added = is_adding(*row, replica.node);
  row = {};  // the wait for a turn can be long
  Mutex::Guard turn;
  if (call.throttled) turn = co_await context_.catch_up_turn(replica.node).lock();

  const seglog::LogViewPtr view = log_.view();
  const bool was_fast = std::exchange(fast, false);
  row = owned_.current();
  const bool may_free_unseen = row && core_.may_free_unseen(follower, *row, *view);
  if (!std::exchange(row, {})) co_return Error(Errc::not_owner, "the ownership has ended");
  if (may_free_unseen) {
    NARAD_CO_TRY(call.lacks_stand_ins, co_await lacks_stand_ins_for(replica));
  }
  std::optional<ChunkWindow> window;
  if (has_bytes) {
    const seglog::Position from = core_.send_from(follower, *view);
    const bool moves = call.throttled && mover_.has_seen_move() && is_added;
    NARAD_CO_TRY(co_await add_chunk(replica, call, from, moves));
    if (call.throttled && was_fast && from != view->start()) {
      window.emplace(context_, tasks_.of_epoch(), replica.node, kCatchUpDeadline);
      NARAD_CO_TRY(co_await send_ahead(replica, *window, call, moves));
    }
  }
  const Nanos began = context_.env.clock.mono();
  lease_sharing_.add_to_call(follower, call);
  core_.complete_call(follower, call, *view, commits_.own_log(), kCallContentBytesMax, began);
  NARAD_ASSERT(call.chunk.has_value() == has_bytes && call.committed <= call.end);
  if (!call.throttled) wakeups_.activity.notify_all();
  const auto on_progress = [this, follower] {
    core_.on_call_progress(follower, context_.env.clock.mono());
  };
  NARAD_CO_TRY(const ReplicaState state,
               co_await context_.call(
                   replica.node, call.throttled ? rpc::kBulkAppend : rpc::kAppend, encode(call),
                   call.throttled ? kCatchUpDeadline : kAppendDeadline, on_progress));
  space_.note(replica, state);
  if (window) co_await window->drain();
  // A window that a late chunk has ended is not opened again at once.
  fast = call.chunk && state.end >= call.chunk->to() &&
         context_.env.clock.mono() - began < ChunkWindow::kFastCall;
  const Result<void> taken =
      core_.on_answer(follower, state, owned_.current().assignment, commits_.own_log());
  if (!taken && taken.error().code() == Errc::data_loss) commits_.fail_epoch(taken.error());
  // The journal comes first: a lease that it ends would keep its record's count from being merged.
  if (taken && state.leases) lease_sharing_.take_offer(replica, *state.leases);
  if (taken && state.matched && state.consumers) merger_.take_offer(replica, state.consumers->own);
  co_return taken;
}

// The stand-ins are read only for a follower that answers, and that does not have them itself.
Task<Result<bool>> Senders::lacks_stand_ins_for(PartitionReplica follower) {
  if (log_.view()->stand_ins_end > Offset(0) && !log_.may_lack_stand_ins()) {
    const ReplicaRef ref{owned_.id(), owned_.incarnation(), follower.disk,
                         core_.epoch().value_or(RaftIndex(0))};
    NARAD_CO_TRY(const ReplicaState state,
                 co_await context_.call(follower.node, rpc::kState, encode(ref), kAppendDeadline));
    const seglog::LogViewPtr view = log_.view();
    const bool has_them = !view->lacks_stand_ins() &&
                          std::min(state.end.offset, state.committed) >= view->stand_ins_end;
    if (state.log == LogId(0) || has_them) co_return false;
  }
  co_return co_await reader_.lacks_stand_ins();
}

Task<Result<void>> Senders::add_chunk(const PartitionReplica& replica, AppendCall& call,
                                      seglog::Position from, bool moves) {
  NARAD_ASSERT(call.throttled || !moves);
  call.chunk = call.throttled && from < log_.view()->end()
                   ? std::nullopt
                   : commits_.recent_from(from, kChunkBytes);
  if (!call.chunk) {
    const std::uint64_t bytes_max = moves ? mover_.at_once(kChunkBytes) : kChunkBytes;
    NARAD_CO_TRY(call.chunk,
                 co_await reader_.read(
                     from, call.throttled ? context_.sending.at_once(bytes_max) : bytes_max));
  }
  const std::size_t bytes = call.chunk->bytes.size();
  call.chunk_age_ms = age_ms_of(*call.chunk, context_);
  if (call.throttled) co_await context_.sending.take(bytes);
  call.keep_free = space_.kept_free_by(replica, *call.chunk);
  if (moves) mover_.copied(bytes);
  context_.stats.bytes_sent += bytes;
  if (call.throttled) context_.stats.catch_up_bytes_sent += bytes;
  co_return ok();
}

Task<Result<void>> Senders::send_ahead(const PartitionReplica& replica, ChunkWindow& window,
                                       AppendCall& call, bool moves) {
  NARAD_ASSERT(call.throttled && call.chunk, "no commit waits for a window");
  // Mover::pace() applies a move's own limit and its pause, between two ordinary calls.
  const auto is_paced = [&](const Row& row) {
    return !row || (moves && (row->move_rate != 0 || row.view->paused(*row)));
  };
  while (call.chunk && call.chunk->to() < log_.view()->end() && window.is_open() &&
         !is_paced(owned_.current())) {
    const seglog::Position next = call.chunk->to();
    AppendCall ahead = {.to = call.to,
                        .markers = *log_.view()->markers,
                        .chunk = std::move(call.chunk),
                        .throttled = true,
                        .consumers = {},
                        .chunk_age_ms = call.chunk_age_ms,
                        .keep_free = call.keep_free};
    core_.describe_log(ahead, *log_.view(), commits_.own_log());
    co_await window.send(std::move(ahead));
    NARAD_CO_TRY(co_await add_chunk(replica, call, next, moves));
  }
  co_return ok();
}

}  // namespace narad::replication
