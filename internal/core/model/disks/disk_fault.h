#pragma once
// The conditions in which a disk of a running node receives no partitions. A fault is a code, which
// heartbeats, the metastore, the API and the metrics use as it is. An empty code means healthy.
// Pure.
#include <cstddef>
#include <string_view>

namespace narad::disk_fault {

inline constexpr std::size_t kCodeBytesMax = 64;

// The node has come back with another data directory, and owns partitions that were on the former
// disks. This is what a volume that is not mounted looks like. All disks of the node have it.
inline constexpr std::string_view kReplaced = "data_dir_replaced";
// The disk is intact, but the node cannot write its metadata or has lost its data directory.
inline constexpr std::string_view kNodeFailing = "node_failing";
inline constexpr std::string_view kUnavailable = "unavailable";
inline constexpr std::string_view kDataMissing = "data_missing";
inline constexpr std::string_view kReadOnly = "read_only";
inline constexpr std::string_view kFailing = "failing";
inline constexpr std::string_view kFull = "full";
// The only fault with which a disk may still receive a partition, as the last choice.
inline constexpr std::string_view kNearlyFull = "nearly_full";

// Whether a disk with this fault must not be given a partition. True for an unknown code.
constexpr bool refuses(std::string_view fault) { return !fault.empty() && fault != kNearlyFull; }

// Whether a disk with this fault cannot hold a replica. A mount over a replaced data directory
// hides the replicas on it, but that is one lost disk, which the other replicas make up for.
constexpr bool refuses_replicas(std::string_view fault) {
  return refuses(fault) && fault != kReplaced;
}

// Whether the disk may be a bare mount point, so that a later mount would hide what is written now.
constexpr bool may_be_unmounted(std::string_view fault) {
  return fault == kReplaced || fault == kDataMissing;
}

// Whether the disk can be read, although nothing can be written to it or removed from it.
constexpr bool is_unwritable(std::string_view fault) {
  return fault == kReadOnly || fault == kFailing;
}

// Returns the words that follow the name of a disk in a message.
constexpr std::string_view describe(std::string_view fault) {
  if (fault == kReplaced) {
    return "belongs to a node whose data directory may be a bare mount point, because the node "
           "still owns partitions on a former one (mount that and restart the node, or see "
           "narad cluster reset-partition --help)";
  }
  if (fault == kNodeFailing) return "belongs to a node that cannot write to its data directory";
  if (fault == kUnavailable) return "was unmounted or cannot be read";
  if (fault == kDataMissing) {
    return "has none of its topic directories (mount topics/ or restore them, or see narad "
           "cluster reset-partition)";
  }
  if (fault == kReadOnly) return "is read-only";
  if (fault == kFailing) return "fails to write";
  if (fault == kFull) return "is full";
  if (fault == kNearlyFull) return "is fuller than moves.max_disk_percent";
  return "has a fault";
}

}  // namespace narad::disk_fault
