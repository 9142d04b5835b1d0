#include "internal/replication/replicas/divergence.h"

#include <algorithm>
#include <tuple>

#include "pkg/base/assert.h"

namespace narad::replication {

ReplicaState state_of(const seglog::LogView& log, Offset committed) {
  const RaftIndex last_epoch = log.markers->empty() ? RaftIndex(0) : log.markers->back().epoch;
  return {.log = log.log,
          .last_epoch = last_epoch,
          .end = log.end(),
          .committed = committed,
          .lacks_older_than = log.lacks_stand_ins() ? log.oldest() : Offset(0)};
}

bool is_ahead(const ReplicaState& a, const ReplicaState& b) {
  if (a.last_epoch == RaftIndex(0)) return false;
  return std::tie(a.last_epoch, a.end) > std::tie(b.last_epoch, b.end);
}

Reconciliation reconcile(const seglog::LogView& own, const AppendCall& call) {
  using Step = Reconciliation::Step;
  NARAD_ASSERT(!call.markers.empty());
  if (own.log != call.log) return {Step::replace};
  const seglog::Markers& ours = *own.markers;
  for (std::size_t i = ours.size(); i-- > 0;) {
    auto theirs = std::ranges::lower_bound(call.markers, ours[i].epoch, {}, &seglog::Marker::epoch);
    if (theirs == call.markers.end() || *theirs != ours[i]) continue;
    // The logs are equal until this epoch ends in one of them.
    seglog::Position equal_to = i + 1 < ours.size() ? ours[i + 1].at : own.end();
    if (++theirs != call.markers.end()) equal_to = std::min(equal_to, theirs->at);
    // The owner's oldest segment continues a log that has every record below it.
    if (equal_to.segment < call.oldest && equal_to.offset < call.oldest) {
      return {Step::replace_expired, equal_to};
    }
    if (equal_to.segment < own.oldest()) return {Step::replace, equal_to};
    return {equal_to == own.end() ? Step::keep : Step::cut, equal_to};
  }
  return {Step::replace};
}

// An owner begins its epoch only with every committed record, unless an operator has promoted it.
// So what it lacks was never committed, and its senders have sent it again. But more disks may have
// failed than the topic can bear, which shows if this log knew such records to be committed.
OldFiles judge_old_files(const Assignment& row, const seglog::LogView& log, const ReplicaState& own,
                         const Reconciliation& needed) {
  using Step = Reconciliation::Step;
  const OffsetRange rest{std::max(needed.at.offset, log.oldest()), own.end.offset};
  const bool compared = needed.at.byte > 0;
  const bool promoted = own.last_epoch != RaftIndex(0) && row.promoted_epoch > own.last_epoch;
  const bool known_committed = compared && rest.from < own.committed && !log.may_lack_markers;
  if (rest.from < rest.to && (promoted || known_committed)) return {false, rest};
  const bool empty = log.hwm == Offset(0) && own.committed == Offset(0);
  const bool expired = needed.step == Step::replace_expired && rest.from >= rest.to;
  const bool unmarked = own.last_epoch == RaftIndex(0) && !log.may_lack_markers;
  return {.disposable = empty || (compared && !log.may_lack_markers) || expired,
          .disposable_if_copied = unmarked && row.promoted_epoch == RaftIndex(0)};
}

// A member that says nothing about its journal here offers it in a later call.
bool any_has_sound_leases(const std::vector<MemberAnswer>& others) {
  return std::ranges::any_of(others, [](const MemberAnswer& other) {
    return other.state && other.state->log != LogId(0) &&
           !(other.state->leases && other.state->leases->suspect);
  });
}

Takeover decide_takeover(const Assignment& row, std::uint32_t min_in_sync, const ReplicaState& own,
                         Completeness completeness, const std::vector<MemberAnswer>& others,
                         std::size_t spares, bool has_withdrawn) {
  using Step = Takeover::Step;
  const MemberAnswer* furthest = nullptr;
  Offset committed = own.committed;
  std::size_t answering = 1;
  for (const MemberAnswer& other : others) {
    if (!other.state) continue;
    ++answering;
    committed = std::max(committed, other.state->committed);
    // That member would withdraw the tail too, and hand back. A full one may be unable to cut it.
    if (has_withdrawn && !other.state->failing && other.state->committed <= own.end.offset)
      continue;
    if (is_ahead(*other.state, furthest != nullptr ? *furthest->state : own)) furthest = &other;
  }
  if (furthest != nullptr) return {Step::hand_over, {furthest->replica}};

  // An owner that is known to lack something passes over no member that may still have it, unless
  // an operator has accepted the loss.
  const bool short_log = committed > own.end.offset;
  const bool loss_accepted = row.promoted_epoch > own.last_epoch;
  const bool incomplete =
      (short_log || completeness == Completeness::suspect || own.last_epoch == RaftIndex(0)) &&
      !loss_accepted;
  // The owner may have lost records without knowing it. Of min_in_sync members, one has not.
  // Otherwise it passes over a dead member only with proof, and if the partition can then commit.
  const bool proven = completeness == Completeness::proven && answering + spares >= min_in_sync;
  const bool passes_dead = !incomplete && (answering >= min_in_sync || proven || loss_accepted);
  std::vector<PartitionReplica> silent;
  bool expects_one = false;
  for (const MemberAnswer& other : others) {
    if (other.state || other.lost || (other.dead && passes_dead)) continue;
    silent.push_back(other.replica);
    expects_one = expects_one || (other.expected && !loss_accepted);
  }
  if (silent.empty()) return {Step::write, {}, short_log ? committed : Offset(0)};
  if (incomplete || expects_one) return {Step::wait, silent};
  if (row.in_sync.size() >= min_in_sync + silent.size()) return {Step::drop, silent};
  // An owner that loses its followers one after the other leaves such a set. With proof, its
  // successor need not wait for the dead mark before it lets a spare catch up. Nor need the replica
  // that an operator has promoted without the silent members.
  if (proven || (loss_accepted && row.promoted_epoch == row.owner_epoch))
    return {Step::write, {}, short_log ? committed : Offset(0)};
  return {Step::wait, silent};
}

}  // namespace narad::replication
