#include "internal/replication/replicas/owner/epochs.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "internal/core/model/topics/holders.h"
#include "internal/replication/replicas/owner/collector.h"
#include "internal/replication/replicas/owner/commits.h"
#include "internal/replication/replicas/owner/follower_space.h"
#include "internal/replication/replicas/owner/lease_sharing.h"
#include "internal/replication/replicas/owner/senders.h"
#include "internal/replication/replicas/owner/succession.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

constexpr Nanos kDecisionRetry = std::chrono::milliseconds(100);
constexpr Nanos kRetryAfterFailure = std::chrono::seconds(2);

}  // namespace

Task<void> Epochs::run() {
  while (!context_.started()) co_await context_.changed.wait();
  while (owned_.current()) {
    if (const std::optional<Error> failure = core_.failure()) {
      co_await recover_from(*failure);
      continue;
    }
    const auto began = co_await begin_epoch(owned_.current());
    if (began && began.value()) {
      co_await lead();
    } else if (!began && !core_.failure()) {
      (void)co_await wakeups_.decide.wait_for(core_.refusal().empty() ? kDecisionRetry
                                                                      : 5 * kDecisionRetry);
    }
  }
  commits_.refuse("another node owns it now");
}

Task<Result<bool>> Epochs::begin_epoch(Row row) {
  NARAD_ASSERT(row && context_.started());
  NARAD_ASSERT(!core_.epoch() && !core_.failure());
  if (awaits_promotion(*row)) {
    commits_.refuse(std::string(kAwaitsPromotion));
    co_return Error(Errc::unavailable, std::string(kAwaitsPromotion));
  }
  // The marker would tell the next process that this one has collected the consumer state.
  if (context_.stop >= Stop::leaving && collector_.knows_nothing()) {
    commits_.refuse("its owner is stopping");
    co_return Error(Errc::unavailable, core_.refusal());
  }
  const RaftIndex number = row->owner_epoch;
  if (context_.resume_writing(owned_.id(), number, owned_.log_state()) &&
      lease_sharing_.completeness({}) == Completeness::proven)
    co_return true;
  if (!context_.is_unwritten(owned_.id(), number)) {
    metastore::ReplicaChange renewal = metastore::unchanged_replicas(owned_.id(), *row);
    renewal.new_epoch = true;
    NARAD_CO_TRY(co_await context_.propose(std::move(renewal)));
    co_return false;
  }
  // Waits for the last write of the previous epoch.
  NARAD_CO_TRY(co_await log_.quiesced_view());
  if (row->used) {
    NARAD_CO_TRY(const bool may_write, co_await compare_logs(row));
    if (!may_write) co_return false;
  }
  if (const Row now = owned_.current(); !now || now->owner_epoch != number) co_return false;

  context_.begin_writing(owned_.id(), number);
  const auto must_reopen = std::make_shared<bool>(false);
  Partition::LogJob append = [number, must_reopen](seglog::SegmentedLog& log) {
    *must_reopen = log.must_reopen();
    return log.append_marker(number);
  };
  if (const auto marked = co_await log_.with_log("replica marker", std::move(append)); !marked) {
    if (*must_reopen) owned_.reopen();
    commits_.fail_epoch(marked.error());
    co_return marked.error();
  }
  // After a failure, the next write or seal tries again.
  if (context_.withdrawn.erase(owned_.id()) > 0) (void)co_await log_.seal();
  ++context_.stats.epochs_begun;
  const Row now = owned_.current();
  co_return now && now->owner_epoch == number;
}

Takeover Epochs::judge(const Row& row, const std::vector<MemberAnswer>& others) const {
  const auto spares = std::ranges::count_if(row->replicas, [&](const PartitionReplica& replica) {
    const metastore::Member* member = row.view->members.find(replica.node);
    return !row->is_in_sync(replica) && member != nullptr &&
           member->status != metastore::MemberStatus::dead;
  });
  const bool proven = has_led_ || context_.is_complete(owned_.id(), owned_.log_state());
  const Completeness completeness = log_.view()->may_lack_markers ? Completeness::suspect
                                    : proven                      ? Completeness::proven
                                                                  : Completeness::unknown;
  const bool has_withdrawn =
      completeness == Completeness::proven && context_.withdrawn.contains(owned_.id());
  return decide_takeover(*row, row.min_in_sync, owned_.log_state(),
                         std::min(completeness, lease_sharing_.completeness(others)), others,
                         static_cast<std::size_t>(spares), has_withdrawn);
}

Task<Result<bool>> Epochs::compare_logs(Row row) {
  const Nanos asked_at = context_.env.clock.mono();
  const auto on_progress = [this] { core_.on_progress(context_.env.clock.mono()); };
  std::optional<delivery::LeaseVersion> own_leases;
  if (stored_leases_.is_ordered() && !leases_.has_begun())
    own_leases = stored_leases_.latest_version();
  std::vector<MemberAnswer> others =
      co_await context_.ask_in_sync(owned_.id(), row, on_progress, own_leases);
  const bool expects_members = collector_.expects_members(row, asked_at);
  for (MemberAnswer& other : others) other.expected = expects_members && !other.dead;
  const Takeover takeover = judge(row, others);
  NARAD_ASSERT(takeover.members.empty() == (takeover.step == Takeover::Step::write));
  collector_.note_answers(others);
  for (const MemberAnswer& other : others) {
    if (other.state) space_.note(other.replica, *other.state);
  }
  const Error silent(Errc::unavailable,
                     cat("its in-sync replica on ", nodes_of(takeover.members),
                         " does not answer, and may hold records that the owner lacks"));
  awaits_silent_member_ = takeover.step == Takeover::Step::wait;
  switch (takeover.step) {
    case Takeover::Step::hand_over: {
      NARAD_CO_TRY(co_await succession_.give_to_longer_log(row, takeover.members.front()));
      co_return false;
    }
    case Takeover::Step::wait:
      commits_.refuse(cat(silent.text(), ": ", collector_.remedy_for_silence()));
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
  collector_.on_compared();
  for (const MemberAnswer& other : others) {
    if (other.state && other.state->leases)
      lease_sharing_.take_offer(other.replica, *other.state->leases);
  }
  if (any_has_sound_leases(others)) stored_leases_.set_suspect(false);
  if (takeover.lost_up_to != Offset(0)) {
    const Offset end = log_.view()->hwm;
    ++context_.stats.losses;
    // Operator: More disks were lost or rolled back than `min_in_sync` allows, or an operator
    // accepted the loss. The offsets are used again. Salvage the copies that returning replicas
    // quarantine.
    NARAD_LOG_ERROR(context_.env.log, "committed records are lost: no in-sync replica has them",
                    {"partition", to_string(owned_.id())}, {"from", end},
                    {"to", takeover.lost_up_to});
    NARAD_CO_TRY(co_await log_.give_up_from(end));
  }
  co_return true;
}

Task<void> Epochs::lead() {
  Row row = owned_.current();
  NARAD_ASSERT(row && context_.has_written(owned_.id(), row->owner_epoch));
  has_led_ = true;
  core_.begin_epoch(*row, row.min_in_sync);
  tasks_.begin_epoch();
  senders_.start();
  collector_.on_epoch_begun();
  if (leases_.has_begun()) lease_sharing_.begin_journal();
  commits_.update();
  for (; row && core_.leads(*row); row = owned_.current()) {
    if (core_.on_row(*row)) {
      wakeups_.news.notify_all();
      wakeups_.progress.notify_all();
    }
    if (collector_.keeps_failing_member(row)) {
      row = {};
      (void)co_await wakeups_.decide.wait_for(kDecisionRetry);
    } else if (auto members = core_.next_proposal(*row, log_.hwm())) {
      co_await change_in_sync(std::exchange(row, {}), std::move(*members));
      commits_.update();
    } else {
      row = {};  // an idle partition must not keep an old view alive
      co_await wakeups_.decide.wait();
    }
  }
  row = {};
  commits_.hold();
  co_await tasks_.end_epoch();
  core_.end_epoch(context_.env.clock.mono());
  wakeups_.activity.notify_all();
  wakeups_.progress.notify_all();
}

Task<void> Epochs::change_in_sync(Row row, std::vector<PartitionReplica> members) {
  metastore::ReplicaChange change = metastore::unchanged_replicas(owned_.id(), *row);
  change.in_sync = members;
  if (!co_await context_.propose(std::move(change))) {
    if (const Row now = owned_.current(); now && now->changed_at == row->changed_at) {
      co_await sleep_for(context_.env, kDecisionRetry);
    }
    co_return;
  }
  if (members == row->in_sync) co_return;
  const auto kept = static_cast<std::size_t>(
      std::ranges::count_if(members, [&](const auto& member) { return row->is_in_sync(member); }));
  context_.stats.followers_admitted += members.size() - kept;
  context_.stats.followers_dropped += row->in_sync.size() - kept;
  NARAD_LOG_INFO(context_.env.log, "in-sync replicas changed",
                 {"partition", to_string(owned_.id())}, {"from", nodes_of(row->in_sync)},
                 {"to", nodes_of(members)});
}

// A successor helps only if it can commit without this node. Otherwise this node keeps serving
// reads, and tries again in a new epoch.
Task<void> Epochs::recover_from(Error failure) {
  NARAD_ASSERT(owned_.current() && !core_.epoch());
  if (const Row row = owned_.current(); row->in_sync.size() > row.min_in_sync) {
    if (co_await context_.resign(owned_.id(), row, failure.text())) co_return;
  }
  co_await sleep_for(context_.env, kRetryAfterFailure);
  core_.forget_failure();
}

}  // namespace narad::replication
