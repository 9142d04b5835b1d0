#pragma once
// Reports for operators about decommissioning, stopping a node, quarantined data and rebalance
// plans. These are plain values that the cluster code fills in and internal/frontend/api presents.
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/names.h"
#include "pkg/base/ids.h"

namespace narad {

// ---- replicas

// Another copy of a partition: the partition with the same number in the topic's parent or in one
// of that parent's replicas. Copies are asynchronous.
struct PartitionCopy {
  std::string topic, node;
  bool alive = false;  // whether `node` is alive
  friend bool operator==(const PartitionCopy&, const PartitionCopy&) = default;
};

struct ReplicatedPartition {
  TopicPartition partition;
  std::vector<PartitionCopy> copies;  // on other nodes only
  friend bool operator==(const ReplicatedPartition&, const ReplicatedPartition&) = default;
};

// Those of a member's partitions with messages that have a copy on another node.
inline constexpr std::size_t kReplicatedListedMax = 1000;
struct ReplicatedPartitions {
  std::uint64_t count = 0;
  std::vector<ReplicatedPartition> listed;  // the first kReplicatedListedMax, in name order
  friend bool operator==(const ReplicatedPartitions&, const ReplicatedPartitions&) = default;
};

// ---- decommission

// Why a member cannot leave the cluster, or not yet.
enum class DrainRule : std::uint8_t {
  owns_partitions,   // its partitions must move away first
  move_target,       // it is the destination of a move
  min_voters,        // fewer than three voters would remain
  no_live_majority,  // at most half of the remaining voters would be alive
  is_leader,         // it must transfer leadership first
  no_receiver,       // no other member can take its partitions or its replicas
  dead_owner,        // it is dead, and owns partitions that hold messages
  ingress_backlog,   // its ingress WAL holds messages that are not dispatched yet
  unreachable,       // the contents of its ingress WAL are unknown
  stale_copies,      // its stale copies have not been compared with the new owners' yet
};
inline constexpr std::array kDrainRules{DrainRule::owns_partitions, DrainRule::move_target,
                                        DrainRule::min_voters,      DrainRule::no_live_majority,
                                        DrainRule::is_leader,       DrainRule::no_receiver,
                                        DrainRule::dead_owner,      DrainRule::ingress_backlog,
                                        DrainRule::unreachable,     DrainRule::stale_copies};
std::string_view to_string(DrainRule rule);

struct DrainReason {
  DrainRule rule = DrainRule::owns_partitions;
  std::string detail;     // for operators: the condition and how to resolve it
  bool hopeless = false;  // will not resolve by itself, so a request to drain is refused
  // For owns_partitions: none of them is moving, because other moves occupy every slot.
  bool waits_for_slot = false;
  friend bool operator==(const DrainReason&, const DrainReason&) = default;
};
// Returns the reason's code in contract 3 of the HTTP API. Returns "" for the normal steps of a
// drain, which that contract does not count as blocking it.
std::string_view reason_code(const DrainReason& reason);

// What the planner expects of the drain of a node or a disk. Both are sentences for operators.
struct DrainOutlook {
  std::string obstacle;   // why the drain would not finish; empty if none is known
  std::string unchecked;  // what could not be checked; empty if everything was
  friend bool operator==(const DrainOutlook&, const DrainOutlook&) = default;
};

struct DrainVerdict {
  std::string node;
  bool draining = false;
  bool leaving = false;          // the drain can no longer be cancelled
  std::uint64_t partitions = 0;  // partitions that it owns
  std::uint64_t unused = 0;      // of those, never written to; reassigned without a copy
  std::uint64_t inbound = 0;     // moves with this node as their destination
  std::vector<DrainReason> reasons;
  ReplicatedPartitions replicated = {};  // filled in only for a dry run
  DrainOutlook outlook = {};             // likewise

  bool hopeless() const;
  bool has(DrainRule rule) const;
};

// The result of a request to decommission a member.
struct DrainOutcome {
  bool accepted = false;  // it is draining; if false, `verdict` says why it cannot
  bool already = false;   // it was draining before this request
  bool removed = false;   // it has already left the cluster
  DrainVerdict verdict;
};

// A Raft server without a member record that was removed from the Raft configuration.
struct ForgottenServer {
  std::string id;
  bool voter = false;
  friend bool operator==(const ForgottenServer&, const ForgottenServer&) = default;
};

// ---- stopping a node temporarily

// Why a member should not be stopped now.
enum class StopRule : std::uint8_t {
  owns_partitions,   // it holds the only copy of their messages
  move_source,       // moves from it would have to wait
  move_target,       // moves to it would be aborted
  ingress_backlog,   // its ingress WAL holds messages that are not dispatched yet
  no_live_majority,  // at most half of the voters would be reachable
  unreachable,       // the contents of its ingress WAL are unknown
  min_in_sync,       // a replicated partition could not commit without it
  object_store,      // no other member can use the object store
};
inline constexpr std::array kStopRules{StopRule::owns_partitions,  StopRule::move_source,
                                       StopRule::move_target,      StopRule::ingress_backlog,
                                       StopRule::no_live_majority, StopRule::unreachable,
                                       StopRule::min_in_sync,      StopRule::object_store};
std::string_view to_string(StopRule rule);

struct StopReason {
  StopRule rule = StopRule::owns_partitions;
  std::string detail;  // for operators
  friend bool operator==(const StopReason&, const StopReason&) = default;
};

struct StopVerdict {
  std::string node;
  std::vector<StopReason> reasons;
  // If not 0, the node is held for a stop: it remains safe to stop until this time (by the clock of
  // the node that received the request) or until it restarts. If 0, the verdict describes only the
  // present moment.
  UnixMillis held_until{0};
  ReplicatedPartitions replicated = {};
  bool safe() const { return reasons.empty(); }
};

// ---- quarantine

// The kinds of data that a node quarantines instead of deleting.
enum class QuarantineKind : std::uint8_t {
  partition,  // a copy of a partition that another node owns, or that another copy displaced
  staged,     // the partial copy of a move that has ended
  topic,      // a whole topic directory, of an incarnation that the metadata does not know
};
inline constexpr std::array kQuarantineKinds{QuarantineKind::partition, QuarantineKind::staged,
                                             QuarantineKind::topic};
std::string_view to_string(QuarantineKind kind);

// How far the salvage of a quarantined copy has got.
enum class SalvageState : std::uint8_t {
  none,
  started,
  complete,
  partial,  // every readable record was handled, but some could not be read
};
inline constexpr std::array kSalvageStates{SalvageState::none, SalvageState::started,
                                           SalvageState::complete, SalvageState::partial};
std::string_view to_string(SalvageState state);

struct QuarantinedCopy {
  QuarantineKind kind = QuarantineKind::partition;
  std::string topic;                     // derived from the directory name
  std::optional<PartitionId> partition;  // not set for a whole topic
  std::string disk, path;
  std::uint64_t bytes = 0;  // of all files in it
  std::string why;          // empty: not known
  UnixMillis since{0};      // 0: not known
  SalvageState salvage = SalvageState::none;
  UnixMillis modified{0};  // of the directory; 0: not known
  friend bool operator==(const QuarantinedCopy&, const QuarantinedCopy&) = default;
};

// One node's quarantined copies, sorted by path. At most kQuarantinedMax are listed.
inline constexpr std::size_t kQuarantinedMax = 2000;
struct QuarantinedCopies {
  std::vector<QuarantinedCopy> copies;
  std::uint64_t left_out = 0;
  friend bool operator==(const QuarantinedCopies&, const QuarantinedCopies&) = default;
};

// ---- plans

// One step of a plan: a move, or (`at_once`) the immediate reassignment of a partition that was
// never written to.
struct PlannedMove {
  TopicPartition partition;
  std::string from, to, to_disk, reason;
  bool at_once = false;
  friend bool operator==(const PlannedMove&, const PlannedMove&) = default;
};

// A move whose target was cleared, so that the partition stays with its owner.
struct ClearedTarget {
  TopicPartition partition;
  std::string to, reason;
  friend bool operator==(const ClearedTarget&, const ClearedTarget&) = default;
};

struct RebalanceOutcome {
  std::vector<ClearedTarget> cleared;
  std::vector<PlannedMove> moves;
  std::uint64_t wanted = 0;  // moves needed to balance the cluster, including `moves`
  // If `wanted` is 0 although partitions should move, why they cannot. Not sent between nodes.
  std::string obstacle = {};
  friend bool operator==(const RebalanceOutcome&, const RebalanceOutcome&) = default;
};

// A partition's current location and, during a move, its destination.
struct PartitionPlace {
  std::string owner, owner_disk;
  std::string target, target_disk;  // empty: no move
  RaftIndex move_id{0};
  friend bool operator==(const PartitionPlace&, const PartitionPlace&) = default;
};

// One member's load, as part of an Explanation.
struct ReceiverShare {
  std::string node;
  std::string standing;     // why it takes no partitions (dead, draining, leaving), or empty
  std::uint64_t owned = 0;  // partitions that are there or are moving there
  std::uint64_t share = 0;  // partitions that it should have
  friend bool operator==(const ReceiverShare&, const ReceiverShare&) = default;
};
// Why a partition is where it is (`narad cluster explain`).
struct Explanation {
  TopicPartition partition;
  PartitionPlace place;
  bool used = false;
  std::string verdict;  // the planner's decision: moves, in_flight, at_home, …
  std::string text;     // the same as a sentence
  std::string would_go_to;
  std::vector<ReceiverShare> members;
  bool pinned = false;
  // The plan entry that is waiting to move the partition. `queued_to` is empty if there is none.
  RaftIndex queued_plan{0};
  std::string queued_to = {}, queued_disk = {};
  std::vector<PartitionCopy> copies = {};
  // Why the partition shares a node with one of its copies, or will do so. Empty if it does not.
  std::string colocated = {};
};

}  // namespace narad
