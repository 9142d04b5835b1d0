#include "internal/replication/replicas/owner.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/holders.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

constexpr Nanos kWatchTick = std::chrono::milliseconds(100);
constexpr Nanos kDecisionRetry = std::chrono::milliseconds(100);
constexpr Nanos kRetryAfterFailure = std::chrono::seconds(2);

}  // namespace

Owner::Epoch::Epoch(Env& env, const Row& row)
    : number(row->owner_epoch),
      in_sync(*row, row.min_in_sync),
      links(in_sync.followers().size()),
      senders(env) {}

Owner::Owner(Context& context, const std::shared_ptr<storage::OpenPartition>& opened,
             std::function<void()> reopen)
    : context_(context),
      id_(opened->id),
      incarnation_(opened->incarnation),
      ownership_(opened->by_move),
      log_(opened->log),
      delivery_(opened->delivery),
      reopen_(std::move(reopen)),
      waiting_since_(context.env.clock.mono()),
      capture_(context.env, opened),
      decide_(context.env),
      news_(context.env),
      activity_(context.env),
      progress_(context.env),
      capture_due_(context.env),
      tasks_(context.env) {
  log_->observe_writes(this);
  tasks_.spawn("replica owner", run());
  tasks_.spawn("replica owner: watch", watch());
  tasks_.spawn("replica owner: consumer state", capture_consumers());
  follow_move();
}

Task<void> Owner::stop() {
  if (std::exchange(stopped_, true)) co_return;
  log_->refuse_commits(
      Error(refusal_code(), cat("partition ", to_string(id_), " is closing on this node")));
  progress_.notify_all();
  co_await tasks_.stop();
  if (epoch_) co_await epoch_->senders.stop();
  log_->observe_writes(nullptr);
  // The next opening would not know of an admission that may yet apply.
  if (const Row row = current(); row && epoch_ && row->owner_epoch == epoch_->number && !failure_ &&
                                 !log_->writing_since() && !epoch_->fenced &&
                                 !epoch_->in_sync.admission_pending(*row)) {
    context_.pause_writing(id_, own_state());
  }
  epoch_.reset();
}

Row Owner::current() const {
  Row row = context_.row(id_, incarnation_);
  const bool ours = row && row->owner_node == context_.node_id && row->owned_by_move == ownership_;
  return ours ? row : Row{};
}

bool Owner::busy() const {
  if (handing_ != Handing::no || changing_disks_) return true;
  if (!epoch_ || !refusal_.empty()) return false;
  const seglog::Position end = log_->view()->end();
  for (std::size_t i = 0; i < epoch_->links.size(); ++i) {
    const Link& link = epoch_->links[i];
    if (epoch_->in_sync.followers()[i].failing) continue;
    if (link.end != end || link.consumers != consumers_version_) return true;
  }
  return false;
}

Task<Result<void>> Owner::wait_until_shared() {
  while (!stopped_ && refusal_.empty() && !log_->accepts_commits()) co_await progress_.wait();
  if (log_->accepts_commits()) co_return ok();
  co_return Error(Errc::unavailable, cat("partition ", to_string(id_), " takes no commits: ",
                                         stopped_ ? "it is closing" : refusal_));
}

void Owner::view_changed() {
  const Row row = current();
  if (row && row->changed_at == seen_version_ && refusal_.empty()) return;
  if (row) seen_version_ = row->changed_at;
  follow_move();
  decide_.notify_all();
  update();
}

// ---- epochs ------------------------------------------------------------------------------------

Task<void> Owner::run() {
  while (!context_.started()) co_await context_.changed.wait();
  while (current()) {
    if (failure_) {
      co_await recover_from(*failure_);
      continue;
    }
    const auto began = co_await begin_epoch(current());
    if (began && began.value()) {
      co_await lead();
    } else if (!began && !failure_) {
      (void)co_await decide_.wait_for(refusal_.empty() ? kDecisionRetry : 5 * kDecisionRetry);
    }
  }
  refuse("another node owns it now");
}

Task<Result<bool>> Owner::begin_epoch(Row row) {
  if (awaits_promotion(*row)) {
    refuse(std::string(kAwaitsPromotion));
    co_return Error(Errc::unavailable, std::string(kAwaitsPromotion));
  }
  const RaftIndex number = row->owner_epoch;
  if (context_.resume_writing(id_, number, own_state())) co_return true;
  if (!context_.is_unwritten(id_, number)) {
    metastore::ReplicaChange renewal = metastore::unchanged_replicas(id_, *row);
    renewal.new_epoch = true;
    NARAD_CO_TRY(co_await context_.propose(std::move(renewal)));
    co_return false;
  }
  // Waits for the last write of the previous epoch.
  NARAD_CO_TRY(co_await log_->quiesced_view());
  if (row->used) {
    NARAD_CO_TRY(const bool may_write, co_await compare_logs(row));
    if (!may_write) co_return false;
  }
  if (const Row now = current(); !now || now->owner_epoch != number) co_return false;

  context_.begin_writing(id_, number);
  const auto must_reopen = std::make_shared<bool>(false);
  Partition::LogJob append = [number, must_reopen](seglog::SegmentedLog& log) {
    *must_reopen = log.must_reopen();
    return log.append_marker(number);
  };
  if (const auto marked = co_await log_->with_log("replica marker", std::move(append)); !marked) {
    if (*must_reopen) reopen_();
    write_failed(marked.error());
    co_return marked.error();
  }
  ++context_.stats.epochs_begun;
  const Row now = current();
  co_return now && now->owner_epoch == number;
}

Task<Result<bool>> Owner::compare_logs(Row row) {
  const Nanos asked_at = context_.env.clock.mono();
  const std::vector<MemberAnswer> others = co_await context_.ask_in_sync(id_, row);
  const auto spares = std::ranges::count_if(row->replicas, [&](const PartitionReplica& replica) {
    const metastore::Member* member = row.view->members.find(replica.node);
    return !row->is_in_sync(replica) && member != nullptr &&
           member->status != metastore::MemberStatus::dead;
  });
  const Takeover takeover =
      decide_takeover(*row, row.min_in_sync, own_state(), log_->view()->may_lack_markers, others,
                      static_cast<std::size_t>(spares));
  const Error silent(Errc::unavailable,
                     cat("its in-sync replica on ", nodes_of(takeover.members),
                         " does not answer, and may hold records that the owner lacks"));
  switch (takeover.step) {
    case Takeover::Step::hand_over: {
      NARAD_CO_TRY(co_await context_.hand_over(id_, row, takeover.members.front(), false,
                                               "its log is further ahead"));
      co_return false;
    }
    case Takeover::Step::wait:
      refuse(silent.text());
      co_return silent;
    case Takeover::Step::drop: {
      // A member that has only just failed to answer may be starting, like this node.
      if (!silent_since_) silent_since_ = asked_at;
      if (context_.env.clock.mono() - *silent_since_ < context_.options.silence) co_return silent;
      std::vector<PartitionReplica> members = row->in_sync;
      for (const PartitionReplica& member : takeover.members) std::erase(members, member);
      co_await change_in_sync(row, std::move(members));
      co_return false;
    }
    case Takeover::Step::write:
      break;
  }
  silent_since_.reset();
  if (takeover.lost_up_to != Offset(0)) {
    const Offset end = log_->view()->hwm;
    ++context_.stats.losses;
    NARAD_LOG_ERROR(context_.env.log, "committed records are lost: no in-sync replica has them",
                    {"partition", to_string(id_)}, {"from", end}, {"to", takeover.lost_up_to});
    NARAD_CO_TRY(co_await log_->give_up_from(end));
  }
  co_return true;
}

Task<void> Owner::lead() {
  epoch_ = std::make_unique<Epoch>(context_.env, current());
  for (std::size_t i = 0; i < epoch_->links.size(); ++i)
    epoch_->senders.spawn("replica sender", send_to(i));
  update();
  std::vector<PartitionReplica> seen;
  for (Row row = current(); row && row->owner_epoch == epoch_->number && !failure_;
       row = current()) {
    if (epoch_->fenced && handing_ == Handing::no) break;
    // The leader drops a follower that is gone, which an idle owner has not noticed. Such a
    // follower must answer another call before it is admitted again.
    for (std::size_t i = 0; i < epoch_->links.size(); ++i) {
      FollowerProgress& follower = epoch_->in_sync.followers()[i];
      if (follower.failing || row->is_in_sync(follower.replica)) continue;
      if (std::ranges::find(seen, follower.replica) == seen.end()) continue;
      follower.failing = true;
      epoch_->links[i].call_due = true;
      news_.notify_all();
    }
    seen = row->in_sync;
    if (auto members = epoch_->in_sync.proposal(*row, log_->hwm())) {
      epoch_->in_sync.proposing(*row, *members);
      co_await change_in_sync(std::move(row), std::move(*members));
      update();
    } else {
      row = {};  // an idle partition must not keep an old view alive
      co_await decide_.wait();
    }
  }
  if (refusal_.empty()) log_->hold_commits();
  co_await epoch_->senders.stop();
  epoch_.reset();
  waiting_since_ = context_.env.clock.mono();
  activity_.notify_all();
}

Task<void> Owner::change_in_sync(Row row, std::vector<PartitionReplica> members) {
  metastore::ReplicaChange change = metastore::unchanged_replicas(id_, *row);
  change.in_sync = members;
  if (!co_await context_.propose(std::move(change))) {
    if (const Row now = current(); now && now->changed_at == row->changed_at) {
      co_await sleep_for(context_.env, kDecisionRetry);
    }
    co_return;
  }
  if (members == row->in_sync) co_return;
  const auto kept = static_cast<std::size_t>(
      std::ranges::count_if(members, [&](const auto& member) { return row->is_in_sync(member); }));
  context_.stats.followers_admitted += members.size() - kept;
  context_.stats.followers_dropped += row->in_sync.size() - kept;
  NARAD_LOG_INFO(context_.env.log, "in-sync replicas changed", {"partition", to_string(id_)},
                 {"from", nodes_of(row->in_sync)}, {"to", nodes_of(members)});
}

// A successor helps only if it can commit without this node. Otherwise this node keeps serving
// reads, and tries again in a new epoch.
Task<void> Owner::recover_from(Error failure) {
  if (const Row row = current(); row->in_sync.size() > row.min_in_sync) {
    if (co_await context_.resign(id_, row, failure.text())) co_return;
  }
  co_await sleep_for(context_.env, kRetryAfterFailure);
  failure_.reset();
}

// ---- commits -----------------------------------------------------------------------------------

void Owner::batch_queued() { activity_.notify_all(); }

void Owner::written(seglog::Chunk frames) {
  recent_.push_back(std::move(frames));
  news_.notify_all();
  update();
}

void Owner::write_failed(const Error& why) {
  context_.note_write_failure(id_);
  failure_ = why;
  refuse(why.text());
  decide_.notify_all();
}

void Owner::refuse(std::string why) {
  if (stopped_ || why == refusal_) return;
  if (refusal_.empty() && current()) {
    NARAD_LOG_WARN(context_.env.log, "commits to a replicated partition wait",
                   {"partition", to_string(id_)}, {"why", why});
  }
  refusal_ = std::move(why);
  log_->refuse_commits(
      Error(refusal_code(), cat("partition ", to_string(id_), " takes no commits: ", refusal_)));
  progress_.notify_all();
}

void Owner::update() {
  if (stopped_) return;
  const Row row = current();
  if (!row) return refuse("another node owns it now");
  if (!epoch_ || row->owner_epoch != epoch_->number || failure_) return;
  InSync& in_sync = epoch_->in_sync;
  in_sync.set_min_in_sync(row.min_in_sync);

  const Offset end = log_->view()->hwm;
  const std::optional<Offset> committed = in_sync.high_watermark(*row, end);
  if (committed > log_->hwm()) {
    log_->commit_up_to(*committed);
    waiting_since_.reset();
    news_.notify_all();
  }
  while (!recent_.empty() && recent_.front().end <= log_->hwm()) recent_.pop_front();
  if (committed == end) {
    waiting_since_.reset();
  } else if (!waiting_since_) {
    waiting_since_ = context_.env.clock.mono();
    activity_.notify_all();
  }

  if (in_sync.proposal(*row, log_->hwm())) decide_.notify_all();
  if (const auto blockers = in_sync.blockers(*row, log_->hwm()); !blockers.empty()) {
    refuse(cat("min_in_sync is ", row.min_in_sync, ", and the replica on ", nodes_of(blockers),
               " is not available"));
  } else if (handing_ == Handing::flushing || epoch_->fenced) {
    progress_.notify_all();
  } else if (committed == end && !log_->accepts_commits()) {
    if (!std::exchange(refusal_, {}).empty()) {
      NARAD_LOG_INFO(context_.env.log, "a replicated partition takes commits again",
                     {"partition", to_string(id_)});
    }
    log_->accept_commits();
    progress_.notify_all();
  }
}

Task<void> Owner::watch() {
  const Clock& clock = context_.env.clock;
  for (;;) {
    Nanos awake_since = clock.mono();
    do {
      const Nanos before = clock.mono();
      co_await sleep_for(context_.env, kWatchTick);
      // A pause of this process says nothing about its disk or its followers.
      if (clock.mono() - before > 5 * kWatchTick) awake_since = clock.mono();
    } while (check_delays(awake_since));
    co_await activity_.wait();
  }
}

// Returns whether anything is still to be timed.
bool Owner::check_delays(Nanos awake_since) {
  const Nanos now = context_.env.clock.mono();
  const Nanos silence = context_.options.silence;
  bool timing = log_->busy();
  const auto overdue = [&](const std::optional<Nanos>& since, Nanos limit) {
    timing |= since.has_value();
    return since && now - std::max(*since, awake_since) > limit;
  };
  for (std::size_t i = 0; epoch_ && i < epoch_->links.size(); ++i) {
    FollowerProgress& follower = epoch_->in_sync.followers()[i];
    if (follower.failing || !overdue(epoch_->links[i].called_at, silence)) continue;
    follower.failing = true;
    update();
  }
  if (overdue(log_->writing_since(), silence * 3 / 2) && !std::exchange(resigning_, true)) {
    tasks_.spawn("replica owner: resign", resign_while_hung());
  }
  if (refusal_.empty() && overdue(waiting_since_, 2 * silence)) {
    refuse(context_.metastore.caught_up()
               ? "its in-sync replicas have not confirmed in time"
               : "its in-sync set cannot be confirmed or changed without a metastore leader");
  }
  return timing;
}

Task<void> Owner::resign_while_hung() {
  const Row row = current();
  if (row && !co_await context_.resign(id_, row, "a write to its log does not return")) {
    co_await sleep_for(context_.env, kRetryAfterFailure);
  }
  resigning_ = false;
}

}  // namespace narad::replication
