// A planned hand-over of an open partition. Any in-sync follower may take over at any time, so
// nothing here is needed for safety. The steps keep the successor from delivering a message again.
#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/catch_up.h"
#include "internal/replication/replicas/hand_over_rules.h"
#include "internal/replication/replicas/owner.h"
#include "pkg/async/timeout.h"

namespace narad::replication {
namespace {

// How long consumers get to settle the leases that they hold.
constexpr Nanos kLeaseSettling = std::chrono::milliseconds(500);
// By then, a stalled node has left service, and one without a leader may serve what it has.
constexpr Nanos kOutcomeWaitMax = std::chrono::seconds(10);

}  // namespace

void Owner::begin_hand_over(std::vector<PartitionReplica> successors, bool leave) {
  const Row row = current();
  if (stopped_ || core_.handing() != Handing::no || !row || !row->used || !core_.refusal().empty())
    return;
  if (core_.epoch() && !core_.first_responsive(successors)) return;
  core_.set_handing(Handing::copying);
  tasks_.spawn("replica owner: hand over", hand_over(std::move(successors), leave));
}

Task<void> Owner::hand_over_ended() {
  while (!stopped_ && core_.handing() != Handing::no) co_await progress_.wait();
}

Task<void> Owner::suspend_serving(Haste haste) {
  const auto no_copies = co_await context_.partitions.copy_gate().close(id_, haste);
  core_.set_handing(Handing::settling);
  if (!withholds_)
    (void)co_await delivery_->wait_for_leases(Deadline::after(context_.env, kLeaseSettling));
  core_.set_handing(Handing::flushing);
  hold_commits();
  stored_leases_.seal();
  news_.notify_all();
  capture_due_.notify_all();
  progress_.notify_all();
}

void Owner::resume_serving() {
  core_.set_handing(Handing::no);
  if (current() && open_proposals_ == 0) stored_leases_.unseal();
  update();
  decide_.notify_all();
  progress_.notify_all();
  if (current()) context_.partitions.wake_topic(id_.topic);
}

Task<void> Owner::await_hand_over() {
  while (context_.given_away.contains(id_)) co_await context_.changed.wait();
  resume_serving();
}

// Closing stores the consumer state, and the successor collects it from this node.
Task<Result<void>> Owner::give_to_longer_log(Row row, PartitionReplica successor) {
  // Each attempt would only stop the consumers.
  if (context_.metastore.leader().node.empty())
    co_return Error(Errc::unavailable, "the cluster has no metastore leader");
  // A planned hand-over may be running. It seals the partition too, but then waits for an epoch.
  while (core_.handing() == Handing::copying || core_.handing() == Handing::settling)
    co_await progress_.wait();
  const bool suspends = core_.handing() == Handing::no;
  if (suspends) {
    core_.set_handing(Handing::copying);
    co_await suspend_serving(Haste::urgent);
  }
  keep_granted_leases();
  ++open_proposals_;
  const Result<void> given = co_await context_.hand_over(id_, std::move(row), std::move(successor),
                                                         false, "its log is further ahead");
  while (given && current()) co_await context_.changed.wait();
  if (!given && given.error().code() == Errc::unknown_outcome) co_await await_current_view();
  if (!current()) co_return given;
  if (suspends) resume_serving();
  note_outcome_known();
  co_return given;
}

bool Owner::is_quiet(const Assignment& row) const {
  return core_.epoch() == row.owner_epoch && !log_->writing_since() && capture_.is_current() &&
         leases_.has_begun() && (!leases_.is_awaited() || leases_.all_committed());
}

// A stalled disk or a change of leader can hide that a proposal was applied.
Task<void> Owner::await_current_view() {
  const Nanos silence = context_.options.silence;
  return metastore::catch_up(
      context_.env, context_.metastore,
      {kOutcomeWaitMax, silence, silence / 16, [this] { return static_cast<bool>(current()); }});
}

// A node that leaves cannot wait for the outcome, and must not serve beside its successor either.
Task<void> Owner::stay_sealed_until_known() {
  co_await await_current_view();
  note_outcome_known();
}

void Owner::note_outcome_known() {
  --open_proposals_;
  if (core_.handing() == Handing::no) resume_serving();
  context_.partitions.wake_topic(id_.topic);
}

Task<void> Owner::hand_over(std::vector<PartitionReplica> successors, bool leave) {
  Env& env = context_.env;
  co_await suspend_serving(leave ? Haste::urgent : Haste::none);
  const Deadline deadline = Deadline::after(env, context_.options.silence);
  // The successor may stop before it has passed the state on, but a slow third replica is no reason
  // to give up.
  const Deadline for_all = Deadline::after(env, context_.options.silence / 2);
  while (core_.refusal().empty() && !deadline.passed(env)) {
    const std::optional<std::size_t> successor = core_.first_responsive(successors);
    if (core_.epoch() && !successor) break;
    if (const Row row = current();
        row && successor && is_quiet(*row) && core_.has_everything(*successor, own_log()) &&
        (for_all.passed(env) || core_.members_have_everything(*row, own_log()))) {
      const PartitionReplica& replica = core_.follower(*successor).replica;
      auto proposal = context_.propose(planned_hand_over(*row.view, id_, replica, leave));
      const auto outcome =
          co_await with_timeout(env, context_.options.silence, std::move(proposal));
      if (!leave && (!outcome || !*outcome)) co_await await_current_view();
      if (leave && (!outcome || (!*outcome && outcome->error().code() == Errc::unknown_outcome))) {
        ++open_proposals_;
        tasks_.spawn("replica owner: learn the outcome", stay_sealed_until_known());
      }
      break;
    }
    (void)co_await progress_.wait_for((for_all.passed(env) ? deadline : for_all).left(env));
  }
  resume_serving();
}

}  // namespace narad::replication
