// A planned hand-over of an open partition. Any in-sync follower may take over at any time, so
// nothing here is needed for safety. The steps keep the successor from delivering a message again.
#include <algorithm>
#include <utility>

#include "internal/replication/replicas/hand_over_rules.h"
#include "internal/replication/replicas/owner.h"
#include "pkg/async/timeout.h"

namespace narad::replication {
namespace {

// How long consumers get to settle the leases that they hold.
constexpr Nanos kLeaseSettling = std::chrono::milliseconds(500);

}  // namespace

void Owner::begin_hand_over(std::vector<PartitionReplica> successors, bool leave) {
  const Row row = current();
  if (stopped_ || handing_ != Handing::no || !row || !row->used || !refusal_.empty()) return;
  if (epoch_ && !first_responsive(successors)) return;
  handing_ = Handing::settling;
  tasks_.spawn("replica owner: hand over", hand_over(std::move(successors), leave));
}

Task<void> Owner::hand_over_ended() {
  while (!stopped_ && handing_ != Handing::no) co_await progress_.wait();
}

Task<void> Owner::pause_serving() {
  (void)co_await delivery_->wait_for_leases(Deadline::after(context_.env, kLeaseSettling));
  handing_ = Handing::flushing;
  if (refusal_.empty()) log_->hold_commits();
  news_.notify_all();
  capture_due_.notify_all();
}

void Owner::resume_serving() {
  handing_ = Handing::no;
  update();
  decide_.notify_all();
  progress_.notify_all();
  if (current()) context_.partitions.wake_topic(id_.topic);
}

bool Owner::is_quiet(const Assignment& row) const {
  return epoch_ && row.owner_epoch == epoch_->number && !log_->writing_since() &&
         capture_.is_current();
}

Task<void> Owner::hand_over(std::vector<PartitionReplica> successors, bool leave) {
  Env& env = context_.env;
  co_await pause_serving();
  const Deadline deadline = Deadline::after(env, context_.options.silence);
  while (refusal_.empty() && !deadline.passed(env)) {
    const std::optional<std::size_t> successor = first_responsive(successors);
    if (epoch_ && !successor) break;
    if (const Row row = current(); row && successor && has_everything(*row, *successor)) {
      const PartitionReplica& replica = epoch_->in_sync.followers()[*successor].replica;
      auto proposal = context_.propose(planned_hand_over(*row.view, id_, replica, leave));
      (void)co_await with_timeout(env, context_.options.silence, std::move(proposal));
      break;
    }
    (void)co_await progress_.wait_for(kLevelPoll);
  }
  resume_serving();
}

std::optional<std::size_t> Owner::first_responsive(
    const std::vector<PartitionReplica>& successors) const {
  if (!epoch_) return std::nullopt;
  const std::vector<FollowerProgress>& followers = epoch_->in_sync.followers();
  for (const PartitionReplica& successor : successors) {
    const auto found = std::ranges::find(followers, successor, &FollowerProgress::replica);
    if (found != followers.end() && !found->failing)
      return static_cast<std::size_t>(found - followers.begin());
  }
  return std::nullopt;
}

// Whether the follower has the whole log, knows that it is committed, and has the latest acks.
bool Owner::has_everything(const Assignment& row, std::size_t follower) const {
  const Link& link = epoch_->links[follower];
  const seglog::Position end = log_->view()->end();
  return is_quiet(row) && link.end == end && link.committed == end.offset &&
         link.consumers == consumers_version_;
}

}  // namespace narad::replication
