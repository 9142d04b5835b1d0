#pragma once
// The code of a finding says what was found, for programs. Each name below is the `code` member of
// the JSON report, and is stable. docs/operate/fsck.md explains them. Pure.
#include <cstdint>
#include <string_view>

namespace narad::fsck {

// clang-format off
#define NARAD_FSCK_CODES(X)                                                                        \
  /* The check itself. */                                                                          \
  X(unreadable) X(newer_format) X(unrecognised) X(in_use) X(stopped_early) X(findings_omitted)     \
  X(nothing_checked) X(not_repaired)                                                               \
  /* Names and identity. */                                                                        \
  X(temporary_file) X(foreign_file) X(leftover) X(file_too_large)                                  \
  X(node_json_missing) X(node_json_damaged) X(disk_id_missing) X(disk_id_damaged)                  \
  X(disk_foreign) X(disk_not_given) X(disk_found) X(disk_alone)                                    \
  X(repair_interrupted) X(recovery_interrupted)                                                    \
  X(topic_name_invalid) X(incarnation_missing) X(incarnation_damaged)                              \
  /* The log of a partition. */                                                                    \
  X(no_log) X(log_missing) X(log_id_unknown) X(log_id_mixed) X(hwm_missing) X(hwm_damaged)         \
  X(hwm_slot_damaged) X(segment_stray) X(segment_corrupt) X(segment_short) X(commit_time_backwards)\
  X(torn_tail) X(cut_bytes) X(digests_damaged) X(acked_records_lost) X(segments_missing)           \
  /* The other files of a partition. */                                                            \
  X(consumer_snapshot_damaged) X(consumer_journal_damaged) X(consumer_state_foreign)               \
  X(consumer_ahead_of_log) X(cursor_damaged) X(cursor_ahead_of_log) X(marker_damaged)              \
  X(marker_foreign) X(receipt_mismatch) X(staging_record_damaged) X(delivery_counts_damaged)       \
  /* Tiered partitions. */                                                                         \
  X(remote_list_damaged) X(remote_list_differs) X(remote_gap) X(remote_ahead_of_log)               \
  X(store_unreachable) X(store_marker_missing) X(object_missing) X(object_damaged)                 \
  X(object_unused) X(offsets_given_up) X(history_forked)                                                \
  /* The ingress WAL. */                                                                           \
  X(wal_missing) X(wal_checkpoint_missing) X(wal_checkpoint_damaged) X(wal_header_damaged)         \
  X(wal_corrupt) X(wal_refused) X(wal_remark)                                                      \
  /* Mirror files. */                                                                              \
  X(mirror_header_damaged) X(mirror_corrupt)                                                       \
  /* The metastore's files. */                                                                     \
  X(metastore_empty) X(metastore_foreign) X(current_missing) X(current_damaged)                    \
  X(raft_log_damaged) X(state_damaged) X(snapshot_damaged)                                         \
  /* The metastore against the directories. */                                                     \
  X(partition_missing) X(no_owner) X(two_owners) X(removed_node) X(topic_unknown) X(topic_deleted) \
  X(nodes_not_given) X(clusters_differ) X(replica_missing) X(replicas_differ)                                         \
  /* Copies. These say nothing about damage; see is_about_copy(). */                               \
  X(copy_empty) X(copy_redundant) X(copy_salvaged) X(copy_stranded) X(copy_unproven)               \
  X(copy_unfinished) X(move_staged) X(move_half_installed) X(stale_copy) X(stale_copy_ahead)
// clang-format on

enum class Code : std::uint8_t {
#define NARAD_FSCK_ENUMERATOR(name) name,
  NARAD_FSCK_CODES(NARAD_FSCK_ENUMERATOR)
#undef NARAD_FSCK_ENUMERATOR
};

inline constexpr std::string_view kCodeNames[] = {
#define NARAD_FSCK_NAME(name) #name,
    NARAD_FSCK_CODES(NARAD_FSCK_NAME)
#undef NARAD_FSCK_NAME
};

constexpr std::string_view to_string(Code code) { return kCodeNames[static_cast<int>(code)]; }

// Whether the code describes the state of a staged, stale or quarantined copy. Moves leave such
// copies on disks that have no damage.
constexpr bool is_about_copy(Code code) { return code >= Code::copy_empty; }

}  // namespace narad::fsck
