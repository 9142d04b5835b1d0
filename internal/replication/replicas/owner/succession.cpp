#include "internal/replication/replicas/owner/succession.h"

#include <cstddef>
#include <optional>
#include <utility>

#include "internal/cluster/metastore/catch_up.h"
#include "internal/replication/replicas/hand_over_rules.h"
#include "internal/replication/replicas/owner/collector.h"
#include "internal/replication/replicas/owner/commits.h"
#include "internal/replication/replicas/owner/consumer_feed.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"

namespace narad::replication {
namespace {

// How long consumers get to settle the leases that they hold.
constexpr Nanos kLeaseSettling = std::chrono::milliseconds(500);
// By then, a stalled node has left service, and one without a leader may serve what it has.
constexpr Nanos kOutcomeWaitMax = std::chrono::seconds(10);

}  // namespace

void Succession::begin_hand_over(std::vector<PartitionReplica> successors, bool leave) {
  const Row row = owned_.current();
  if (owned_.is_closing() || core_.handing() != Handing::no || !row || !row->used ||
      !core_.refusal().empty())
    return;
  if (core_.epoch() && !core_.first_responsive(successors)) return;
  core_.set_handing(Handing::copying);
  tasks_.spawn("replica owner: hand over", hand_over(std::move(successors), leave));
}

Task<void> Succession::hand_over_ended() {
  while (!owned_.is_closing() && core_.handing() != Handing::no) co_await wakeups_.progress.wait();
}

Task<void> Succession::suspend_serving(Haste haste) {
  NARAD_ASSERT(core_.handing() == Handing::copying);
  const auto no_copies = co_await context_.partitions.copy_gate().close(owned_.id(), haste);
  NARAD_ASSERT(core_.handing() == Handing::copying, "only one task suspends a partition");
  core_.set_handing(Handing::settling);
  if (!collector_.withholds())
    (void)co_await owned_.delivery().wait_for_leases(Deadline::after(context_.env, kLeaseSettling));
  NARAD_ASSERT(core_.handing() == Handing::settling);
  core_.set_handing(Handing::flushing);
  commits_.hold();
  stored_leases_.seal();
  wakeups_.news.notify_all();
  feed_.hasten();
  wakeups_.progress.notify_all();
}

void Succession::resume_serving() {
  NARAD_ASSERT(core_.handing() == Handing::flushing || core_.handing() == Handing::no);
  core_.set_handing(Handing::no);
  if (owned_.current() && open_proposals_ == 0) stored_leases_.unseal();
  commits_.update();
  wakeups_.decide.notify_all();
  wakeups_.progress.notify_all();
  if (owned_.current()) context_.partitions.wake_topic(owned_.id().topic);
}

void Succession::join_hand_over() {
  if (!context_.given_away.contains(owned_.id())) return;
  // The successor would not learn of a lease or a settlement, and the change of owner would leave
  // the outcome of a commit unknown.
  core_.set_handing(Handing::flushing);
  stored_leases_.seal();
  tasks_.spawn("replica owner: await hand-over", await_hand_over());
}

Task<void> Succession::await_hand_over() {
  while (context_.given_away.contains(owned_.id())) co_await context_.changed.wait();
  resume_serving();
}

// Closing stores the consumer state, and the successor collects it from this node.
Task<Result<void>> Succession::give_to_longer_log(Row row, PartitionReplica successor) {
  // Each attempt would only stop the consumers.
  if (context_.metastore.leader().node.empty())
    co_return Error(Errc::unavailable, "the cluster has no metastore leader");
  // A planned hand-over may be running. It seals the partition too, but then waits for an epoch.
  while (core_.handing() == Handing::copying || core_.handing() == Handing::settling)
    co_await wakeups_.progress.wait();
  const bool suspends = core_.handing() == Handing::no;
  if (suspends) {
    core_.set_handing(Handing::copying);
    co_await suspend_serving(Haste::urgent);
  }
  collector_.keep_granted_leases();
  NARAD_ASSERT(core_.handing() == Handing::flushing || !suspends);
  note_proposal();
  const Result<void> given = co_await context_.hand_over(
      owned_.id(), std::move(row), std::move(successor), false, "its log is further ahead");
  while (given && owned_.current()) co_await context_.changed.wait();
  if (!given && given.error().code() == Errc::unknown_outcome) co_await await_current_view();
  if (!owned_.current()) co_return given;
  if (suspends) resume_serving();
  note_outcome_known();
  co_return given;
}

bool Succession::is_quiet(const Assignment& row) const {
  return core_.epoch() == row.owner_epoch && !log_.writing_since() && feed_.is_current() &&
         leases_.has_begun() && (!leases_.is_awaited() || leases_.all_committed());
}

// A stalled disk or a change of leader can hide that a proposal was applied.
Task<void> Succession::await_current_view() {
  const Nanos silence = context_.options.silence;
  return metastore::catch_up(context_.env, context_.metastore,
                             {kOutcomeWaitMax, silence, silence / 16,
                              [this] { return static_cast<bool>(owned_.current()); }});
}

// A node that leaves cannot wait for the outcome, and must not serve beside its successor either.
Task<void> Succession::stay_sealed_until_known() {
  co_await await_current_view();
  note_outcome_known();
}

void Succession::note_outcome_known() {
  NARAD_ASSERT(open_proposals_ > 0);
  --open_proposals_;
  if (core_.handing() == Handing::no) resume_serving();
  context_.partitions.wake_topic(owned_.id().topic);
}

Task<void> Succession::hand_over(std::vector<PartitionReplica> successors, bool leave) {
  Env& env = context_.env;
  co_await suspend_serving(leave ? Haste::urgent : Haste::none);
  const Deadline deadline = Deadline::after(env, context_.options.silence);
  // The successor may stop before it has passed the state on, but a slow third replica is no reason
  // to give up.
  const Deadline for_all = Deadline::after(env, context_.options.silence / 2);
  while (core_.refusal().empty() && !deadline.passed(env)) {
    const std::optional<std::size_t> successor = core_.first_responsive(successors);
    if (core_.epoch() && !successor) break;
    if (const Row row = owned_.current();
        row && successor && is_quiet(*row) &&
        core_.has_everything(*successor, commits_.own_log()) &&
        (for_all.passed(env) || core_.members_have_everything(*row, commits_.own_log()))) {
      const PartitionReplica& replica = core_.follower(*successor).replica;
      NARAD_ASSERT(core_.handing() == Handing::flushing);
      auto proposal = context_.propose(planned_hand_over(*row.view, owned_.id(), replica, leave));
      const auto outcome =
          co_await with_timeout(env, context_.options.silence, std::move(proposal));
      if (!leave && (!outcome || !*outcome)) co_await await_current_view();
      if (leave && (!outcome || (!*outcome && outcome->error().code() == Errc::unknown_outcome))) {
        note_proposal();
        tasks_.spawn("replica owner: learn the outcome", stay_sealed_until_known());
      }
      break;
    }
    (void)co_await wakeups_.progress.wait_for((for_all.passed(env) ? deadline : for_all).left(env));
  }
  resume_serving();
}

}  // namespace narad::replication
