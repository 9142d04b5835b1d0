#include "internal/storage/partitions/disk_probe.h"

#include <algorithm>
#include <cerrno>

#include "internal/core/model/disks/disk_fault.h"
#include "pkg/base/text.h"

namespace narad::storage {
namespace {

// A disk is full if less than both of these is free.
constexpr std::uint64_t kFullBelowBytes = 64u << 20;
constexpr std::uint64_t kFullBelowPercent = 1;

Result<void> write_probe_file(FileSystem& fs, const std::string& path) {
  const auto write = [&]() -> Result<void> {
    NARAD_TRY(const auto file, fs.open(path, OpenMode::create));
    NARAD_TRY(write_all(*file, as_bytes("probe\n"), 0));
    return file->datasync();
  };
  const Result<void> written = write();
  // Proof: only this function creates the file, and it holds no data.
  const Result<void> removed = fs.remove(path);
  return written ? removed : written;
}

// An empty file needs an inode, but no space.
bool lacks_inodes(FileSystem& fs, const std::string& path) {
  const auto space = fs.space(parent_path(path));
  if (!space || !fault_of_space(space.value(), 100, {}).empty()) return false;
  if (const auto file = fs.open(path, OpenMode::create); !file) {
    return file.error().os_errno() == ENOSPC;
  }
  // Proof: the file has just been created, and is empty.
  (void)fs.remove(path);
  return false;
}

DiskFinding finding_of_write(FileSystem& fs, const std::string& topics) {
  const std::string path = join_path(topics, datadir::kProbeName);
  Result<void> written = write_probe_file(fs, path);
  if (!written) written = write_probe_file(fs, path);  // one error does not make a fault
  if (written) return {};
  const Error& why = written.error();
  if (why.os_errno() == EMFILE || why.os_errno() == ENFILE) return {};
  if (why.os_errno() == ENOSPC && lacks_inodes(fs, path)) {
    return {disk_fault::kFull, "it has free space, but no inodes for new files (see df -i)"};
  }
  if (is_disk_full(why)) return {disk_fault::kFull, std::string(why.text())};
  return {why.os_errno() == EROFS ? disk_fault::kReadOnly : disk_fault::kFailing,
          std::string(why.text())};
}

bool lacks_all_topics(FileSystem& fs, const DiskProbe& probe) {
  return !probe.topics.empty() && std::ranges::all_of(probe.topics, [&](const std::string& topic) {
    const auto there = exists(fs, datadir::topic_path(probe.disk, topic));
    return there && !there.value();
  });
}

}  // namespace

std::string_view fault_of_space(const DiskSpace& space, std::uint32_t max_disk_percent,
                                std::string_view fault_before, std::uint64_t freeable) {
  const std::uint64_t percent = space.total / 100;
  const bool was_full = fault_before == disk_fault::kFull;
  const std::uint64_t least = std::min(kFullBelowBytes, percent * kFullBelowPercent);
  if (space.available < (was_full ? 2 * least : least)) return disk_fault::kFull;
  if (max_disk_percent >= 100) return {};
  const std::uint64_t margin = was_full || fault_before == disk_fault::kNearlyFull ? 1 : 0;
  const bool above = space.available + freeable < percent * (100 - max_disk_percent + margin);
  return above ? disk_fault::kNearlyFull : std::string_view();
}

DiskFinding probe_disk(FileSystem& fs, const DiskProbe& probe) {
  const std::string& top = probe.disk.path;
  auto id = datadir::read_disk_id(fs, top);
  if (!id) id = datadir::read_disk_id(fs, top);
  if (!id) {
    // A lack of file descriptors says nothing about the disk.
    const int why = id.error().os_errno();
    if (why == EMFILE || why == ENFILE) return {probe.fault_before};
    return {disk_fault::kUnavailable, std::string(id.error().text())};
  }
  if (id.value() != probe.disk.id) {
    return {disk_fault::kUnavailable, cat(top, " is now disk ", id.value())};
  }
  if (lacks_all_topics(fs, probe)) return {disk_fault::kDataMissing};

  // Opening a file for writing changes nothing, and fails on a read-only volume.
  const auto opened = fs.open(join_path(top, datadir::kDiskIdName), OpenMode::read_write);
  const std::string topics = join_path(top, datadir::kTopicsName);
  DiskFinding found;
  if (probe.writes || !opened || disk_fault::refuses(probe.fault_before)) {
    found = finding_of_write(fs, topics);
  }
  found.top_is_read_only = !opened && opened.error().os_errno() == EROFS;
  if (!found.fault.empty()) return found;
  if (const auto space = fs.space(topics)) {
    found.fault =
        fault_of_space(space.value(), probe.max_disk_percent, probe.fault_before, probe.freeable);
  }
  return found;
}

}  // namespace narad::storage
