#include "internal/replication/replicas/owner.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/topics/holders.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

constexpr Nanos kWatchTick = std::chrono::milliseconds(100);
constexpr Nanos kDecisionRetry = std::chrono::milliseconds(100);
constexpr Nanos kRetryAfterFailure = std::chrono::seconds(2);

}  // namespace

Owner::Owner(Context& context, const std::shared_ptr<storage::OpenPartition>& opened,
             std::function<void()> reopen)
    : context_(context),
      id_(opened->id),
      incarnation_(opened->incarnation),
      ownership_(opened->by_move),
      end_at_open_(opened->end_at_open),
      log_(opened->log),
      delivery_(opened->delivery),
      stored_leases_(delivery_->stored_leases()),
      leases_(stored_leases_.journal()),
      reopen_(std::move(reopen)),
      core_(context.options.silence, context.env.clock.mono()),
      capture_(context.env, opened),
      lacks_acks_(doubt_leases() || delivery_->stats().state_unreadable_total > 0 ||
                  context.lacking_acks.contains(id_)),
      decide_(context.env),
      news_(context.env),
      activity_(context.env),
      progress_(context.env),
      capture_due_(context.env),
      tasks_(context.env) {
  if (delivery_->stats().state_unreadable_total > 0) context_.lacking_acks.insert(id_);
  if (lacks_acks_) delivery_->rewrite();
  if (const Row row = current()) has_led_before_ = context_.has_written(id_, row->owner_epoch);
  log_->observe_writes(this);
  leases_.observe(this);
  tasks_.spawn("replica owner", run());
  tasks_.spawn("replica owner: watch", watch());
  tasks_.spawn("replica owner: consumer state", capture_consumers());
  begin_collection();
  if (context_.given_away.contains(id_)) {
    // The successor would not learn of a lease or a settlement, and the change of owner would leave
    // the outcome of a commit unknown.
    core_.set_handing(Handing::flushing);
    stored_leases_.seal();
    tasks_.spawn("replica owner: await hand-over", await_hand_over());
  }
  follow_move();
}

Task<void> Owner::stop() {
  if (std::exchange(stopped_, true)) co_return;
  keep_granted_leases();
  core_.refuse(core_.refusal());  // for leases and purges too
  refuse_commits(
      Error(refusal_code(), cat("partition ", to_string(id_), " is closing on this node")));
  progress_.notify_all();
  co_await tasks_.stop();
  if (senders_) co_await senders_->stop();
  log_->observe_writes(nullptr);
  leases_.observe(nullptr);
  if (has_led_) context_.note_complete(id_, own_state());
  if (const Row row = current(); row && withholds_)
    context_.interrupted[id_] = {incarnation_, ownership_, collection_now(row, led_since_)};
  // After a restart, a node may open a partition before it learns of the successor.
  const bool has_counted = !withholds_ && delivery_->changes().consumers > 0;
  if (!current() && core_.handing() == Handing::no && has_counted) context_.replaced.insert(id_);
  if (const std::optional<seglog::Position> tail = tail_to_withdraw()) {
    core_.end_epoch(context_.env.clock.mono());  // the tail's offsets will be used again
    co_return co_await withdraw(*tail);
  }
  // Followers may have a write that this node has not synced. If that fails, its numbers must not
  // be used again in this epoch.
  const bool all_synced = !log_->writing_since() && !leases_.has_unsynced_entry();
  // In a resumed epoch, changes would be confirmed while the tail may still be committed.
  const bool has_blocked_tail = !core_.refusal().empty() && log_->view()->hwm > log_->hwm();
  if (const Row row = current(); row && core_.may_resume(*row) && all_synced && !has_blocked_tail) {
    context_.suspend_writing(id_, own_state());
  }
  core_.end_epoch(context_.env.clock.mono());
}

Row Owner::current() const {
  Row row = context_.row(id_, incarnation_);
  const bool ours = row && row->owner_node == context_.node_id && row->owned_by_move == ownership_;
  return ours ? row : Row{};
}

OwnLog Owner::own_log() const {
  OwnLog own{log_->view()->end(), log_->hwm(), log_->accepts_commits()};
  if (!recent_.empty() && recent_.back().from == own.end) own.syncing_end = recent_.back().to();
  own.has_captured = has_captured_;
  if (leases_.is_awaited()) {
    const std::uint64_t epoch = core_.epoch().value_or(RaftIndex(0)).value();
    own.leases = leases_.written_in(epoch);
    own.syncing_leases = leases_.unsynced_in(epoch);
  }
  return own;
}

void Owner::describe(storage::Standing& standing) const {
  standing.handing_over =
      core_.handing() >= Handing::settling || context_.stop >= Stop::handing_over;
  standing.hung = context_.hangs.doubts_ownership();
  standing.collecting = withholds_ || open_proposals_ > 0;
  standing.awaited = why_consumers_wait();
}

// Its marker would tell the next opening that this one has collected.
bool Owner::busy() const {
  return changing_disks_ || (withholds_ && has_led_) || core_.busy(own_log());
}

Task<Result<void>> Owner::wait_until_shared() {
  while (!stopped_ && core_.refusal().empty() && !log_->accepts_commits())
    co_await progress_.wait();
  if (log_->accepts_commits() || core_.refuses_only_records()) co_return ok();
  co_return Error(refusal_code(), cat("partition ", to_string(id_), " takes no commits: ",
                                      stopped_ ? "it is closing" : core_.refusal()));
}

void Owner::view_changed() {
  const Row row = current();
  if (row && row->changed_at == seen_version_ && core_.refusal().empty()) return;
  if (row) seen_version_ = row->changed_at;
  follow_move();
  decide_.notify_all();
  update();
}

// ---- epochs ------------------------------------------------------------------------------------

Task<void> Owner::run() {
  while (!context_.started()) co_await context_.changed.wait();
  while (current()) {
    if (const std::optional<Error> failure = core_.failure()) {
      co_await recover_from(*failure);
      continue;
    }
    const auto began = co_await begin_epoch(current());
    if (began && began.value()) {
      co_await lead();
    } else if (!began && !core_.failure()) {
      (void)co_await decide_.wait_for(core_.refusal().empty() ? kDecisionRetry
                                                              : 5 * kDecisionRetry);
    }
  }
  refuse("another node owns it now");
}

Task<Result<bool>> Owner::begin_epoch(Row row) {
  if (awaits_promotion(*row)) {
    refuse(std::string(kAwaitsPromotion));
    co_return Error(Errc::unavailable, std::string(kAwaitsPromotion));
  }
  // The marker would tell the next process that this one has collected the consumer state.
  if (context_.stop >= Stop::leaving && withholds_ && collection_.knowledge == Knowledge::none) {
    refuse("its owner is stopping");
    co_return Error(Errc::unavailable, core_.refusal());
  }
  const RaftIndex number = row->owner_epoch;
  if (context_.resume_writing(id_, number, own_state()) &&
      completeness_of_leases({}) == Completeness::proven)
    co_return true;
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
    fail_epoch(marked.error());
    co_return marked.error();
  }
  // After a failure, the next write or seal tries again.
  if (context_.withdrawn.erase(id_) > 0) (void)co_await log_->seal();
  ++context_.stats.epochs_begun;
  const Row now = current();
  co_return now && now->owner_epoch == number;
}

Task<Result<bool>> Owner::compare_logs(Row row) {
  const Nanos asked_at = context_.env.clock.mono();
  const auto on_progress = [this] { core_.on_progress(context_.env.clock.mono()); };
  std::optional<delivery::LeaseVersion> own_leases;
  if (stored_leases_.is_ordered() && !leases_.has_begun())
    own_leases = stored_leases_.latest_version();
  std::vector<MemberAnswer> others =
      co_await context_.ask_in_sync(id_, row, on_progress, own_leases);
  const bool expects_members = expects_silent_members(collection_now(row, asked_at));
  for (MemberAnswer& other : others) other.expected = expects_members && !other.dead;
  const auto spares = std::ranges::count_if(row->replicas, [&](const PartitionReplica& replica) {
    const metastore::Member* member = row.view->members.find(replica.node);
    return !row->is_in_sync(replica) && member != nullptr &&
           member->status != metastore::MemberStatus::dead;
  });
  const bool proven = has_led_ || context_.is_complete(id_, own_state());
  const Completeness completeness = log_->view()->may_lack_markers ? Completeness::suspect
                                    : proven                       ? Completeness::proven
                                                                   : Completeness::unknown;
  const bool has_withdrawn =
      completeness == Completeness::proven && context_.withdrawn.contains(id_);
  const Takeover takeover = decide_takeover(
      *row, row.min_in_sync, own_state(), std::min(completeness, completeness_of_leases(others)),
      others, static_cast<std::size_t>(spares), has_withdrawn);
  note_answers(others);
  for (const MemberAnswer& other : others) {
    if (other.state) note_space(other.replica, *other.state);
  }
  const Error silent(Errc::unavailable,
                     cat("its in-sync replica on ", nodes_of(takeover.members),
                         " does not answer, and may hold records that the owner lacks"));
  awaits_silent_member_ = takeover.step == Takeover::Step::wait;
  switch (takeover.step) {
    case Takeover::Step::hand_over: {
      NARAD_CO_TRY(co_await give_to_longer_log(row, takeover.members.front()));
      co_return false;
    }
    case Takeover::Step::wait:
      refuse(cat(silent.text(), ": ", remedy_for_silence()));
      co_return silent;
    case Takeover::Step::drop: {
      if (!core_.may_drop_silent(asked_at, context_.env.clock.mono())) co_return silent;
      std::vector<PartitionReplica> members = row->in_sync;
      for (const PartitionReplica& member : takeover.members) std::erase(members, member);
      co_await change_in_sync(row, std::move(members));
      co_return false;
    }
    case Takeover::Step::write:
      break;
  }
  core_.on_compared();
  collection_.may_pass = collection_.may_pass || !silent_.empty();
  for (const MemberAnswer& other : others) {
    if (other.state && other.state->leases) take_lease_offer(other.replica, *other.state->leases);
  }
  if (any_has_sound_leases(others)) stored_leases_.set_suspect(false);
  if (takeover.lost_up_to != Offset(0)) {
    const Offset end = log_->view()->hwm;
    ++context_.stats.losses;
    // Operator: More disks were lost or rolled back than `min_in_sync` allows, or an operator
    // accepted the loss. The offsets are used again. Salvage the copies that returning replicas
    // quarantine.
    NARAD_LOG_ERROR(context_.env.log, "committed records are lost: no in-sync replica has them",
                    {"partition", to_string(id_)}, {"from", end}, {"to", takeover.lost_up_to});
    NARAD_CO_TRY(co_await log_->give_up_from(end));
  }
  co_return true;
}

Task<void> Owner::lead() {
  Row row = current();
  has_led_ = true;
  core_.begin_epoch(*row, row.min_in_sync);
  senders_ = std::make_unique<TaskGroup>(context_.env);
  for (std::size_t i = 0; i < core_.followers(); ++i) senders_->spawn("replica sender", send_to(i));
  led_since_ = context_.env.clock.mono();
  if (leases_.has_begun()) begin_journal();
  update();
  for (; row && core_.leads(*row); row = current()) {
    if (core_.on_row(*row)) {
      news_.notify_all();
      progress_.notify_all();
    }
    if (keeps_failing_member(row)) {
      row = {};
      (void)co_await decide_.wait_for(kDecisionRetry);
    } else if (auto members = core_.next_proposal(*row, log_->hwm())) {
      co_await change_in_sync(std::exchange(row, {}), std::move(*members));
      update();
    } else {
      row = {};  // an idle partition must not keep an old view alive
      co_await decide_.wait();
    }
  }
  row = {};
  hold_commits();
  co_await senders_->stop();
  senders_.reset();
  core_.end_epoch(context_.env.clock.mono());
  activity_.notify_all();
  progress_.notify_all();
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
  core_.forget_failure();
}

// ---- commits -----------------------------------------------------------------------------------

void Owner::batch_queued() { activity_.notify_all(); }

void Owner::syncing(seglog::Chunk frames) {
  recent_.push_back(std::move(frames));
  news_.notify_all();
}

void Owner::written(seglog::Chunk frames) {
  if (recent_.empty() || recent_.back().from != frames.from) syncing(std::move(frames));
  update();
}

void Owner::wrote_nothing() {
  end_round_if_committed();
  progress_.notify_all();
}

void Owner::end_round_if_committed() {
  if (!log_->writing_since() && log_->hwm() == log_->view()->hwm &&
      (!leases_.is_awaited() || leases_.writes_are_committed()))
    rounds_->end();
}

void Owner::write_failed(const Error& why) {
  const bool was_sent = own_log().syncing_end.has_value();
  if (is_disk_full(why) && !log_->latched() && !was_sent) return go_on_without_space(why);
  fail_epoch(why);
}

void Owner::fail_epoch(const Error& why) {
  recent_.clear();
  context_.note_write_failure(id_);
  core_.on_write_failed(why);
  refuse(why.text());
  progress_.notify_all();
  decide_.notify_all();
}

void Owner::refuse(std::string why, bool only_records) {
  if (stopped_ || (why == core_.refusal() && only_records == core_.refuses_only_records())) return;
  if (core_.refusal().empty() && current()) {
    // Operator: New messages are rerouted, or wait in the ingress WAL. Start the node in `why`, or
    // check its disk and network.
    NARAD_LOG_WARN(context_.env.log, "commits to a replicated partition wait",
                   {"partition", to_string(id_)}, {"why", why});
  }
  core_.refuse(std::move(why), only_records);
  refuse_commits(Error(refusal_code(),
                       cat("partition ", to_string(id_), " takes no commits: ", core_.refusal())));
  if (only_records) leases_.accept();
  progress_.notify_all();
}

void Owner::hold_commits() {
  if (core_.refuses_only_records()) refuse(core_.refusal());
  if (!core_.refusal().empty()) return;
  log_->hold_commits();
  leases_.hold();
}

void Owner::refuse_commits(const Error& why) {
  log_->refuse_commits(why);
  leases_.refuse(why);
}

void Owner::update() {
  if (stopped_) return;
  const Row row = current();
  if (!row) return refuse("another node owns it now");
  OwnerCore::Update todo =
      core_.update(*row, row.min_in_sync, own_log(), context_.env.clock.mono());
  core_.check_invariants();
  if (is_flushed_ || awaits_departure()) {
    todo.accept = false;
    if (log_->accepts_commits()) log_->hold_commits();
  }
  if (todo.commit) {
    log_->commit_up_to(*todo.commit);
    news_.notify_all();
  }
  for (; !recent_.empty() && recent_.front().end <= log_->hwm(); recent_.pop_front())
    committed_end_ = recent_.front().to();
  if (todo.accept) committed_end_ = log_->view()->end();
  if (leases_.confirm(todo.leases))
    context_.partitions.confirmed_leases().note(id_, {incarnation_, row->reset_id},
                                                {leases_.version().epoch, todo.leases});
  end_round_if_committed();
  if (todo.began_waiting) activity_.notify_all();
  if (todo.proposes) decide_.notify_all();
  if (!todo.refusal.empty()) refuse(std::move(todo.refusal), todo.only_records);
  if (todo.accept) {
    if (!core_.refusal().empty()) {
      NARAD_LOG_INFO(context_.env.log, "a replicated partition takes commits again",
                     {"partition", to_string(id_)});
    }
    core_.on_accepting();
    log_->accept_commits();
    leases_.accept();
  }
  progress_.notify_all();
}

Task<void> Owner::watch() {
  const Clock& clock = context_.env.clock;
  for (;;) {
    Nanos awake_since = clock.mono();
    do {
      const Nanos before = clock.mono();
      co_await sleep_for(context_.env, kWatchTick);
      // A hang of this process says nothing about its disk or its followers.
      if (clock.mono() - before > 5 * kWatchTick) awake_since = clock.mono();
    } while (check_delays(awake_since));
    co_await activity_.wait();
  }
}

// Returns whether anything is still to be timed.
bool Owner::check_delays(Nanos awake_since) {
  const Nanos now = context_.env.clock.mono();
  if (core_.fail_overdue_calls(now, awake_since)) update();
  if (leases_.offer_without_write()) news_.notify_all();
  std::optional<Nanos> writing_since = log_->writing_since();
  if (!writing_since) writing_since = leases_.writing_since();
  const bool hangs = writing_since &&
                     now - std::max(*writing_since, awake_since) > context_.options.silence * 3 / 2;
  if (hangs && !std::exchange(resigning_, true))
    tasks_.spawn("replica owner: resign", resign_while_hung());
  if (core_.commits_overdue(now, awake_since)) {
    refuse(context_.metastore.caught_up()
               ? "its in-sync replicas have not confirmed in time"
               : "its in-sync set cannot be confirmed or changed without a metastore leader");
  }
  if (core_.must_withdraw(now) && context_.metastore.caught_up() &&
      !std::exchange(withdrawing_, true))
    tasks_.spawn("replica owner: withdraw", close_to_withdraw());
  return log_->busy() || writing_since || core_.has_delays();
}

// The stalled disk may keep this node from learning that it was replaced. So it confirms no
// settlement from its proposal on, until a current view shows that the proposal has failed.
Task<void> Owner::resign_while_hung() {
  bool has_proposed = false;
  const auto seal = [this, &has_proposed] {
    if (!std::exchange(has_proposed, true)) ++open_proposals_;
    stored_leases_.seal();
  };
  for (Row row = current(); row; row = current()) {
    const bool hangs = log_->writing_since() || leases_.writing_since();
    if (hangs && co_await context_.resign(id_, row, "a write to its log does not return", seal))
      break;
    co_await sleep_for(context_.env, kRetryAfterFailure);
    if (!has_proposed) break;
    if (!co_await context_.metastore.barrier(kRetryAfterFailure)) continue;
    note_outcome_known();
    break;
  }
  resigning_ = false;
}

}  // namespace narad::replication
