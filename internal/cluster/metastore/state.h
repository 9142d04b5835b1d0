#pragma once
// State is the replicated metadata that all nodes agree on: topics with their schemas and
// assignments, members and users. It is a pure value that only apply() (apply.h) changes. Copies
// share their rows, so every applied state can be published cheaply as an immutable view, which a
// reader may keep for as long as it needs.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "internal/cluster/metastore/deletions.h"
#include "internal/cluster/metastore/row_map.h"
#include "internal/core/model/disks/disk_fault.h"
#include "internal/core/model/feature_level.h"
#include "internal/core/model/topics/store_writer.h"
#include "internal/core/model/topics/topic.h"
#include "internal/core/model/user.h"

namespace narad::metastore {

struct SchemaVersion {
  std::uint32_t version = 0;  // 1, 2, …
  std::string text;           // the JSON Schema document
  RaftIndex index{0};         // of the entry that added it
  bool strict = false;        // false only in a lenient version, which an earlier release stored
  friend bool operator==(const SchemaVersion&, const SchemaVersion&) = default;
};

// A topic, with the assignments and schemas that are deleted along with it.
struct TopicRow {
  Topic topic;
  std::vector<Assignment> assignments;  // by partition; owner_node empty: not assigned yet
  std::vector<std::shared_ptr<const SchemaVersion>> schemas;  // versions 1 to n
  RaftIndex changed_at{0};  // entry that last changed the topic, an assignment or a schema

  std::string_view key() const { return topic.name; }
  bool has_remote_records() const {
    return std::ranges::any_of(assignments, [](const Assignment& a) { return !a.remote.empty(); });
  }
  // Returns the newest schema, or null if the topic accepts any payload.
  const SchemaVersion* schema() const { return schemas.empty() ? nullptr : schemas.back().get(); }
  friend bool operator==(const TopicRow& a, const TopicRow& b);
};
using TopicRowPtr = std::shared_ptr<const TopicRow>;

enum class MemberStatus : std::uint8_t { alive, dead };
std::string_view to_string(MemberStatus status);

struct Member {
  std::string id;                  // node id, from node.json
  std::string http_addr;           // advertised, host:port
  std::string cluster_addr;        // host:port
  std::string boot_id;             // new at every start of the process
  std::vector<std::string> disks;  // disk ids that may hold partitions, in configuration order
  MemberStatus status = MemberStatus::alive;
  UnixMillis last_seen{0};  // last recorded heartbeat, by the leader's clock
  RaftIndex stamp{0};       // entry that set last_seen; MarkDead must name it
  RaftIndex dead_mark{0};   // entry that marked it dead; 0 while alive
  bool draining = false;
  RaftIndex drain_id{0};      // entry that began the drain; 0 if none
  bool leaving = false;       // empty and about to be removed: the drain cannot be cancelled
  RaftIndex changed_at{0};    // entry that last changed anything but last_seen and stamp
  bool wal_lost = false;      // dead and draining, and an operator declared its ingress WAL lost
  bool moves_paused = false;  // moves from or to it are paused
  // A hold for a stop. An operator was told that the member is safe to stop, and the cluster keeps
  // that true until the member restarts or `hold_ms` has passed.
  RaftIndex hold_id{0};       // entry that began the hold; 0: not held
  std::uint64_t hold_ms = 0;  // timed by the leader
  UnixMillis held_at{0};      // by the proposer's clock; for display only
  // Its release as of its last start. Empty and 0 in a row that release 0.1.0 registered.
  std::string version = {};
  std::uint64_t feature_level = 0;
  // Ids of the disks that an operator is emptying. They receive no partitions.
  std::vector<std::string> draining_disks = {};
  // The path of each of `disks`, in the same order, or empty in a row of the first levels.
  std::vector<std::string> disk_paths = {};
  // The fault of each of `disks` (model/disk_fault.h), in the same order, or empty if none has one.
  std::vector<std::string> disk_faults = {};
  // Its rack or zone. A member without one shares a zone with no
  // other.
  std::string zone = {};
  // It has dispatched every record that its WAL and its mirror held at this entry
  // (rules/wal_copies.h).
  RaftIndex outlived{0};
  // Its fault with the object store (model/store_writer.h), or empty. Stored while a topic is
  // tiered.
  std::string store_fault = {};
  // The entry from which its first disk, with its WAL and its mirror, has been the same. It is 0 if
  // that disk is known to be the original one.
  RaftIndex first_disk_since{0};

  bool lacks_store() const { return store_fault::refuses(store_fault); }
  std::string_view key() const { return id; }
  bool held() const { return hold_id.value() != 0; }
  UnixMillis held_until() const { return held_at.plus(static_cast<std::int64_t>(hold_ms)); }
  bool is_draining(std::string_view disk) const {
    return std::find(draining_disks.begin(), draining_disks.end(), disk) != draining_disks.end();
  }
  // Returns an empty string if the disk is healthy or unknown.
  std::string_view fault_of(std::string_view disk) const;
  // Whether the member has this disk, and the disk is neither draining nor refuses partitions.
  bool receives_on(std::string_view disk) const;
  // Whether the member has this disk, and its partitions can be copied from it.
  bool can_read(std::string_view disk) const;
  // Whether faults leave the member without a disk that receives partitions.
  bool faulty() const;
  // True only if the member has lost a disk since its other disks began to drain.
  bool all_disks_drain() const {
    return !draining_disks.empty() &&
           std::all_of(disks.begin(), disks.end(), [&](const auto& d) { return is_draining(d); });
  }
  // Whether partitions may be assigned or moved to this member.
  bool receives() const {
    return status == MemberStatus::alive && !draining && !leaving && !held() &&
           !all_disks_drain() && !faulty();
  }
  friend bool operator==(const Member&, const Member&) = default;
};

// Whether the partition's owner needs the object store.
inline bool needs_store(const Topic& topic, const Assignment& row) {
  return topic.tiered() || !row.remote.empty();
}

// Records a removed member, so that a node with the same id cannot register again.
struct Tombstone {
  std::string id;
  RaftIndex removed_at{0};   // entry that removed it
  UnixMillis removed_ms{0};  // by the leader's clock; for display only
  bool was_empty = false;    // it left alive, after a drain, and had lost no record
  std::string_view key() const { return id; }
  friend bool operator==(const Tombstone&, const Tombstone&) = default;
};

// Records a deleted topic. It is the only proof that this incarnation was deleted. A topic's
// absence from the state proves nothing, because the state may be older than the topic (for
// example, after a backup is restored).
struct DeletedTopic {
  std::string id;  // name and incarnation, by deleted_id()
  RaftIndex deleted_at{0};
  bool has_objects = false;  // the object store may still have some; the row is kept until then
  std::string_view key() const { return id; }
  friend bool operator==(const DeletedTopic&, const DeletedTopic&) = default;
};

std::string deleted_id(std::string_view topic, Incarnation incarnation);  // orders@16 hex digits
std::optional<std::pair<std::string, Incarnation>> parse_deleted_id(std::string_view id);

// How a move ended.
enum class MoveOutcome : std::uint8_t {
  running,
  moved,          // the destination took over while the source was frozen
  promoted,       // force-promoted, because the source was dead
  given,          // reassigned without a copy, because the partition was never used
  cleared,        // its target was cleared; `why` gives the reason
  replaced,       // a later move of the partition replaced it
  topic_deleted,  // its topic was deleted
  reset,          // an operator gave up the partition's records; `why` gives the cause
};
std::string_view to_string(MoveOutcome outcome);

// One entry of the move history, which operators can query. apply() bases no decision on it.
struct MoveRecord {
  std::string id;  // move_key()
  RaftIndex move_id{0};
  std::string topic;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string from_node;
  std::string from_disk;
  std::string to_node;
  std::string to_disk;
  std::string reason;  // as SetTarget gave it
  MoveOutcome outcome = MoveOutcome::running;
  std::string why;        // the proposer's reason for a force-promote, a cleared target or a reset
  RaftIndex ended_at{0};  // entry; 0: running
  UnixMillis started{0};  // by the proposer's clock; 0: an older release
  UnixMillis ended{0};
  std::string receipt;  // JSON, as the destination gave it
  // The nodes of all replicas before and after; empty for a partition with one copy.
  std::vector<std::string> from_replicas = {};
  std::vector<std::string> to_replicas = {};
  std::string_view key() const { return id; }
  friend bool operator==(const MoveRecord&, const MoveRecord&) = default;
};
std::string move_key(RaftIndex move_id);  // keys sort in log order

// Defined in plan_rows.h.
struct PlanRow;
struct PlanPart;

// Bounds of a move rate limit, in bytes per second. Below the minimum a move would never finish.
inline constexpr std::uint64_t kMoveRateMin = 1024;
inline constexpr std::uint64_t kMoveRateMax = std::uint64_t{1} << 50;

// How long a member can be held for a stop.
inline constexpr std::uint64_t kHoldMsMin = 1'000;
inline constexpr std::uint64_t kHoldMsMax = 24 * 3'600'000;

inline constexpr std::size_t kMovesKept = 10'000;
inline constexpr std::size_t kReceiptBytesMax = 4096;

// Only this many of the latest deletions are remembered. If a node is offline for longer than that,
// its data of an earlier deleted topic stays on disk until an operator removes it.
inline constexpr std::size_t kDeletedTopicsKept = 65'536;
using UserPtr = std::shared_ptr<const User>;

// The index of the last entry that changed each part of the state. A reader that caches values
// derived from one part compares this index to tell whether its cache is current.
struct Versions {
  RaftIndex topics{0};
  RaftIndex schemas{0};
  RaftIndex assignments{0};
  RaftIndex members{0};  // address, disks, status, draining and so on; not heartbeats
  RaftIndex users{0};
  RaftIndex plans{0};  // plans that have started, and pins
  friend bool operator==(const Versions&, const Versions&) = default;
};

struct State {
  std::string cluster_id;  // empty until BootstrapCluster is applied
  RaftIndex applied{0};    // last entry applied
  Versions versions;
  std::uint64_t placed = 0;  // partitions placed since bootstrap: the round-robin position
  // The move throttle: the bytes per second that each node may receive, and separately may send. 0
  // means no limit. If not set, each node uses its own configuration.
  std::optional<std::uint64_t> move_rate;
  // `throttle set gentle`: moves without a rate limit yield to every client write. Implies that
  // move_rate is not set.
  bool moves_gentle = false;
  bool moves_paused = false;  // all moves in the cluster are paused
  std::uint64_t feature_level = kBaseFeatureLevel;
  // Identifies the cluster's part of the object store; 0 until a topic is tiered. Unlike the
  // cluster id, it survives a quorum recovery.
  std::uint64_t store_id = 0;
  StoreWriter store_writer;
  UnixMillis expiry_since{0};  // from when active segments expire too; 0: not yet
  RowMap<TopicRow> topics;
  RowMap<Member> members;
  RowMap<Tombstone> tombstones;
  RowMap<DeletedTopic> deleted;
  RowMap<MoveRecord> moves;  // the latest ones, running and ended
  RowMap<User> users;
  RowMap<PlanRow> plans;
  RowMap<PlanPart> plan_parts;
  Deletions deletions;  // of single messages

  // Returns the first partition, in topic order, whose owner, target or follower is the member.
  std::optional<TopicPartition> partition_naming(std::string_view member) const;
  // Returns null if the topic or the partition does not exist.
  const Assignment* assignment(std::string_view topic, PartitionId partition) const;
  // Whether the move is paused, either individually or by a pause of one of its nodes or of the
  // cluster.
  bool paused(const Assignment& move) const;
  // Whether the partition needs an owner: it has none, or it was never written to and its owner no
  // longer has the assigned disk. Any member may be given such a partition. False for a replicated
  // partition, whose owner changes by a failover.
  bool needs_home(const Assignment& assignment) const;
  // Whether the replica's node is a member, alive or dead, that lists the replica's disk.
  bool has_disk(const PartitionReplica& replica) const;
  // Whether, in addition, the member is alive and no fault keeps the disk from holding a replica.
  bool can_hold(const PartitionReplica& replica) const;
  // Whether the move in progress replaces a replica that cannot work. Such a move restores a copy,
  // so only its own pause applies to it.
  bool restores_a_copy(const Assignment& move) const;
  // Whether this incarnation of the topic is known to have been deleted, which is permanent.
  bool was_deleted(std::string_view topic, Incarnation incarnation) const;
};

// A published state, which never changes. Never null.
using ViewPtr = std::shared_ptr<const State>;

// Returns a checksum of the whole state, for checking that two nodes have the same state.
std::uint64_t digest(const State& state);

// Aborts if the state is inconsistent. Tests and the simulation call it after each apply().
void check_invariants(const State& state);

}  // namespace narad::metastore
