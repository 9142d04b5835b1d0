#pragma once
// The cluster feature level: a number in the replicated state that says which entries, rows,
// snapshots, peer calls and moved files a cluster may write. It rises only when the members can
// read them, so that releases can be mixed during a rolling upgrade. Pure.
//
//   1  release 0.1.0, which has no notion of levels
//   2  the level itself is stored, and each member's row records its release
//   3  recovery: partition resets, and the entries and peer calls of the other recovery commands
//   4  fan-out, plans, pins and disk drains
//   5  retries and dead letters, strict schemas, and keys that are not UTF-8
//   6  the faults of each member's disks, and the record of where retention has cut a log
//   7  replicated partitions and mirrored ingress WALs
//   8  moves of replicas, changes of the replication factor, and zones
//   9  tiered storage
//  10  message ids, headers and delays, leases of any length, rejects, purges and redrives
//  11  access keys, and the annotations of topics
//  12  probes of the links between nodes, the record of members that were removed while dead,
//      expiry of active segments, the makers of dead-letter links, changes of a topic's owner, the
//      object store's writer, forks and manifests, actions on one message, delays of more than a
//      week, paused topics, the lists of consumers, deduplication and ordered topics
//  13  the stored leases of ordinary topics and their revocation, forced reschedules, remembered
//      deletions, counts of receives, commit times that fall after a clock error, stalled disks,
//      pulses and positions as new objects, large headers, the purges and late commits of
//      deduplication windows, the freeing of settled messages, limits on a topic's size, fair
//      topics, the reasons of nacks, the holders of leases, searches and snoozes
//  14  the reports of partitions that do not know their counts yet and of the messages that a child
//      has yet to get from its parent, the stored ends of waits, stragglers, spare turns, discards,
//      causes that hide the values in an error, protected topics, the record of an orderly stop,
//      the partitions that the repeat of an attempt expects, backups, and quiet padding
#include <cstdint>
#include <string>
#include <string_view>

namespace narad {

inline constexpr std::uint64_t kBaseFeatureLevel = 1;
inline constexpr std::uint64_t kRecoveryFeatureLevel = 3;
inline constexpr std::uint64_t kFanoutFeatureLevel = 4;
inline constexpr std::uint64_t kPlansFeatureLevel = 4;
inline constexpr std::uint64_t kClientsFeatureLevel = 5;
inline constexpr std::uint64_t kDiskFaultsFeatureLevel = 6;
inline constexpr std::uint64_t kLogStartFeatureLevel = 6;
inline constexpr std::uint64_t kReplicationFeatureLevel = 7;
inline constexpr std::uint64_t kReplicaMovesFeatureLevel = 8;
inline constexpr std::uint64_t kTieringFeatureLevel = 9;
inline constexpr std::uint64_t kQueueFeatureLevel = 10;
inline constexpr std::uint64_t kSqsFeatureLevel = 11;
inline constexpr std::uint64_t kPartialFailuresFeatureLevel = 12;
inline constexpr std::uint64_t kFairQueueFeatureLevel = 12;
inline constexpr std::uint64_t kStoreWriterFeatureLevel = 12;
inline constexpr std::uint64_t kOneMessageFeatureLevel = 12;
inline constexpr std::uint64_t kOrderingFeatureLevel = 12;
inline constexpr std::uint64_t kMachineFaultsFeatureLevel = 13;
inline constexpr std::uint64_t kLargeHeadersFeatureLevel = 13;
inline constexpr std::uint64_t kWindowMarksFeatureLevel = 13;
inline constexpr std::uint64_t kFreeingFeatureLevel = 13;
inline constexpr std::uint64_t kPaddingFeatureLevel = 13;
inline constexpr std::uint64_t kFairTopicsFeatureLevel = 13;
inline constexpr std::uint64_t kCausesFeatureLevel = 13;
inline constexpr std::uint64_t kTrueCountsFeatureLevel = 14;
inline constexpr std::uint64_t kPlannedWorkFeatureLevel = 14;
inline constexpr std::uint64_t kStragglersFeatureLevel = 14;
inline constexpr std::uint64_t kSpareTurnsFeatureLevel = 14;
inline constexpr std::uint64_t kDiscardFeatureLevel = 14;
inline constexpr std::uint64_t kProtectionFeatureLevel = 14;
inline constexpr std::uint64_t kBackupFeatureLevel = 14;
inline constexpr std::uint64_t kQuietPaddingFeatureLevel = 14;
inline constexpr std::uint64_t kSupportedFeatureLevel = 14;  // by this binary
inline constexpr std::size_t kVersionBytesMax = 64;
inline constexpr std::size_t kZoneBytesMax = 64;

// The software that a node runs. The default describes a node that reports nothing.
struct NodeRelease {
  std::string version = "0.1.0";
  std::uint64_t feature_level = kBaseFeatureLevel;  // the highest that it supports
  friend bool operator==(const NodeRelease&, const NodeRelease&) = default;
};

// Whether an encoded metastore command raises the level. Release 0.1.0 would skip that command and
// carry on with a different state, so the Raft log and the Raft protocol both mark it in a way that
// makes that release refuse.
constexpr bool raises_feature_level(std::string_view command) {
  return command.starts_with(R"({"v":1,"op":"raise_feature_level",)");
}

}  // namespace narad
