#include "internal/replication/replicas/owner_core.h"

#include <algorithm>
#include <utility>

#include "internal/replication/replicas/consumer_codec.h"
#include "pkg/base/assert.h"

namespace narad::replication {
namespace {

constexpr Nanos kFullFollowerRest = std::chrono::seconds(1);

bool is_overdue(const std::optional<Nanos>& since, Nanos limit, Nanos now, Nanos awake_since) {
  return since && now - std::max(*since, awake_since) > limit;
}

}  // namespace

OwnerCore::Epoch& OwnerCore::current() {
  NARAD_ASSERT(epoch_.has_value());
  return *epoch_;
}

const OwnerCore::Epoch& OwnerCore::current() const {
  NARAD_ASSERT(epoch_.has_value());
  return *epoch_;
}

// ---- epochs ------------------------------------------------------------------------------------

bool OwnerCore::may_drop_silent(Nanos asked_at, Nanos now) {
  if (!silent_since_) silent_since_ = asked_at;
  return now - *silent_since_ >= silence_;
}

void OwnerCore::begin_epoch(const Assignment& row, std::uint32_t min_in_sync) {
  NARAD_ASSERT(!epoch_, "the last epoch has not ended");
  Epoch& epoch = epoch_.emplace(Epoch{row.owner_epoch, InSync(row, min_in_sync)});
  epoch.links.resize(epoch.in_sync.followers().size());
  stuck_.reset();
}

void OwnerCore::end_epoch(Nanos now) {
  epoch_.reset();
  waiting_since_ = now;
}

std::optional<RaftIndex> OwnerCore::epoch() const {
  return epoch_ ? std::optional(epoch_->number) : std::nullopt;
}

bool OwnerCore::leads(const Assignment& row) const {
  return writes_in(row) && !(current().fenced && handing_ == Handing::no);
}

bool OwnerCore::may_resume(const Assignment& row) const {
  return writes_in(row) && !current().fenced && !current().in_sync.admission_pending(row);
}

void OwnerCore::fence() {
  NARAD_ASSERT(handing_ == Handing::flushing);
  current().fenced = true;
}

// ---- commits -----------------------------------------------------------------------------------

OwnerCore::Update OwnerCore::update(const Assignment& row, std::uint32_t min_in_sync,
                                    const OwnLog& log, Nanos now) {
  Update todo;
  if (!writes_in(row)) return todo;
  InSync& in_sync = current().in_sync;
  in_sync.set_min_in_sync(min_in_sync);

  const std::optional<Offset> confirmed = in_sync.high_watermark(row, log.end.offset);
  if (confirmed > log.committed && !current().fenced) todo.commit = confirmed;
  const bool all_confirmed = confirmed == log.end.offset;
  if (todo.commit || all_confirmed) waiting_since_.reset();
  if (!all_confirmed && !waiting_since_) {
    waiting_since_ = now;
    todo.began_waiting = true;
  }

  if (log.leases) {
    if (!current().fenced) todo.leases = in_sync.committed_leases(row, *log.leases);
    current().leases = std::max(current().leases, todo.leases);
  }
  in_sync.require_leases(log.leases ? current().leases : 0);

  // No copy is sent during a merge, which may itself wait for a commit that needs an admission.
  const bool can_send_acks = !merging_ || refusal().empty();
  for (std::size_t i = 0; i < followers(); ++i) {
    in_sync.followers()[i].lacks_acks =
        can_send_acks &&
        (!log.has_captured || (consumers_version_ > 0 && current().links[i].stored == 0));
  }

  const Offset committed = todo.commit.value_or(log.committed);
  todo.proposes = in_sync.proposal(row, committed).has_value();
  if (const auto blockers = in_sync.blockers(row, committed); !blockers.empty()) {
    const bool full = in_sync.store_only_state(blockers, committed);
    todo.refusal = cat("min_in_sync is ", min_in_sync, ", and the replica on ", nodes_of(blockers),
                       full ? " has a full disk" : " is not available");
    todo.only_records = full && confirmed && handing_ != Handing::flushing && !current().fenced;
  } else if (handing_ != Handing::flushing && !current().fenced) {
    todo.accept = all_confirmed && !log.accepts_commits;
  }
  const auto tail = todo.only_records ? end_of_full_member(row, committed) : std::nullopt;
  const bool still_inherited = stuck_ && stuck_->inherited && !confirmed && !todo.refusal.empty();
  if (!tail && !still_inherited) stuck_.reset();
  if (tail && (!stuck_ || stuck_->from != *tail)) stuck_ = StuckTail{*tail, now};
  NARAD_ASSERT(!todo.accept || todo.refusal.empty());
  NARAD_ASSERT(!todo.only_records || !todo.refusal.empty());
  return todo;
}

void OwnerCore::refuse(std::string why, bool only_records) {
  refusal_ = std::move(why);
  only_records_ = only_records;
}

// ---- a tail that an in-sync follower has no space for ------------------------------------------

std::optional<seglog::Position> OwnerCore::end_of_full_member(const Assignment& row,
                                                              Offset committed) const {
  if (current().in_sync.admission_pending(row)) return std::nullopt;
  for (std::size_t i = 0; i < followers(); ++i) {
    if (row.is_in_sync(follower(i).replica) && follower(i).full &&
        follower(i).confirmed == committed)
      return end_of(i);
  }
  return std::nullopt;
}

bool OwnerCore::on_complete_but_full(std::size_t i, const Assignment& row, const OwnLog& log,
                                     Nanos now) {
  const std::optional<seglog::Position> end = end_of(i);
  if (stuck_ || !end || !writes_in(row) || !row.is_in_sync(follower(i).replica) ||
      follower(i).has_marker || end->offset < log.committed || end->offset >= log.end.offset)
    return false;
  stuck_ = StuckTail{*end, now, true};
  return true;
}

std::optional<seglog::Position> OwnerCore::stuck_tail() const {
  return stuck_ && !failure_ ? std::optional(stuck_->from) : std::nullopt;
}

bool OwnerCore::must_withdraw(Nanos now) const {
  return awaits_withdrawal() && now - stuck_->since > 2 * silence_;
}

// ---- the in-sync set ---------------------------------------------------------------------------

// The leader drops a follower that is gone, which an idle owner has not noticed. Such a follower
// must answer another call before it is admitted again.
bool OwnerCore::on_row(const Assignment& row) {
  NARAD_ASSERT(leads(row));
  Epoch& epoch = current();
  bool calls_due = false;
  for (std::size_t i = 0; i < epoch.links.size(); ++i) {
    FollowerProgress& progress = epoch.in_sync.followers()[i];
    if (progress.failing || row.is_in_sync(progress.replica)) continue;
    if (std::ranges::find(epoch.seen_in_sync, progress.replica) == epoch.seen_in_sync.end())
      continue;
    progress.failing = true;
    epoch.links[i].call_due = true;
    calls_due = true;
  }
  epoch.seen_in_sync = row.in_sync;
  return calls_due;
}

std::optional<std::vector<PartitionReplica>> OwnerCore::next_proposal(const Assignment& row,
                                                                      Offset committed) {
  NARAD_ASSERT(leads(row));
  InSync& in_sync = current().in_sync;
  auto members = in_sync.proposal(row, committed);
  if (members) in_sync.proposing(row, *members);
  return members;
}

// ---- calls to followers ------------------------------------------------------------------------

OwnerCore::News OwnerCore::news_for(std::size_t i, const OwnLog& log) const {
  const Link& link = current().links[i];
  const bool full = follower(i).stores_only_state(log.committed);
  if (link.call_due || (link.end != log.sent_end() && !full) || !link.has_offered ||
      lacks_consumers(link) || owes_storage(i) || follower(i).leases < log.sent_leases())
    return News::urgent;
  if (link.committed == log.committed)
    return link.stored < link.consumers || full ? News::storage : News::none;
  return handing_ == Handing::flushing ? News::urgent : News::watermark;
}

void OwnerCore::call_all() {
  for (std::size_t i = 0; i < followers(); ++i) {
    Link& link = current().links[i];
    link.call_due = true;
    link.has_offered = false;
    link.consumers = link.stored = 0;
  }
}

bool OwnerCore::begin_call(std::size_t i, const OwnLog& log, Nanos now) {
  Link& link = current().links[i];
  link.call_due = false;
  if (follower(i).stores_only_state(log.committed) && now < link.rests_until) return false;
  return link.needs_new_log || (link.end && *link.end != log.sent_end());
}

bool OwnerCore::catches_up(std::size_t i, const Assignment& row) const {
  return !follower(i).joining && !row.is_in_sync(follower(i).replica);
}

bool OwnerCore::may_free_unseen(std::size_t i, const Assignment& row,
                                const seglog::LogView& view) const {
  const Link& link = current().links[i];
  const bool may_have_missed = !link.end || link.sent.settled_below < view.settled_below;
  return link.starts_anew(view) || (may_have_missed && !row.is_in_sync(follower(i).replica));
}

seglog::Position OwnerCore::send_from(std::size_t i, const seglog::LogView& view) const {
  const Link& link = current().links[i];
  return link.end && !link.starts_anew(view) ? *link.end : view.start();
}

void OwnerCore::describe_log(AppendCall& call, const seglog::LogView& view,
                             const OwnLog& log) const {
  call.to.epoch = current().number;
  call.log = view.log;
  call.oldest = view.oldest();
  call.settled_below = std::min(view.settled_below, call.oldest);
  call.stand_ins_end = view.stand_ins_end;
  call.committed = log.committed;
  call.end = log.sent_end().offset;
}

bool OwnerCore::sends_leases(std::size_t i, const std::optional<seglog::Chunk>& chunk,
                             const OwnLog& log) const {
  const Offset reaches = chunk ? chunk->end : end_of(i).value_or(seglog::Position{}).offset;
  return follower(i).leases < log.sent_leases() && reaches >= log.committed;
}

void OwnerCore::complete_call(std::size_t i, AppendCall& call, const seglog::LogView& view,
                              const OwnLog& log, std::size_t content_bytes_max, Nanos now) {
  Link& link = current().links[i];
  const bool anew = link.starts_anew(view);
  describe_log(call, view, log);
  // The follower judges its log only by a call that has the markers.
  if (anew || !link.end || !follower(i).has_marker || call.lacks_stand_ins)
    call.markers = *view.markers;
  // A copy of the consumer state must not be ahead of the follower's log.
  const Offset reaches =
      call.chunk ? call.chunk->end : link.end.value_or(seglog::Position{}).offset;
  const std::size_t lease_bytes = call.leases ? call.leases->bytes.size() : 0;
  const bool fits = consumers_.size() + lease_bytes + (call.chunk ? call.chunk->bytes.size() : 0) <=
                    content_bytes_max;
  if (lacks_consumers(link) && reaches >= call.committed && fits) call.consumers = consumers_;
  call.asks_consumers = !link.has_offered;
  call.stores_consumers =
      owes_storage(i) || (!call.consumers.empty() && link.stored < demanded_of(i));
  link.sent = {anew && call.chunk.has_value(),
               !call.consumers.empty(),
               call.asks_consumers,
               consumers_digest_,
               consumers_version_,
               call.committed,
               view.end(),
               lease_bytes > 0 && call.leases->after == 0,
               call.chunk.has_value(),
               now,
               view.settled_below};
  if (!call.throttled) link.called_at = now;
}

Result<void> OwnerCore::on_answer(std::size_t i, const ReplicaState& state, const Assignment* row,
                                  const OwnLog& log) {
  Link& link = current().links[i];
  FollowerProgress& progress = current().in_sync.followers()[i];
  const Sent& sent = link.sent;
  link.called_at.reset();
  progress.slow = false;
  if (sent.new_log && !state.matched)
    return Error(Errc::conflict, "the follower did not take a new log");
  if (sent.has_consumers && !state.took_consumers && state.matched &&
      state.end.offset >= sent.committed) {
    return Error(Errc::unavailable, "the follower did not take the consumer state");
  }
  progress.leases = state.leases ? state.leases->sequence : 0;
  if (sent.all_leases && progress.leases == 0 && state.matched &&
      state.end.offset >= sent.committed)
    return Error(Errc::unavailable, "the follower did not take the journal of leases");
  if (state.matched && state.end > log.sent_end()) {
    return Error(Errc::data_loss, "a follower has bytes of this epoch that the owner's log lacks");
  }
  if (state.matched) link.committed = sent.committed;
  if (state.matched) note_consumers(link, state);
  // Without the markers, a follower cannot tell whether its log is of any use.
  const bool was_compared = !link.end || !progress.has_marker;
  const bool wrote = link.end && state.end != *link.end;
  link.needs_new_log = !state.matched && was_compared;
  link.end = state.matched ? std::optional(state.end) : std::nullopt;
  progress.has_marker = state.matched && state.last_epoch == current().number;
  progress.confirmed = state.matched ? state.end.offset : Offset(0);
  // A follower whose writes fail still answers, so it must show that it can write again. A
  // failure from before this epoch counts once it has been sent the marker.
  progress.failing =
      state.failing && !wrote && state.end < sent.own_end && (progress.failing || sent.has_chunk);
  progress.full = progress.failing && progress.has_marker && (sent.has_chunk || progress.full);
  if (sent.has_chunk) link.rests_until = sent.at + kFullFollowerRest;
  // With every committed record it is admitted, so its next call must not be a throttled one:
  // commits would wait for that, and see no progress.
  const bool caught_up = progress.has_marker && (progress.joining || state.end >= sent.own_end ||
                                                 state.end.offset >= log.committed);
  progress.joining = caught_up && row != nullptr && !row->is_in_sync(progress.replica);
  return ok();
}

void OwnerCore::note_consumers(Link& link, const ReplicaState& state) {
  link.has_offered = link.has_offered || link.sent.asks_consumers;
  if (state.took_consumers) {
    link.consumers = link.sent.consumers_version;
    link.consumers_digest = link.sent.consumers_digest;
  }
  if (state.consumers && state.consumers->digest != link.consumers_digest) {
    link.consumers = link.stored = 0;  // it has restarted, or could not store the copy
  } else if (!state.consumers || state.consumers->stored) {
    link.stored = link.consumers;
  }
}

void OwnerCore::on_call_failed(std::size_t i) {
  current().links[i] = {};
  FollowerProgress& progress = current().in_sync.followers()[i];
  progress.failing = true;
  progress.joining = progress.full = false;
}

// ---- the consumer state ------------------------------------------------------------------------

bool OwnerCore::set_consumers(std::string copy) {
  if (copy.empty() || copy == consumers_) return false;
  consumers_ = std::move(copy);
  consumers_digest_ = digest_of_copy(consumers_);
  ++consumers_version_;
  return true;
}

bool OwnerCore::consumers_stored(const Assignment& row, std::uint64_t version) const {
  std::size_t members = 1;
  for (std::size_t i = 0; i < followers(); ++i) {
    if (row.is_in_sync(follower(i).replica) && current().links[i].stored >= version) ++members;
  }
  return members == row.in_sync.size();
}

bool OwnerCore::consumers_gathered(const Assignment& row, Members members) const {
  for (std::size_t i = 0; i < followers(); ++i) {
    const bool awaited =
        row.is_in_sync(follower(i).replica) && (members == Members::all || !follower(i).failing);
    if (awaited && !current().links[i].has_offered) return false;
  }
  return epoch_ && !merging_;
}

// ---- delays ------------------------------------------------------------------------------------

void OwnerCore::on_progress(Nanos now) {
  if (waiting_since_) waiting_since_ = now;
}

void OwnerCore::on_call_progress(std::size_t i, Nanos now) {
  current().links[i].progress_at = now;
  if (!follower(i).failing) on_progress(now);
}

bool OwnerCore::fail_overdue_calls(Nanos now, Nanos awake_since) {
  bool any = false;
  for (std::size_t i = 0; i < followers(); ++i) {
    FollowerProgress& progress = current().in_sync.followers()[i];
    if (progress.failing || !is_overdue(current().links[i].called_at, silence_, now, awake_since))
      continue;
    const auto is_ahead = [&](const FollowerProgress& other) {
      return !other.failing && other.confirmed > progress.confirmed;
    };
    progress.failing = now - current().links[i].progress_at > silence_;
    const bool was_slow =
        std::exchange(progress.slow, std::ranges::any_of(current().in_sync.followers(), is_ahead));
    any = any || progress.failing || progress.slow != was_slow;
  }
  return any;
}

bool OwnerCore::commits_overdue(Nanos now, Nanos awake_since) const {
  return refusal_.empty() && is_overdue(waiting_since_, 2 * silence_, now, awake_since);
}

bool OwnerCore::has_delays() const {
  for (std::size_t i = 0; i < followers(); ++i) {
    if (!follower(i).failing && current().links[i].called_at) return true;
  }
  return awaits_withdrawal() || (refusal_.empty() && waiting_since_.has_value());
}

// ---- hand-overs --------------------------------------------------------------------------------

std::optional<std::size_t> OwnerCore::first_responsive(
    const std::vector<PartitionReplica>& successors) const {
  for (const PartitionReplica& successor : successors) {
    for (std::size_t i = 0; i < followers(); ++i) {
      if (follower(i).replica == successor && !follower(i).failing) return i;
    }
  }
  return std::nullopt;
}

bool OwnerCore::has_everything(std::size_t i, const OwnLog& log) const {
  const Link& link = current().links[i];
  return link.end == log.end && link.committed == log.end.offset && link.has_offered && !merging_ &&
         link.consumers == consumers_version_;
}

bool OwnerCore::members_have_everything(const Assignment& row, const OwnLog& log) const {
  for (std::size_t i = 0; i < followers(); ++i) {
    if (row.is_in_sync(follower(i).replica) && !follower(i).failing && !has_everything(i, log))
      return false;
  }
  return true;
}

bool OwnerCore::busy(const OwnLog& log) const {
  return handing_ != Handing::no || (refusal_.empty() && owes_followers(log));
}

bool OwnerCore::owes_followers(const OwnLog& log) const {
  for (std::size_t i = 0; i < followers(); ++i) {
    if (!follower(i).failing && end_of(i) != log.sent_end()) return true;
    if (!follower(i).failing && follower(i).leases < log.leases) return true;
    if (!follower(i).failing && current().links[i].stored < consumers_version_) return true;
  }
  return false;
}

void OwnerCore::check_invariants() const {
  NARAD_ASSERT(!only_records_ || !refusal_.empty());
  NARAD_ASSERT(consumers_.empty() == (consumers_version_ == 0) && demanded_ <= consumers_version_);
  for (std::size_t i = 0; i < followers(); ++i) {
    const Link& link = current().links[i];
    NARAD_ASSERT(link.stored <= link.consumers && link.consumers <= consumers_version_);
    NARAD_ASSERT(!link.needs_new_log || !link.end, "only a log that is of use has an end");
    NARAD_ASSERT(!follower(i).joining || follower(i).has_marker);
    NARAD_ASSERT(!follower(i).full || (follower(i).failing && follower(i).has_marker));
  }
}

}  // namespace narad::replication
