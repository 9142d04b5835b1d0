#include "internal/placement/moves/host/partition_installer.h"

#include <utility>

#include "internal/placement/moves/destination/install.h"
#include "internal/placement/moves/destination/staging_directories.h"
#include "pkg/base/text.h"

namespace narad::moves::host {
namespace {

// The directory may have passed to another incarnation since the state was read.
Result<void> check_incarnation(FileSystem& fs, const datadir::Disk& disk, const std::string& topic,
                               Incarnation incarnation) {
  NARAD_TRY(auto on_disk, datadir::read_topic_incarnation(fs, datadir::topic_path(disk, topic)));
  if (on_disk == incarnation) return ok();
  return Error(Errc::conflict, cat(datadir::topic_path(disk, topic), " belongs to incarnation ",
                                   to_hex16(on_disk.value()), " of the topic, not ",
                                   to_hex16(incarnation.value())));
}

// Whether the directory is the copy that this move makes.
Result<bool> is_copy_of(FileSystem& fs, const std::string& directory, RaftIndex move_id) {
  NARAD_TRY(auto marker, read_marker(fs, directory));
  return marker && marker->move_id == move_id;
}

// Clears the partition's path of a directory that an earlier ownership left. If that holds any
// record it is quarantined, regardless of what the incoming copy holds. Returns the quarantine
// path, or an empty string.
Result<std::string> clear_path(FileSystem& fs, LogSink& log, const datadir::Disk& disk,
                               const TopicPartition& tp) {
  const std::string path = datadir::partition_path(disk, tp);
  NARAD_TRY(auto found, inspect_staging(fs, path));
  if (!found.present) return std::string();
  if (found.holds_records) {
    return datadir::quarantine_partition(fs, disk, tp,
                                         "it was at the path where a move installs its copy");
  }
  // Proof: its headers were walked, and no frame of it holds a record.
  NARAD_TRY(datadir::delete_partition_data(fs, log, disk, tp));
  return std::string();
}

}  // namespace

PartitionInstaller::PartitionInstaller(Env& env, std::string node_id, const datadir::DataDir& data,
                                       storage::Partitions& partitions,
                                       metastore::Proposer& metastore)
    : env_(env),
      node_id_(std::move(node_id)),
      data_(data),
      partitions_(partitions),
      metastore_(metastore) {}

MoveDisk PartitionInstaller::disk(const std::string& id) const {
  const datadir::Disk* disk = data_.disk(id);
  if (disk == nullptr) return {id, {}, false};
  return {disk->id, disk->path,
          partitions_.why_unusable(*disk).empty() &&
              partitions_.health().check_mounted(*disk).has_value()};
}

std::vector<MoveDisk> PartitionInstaller::disks() const {
  std::vector<MoveDisk> out;
  // Not by way of disk(): a missing one may have no id, which there means the first.
  for (const datadir::Disk& disk : data_.disks())
    out.push_back({disk.id, disk.path, disk.missing.empty()});
  return out;
}

std::string PartitionInstaller::partition_directory(const std::string& disk_id,
                                                    const TopicPartition& partition) const {
  const datadir::Disk* disk = data_.disk(disk_id);
  return disk == nullptr ? std::string() : datadir::partition_path(*disk, partition);
}

Result<datadir::Disk> PartitionInstaller::usable(const std::string& disk_id) const {
  const datadir::Disk* disk = data_.disk(disk_id);
  if (disk == nullptr) {
    return Error(Errc::unavailable, cat("this node does not have disk ", disk_id));
  }
  if (const std::string why = partitions_.why_unusable(*disk); !why.empty()) {
    return Error(Errc::unavailable, why);
  }
  return *disk;
}

Result<void> PartitionInstaller::still_this_incarnation(const TopicPartition& partition,
                                                        Incarnation incarnation) const {
  const auto view = metastore_.view();
  const auto* row = view->topics.find(partition.topic);
  if (row == nullptr || row->topic.incarnation != incarnation) {
    return Error(Errc::conflict, cat("topic ", partition.topic, " is not incarnation ",
                                     to_hex16(incarnation.value()), " (any more, or yet)"));
  }
  for (const auto& list : {partitions_.open_now(), partitions_.followed_now()}) {
    for (const auto& open : list) {
      if (open->id.topic == partition.topic && open->incarnation != incarnation) {
        return Error(Errc::unavailable, cat("an earlier incarnation of topic ", partition.topic,
                                            " is still being removed"));
      }
    }
  }
  return ok();
}

Result<void> PartitionInstaller::not_the_owner(const TopicPartition& partition,
                                               const std::string& disk_id) const {
  const auto view = metastore_.view();
  const Assignment* row = view->assignment(partition.topic, partition.partition);
  if (row == nullptr || row->owner_node != node_id_ || row->owner_disk != disk_id) return ok();
  return Error(Errc::conflict, cat("this node owns partition ", to_string(partition)));
}

Task<Result<std::string>> PartitionInstaller::prepare(TopicPartition partition,
                                                      Incarnation incarnation,
                                                      std::string disk_id) {
  NARAD_CO_TRY(const datadir::Disk disk, usable(disk_id));
  NARAD_CO_TRY(partitions_.health().check_mounted(disk));
  auto may = [this, partition, incarnation] {
    return still_this_incarnation(partition, incarnation);
  };
  auto work = [&log = env_.log, disk, topic = partition.topic, incarnation, self = node_id_,
               view = metastore_.view()](FileSystem& fs) -> Result<std::string> {
    NARAD_TRY(storage::check_topic_mounted(fs, disk, topic, self, *view));
    std::string quarantined;
    const auto on_disk = datadir::read_topic_incarnation(fs, datadir::topic_path(disk, topic));
    if (on_disk && on_disk.value() != incarnation) {
      NARAD_TRY(quarantined,
                storage::clear_incarnation(fs, log, disk, topic, on_disk.value(), *view));
    } else if (!on_disk && on_disk.error().code() != Errc::not_found) {
      return on_disk.error();
    }
    NARAD_TRY(datadir::make_topic_directory(fs, disk, topic, incarnation));
    return quarantined;
  };
  NARAD_CO_TRY(
      const std::string quarantined,
      co_await partitions_.with_closed(partition, std::move(may), std::move(work), disk.id));
  if (!quarantined.empty()) {
    NARAD_LOG_WARN(env_.log, "quarantined the directory of an earlier incarnation of the topic",
                   {"topic", partition.topic}, {"path", quarantined});
  }
  co_return co_await put(std::move(partition), incarnation, disk, std::string());
}

Task<Result<std::string>> PartitionInstaller::install(TopicPartition partition,
                                                      Incarnation incarnation, std::string disk_id,
                                                      std::string staged) {
  NARAD_CO_TRY(const datadir::Disk disk, usable(disk_id));
  NARAD_CO_TRY(partitions_.health().check_mounted(disk));
  co_return co_await put(std::move(partition), incarnation, disk, std::move(staged));
}

Task<Result<std::string>> PartitionInstaller::put(TopicPartition partition, Incarnation incarnation,
                                                  datadir::Disk disk, std::string staged) {
  auto may = [this, partition, incarnation, disk_id = disk.id]() -> Result<void> {
    NARAD_TRY(not_the_owner(partition, disk_id));
    return still_this_incarnation(partition, incarnation);
  };
  auto work = [&log = env_.log, disk, partition, incarnation,
               staged](FileSystem& fs) -> Result<std::string> {
    NARAD_TRY(check_incarnation(fs, disk, partition.topic, incarnation));
    if (staged.empty()) return clear_path(fs, log, disk, partition);
    NARAD_TRY(bool there, exists(fs, staged));
    if (!there) return Error(Errc::not_found, cat(staged, " does not exist"));
    NARAD_TRY(const std::string quarantined, clear_path(fs, log, disk, partition));
    const std::string path = datadir::partition_path(disk, partition);
    NARAD_TRY(fs.rename(staged, path));
    NARAD_TRY(sync_install(fs, path, staged));
    return quarantined;
  };
  auto done = co_await partitions_.with_closed(partition, std::move(may), std::move(work), disk.id);
  if (done && !done.value().empty()) {
    // Operator: Salvage the copy.
    NARAD_LOG_ERROR(
        env_.log, "move: the partition's path held records from an earlier ownership; quarantined",
        {"partition", to_string(partition)}, {"path", done.value()});
  }
  co_return done;
}

Task<Result<void>> PartitionInstaller::uninstall(TopicPartition partition, Incarnation incarnation,
                                                 std::string disk_id, std::string staged,
                                                 RaftIndex move_id) {
  NARAD_CO_TRY(const datadir::Disk disk, usable(disk_id));
  auto may = [this, partition, incarnation, disk_id]() -> Result<void> {
    NARAD_TRY(not_the_owner(partition, disk_id));
    return still_this_incarnation(partition, incarnation);
  };
  auto work = [disk, partition, incarnation, staged,
               move_id](FileSystem& fs) -> Result<std::string> {
    NARAD_TRY(check_incarnation(fs, disk, partition.topic, incarnation));
    const std::string path = datadir::partition_path(disk, partition);
    // Move ids are never reused, so the marker identifies the directory that this move installed.
    NARAD_TRY(const bool at_path, is_copy_of(fs, path, move_id));
    NARAD_TRY(const bool at_staged, is_copy_of(fs, staged, move_id));
    if (!at_path && !at_staged) {
      return Error(Errc::conflict, cat(path, " does not hold the copy of move ", move_id));
    }
    if (at_path) {
      // Proof: our REQUIRES; nothing is removed, and the partition is not served from this disk.
      NARAD_TRY(fs.rename(path, staged));
    }
    NARAD_TRY(sync_install(fs, path, staged));
    return std::string();
  };
  NARAD_CO_TRY(
      co_await partitions_.with_closed(partition, std::move(may), std::move(work), disk.id));
  co_return ok();
}

}  // namespace narad::moves::host
