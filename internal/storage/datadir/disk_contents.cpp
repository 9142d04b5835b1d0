#include "internal/storage/datadir/disk_contents.h"

#include <algorithm>

#include "internal/storage/datadir/quarantine.h"
#include "internal/storage/datadir/work_directories.h"

namespace narad::datadir {
namespace {

Result<std::uint64_t> count_staged(FileSystem& fs, const Disk& disk) {
  NARAD_TRY(const auto places, work_directories(fs, disk.path, WorkKind::staging));
  std::uint64_t staged = 0;
  for (const std::string& place : places) {
    const auto names = fs.list(place);
    if (!names && names.error().code() == Errc::not_found) continue;
    if (!names) return names.error();
    for (const std::string& name : names.value()) staged += is_quarantine_name(name) ? 0 : 1;
  }
  return staged;
}

}  // namespace

// A copy is renamed from staging to its partition's path and back, and from either into quarantine.
// So staging is read both before and after the partitions, and quarantine last.
Result<DiskContents> read_disk_contents(FileSystem& fs, const Disk& disk) {
  DiskContents contents;
  NARAD_TRY(const std::uint64_t staged_before, count_staged(fs, disk));
  NARAD_TRY(const auto topics, list_topic_directories(fs, disk));
  for (const std::string& topic : topics) {
    const auto partitions = list_partition_directories(fs, disk, topic);
    if (!partitions && partitions.error().code() == Errc::not_found) continue;  // just deleted
    if (!partitions) return partitions.error();
    for (const PartitionId p : partitions.value()) contents.partitions.push_back({topic, p});
  }
  NARAD_TRY(const std::uint64_t staged_after, count_staged(fs, disk));
  contents.staged = std::max(staged_before, staged_after);
  NARAD_TRY(const auto quarantined, find_quarantined(fs, {disk}));
  contents.quarantined = quarantined.size();
  return contents;
}

}  // namespace narad::datadir
