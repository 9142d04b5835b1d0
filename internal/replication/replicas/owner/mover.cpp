#include "internal/replication/replicas/owner/mover.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "internal/core/model/topics/replica_moves.h"
#include "internal/replication/replicas/hand_over_rules.h"
#include "internal/replication/replicas/owner/log_reader.h"
#include "internal/replication/replicas/owner/succession.h"
#include "internal/replication/replicas/replica_files.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

constexpr std::uint64_t kDiskChunkBytes = 4u << 20;
constexpr Nanos kDiskCopyRetry = std::chrono::seconds(1);

// Returns the size of the log before a position.
std::uint64_t bytes_before(const seglog::LogView& log, seglog::Position at) {
  std::uint64_t bytes = at.segment < log.oldest() ? 0 : at.byte;
  for (const seglog::SegmentInfo& segment : *log.sealed) {
    if (segment.base < at.segment) bytes += segment.bytes;
  }
  return bytes;
}

}  // namespace

void Mover::follow() {
  const Row row = owned_.current();
  if (owned_.is_closing() || !row || (!row->moving() && !move_)) return;
  if (!move_) move_ = std::make_unique<MoveProgress>(context_.env);
  move_->throttle.set_rate(row->move_rate);
  const PartitionReplica* own = entry_on(row->goal, context_.node_id);
  if (own == nullptr || own->disk.empty() || std::exchange(changing_disks_, true)) return;
  tasks_.spawn("replica owner: change disks", change_disks());
}

Task<void> Mover::pace(std::size_t follower) {
  const FollowerProgress& progress = core_.follower(follower);
  const auto is_filled = [&](const Row& row) {
    return row && is_adding(*row, progress.replica.node) && !progress.joining &&
           !row->is_in_sync(progress.replica);
  };
  const auto is_paused = [&](const Row& row) { return is_filled(row) && row.view->paused(*row); };
  if (!is_filled(owned_.current())) co_return;
  follow();
  if (!move_) co_return;  // the partition began to close before it saw the move
  co_await move_->throttle.take(0);
  while (is_paused(owned_.current())) co_await context_.changed.wait();
}

std::uint64_t Mover::at_once(std::uint64_t bytes_max) const {
  NARAD_ASSERT(move_);
  return move_->throttle.at_once(bytes_max);
}

void Mover::copied(std::uint64_t bytes) {
  NARAD_ASSERT(move_);
  move_->copied(bytes);
}

void Mover::note_failed_call(const std::string& node, const Error& why) {
  if (move_) move_->last_error = cat(node, ": ", why.text());
}

void Mover::forget_failure() {
  if (move_) move_->last_error.clear();
}

void Mover::report(wire::MoveReport& report) const {
  const Row row = owned_.current();
  if (!row || !move_) return;
  const seglog::LogViewPtr view = log_.view();
  const auto add_copy = [&](const std::optional<seglog::Position>& end) {
    report.bytes_total += bytes_before(*view, view->end());
    if (end) report.bytes_done += bytes_before(*view, *end);
  };
  for (std::size_t i = 0; i < core_.followers(); ++i) {
    const PartitionReplica& replica = core_.follower(i).replica;
    if (is_adding(*row, replica.node))
      add_copy(row->is_in_sync(replica) ? view->end() : core_.end_of(i));
  }
  if (changing_disks_) add_copy(move_->disk_end);
  report.bytes_per_second = move_->bytes_per_second();
  report.write_bytes_per_second = log_.stats().bytes_per_second;
  report.moved_ms_ago = static_cast<std::uint64_t>(move_->idle() / std::chrono::milliseconds(1));
  report.last_error = move_->last_error;
}

std::string Mover::wanted_disk() const {
  const Row row = owned_.current();
  const PartitionReplica* own = row ? entry_on(row->goal, context_.node_id) : nullptr;
  return own != nullptr ? own->disk : std::string();
}

Task<void> Mover::change_disks() {
  NARAD_ASSERT(move_ && changing_disks_);
  for (std::string disk = wanted_disk(); !disk.empty(); disk = wanted_disk()) {
    if (!core_.epoch()) {  // the log may have no marker yet
      (void)co_await wakeups_.progress.wait_for(kDiskCopyRetry);
      continue;
    }
    const Result<void> changed = co_await change_disk(disk);
    move_->disk_end.reset();
    if (disk != wanted_disk()) continue;
    if (!changed &&
        std::exchange(move_->last_error, changed.error().text()) != changed.error().text()) {
      // Operator: The replica stays where it is. Check `disk`, or abort the move.
      NARAD_LOG_WARN(context_.env.log, "cannot move a replica to another disk; trying again",
                     {"partition", to_string(owned_.id())}, {"disk", disk},
                     {"error", changed.error()});
    }
    co_await sleep_for(context_.env, kDiskCopyRetry);
  }
  changing_disks_ = false;
  wakeups_.progress.notify_all();
}

Task<Result<void>> Mover::change_disk(std::string disk) {
  NARAD_ASSERT(!disk.empty());
  NARAD_CO_TRY(datadir::Disk usable, usable_disk(context_, disk));
  DiskCopy copy(context_, owned_.id(), owned_.incarnation(), std::move(usable));
  NARAD_CO_TRY(const bool lacks_some, co_await reader_.lacks_stand_ins());
  NARAD_CO_TRY(co_await copy.open(log_.view(), lacks_some));
  NARAD_CO_TRY(co_await copy_log(copy, true));
  if (core_.handing() != Handing::no || !core_.refusal().empty()) {
    co_return Error(Errc::unavailable, "the partition takes no commits at the moment");
  }
  core_.set_handing(Handing::copying);
  co_await succession_.suspend_serving(Succession::Haste::none);
  const Result<void> switched = co_await switch_to(copy);
  succession_.resume_serving();
  co_return switched;
}

// Returns once one chunk has reached what was the end of the log when it was read.
Task<Result<void>> Mover::copy_log(DiskCopy& copy, bool throttled) {
  const auto is_paused = [](const Row& row) { return row && row.view->paused(*row); };
  for (;;) {
    if (throttled) co_await move_->throttle.take(0);
    while (throttled && is_paused(owned_.current())) co_await context_.changed.wait();
    const seglog::LogViewPtr view = log_.view();
    move_->disk_end = copy.end(*view);
    if (move_->disk_end == view->end()) co_return ok();
    const std::uint64_t bytes_max =
        throttled ? move_->throttle.at_once(context_.receiving.at_once(kDiskChunkBytes))
                  : kDiskChunkBytes;
    NARAD_CO_TRY(seglog::Chunk chunk,
                 co_await reader_.read(move_->disk_end.value_or(view->start()), bytes_max));
    const bool last = chunk.to() >= view->end();
    if (throttled) co_await context_.receiving.take(chunk.bytes.size());
    move_->copied(chunk.bytes.size());
    NARAD_CO_TRY(co_await copy.append(view, std::move(chunk)));
    if (last) co_return ok();
  }
}

// REQUIRES: commits are held.
Task<Result<void>> Mover::switch_to(DiskCopy& copy) {
  NARAD_ASSERT(core_.handing() == Handing::flushing);
  const auto all_committed = [this](const Row& row) {
    return row && succession_.is_quiet(*row) && log_.hwm() == log_.view()->hwm;
  };
  const Deadline deadline = Deadline::after(context_.env, context_.options.silence);
  if (!co_await wakeups_.progress.wait_until(deadline,
                                             [&] { return all_committed(owned_.current()); }))
    co_return Error(Errc::unavailable, "its last records are not committed yet");
  NARAD_CO_TRY(co_await copy_log(copy, false));
  const std::optional<seglog::Position> copied = copy.end(*log_.view());
  if (!copied) co_return Error(Errc::gone, "retention has removed the segment");
  NARAD_CO_TRY(co_await copy.close(std::min(log_.hwm(), copied->offset), core_.consumers(),
                                   leases_.snapshot()));
  const Row row = owned_.current();
  if (wanted_disk() != copy.disk() || core_.epoch() != row->owner_epoch || log_.writing_since() ||
      copied != log_.view()->end()) {
    co_return Error(Errc::conflict, "the partition changed while its copy was being completed");
  }
  core_.fence();
  auto proposal = context_.propose(moved_to_disk(owned_.id(), *row, copy.disk()));
  const auto result =
      co_await with_timeout(context_.env, context_.options.silence, std::move(proposal));
  co_return result.value_or(Error(Errc::unknown_outcome, "the metastore did not respond in time"));
}

}  // namespace narad::replication
