// The owner's answers to full disks. Only acks can make room, so leases, purges and freeing must go
// on while records cannot be written.
#include <algorithm>
#include <utility>

#include "internal/replication/replicas/owner.h"
#include "pkg/seglog/full_disk.h"

namespace narad::replication {
namespace {

constexpr Nanos kResignWhileFullInterval = std::chrono::seconds(2);
constexpr Nanos kFlushBeforeWithdrawal = std::chrono::milliseconds(500);

}  // namespace

// The write was rolled back before any follower saw it, so its offsets may be used again.
void Owner::go_on_without_space(const Error& why) {
  news_.notify_all();  // it may have begun a segment
  wrote_nothing();
  give_way(why);
}

// If the other disks are nearly full too, a hand-over would only interrupt the freeing.
void Owner::seek_room(const Error& why) {
  const Row row = current();
  const auto has_room = [&](const PartitionReplica& replica) {
    const auto* member = row.view->members.find(replica.node);
    return replica != row->owner() && member != nullptr && member->fault_of(replica.disk).empty();
  };
  if (row && std::ranges::any_of(row->in_sync, has_room)) give_way(why);
}

void Owner::give_way(const Error& why) {
  context_.note_write_failure(id_);
  const Row row = current();
  if (row && row->in_sync.size() > row.min_in_sync && !std::exchange(seeking_space_, true))
    tasks_.spawn("replica owner: resign", resign_while_full(std::string(why.text())));
}

// Only a planned hand-over passes on the youngest leases and acks, but it may fail for lack of
// space.
Task<void> Owner::resign_while_full(std::string why) {
  Result<PartitionReplica> successor = Error(Errc::not_owner, "the ownership has ended");
  if (const Row row = current()) successor = co_await context_.choose_successor(id_, row);
  if (successor) {
    context_.log_hand_over(id_, successor.value(), why);
    begin_hand_over({successor.value()}, true);
    co_await hand_over_ended();
    if (const Row row = current()) (void)co_await context_.resign(id_, row, std::move(why));
  }
  co_await sleep_for(context_.env, kResignWhileFullInterval);
  seeking_space_ = false;
}

// stop() does the rest.
Task<void> Owner::close_to_withdraw() {
  co_await yield(context_.env);  // the closing cancels this task, and the one that has spawned it
  co_await flush(Deadline::after(context_.env, kFlushBeforeWithdrawal));
  reopen_();
}

// Only this process knows that its tail is uncommitted. A later one would have to replicate it
// before its marker, even to followers that are full.
std::optional<seglog::Position> Owner::tail_to_withdraw() const {
  if (const auto stuck = core_.stuck_tail()) return stuck;
  const bool is_blocked =
      current() && !core_.refusal().empty() && !core_.failure() && log_->view()->hwm > log_->hwm();
  return is_blocked && committed_end_ && committed_end_->offset == log_->hwm() ? committed_end_
                                                                               : std::nullopt;
}

Task<void> Owner::withdraw(seglog::Position from) {
  ReplicaState shorter = own_state();
  shorter.end = from;
  for (const seglog::Marker& marker : *log_->view()->markers) {
    if (marker.at < from) shorter.last_epoch = marker.epoch;
  }
  // Proof: this owner has stopped without committing these records. Those from before its epoch are
  // missing in the complete log of an in-sync follower. So their senders still have them.
  Partition::LogJob job = [&fs = context_.env.fs, directory = log_->directory(),
                           from](seglog::SegmentedLog& log) {
    return seglog::withdraw_tail(fs, directory, log, from);
  };
  if (!co_await log_->with_log("replica withdrawal", std::move(job))) co_return;
  context_.note_complete(id_, shorter);
  context_.withdrawn.insert(id_);
  NARAD_LOG_INFO(context_.env.log, "withdrew records that could not be committed",
                 {"partition", to_string(id_)}, {"offset", from.offset});
}

}  // namespace narad::replication
