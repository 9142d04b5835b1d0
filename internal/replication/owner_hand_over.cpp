// A planned hand-over of an open partition. Any in-sync follower may take over at any time, so
// nothing here is needed for safety. The steps keep the successor from delivering a message again.
#include <algorithm>
#include <utility>

#include "internal/replication/hand_over_rules.h"
#include "internal/replication/owner.h"
#include "pkg/async/timeout.h"

namespace narad::replication {
namespace {

// How long consumers get to settle the leases that they hold.
constexpr Nanos kLeaseSettling = std::chrono::milliseconds(500);
// The end of a write that adds no record notifies nobody.
constexpr Nanos kLevelPoll = std::chrono::milliseconds(10);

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

Task<void> Owner::hand_over(std::vector<PartitionReplica> successors, bool leave) {
  Env& env = context_.env;
  (void)co_await delivery_->wait_for_leases(Deadline::after(env, kLeaseSettling));
  handing_ = Handing::flushing;
  if (refusal_.empty()) log_->hold_commits();
  news_.notify_all();
  capture_due_.notify_all();

  const Deadline deadline = Deadline::after(env, context_.options.silence);
  while (refusal_.empty() && !deadline.passed(env)) {
    const std::optional<std::size_t> successor = first_responsive(successors);
    if (epoch_ && !successor) break;
    if (const Row row = current(); row && successor && has_everything(*row, *successor)) {
      const PartitionReplica& replica = epoch_->in_sync.followers()[*successor].replica;
      auto proposal = context_.propose(handed_over(id_, *row, row.min_in_sync, replica, leave));
      (void)co_await with_timeout(env, context_.options.silence, std::move(proposal));
      break;
    }
    (void)co_await progress_.wait_for(kLevelPoll);
  }
  handing_ = Handing::no;
  update();
  progress_.notify_all();
  if (current()) context_.partitions.wake_topic(id_.topic);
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
  return row.owner_epoch == epoch_->number && !log_->writing_since() && link.end == end &&
         link.committed == end.offset && capture_.is_current() &&
         link.consumers == consumers_version_;
}

}  // namespace narad::replication
