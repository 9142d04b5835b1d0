#pragma once
// The names of the files and directories in a data directory. The node and `narad fsck` share them.
#include <algorithm>
#include <string_view>

namespace narad::datadir {

// On the first disk only.
inline constexpr const char* kIdentityName = "node.json";
inline constexpr const char* kIngressName = "ingress";
inline constexpr const char* kMirrorName = "mirror";
inline constexpr const char* kMetastoreName = "metastore";
inline constexpr const char* kClockName = "clock";
// An operator creates it to end a single node's doubt about its clock.
inline constexpr const char* kClockConfirmedName = "clock.confirmed";
inline constexpr const char* kDrainingName = "draining";
inline constexpr const char* kAuditName = "audit";
inline constexpr const char* kAdminPasswordName = "admin-password";
// The master secret of access keys that a single node has generated.
inline constexpr const char* kAccessKeySecretName = "access-key-secret";
// The copies of node.json and the metastore that `narad recover quorum` keeps.
inline constexpr const char* kBeforeRecoveryName = "before-recovery";
// Exists while `narad fsck --repair` or `--undo` changes files. No node starts until it is gone.
inline constexpr const char* kRepairingName = "REPAIRING";

// On every disk. work_directories.h describes the work directories.
inline constexpr const char* kLockName = "LOCK";
inline constexpr const char* kDiskIdName = "disk.id";
inline constexpr const char* kTopicsName = "topics";
inline constexpr const char* kStagingName = ".moves";
// Also the suffix of a quarantined partition directory.
inline constexpr const char* kQuarantineName = ".quarantine";
inline constexpr const char* kDeletedName = ".deleted";
inline constexpr const char* kReserveName = ".reserve";
// Holds one directory for each repair, with the files that it replaced.
inline constexpr const char* kUndoName = ".undo";

// In `topics/`, for a moment: the file with which a node tests whether it can write there.
inline constexpr const char* kProbeName = "@probe";

// In the directory of each topic.
inline constexpr const char* kIncarnationName = "topic.incarnation";
// While it exists, the creation of the directory may not be durable.
inline constexpr const char* kUnfinishedTopicName = "topic.incarnation.tmp";

// Returns true if `name` is expected at the top of a disk.
inline bool is_top_level_name(std::string_view name) {
  static constexpr std::string_view kNames[] = {
      kLockName,          kIdentityName,  kIngressName,        kMetastoreName,
      kClockName,         kDrainingName,  kAuditName,          kDiskIdName,
      kTopicsName,        kStagingName,   kQuarantineName,     kDeletedName,
      kReserveName,       kRepairingName, kUndoName,           kBeforeRecoveryName,
      kAdminPasswordName, kMirrorName,    kClockConfirmedName, kAccessKeySecretName,
      "lost+found"};
  return std::ranges::find(kNames, name) != std::end(kNames);
}

}  // namespace narad::datadir
