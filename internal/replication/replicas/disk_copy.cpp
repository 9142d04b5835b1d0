#include "internal/replication/replicas/disk_copy.h"

#include "internal/core/model/topics/holders.h"
#include "internal/replication/replicas/consumer_copy.h"
#include "internal/replication/replicas/divergence.h"
#include "internal/replication/replicas/replica_files.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

Result<std::unique_ptr<seglog::SegmentedLog>> open_copy(FileSystem& fs, std::string directory) {
  seglog::SegmentedLog::OpenOptions options;
  options.directory = std::move(directory);
  options.replicated = true;
  return seglog::SegmentedLog::open(fs, std::move(options));
}

}  // namespace

// The topic's lock orders this work with the sweep, and with the work of an earlier copy.
Task<Result<void>> DiskCopy::run(storage::Partitions::Work work) {
  auto may = [&context = context_, id = id_, incarnation = incarnation_,
              disk = disk_.id]() -> Result<void> {
    const Row row = context.row(id, incarnation);
    if (row && lists(row->goal, {context.node_id, disk})) return ok();
    return Error(Errc::conflict, cat("the partition no longer moves to disk ", disk));
  };
  NARAD_CO_TRY(
      co_await context_.partitions.with_closed(id_, std::move(may), std::move(work), disk_.id));
  co_return ok();
}

Task<Result<void>> DiskCopy::open(seglog::LogViewPtr source, bool lacks_stand_ins) {
  const Row row = context_.row(id_, incarnation_);
  if (!row) co_return Error(Errc::gone, "the topic was deleted");
  AppendCall owner;
  owner.log = source->log;
  owner.oldest = source->oldest();
  owner.markers = *source->markers;
  owner.lacks_stand_ins = lacks_stand_ins;
  co_return co_await run([files = files_, directory = datadir::partition_path(disk_, id_),
                          incarnation = incarnation_, owner,
                          row](FileSystem& fs) -> Result<std::string> {
    using Step = Reconciliation::Step;
    auto found = open_copy(fs, directory);
    if (!found) {
      const Errc code = found.error().code();
      if (code != Errc::not_found && code != Errc::data_loss) return found.error();
      return std::string();
    }
    std::unique_ptr<seglog::SegmentedLog> log = std::move(found).value();
    if (owner.lacks_stand_ins && log->view()->oldest() < owner.oldest) return std::string();
    const Reconciliation needed = reconcile(*log->view(), owner);
    files->old =
        judge_old_files(*row, *log->view(), state_of(*log->view(), log->committed()), needed);
    if (needed.step == Step::keep) files->log = std::move(log);
    if (needed.step != Step::cut || files->old.lost) return std::string();
    log.reset();
    NARAD_TRY(cut_replica(fs, directory, incarnation, needed.at));
    NARAD_TRY(log, open_copy(fs, directory));
    if (reconcile(*log->view(), owner).step == Step::keep) files->log = std::move(log);
    return std::string();
  });
}

std::optional<seglog::Position> DiskCopy::end(const seglog::LogView& source) const {
  if (!files_->log) return std::nullopt;
  const seglog::Position end = files_->log->view()->end();
  return end.segment < source.oldest() ? std::nullopt : std::optional(end);
}

Task<Result<void>> DiskCopy::append(seglog::LogViewPtr source, seglog::Chunk chunk) {
  if (end(*source)) {
    co_return co_await run(
        [files = files_, chunk = std::move(chunk)](FileSystem&) -> Result<std::string> {
          NARAD_TRY(files->log->append_chunk(chunk));
          return std::string();
        });
  }
  const Row row = context_.row(id_, incarnation_);
  if (!row) co_return Error(Errc::gone, "the topic was deleted");
  NARAD_CO_TRY(context_.partitions.health().check_mounted_for_replica(disk_));
  // An open copy is a prefix of the source, whose retention has removed its last segment.
  const OldFiles old = files_->log ? OldFiles{.disposable = true} : files_->old;
  auto begin =
      beginning_of(context_, row,
                   {id_, disk_, source->log, std::move(chunk), old, source->markers->front().at,
                    std::min(source->settled_below, source->oldest()), source->stand_ins_end});
  const Result<void> begun =
      co_await run([files = files_, directory = datadir::partition_path(disk_, id_),
                    begin = std::move(begin)](FileSystem& fs) -> Result<std::string> {
        files->log.reset();
        NARAD_TRY(begin(fs));
        NARAD_TRY(files->log, open_copy(fs, directory));
        return std::string();
      });
  if (!begun && begun.error().has(kAwaitsSweep)) context_.options.sweep_old_copy(id_);
  co_return begun;
}

Task<Result<void>> DiskCopy::close(Offset committed, std::string consumers, Bytes leases) {
  NARAD_ASSERT(files_->log);
  return run([files = files_, committed, consumers = std::move(consumers),
              leases = std::move(leases), incarnation = incarnation_,
              now = context_.env.clock.wall_millis()](FileSystem& fs) -> Result<std::string> {
    const std::unique_ptr<seglog::SegmentedLog> log = std::move(files->log);
    log->set_committed(committed);
    NARAD_TRY(log->close());
    if (!leases.empty()) {
      NARAD_TRY(replace_file(fs, join_path(log->directory(), delivery::kLeasesFileName), leases));
    }
    if (consumers.empty()) return std::string();
    NARAD_TRY(store_consumer_copy(fs, log->directory(), incarnation, consumers, now));
    return std::string();
  });
}

}  // namespace narad::replication
