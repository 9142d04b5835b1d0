#include "internal/replication/replicas/replica_files.h"

#include <algorithm>

#include "internal/replication/replicas/consumer_copy.h"
#include "pkg/base/text.h"
#include "pkg/seglog/copied_file.h"
#include "pkg/seglog/retention.h"

namespace narad::replication {
namespace {

// Clears the partition's path for a new log. Blocking.
Result<void> set_aside(FileSystem& fs, LogSink& log, const datadir::Disk& disk,
                       const TopicPartition& id, const OldFiles& old) {
  NARAD_TRY(const auto names, fs.list(datadir::partition_path(disk, id)));
  if (names.empty()) return ok();
  const bool copied = std::ranges::count(names, seglog::kCopiedName) > 0;
  // Proof: each of its records was never committed, or the owner has it or has let it expire.
  if (old.disposable || (old.disposable_if_copied && copied) ||
      seglog::is_unfinished_replica(names))
    return datadir::delete_partition_data(fs, log, disk, id);
  if (old.disposable_if_copied && !old.lost) {
    return Error(Errc::unavailable, "this node first compares its old copy with the owner's")
        .with_reason(kAwaitsSweep);
  }
  if (old.lost) {
    const std::string note = cat("the owner lacks offsets ", old.lost->from, " to ",
                                 old.lost->to.value() - 1, ", which may have been committed");
    NARAD_TRY(const std::string path, datadir::quarantine_partition(fs, disk, id, note));
    // Operator: This replica has quarantined its log at `path`, and copies the owner's. Salvage the
    // copy.
    NARAD_LOG_ERROR(log,
                    "the owner lacks records of this replica that may have been committed; they "
                    "are delivered only after a salvage",
                    {"partition", to_string(id)}, {"from", old.lost->from}, {"to", old.lost->to},
                    {"path", path}, {"remedy", "see narad cluster quarantine"});
    return ok();
  }
  NARAD_TRY(const std::string path,
            datadir::quarantine_partition(
                fs, disk, id, "this replica's log could not be continued from the owner's"));
  // Operator: Its files were unusable, or had nothing in common with the owner's. Once the replica
  // is in sync, [compare and remove](operate/recovery.md#a-copy-is-quarantined) the old copy.
  NARAD_LOG_WARN(log, "quarantined a replica's log that cannot be continued; copying it again",
                 {"partition", to_string(id)}, {"path", path});
  return ok();
}

bool reaches_a_marker(const NewReplica& replica) {
  const seglog::Position marker = replica.first_marker;
  const seglog::Chunk& first = replica.first;
  return marker.segment < first.from.segment ||
         (marker.segment == first.from.segment && marker.byte < first.bytes.size());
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
  return [&log = context.env.log, r = std::move(replica), assignment = *row, view = row.view,
          self = context.node_id,
          caught_up = context.metastore.caught_up()](FileSystem& fs) -> Result<std::string> {
    NARAD_TRY(storage::check_topic_mounted(fs, r.disk, r.id.topic, self, *view));
    std::vector<seglog::NewFile> files;
    if (seglog::is_empty_beginning(r.first) && r.first_marker <= r.first.to()) {
      NARAD_TRY(files, seglog::files_of_new_replica(r.log, r.first));
    }
    NARAD_TRY(const storage::PreparedDirectory prepared,
              storage::prepare_directory(fs, log, r.disk, r.id, assignment, false, *view, caught_up,
                                         files));
    if (prepared.has_new_files) return std::string();
    NARAD_TRY(set_aside(fs, log, r.disk, r.id, r.old));
    const std::string directory = datadir::partition_path(r.disk, r.id);
    NARAD_TRY(const bool kept, exists(fs, directory));
    if (!kept) {
      NARAD_TRY(make_directories(fs, directory));
    }
    if (!reaches_a_marker(r)) {
      NARAD_TRY(fs.open(join_path(directory, seglog::kCopiedName), OpenMode::create));
    }
    // No crash may leave a log that does not know that it lacks older unsettled messages.
    if (r.stand_ins_end > Offset(0)) {
      NARAD_TRY(seglog::mark_stand_ins(fs, directory, r.stand_ins_end));
    }
    if (r.stand_ins_end > Offset(0) || r.settled_below > Offset(0)) {
      NARAD_TRY(seglog::mark_settled(fs, directory, r.settled_below, r.settled_below));
    }
    NARAD_TRY(seglog::create_replica(fs, directory, r.log, r.first));
    return std::string();
  };
}

Result<bool> cut_replica(FileSystem& fs, const std::string& directory, Incarnation incarnation,
                         seglog::Position at) {
  NARAD_TRY(const bool was_damaged, forget_consumers_from(fs, directory, incarnation, at.offset));
  NARAD_TRY(seglog::cut_log(fs, directory, at));
  return was_damaged;
}

}  // namespace narad::replication
