#pragma once
// A topic's settings and its partition assignments, as the metastore stores them. Pure values.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "internal/core/model/names.h"
#include "internal/core/model/queues/backoff.h"
#include "internal/core/model/queues/fairness.h"
#include "internal/core/model/queues/redrive.h"
#include "internal/core/model/topics/annotations.h"
#include "internal/core/model/topics/ordering.h"
#include "internal/core/model/topics/remote_log.h"

namespace narad {

enum class TopicRole : std::uint8_t { standalone, parent, child };
std::string_view to_string(TopicRole role);

inline constexpr std::int64_t kRetentionMillisMin = 3'600'000;
inline constexpr std::uint32_t kPartitionsMax = 108;
inline constexpr std::size_t kChildrenMax = 108;
inline constexpr std::int64_t kFanoutDelayMillisMax = 31'536'000'000;  // one year
inline constexpr std::uint32_t kMaxDeliveriesMax = 1'000;
inline constexpr std::uint32_t kReplicationFactorMax = 7;
inline constexpr std::int64_t kVisibilityTimeoutMillis = 30'000;  // unless another is configured

// The values of TopicSettings::keep_acked that are not a time. 0 means that it is not set.
inline constexpr std::int64_t kKeepAckedForever = -1;
inline constexpr std::int64_t kKeepAckedAsRetention = -2;
inline constexpr std::int64_t kKeepAckedNone = -3;  // a time of 0

// The settings that a topic shares with the commands that create and change it. In a change, `Slot`
// is std::optional. metastore/topic_settings.h describes each one.
template <template <class> class Slot = std::type_identity_t>
struct TopicSettings {
  Slot<std::int64_t> retention_ms = {};  // 0 = keep for ever
  // If not 0, the topic is tiered: sealed segments are uploaded to the object store, and removed
  // from the nodes once they are this old.
  Slot<std::int64_t> local_retention_ms = {};
  Slot<std::int64_t> visibility_timeout_ms = {};
  Slot<std::int64_t> max_in_flight_per_partition = {};
  Slot<std::int64_t> max_acked_ahead_per_partition = {};
  Slot<std::string> owner = {};  // a username, at first the creator's; or empty
  Slot<bool> paused = {};        // consumers get no new leases; everything else goes on
  // How long settled messages can be replayed, in milliseconds from their commit, or one of the
  // constants above. Read it through Topic::freed_after_ms().
  Slot<std::int64_t> keep_acked = {};
  // At either limit, producers are refused. 0: no limit.
  Slot<std::int64_t> max_backlog_messages = {};
  Slot<std::int64_t> max_size_bytes = {};
  // While the topic has children, a message is settled as soon as all of them have it.
  Slot<bool> fanout_only = {};
  // Keys take turns, and priorities count. Setting either limit sets this too.
  Slot<bool> fair = {};
  Slot<std::int64_t> max_in_flight_per_key = {};  // 0: no limit
  Slot<std::int64_t> max_rate_per_key = {};       // in units of 1 / kRateUnit; 0: no limit
  Slot<bool> is_protected = {};                   // no single request may discard its backlog
  friend bool operator==(const TopicSettings&, const TopicSettings&) = default;
};

struct Topic : TopicSettings<> {
  std::string name;
  Incarnation incarnation{0};
  std::uint32_t partitions = 0;
  std::int64_t created_at_s = 0;  // Unix seconds
  TopicRole role = TopicRole::standalone;
  std::vector<std::string> children;  // parents only, attach order
  std::string parent;                 // children only
  std::string attach_epoch;           // children only, 16 hex digits
  std::int64_t fanout_delay_ms = 0;   // delay children only

  // Children only: where copying begins in each partition that the parent had at the attach. An
  // offset becomes 0 when its partition is reset or force-promoted, because the partition may then
  // write new records below it.
  std::vector<Offset> attach_offsets;

  // Children only: the topic is a second copy of its parent. It has no delay, and always has as
  // many partitions as its parent. A detach clears the mark.
  bool replica = false;

  // How long a message waits after a failed delivery before it is delivered again; 0 for no wait.
  std::int64_t redelivery_backoff_ms = 0;

  // A message that was delivered this many times without an ack goes to the dead-letter topic. It
  // is 0, for no limit, exactly when `dead_letter_topic` is empty.
  std::uint32_t max_deliveries = 0;
  std::string dead_letter_topic = {};

  // The incarnation of the dead-letter topic. It becomes 0 when that topic is deleted, so that a
  // new topic of the same name is not the target. `max_deliveries` stays in force.
  Incarnation dead_letter_incarnation{0};

  // The number of copies of each partition, and how many of them must hold a record before it is
  // committed. 1 <= min_in_sync <= replication_factor <= kReplicationFactorMax.
  std::uint32_t replication_factor = 1;
  std::uint32_t min_in_sync = 1;

  // The value that `min_in_sync` gets once every partition has that many replicas in sync, or 0.
  std::uint32_t pending_min_in_sync = 0;

  // The entry that last raised `min_in_sync` from 1, or 0. Earlier messages have no mirror.
  RaftIndex mirrored_since{0};

  // Whether the factor was lowered to 1. The logs have epoch markers, so the rules for replicas
  // still apply to them.
  bool was_replicated = false;
  // Each backoff is this percentage of the one before, up to the maximum. 0 turns either off.
  std::uint32_t redelivery_backoff_percent = 0;
  std::int64_t redelivery_backoff_max_ms = 0;
  // The latest redrives of this topic's messages, oldest first. Only the last can be running.
  std::vector<Redrive> redrives = {};
  Annotations annotations = {};
  // The user who named the dead-letter topic, and whose right to produce to it counts. Empty if
  // that is not known, as without security, or for a link from before feature level 12.
  std::string dead_letter_user = {};
  // With a window, the partition count is fixed, and no message passes through an ingress WAL.
  Ordering ordering = {};
  // Children only: the attach offsets that have become 0 while the partition kept its records. It
  // may be shorter than `attach_offsets`, and hold kLostAttachOffset.
  std::vector<Offset> former_attach_offsets = {};

  // Returns the age at which segments are deleted, or 0. They outlast a shorter retention if they
  // are kept for replay, or if a new owner needs them for the ids of the window.
  std::int64_t kept_ms() const {
    if (retention_ms == 0 || keep_acked == kKeepAckedForever) return 0;
    return std::max({retention_ms, ordering.window_ms, keep_acked});
  }
  // Returns the age at which settled messages are freed. They go earlier if space is short. Returns
  // nullopt if they are never freed, so that only retention deletes them.
  std::optional<std::int64_t> freed_after_ms() const;
  Backoff backoff() const {
    return {redelivery_backoff_ms, redelivery_backoff_percent, redelivery_backoff_max_ms};
  }
  bool is_fair() const { return fair || max_in_flight_per_key != 0 || max_rate_per_key != 0; }
  FairRules fair_rules() const;
  bool tiered() const { return local_retention_ms != 0; }
  // Whether the partitions have a list of replicas.
  bool replicated() const { return replication_factor > 1 || was_replicated; }

  bool dead_letter_topic_deleted() const {
    return !dead_letter_topic.empty() && dead_letter_incarnation == Incarnation(0);
  }

  // Returns where copying from a partition of the parent begins: 0 for one that was added later.
  Offset attach_offset(PartitionId partition) const {
    return partition.value() < attach_offsets.size() ? attach_offsets[partition.value()]
                                                     : Offset(0);
  }
  // Returns the offset below which the child may never get the records of that partition.
  Offset copied_from(PartitionId partition) const {
    const std::size_t p = partition.value();
    return std::max(attach_offset(partition),
                    p < former_attach_offsets.size() ? former_attach_offsets[p] : Offset(0));
  }
  friend bool operator==(const Topic&, const Topic&) = default;
};

// The place of one copy of a partition. An emptied disk gets a new id, so it is a new replica.
struct PartitionReplica {
  std::string node;
  std::string disk;
  friend auto operator<=>(const PartitionReplica&, const PartitionReplica&) = default;
};

// The metastore's record of one partition: its owner and the move in progress, if any. Only
// metastore::apply() changes it, and metastore::check_invariants() checks it.
//
// A move changes it in three steps. SetTarget names the destination, which starts to copy.
// ArmFreeze lets the source freeze the partition so that the copy can finish. CompleteMove (the
// flip) makes the destination the owner. ForcePromote flips without a dead source, and ClearTarget
// ends the move without a flip.
struct Assignment {
  // The incarnation of the topic. Always equal to Topic::incarnation.
  Incarnation incarnation{0};

  // The node that serves the partition, and the id of the disk that holds it. Both are empty until
  // the partition is assigned, and both are set from then on. They never name a member that is
  // leaving or was removed. Once `used` is set, only a flip or a reset changes them.
  std::string owner_node;
  std::string owner_disk;

  // Whether the partition may hold data. The owner sets it (MarkUsed) before writing the first
  // frame, and only a reset clears it. While it is false, the partition can be reassigned without a
  // copy. Implies that there is an owner.
  bool used = false;

  // The destination of the move in progress; both are empty if there is none. A target implies
  // `used`, is never the owner's (node, disk) pair, and never names a member that is leaving or was
  // removed.
  std::string target_node;
  std::string target_disk;

  // Identifies the move in progress: the Raft index of the entry that set the target, so it is
  // never reused. It is 0 exactly when there is neither a target nor a `goal`. Commands name it so
  // that a late one cannot affect a later move.
  RaftIndex move_id{0};

  // The fencing token for freezes. It never decreases, and it increases when a freeze is armed,
  // when an armed freeze ends without a flip, on a force-promote and on a reset. A source that sees
  // a higher epoch than the one it froze under knows that its freeze can no longer lead to a flip.
  std::uint64_t freeze_epoch = 0;

  // Whether the freeze of `freeze_epoch` is in force. The source arms it before freezing, and
  // CompleteMove is accepted only for the armed epoch. Implies that there is a target.
  bool freeze_armed = false;

  // The id of the move, reset or failover that gave the partition to its current owner, or 0 if it
  // has never moved. It distinguishes two periods of ownership by the same node, and makes a
  // repeated flip harmless. Never equal to a non-zero `move_id`.
  RaftIndex owned_by_move{0};

  // The version of this record: the index of the entry that last changed it. Never above the
  // topic's TopicRow::changed_at.
  RaftIndex changed_at{0};

  // Whether this particular move is paused. State::paused() also covers pauses of a node or of the
  // cluster. Implies moving(); reset when the move ends or is replaced.
  bool paused = false;

  // This move's own rate limit in bytes per second, in addition to the cluster's throttle; 0 for
  // none. It is 0 unless moving(), and is not passed on to a later move.
  std::uint64_t move_rate = 0;

  // The partition's latest reset (ResetPartition): the index of its entry, and the id of the log
  // that it started. Both are 0 if the partition was never reset. Otherwise a directory with
  // another log id holds records that were given up, and no node may serve it.
  RaftIndex reset_id{0};
  LogId log{0};

  // Whether an operator has pinned the partition, so that the balancer does not move it.
  bool pinned = false;

  // The value that `pinned` gets when the move in progress ends. False unless moving().
  bool pin_on_arrival = false;

  // The plan that has yet to place the partition, or 0. It means nothing once that plan has ended.
  RaftIndex plan{0};

  // The fields up to `adding` are empty or 0 for a partition with one copy.
  //
  // The copies in order of preference, each on a node of its own. The owner is one of them, and the
  // others are its followers.
  std::vector<PartitionReplica> replicas = {};
  // The replicas that hold every committed record. It includes the owner, and has at least
  // Topic::min_in_sync members. To keep that size it may list a replica whose disk is lost, and
  // which `replicas` no longer lists. Commits then wait until another replica takes its place.
  std::vector<PartitionReplica> in_sync = {};
  // The index of the entry that began the current epoch. Only one process ever writes to the log in
  // an epoch. A change of the owner or of `replicas` begins a new one.
  RaftIndex owner_epoch{0};
  // The epoch that an operator's latest promotion began, or 0. The operator has accepted the loss
  // of whatever the promoted replica lacked.
  RaftIndex promoted_epoch{0};
  // The replicas that the move in progress leads to, in order of preference; empty without a move.
  // Each of these nodes is in `replicas`. A disk is named only while the node's replica has yet to
  // move to it. A replicated partition never has a target.
  std::vector<PartitionReplica> goal = {};
  // The nodes in `replicas` that moves have added since the partition last had no move.
  std::vector<std::string> adding = {};

  // A change of this field alone leaves `changed_at` as it is, because it affects no other command.
  RemoteLog remote = {};

  bool replicated() const { return !replicas.empty(); }
  bool moving() const { return move_id != RaftIndex(0); }
  PartitionReplica owner() const { return {owner_node, owner_disk}; }
  // Returns the node's entry in `replicas`, or null.
  const PartitionReplica* replica_on(std::string_view node) const;
  bool is_in_sync(const PartitionReplica& replica) const;
  // Whether the node has a replica and is not the owner.
  bool is_follower(std::string_view node) const {
    return node != owner_node && replica_on(node) != nullptr;
  }
  // Returns the disk on which the node keeps the partition as its owner or follower, or null.
  const std::string* disk_on(std::string_view node) const;

  friend bool operator==(const Assignment&, const Assignment&) = default;
};

}  // namespace narad
