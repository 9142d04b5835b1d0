#include "internal/replication/replicas/owner/closing.h"

#include <utility>

#include "internal/replication/replicas/owner/collector.h"
#include "internal/replication/replicas/owner/commits.h"
#include "internal/replication/replicas/owner/consumer_feed.h"
#include "internal/replication/replicas/owner/mover.h"
#include "pkg/base/assert.h"
#include "pkg/seglog/full_disk.h"

namespace narad::replication {
namespace {

constexpr Nanos kFlushBeforeWithdrawal = std::chrono::milliseconds(500);

}  // namespace

// Commits may be refused for one follower while another, which may take over, still works.
Task<void> Closing::flush(Deadline deadline) {
  commits_.end_records();
  collector_.keep_granted_leases();
  stored_leases_.seal();
  (void)co_await feed_.capture_now(deadline);
  core_.demand_storage(core_.consumers_version());
  wakeups_.news.notify_all();
  (void)co_await wakeups_.progress.wait_until(deadline, [&] {
    return owned_.is_closing() ||
           (core_.handing() == Handing::no && !mover_.is_changing_disks() &&
            !log_.writing_since() && !(leases_.is_awaited() && leases_.has_work()) &&
            !core_.owes_followers(commits_.own_log()));
  });
}

void Closing::suspend_epoch() {
  NARAD_ASSERT(owned_.is_closing());
  // Followers may have a write that this node has not synced. If that fails, its numbers must not
  // be used again in this epoch.
  const bool all_synced = !log_.writing_since() && !leases_.has_unsynced_entry();
  // In a resumed epoch, changes would be confirmed while the tail may still be committed.
  const bool has_blocked_tail = !core_.refusal().empty() && log_.view()->hwm > log_.hwm();
  if (const Row row = owned_.current();
      row && core_.may_resume(*row) && all_synced && !has_blocked_tail) {
    NARAD_ASSERT(context_.has_written(owned_.id(), row->owner_epoch));
    context_.suspend_writing(owned_.id(), owned_.log_state());
  }
}

void Closing::begin_withdrawal() {
  if (!std::exchange(withdrawing_, true))
    tasks_.spawn("replica owner: withdraw", close_to_withdraw());
}

// Owner::stop() does the rest.
Task<void> Closing::close_to_withdraw() {
  co_await yield(context_.env);  // the closing cancels this task, and the one that has spawned it
  co_await flush(Deadline::after(context_.env, kFlushBeforeWithdrawal));
  owned_.reopen();
}

// Only this process knows that its tail is uncommitted. A later one would have to replicate it
// before its marker, even to followers that are full.
std::optional<seglog::Position> Closing::tail_to_withdraw() const {
  NARAD_ASSERT(owned_.is_closing());
  if (const auto stuck = core_.stuck_tail()) return stuck;
  const bool is_blocked = owned_.current() && !core_.refusal().empty() && !core_.failure() &&
                          log_.view()->hwm > log_.hwm();
  const std::optional<seglog::Position> end = commits_.committed_end();
  return is_blocked && end && end->offset == log_.hwm() ? end : std::nullopt;
}

Task<void> Closing::withdraw(seglog::Position from) {
  NARAD_ASSERT(owned_.is_closing() && !core_.epoch());
  ReplicaState shorter = owned_.log_state();
  shorter.end = from;
  for (const seglog::Marker& marker : *log_.view()->markers) {
    if (marker.at < from) shorter.last_epoch = marker.epoch;
  }
  // Proof: this owner has stopped without committing these records. Those from before its epoch are
  // missing in the complete log of an in-sync follower. So their senders still have them.
  Partition::LogJob job = [&fs = context_.env.fs, directory = log_.directory(),
                           from](seglog::SegmentedLog& log) {
    return seglog::withdraw_tail(fs, directory, log, from);
  };
  if (!co_await log_.with_log("replica withdrawal", std::move(job))) co_return;
  context_.note_complete(owned_.id(), shorter);
  context_.withdrawn.insert(owned_.id());
  NARAD_LOG_INFO(context_.env.log, "withdrew records that could not be committed",
                 {"partition", to_string(owned_.id())}, {"offset", from.offset});
}

}  // namespace narad::replication
