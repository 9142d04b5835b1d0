#include "internal/messages/fanout/parent_log.h"

#include <utility>

#include "internal/messages/fanout/files.h"
#include "pkg/base/text.h"

namespace narad::fanout {
namespace {

constexpr Nanos kClosingPoll = std::chrono::milliseconds(100);
constexpr Nanos kStragglersWait = std::chrono::milliseconds(500);

}  // namespace

Result<std::string> directory_of(const storage::Partitions& partitions,
                                 const OwnedPartition& partition) {
  const datadir::Disk* disk = partitions.data().disk(partition.ownership.disk);
  if (disk == nullptr) {
    return Error(Errc::unavailable, cat("this node does not have disk ", partition.ownership.disk));
  }
  if (std::string why = partitions.why_unusable(*disk); !why.empty()) {
    return Error(Errc::unavailable, std::move(why));
  }
  return datadir::partition_path(*disk, partition.id);
}

Task<Result<metastore::OffsetRange>> read_range(Env& env, storage::Partitions& partitions,
                                                OwnedPartition partition) {
  // A follower that has just become the owner stores its latest cursors when it is opened.
  if (!partitions.find_replica(partition.id)) {
    NARAD_CO_TRY(std::string directory, directory_of(partitions, partition));
    const auto records = partitions.remote_records(partition.id);
    auto job = [&fs = env.fs, directory, partition,
                remote = records ? records->range() : std::nullopt] {
      auto range = read_closed_range(fs, directory, partition.log);
      // A tiered partition begins in the object store, not at its oldest file.
      if (range && remote) range->oldest = std::min(remote->start, range->watermark);
      if (range && may_have_stragglers(fs, directory, partition.ownership.incarnation,
                                       range->oldest, remote.has_value()))
        range.reset();
      return range;
    };
    const auto closed = co_await blocking(env, "fan-out: closed log", std::move(job));
    if (closed) co_return *closed;
  }
  NARAD_CO_TRY(const storage::Pin pin,
               co_await partitions.open(partition.id, partition.ownership.incarnation,
                                        storage::OpenFor::read));
  // Without them the range begins at 0, which loses nothing.
  (void)co_await pin->log->await_stragglers(Deadline::after(env, kStragglersWait));
  co_return metastore::OffsetRange{pin->log->oldest(), pin->log->hwm()};
}

void ParentLog::opened(const storage::OpenPartition& partition) {
  const Ownership& ownership = partition_.ownership;
  if (retired_ || partition.incarnation != ownership.incarnation ||
      partition.by_move != ownership.by_move || partition.disk != ownership.disk) {
    return;
  }
  // The end of the log, because a new owner's high watermark may lag behind its cursors at first.
  const Offset end = partition.log->view()->hwm;
  const seglog::LogStats written = partition.log->stats().log;
  const Offset at_opening(end.value() - written.records - written.stand_ins);
  if (at_opening < hwm()) return retire();
  if (!first_hwm_) first_hwm_ = at_opening;
  log_ = partition.log;
  tasks_.spawn("fan-out: follow a log", follow(shared_from_this(), log_));
}

std::optional<std::uint64_t> ParentLog::count_absent(Offset next) const {
  if (!log_ || !log_->knows_stragglers()) return std::nullopt;
  std::uint64_t count = 0;
  const Offset from = next < log_->first_segment().base ? Offset(0) : next;
  for (const LostRecords& absent : log_->absent_from(from))
    count += absent.to.minus(std::clamp(next, absent.from, absent.to));
  return count;
}

Task<void> ParentLog::follow(std::shared_ptr<ParentLog> self, std::shared_ptr<Partition> log) {
  std::uint64_t counted = 0;
  while (self->log_ == log) {
    const std::uint64_t bytes = log->stats().log.record_bytes;
    self->committed_bytes_ += bytes - std::exchange(counted, bytes);
    self->changed_.notify_all();
    if (!log->closed()) {
      co_await log->committed().wait();
    } else if (log->busy()) {  // a closing log still finishes its queued commits
      (void)co_await log->committed().wait_for(kClosingPoll);
    } else {
      self->hwm_ = log->hwm();
      self->log_.reset();
    }
  }
}

Task<Result<metastore::OffsetRange>> ParentLog::load() {
  NARAD_CO_TRY(metastore::OffsetRange range, co_await read_range(env_, partitions_, partition_));
  if (!first_hwm_) first_hwm_ = hwm_ = range.watermark;
  range.watermark = hwm();
  co_return range;
}

void ParentLog::retire() {
  retired_ = true;
  hwm_ = hwm();
  if (const auto log = std::exchange(log_, nullptr)) log->committed().notify_all();
  changed_.notify_all();
}

}  // namespace narad::fanout
