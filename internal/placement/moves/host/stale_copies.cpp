#include "internal/placement/moves/host/stale_copies.h"

#include <utility>

#include "internal/core/model/topics/holders.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/placement/moves/sweep/local_copy.h"
#include "internal/storage/partitions/old_logs.h"
#include "pkg/base/text.h"

namespace narad::moves::host {
namespace {

// Whether the partition is definitely owned somewhere other than that disk, has no replica there,
// and is not being moved there. The moves in `allowed` do not count, because they have no installed
// copy.
bool elsewhere(const Assignment& a, const std::string& self, const std::string& disk,
               const std::set<RaftIndex>& allowed) {
  if (uses_disk(a, {self, disk})) return false;
  const bool here = a.owner_node == self && (a.owner_disk.empty() || a.owner_disk == disk);
  const bool coming = a.target_node == self && a.target_disk == disk;
  const bool may_be_installed = a.freeze_armed || !allowed.contains(a.move_id);
  return !a.owner_node.empty() && !here && !(coming && may_be_installed);
}

bool awaits_replica(const Assignment& a, const PartitionReplica& here) {
  if (a.owner_node == here.node) return lists(a.goal, here) && !lists(a.replicas, here);
  return a.is_follower(here.node) && *a.replica_on(here.node) == here && !a.is_in_sync(here);
}

// Finds the stale copies of one topic. Incarnation and ownership come from the same state, and the
// directory must have that incarnation.
Result<void> find_in_topic(FileSystem& fs, const datadir::Disk& disk,
                           const metastore::TopicRow& row, const std::string& self,
                           const std::set<RaftIndex>& allowed,
                           const std::set<TopicPartition>& old_copies,
                           std::vector<StaleCopy>& found) {
  const std::string& topic = row.topic.name;
  const auto on_disk = datadir::read_topic_incarnation(fs, datadir::topic_path(disk, topic));
  if (!on_disk && on_disk.error().code() == Errc::not_found) return ok();
  // If the incarnation file is damaged, check_incarnation() keeps the copies untouched. They are
  // still listed, because a node must not leave the cluster while it has one.
  if (!on_disk && on_disk.error().code() != Errc::data_loss) return on_disk.error();
  if (on_disk && on_disk.value() != row.topic.incarnation) return ok();  // left to topic cleanup
  NARAD_TRY(auto partitions, datadir::list_partition_directories(fs, disk, topic));
  for (const PartitionId p : partitions) {
    if (p.value() >= row.assignments.size()) continue;
    const Assignment& a = row.assignments[p.value()];
    const TopicPartition id{topic, p};
    const bool in_the_way = old_copies.contains(id) && awaits_replica(a, {self, disk.id});
    if (!in_the_way && !elsewhere(a, self, disk.id, allowed)) continue;
    found.push_back({id, row.topic.incarnation, disk.id, datadir::partition_path(disk, id),
                     a.owner_node, a.used});
  }
  return ok();
}

// A redundant copy stays on its disk only because it cannot be removed. Nothing waits for it but a
// move back to that disk, which would have to quarantine it.
bool may_stay(const storage::StuckCopies& stuck, const std::string& directory,
              const std::string& disk, const Assignment& row) {
  const auto at = stuck.find(directory);
  return at != stuck.end() && at->second == storage::StuckCopy::redundant &&
         row.target_disk != disk;
}

Error other_incarnation(const StaleCopy& copy) {
  return Error(Errc::conflict, cat("the directory of topic ", copy.partition.topic,
                                   " now belongs to a different incarnation"));
}

// The copy was read without the topic's lock, perhaps while it was still written as a replica.
Result<void> check_unchanged(FileSystem& fs, const datadir::Disk& disk, const StaleCopy& copy,
                             const LocalCopy& seen) {
  NARAD_TRY(auto on_disk,
            datadir::read_topic_incarnation(fs, datadir::topic_path(disk, copy.partition.topic)));
  if (on_disk != copy.incarnation) return other_incarnation(copy);
  NARAD_TRY(const LocalCopy now, read_local_copy(fs, copy.directory));
  if (now.end != seen.end || now.log != seen.log || now.segments.size() != seen.segments.size()) {
    return Error(Errc::conflict, "the copy has changed since it was checked");
  }
  return ok();
}

}  // namespace

StaleCopies::StaleCopies(Env& env, std::string node_id, const datadir::DataDir& data,
                         storage::Partitions& partitions, metastore::Proposer& metastore,
                         std::function<bool()> clock_trusted)
    : env_(env),
      node_id_(std::move(node_id)),
      data_(data),
      partitions_(partitions),
      metastore_(metastore),
      clock_trusted_(std::move(clock_trusted)) {}

Task<Result<std::vector<StaleCopy>>> StaleCopies::stale_copies() {
  // An old log needs no comparison with the owner's log, and is kept even if it has expired.
  (void)co_await storage::quarantine_old_logs(env_, data_, partitions_, metastore_);
  auto job = [&fs = env_.fs, disks = data_.disks(), view = metastore_.view(), self = node_id_,
              allowed = allowed_, old_copies = old_copies_,
              stuck = partitions_.health().stuck_copies()]() -> Result<std::vector<StaleCopy>> {
    std::vector<StaleCopy> found;
    for (const datadir::Disk& disk : disks) {
      if (!disk.missing.empty()) continue;
      NARAD_TRY(auto topics, datadir::list_topic_directories(fs, disk));
      for (const std::string& topic : topics) {
        const auto row = view->topics.get(topic);
        if (!row) continue;
        NARAD_TRY(find_in_topic(fs, disk, *row, self, allowed, old_copies, found));
      }
    }
    std::erase_if(found, [&](const StaleCopy& copy) {
      return may_stay(stuck, copy.directory, copy.disk_id,
                      *view->assignment(copy.partition.topic, copy.partition.partition));
    });
    return found;
  };
  co_return co_await blocking(env_, "stale copies", std::move(job));
}

Task<Result<bool>> StaleCopies::has_copy(TopicPartition partition) {
  const auto view = metastore_.view();
  const Assignment* row = view->assignment(partition.topic, partition.partition);
  if (row == nullptr) co_return false;
  const storage::StuckCopies stuck = partitions_.health().stuck_copies();
  std::vector<std::string> paths;
  for (const datadir::Disk& disk : data_.disks()) {
    const bool owns = (row->owner_node == node_id_ && row->owner_disk == disk.id) ||
                      has_replica_on(*row, node_id_, disk.id);
    std::string path = datadir::partition_path(disk, partition);
    if (disk.missing.empty() && !owns && !may_stay(stuck, path, disk.id, *row))
      paths.push_back(std::move(path));
  }
  auto job = [&fs = env_.fs, paths = std::move(paths)]() -> Result<bool> {
    for (const std::string& path : paths) {
      NARAD_TRY(const bool there, exists(fs, path));
      if (there) return true;
    }
    return false;
  };
  co_return co_await blocking(env_, "stale copy", std::move(job));
}

Task<Result<LocalCopy>> StaleCopies::inspect(StaleCopy copy) {
  const auto view = metastore_.view();
  const Assignment* now = view->assignment(copy.partition.topic, copy.partition.partition);
  auto job = [&fs = env_.fs, directory = copy.directory, incarnation = copy.incarnation,
              row = now != nullptr ? *now : Assignment{}]() -> Result<LocalCopy> {
    // quarantine_old_logs() does nothing until this node has caught up, so it may have missed one.
    NARAD_TRY(const bool old, storage::holds_old_log(fs, directory, row.log, row.used));
    if (old) return Error(Errc::conflict, "it is from before a reset, and will be quarantined");
    return read_local_copy(fs, directory, incarnation);
  };
  NARAD_CO_TRY(LocalCopy local, co_await blocking(env_, "stale copy", std::move(job)));
  if (local.committed) old_copies_.erase(copy.partition);  // a replica has taken its place
  co_return local;
}

Result<void> StaleCopies::still_stale(const StaleCopy& copy) const {
  const auto view = metastore_.view();
  const auto* row = view->topics.find(copy.partition.topic);
  if (row == nullptr || row->topic.incarnation != copy.incarnation) return other_incarnation(copy);
  const std::uint32_t p = copy.partition.partition.value();
  if (p >= row->assignments.size()) return other_incarnation(copy);
  const Assignment& a = row->assignments[p];
  const bool in_the_way =
      old_copies_.contains(copy.partition) && awaits_replica(a, {node_id_, copy.disk_id});
  if ((!in_the_way && !elsewhere(a, node_id_, copy.disk_id, allowed_)) ||
      a.owner_node != copy.owner) {
    return Error(Errc::conflict,
                 "the partition has a new owner or is being moved back to this disk");
  }
  if (a.used != copy.used) {
    return Error(Errc::conflict, "the partition has been used since this copy was checked");
  }
  return ok();
}

Task<Result<void>> StaleCopies::reclaim(StaleCopy copy, LocalCopy seen) {
  const datadir::Disk* disk = data_.disk(copy.disk_id);
  if (disk == nullptr) co_return Error(Errc::unavailable, "the copy's disk is missing");
  auto may = [this, copy] { return still_stale(copy); };
  const bool unwritable = disk_fault::is_unwritable(partitions_.health().fault(copy.disk_id));
  auto work = [&log = env_.log, disk = *disk, copy, seen,
               unwritable](FileSystem& fs) -> Result<std::string> {
    NARAD_TRY(check_unchanged(fs, disk, copy, seen));
    if (unwritable) return std::string();
    // Proof: our REQUIRES; the state shows the same owner, and the copy is as it was classified.
    NARAD_TRY(datadir::delete_partition_data(fs, log, disk, copy.partition));
    return std::string();
  };
  NARAD_CO_TRY(co_await partitions_.with_closed(copy.partition, std::move(may), std::move(work),
                                                copy.disk_id));
  old_copies_.erase(copy.partition);
  if (!unwritable) co_return ok();
  (void)partitions_.health().note_stuck(copy.disk_id, copy.directory,
                                        storage::StuckCopy::redundant);
  co_return Error(Errc::unavailable, "it is no longer needed, but its disk cannot be written");
}

Task<Result<std::string>> StaleCopies::quarantine(StaleCopy copy, LocalCopy seen, std::string why) {
  const datadir::Disk* disk = data_.disk(copy.disk_id);
  if (disk == nullptr) co_return Error(Errc::unavailable, "the copy's disk is missing");
  auto may = [this, copy] { return still_stale(copy); };
  auto work = [disk = *disk, copy, seen,
               why = std::move(why)](FileSystem& fs) -> Result<std::string> {
    NARAD_TRY(check_unchanged(fs, disk, copy, seen));
    return datadir::quarantine_partition(fs, disk, copy.partition, why);
  };
  auto path = co_await partitions_.with_closed(copy.partition, std::move(may), std::move(work),
                                               copy.disk_id);
  if (path) old_copies_.erase(copy.partition);
  if (!path && path.error().os_errno() != 0) {
    (void)partitions_.health().note_stuck(copy.disk_id, copy.directory,
                                          storage::StuckCopy::unconfirmed);
  }
  co_return path;
}

}  // namespace narad::moves::host
