#include "internal/replication/replicas/owner/commits.h"

#include <algorithm>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/fs.h"

namespace narad::replication {

OwnLog Commits::own_log() const {
  OwnLog own{log_.view()->end(), log_.hwm(), log_.accepts_commits()};
  if (!recent_.empty() && recent_.back().from == own.end) own.syncing_end = recent_.back().to();
  own.has_captured = has_captured_;
  if (leases_.is_awaited()) {
    const std::uint64_t epoch = core_.epoch().value_or(RaftIndex(0)).value();
    own.leases = leases_.written_in(epoch);
    own.syncing_leases = leases_.unsynced_in(epoch);
  }
  return own;
}

std::optional<seglog::Chunk> Commits::recent_from(seglog::Position from,
                                                  std::uint64_t bytes_max) const {
  auto next = std::ranges::find(recent_, from, &seglog::Chunk::from);
  if (next == recent_.end()) return std::nullopt;
  seglog::Chunk chunk = *next;
  while (++next != recent_.end() && next->from == chunk.to() &&
         chunk.bytes.size() + next->bytes.size() <= bytes_max) {
    chunk.bytes.insert(chunk.bytes.end(), next->bytes.begin(), next->bytes.end());
    chunk.end = next->end;
  }
  return chunk;
}

void Commits::syncing(seglog::Chunk frames) {
  recent_.push_back(std::move(frames));
  wakeups_.news.notify_all();
}

void Commits::written(seglog::Chunk frames) {
  if (recent_.empty() || recent_.back().from != frames.from) syncing(std::move(frames));
  update();
}

void Commits::wrote_nothing() {
  end_round_if_committed();
  wakeups_.progress.notify_all();
}

void Commits::end_round_if_committed() {
  if (!log_.writing_since() && log_.hwm() == log_.view()->hwm &&
      (!leases_.is_awaited() || leases_.writes_are_committed()))
    rounds_->end();
}

bool Commits::write_failed(const Error& why) {
  const bool was_sent = own_log().syncing_end.has_value();
  if (!is_disk_full(why) || log_.latched() || was_sent) {
    fail_epoch(why);
    return false;
  }
  // The write was rolled back before any follower saw it, so its offsets may be used again.
  wakeups_.news.notify_all();  // the write may have begun a segment
  wrote_nothing();
  context_.note_write_failure(owned_.id());
  return true;
}

void Commits::fail_epoch(const Error& why) {
  recent_.clear();
  context_.note_write_failure(owned_.id());
  core_.on_write_failed(why);
  refuse(why.text());
  wakeups_.progress.notify_all();
  wakeups_.decide.notify_all();
}

void Commits::refuse(std::string why, bool only_records) {
  if (owned_.is_closing() ||
      (why == core_.refusal() && only_records == core_.refuses_only_records()))
    return;
  if (core_.refusal().empty() && owned_.current()) {
    // Operator: New messages are rerouted, or wait in the ingress WAL. Start the node in `why`, or
    // check its disk and network.
    NARAD_LOG_WARN(context_.env.log, "commits to a replicated partition wait",
                   {"partition", to_string(owned_.id())}, {"why", why});
  }
  core_.refuse(std::move(why), only_records);
  refuse_with(Error(refusal_code(), cat("partition ", to_string(owned_.id()),
                                        " takes no commits: ", core_.refusal())));
  if (only_records) leases_.accept();
  wakeups_.progress.notify_all();
}

void Commits::hold() {
  if (core_.refuses_only_records()) refuse(core_.refusal());
  if (!core_.refusal().empty()) return;
  log_.hold_commits();
  leases_.hold();
}

void Commits::refuse_with(const Error& why) {
  log_.refuse_commits(why);
  leases_.refuse(why);
}

void Commits::end_records() {
  records_ended_ = true;
  update();
}

void Commits::close() {
  NARAD_ASSERT(owned_.is_closing());
  core_.refuse(core_.refusal());  // for leases and purges too
  refuse_with(
      Error(refusal_code(), cat("partition ", to_string(owned_.id()), " is closing on this node")));
  wakeups_.progress.notify_all();
}

void Commits::on_capture() {
  if (!std::exchange(has_captured_, true)) update();
}

void Commits::update() {
  if (owned_.is_closing()) return;
  const Row row = owned_.current();
  if (!row) return refuse("another node owns it now");
  const OwnLog own = own_log();
  OwnerCore::Update todo = core_.update(*row, row.min_in_sync, own, context_.env.clock.mono());
  core_.check_invariants();
  // Only a working epoch commits, and only what is synced on this node.
  NARAD_ASSERT(!(todo.commit || todo.accept) ||
               (core_.epoch() == row->owner_epoch && !core_.failure()));
  NARAD_ASSERT(!todo.commit || (own.committed < *todo.commit && *todo.commit <= own.end.offset));
  NARAD_ASSERT(todo.leases <= own.leases.value_or(0));
  if (records_ended_ || awaits_departure()) {
    todo.accept = false;
    if (log_.accepts_commits()) log_.hold_commits();
  }
  if (todo.commit) {
    log_.commit_up_to(*todo.commit);
    wakeups_.news.notify_all();
  }
  for (; !recent_.empty() && recent_.front().end <= log_.hwm(); recent_.pop_front())
    committed_end_ = recent_.front().to();
  if (todo.accept) committed_end_ = log_.view()->end();
  if (leases_.confirm(todo.leases))
    context_.partitions.confirmed_leases().note(owned_.id(), {owned_.incarnation(), row->reset_id},
                                                {leases_.version().epoch, todo.leases});
  end_round_if_committed();
  if (todo.began_waiting) wakeups_.activity.notify_all();
  if (todo.proposes) wakeups_.decide.notify_all();
  if (!todo.refusal.empty()) refuse(std::move(todo.refusal), todo.only_records);
  if (todo.accept) {
    if (!core_.refusal().empty()) {
      NARAD_LOG_INFO(context_.env.log, "a replicated partition takes commits again",
                     {"partition", to_string(owned_.id())});
    }
    core_.on_accepting();
    log_.accept_commits();
    leases_.accept();
  }
  wakeups_.progress.notify_all();
}

Task<Result<void>> Commits::wait_until_shared() {
  while (!owned_.is_closing() && core_.refusal().empty() && !log_.accepts_commits())
    co_await wakeups_.progress.wait();
  if (log_.accepts_commits() || core_.refuses_only_records()) co_return ok();
  co_return Error(refusal_code(), cat("partition ", to_string(owned_.id()), " takes no commits: ",
                                      owned_.is_closing() ? "it is closing" : core_.refusal()));
}

bool Commits::is_departing(std::size_t follower) const {
  const PartitionReplica& replica = core_.follower(follower).replica;
  const Row row = context_.departing.contains(replica.node) ? owned_.current() : Row{};
  return row && row->is_in_sync(replica);
}

bool Commits::awaits_departure() const {
  for (std::size_t i = 0; i < core_.followers(); ++i) {
    if (!core_.follower(i).failing && is_departing(i)) return true;
  }
  return false;
}

}  // namespace narad::replication
