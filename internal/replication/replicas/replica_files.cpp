#include "internal/replication/replicas/replica_files.h"

#include "internal/replication/replicas/consumer_copy.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

// Clears the partition's path for a new log. Blocking.
Result<void> set_aside(FileSystem& fs, LogSink& log, const datadir::Disk& disk,
                       const TopicPartition& id, bool disposable) {
  NARAD_TRY(const auto names, fs.list(datadir::partition_path(disk, id)));
  if (names.empty()) return ok();
  // Proof: the log holds no record, or only records that the owner's retention has removed.
  if (disposable || seglog::is_unfinished_replica(names))
    return datadir::delete_partition_data(fs, log, disk, id);
  NARAD_TRY(const std::string path,
            datadir::quarantine_partition(
                fs, disk, id, "this replica's log could not be continued from the owner's"));
  NARAD_LOG_WARN(log, "quarantined a replica's log that cannot be continued; copying it again",
                 {"partition", to_string(id)}, {"path", path});
  return ok();
}

}  // namespace

Result<datadir::Disk> usable_disk(const Context& context, const std::string& id) {
  const datadir::Disk* disk = context.partitions.data().disk(id);
  if (disk == nullptr) return Error(Errc::unavailable, cat("this node does not have disk ", id));
  const std::string why = context.partitions.why_unusable(*disk);
  if (!why.empty()) return Error(Errc::unavailable, why);
  return *disk;
}

storage::Partitions::Work beginning_of(const Context& context, const Row& row, NewReplica replica) {
  Assignment unused = *row;
  unused.used = false;
  return [&log = context.env.log, r = std::move(replica), unused, view = row.view,
          self = context.node_id,
          caught_up = context.metastore.caught_up()](FileSystem& fs) -> Result<std::string> {
    NARAD_TRY(storage::check_topic_mounted(fs, r.disk, r.id.topic, self, *view));
    NARAD_TRY(storage::prepare_directory(fs, log, r.disk, r.id, unused, *view, caught_up));
    NARAD_TRY(set_aside(fs, log, r.disk, r.id, r.disposable));
    const std::string directory = datadir::partition_path(r.disk, r.id);
    NARAD_TRY(make_directories(fs, directory));
    NARAD_TRY(seglog::create_replica(fs, directory, r.log, r.first));
    return std::string();
  };
}

Result<void> cut_replica(FileSystem& fs, const std::string& directory, Incarnation incarnation,
                         seglog::Position at) {
  NARAD_TRY(forget_consumers_from(fs, directory, incarnation, at.offset));
  return seglog::cut_log(fs, directory, at);
}

}  // namespace narad::replication
