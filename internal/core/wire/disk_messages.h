#pragma once
// The JSON body in which a node reports on its disks. Pure.
//
// The decoder checks sizes before storing values and ignores unknown fields.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::size_t kDiskReportsMax = 1024;
inline constexpr std::size_t kDiskTextBytesMax = 16'384;

struct DiskReport {
  std::string id;    // empty if the directory is not known to be one of the node's disks
  std::string path;  // empty if the disk was found in no directory
  // Why the disk cannot be used or read. If it is not empty, the fields below are not set.
  std::string problem = {};
  std::uint64_t total_bytes = 0;
  std::uint64_t available_bytes = 0;
  // The copies of partitions that the disk holds besides those that are served from it.
  std::uint64_t staged = 0;  // of moves to the disk, running or ended
  std::uint64_t stale = 0;   // left behind by a move or by a deleted topic
  std::uint64_t quarantined = 0;
  // The disk is draining and holds no copy that is still needed. Unless it is the first disk, the
  // node will start without it.
  bool drained = false;
  std::string fault = {};  // model/disk_fault.h
  friend bool operator==(const DiskReport&, const DiskReport&) = default;
};

struct DiskReports {
  std::vector<DiskReport> disks;  // in configuration order
  friend bool operator==(const DiskReports&, const DiskReports&) = default;
};

std::string encode(const DiskReports& m);
// Errors: invalid_argument, naming the field.
Result<DiskReports> decode_disk_reports(std::string_view body);

}  // namespace narad::wire
