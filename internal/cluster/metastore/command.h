#pragma once
// The commands that Raft entries carry to change the metastore's state, and their results. Each
// command's comment gives its effect and the preconditions that apply() checks. Pure values.
//
// On the wire and in the log a command is one JSON object {"v":1,"op":"create_topic",…}. A command
// with another version, an unknown op or unknown fields decodes to Unsupported, whose result is
// `unsupported` on every node. The golden file is testdata/metastore/commands.ndjson.
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "internal/cluster/metastore/plan_commands.h"
#include "internal/cluster/metastore/redrive_commands.h"
#include "internal/cluster/metastore/replica_commands.h"
#include "internal/cluster/metastore/state.h"
#include "internal/cluster/metastore/tiering_commands.h"
#include "pkg/base/result.h"

namespace narad::metastore {

// Sets the cluster id, as a cluster's first command. Repeating it with the same id changes nothing;
// another id is refused.
struct BootstrapCluster {
  std::string cluster_id;  // 16 hex digits, drawn once
};

// Sets those of a topic's retry settings that are present; 0 or an empty name turns one off. The
// dead-letter topic is bound to the incarnation that has its name when the command is applied.
// retry_rules.h has the rules.
struct RetryPatch {
  std::optional<std::int64_t> redelivery_backoff_ms = {};
  std::optional<std::uint32_t> max_deliveries = {};
  std::optional<std::string> dead_letter_topic = {};
  std::optional<std::uint32_t> redelivery_backoff_percent = {};
  std::optional<std::int64_t> redelivery_backoff_max_ms = {};
  // Who names the dead-letter topic.
  std::string dead_letter_user = {};
};

// Creates a topic, whose name must be free. Its partitions are placed round-robin on the members
// that can receive them (Member::receives()). If there are none, the partitions stay unassigned.
// The partitions of a replicated topic are always placed (replica_rules.h).
//
struct CreateTopic : TopicSettings<> {
  std::string name = {};
  Incarnation incarnation{0};  // 64 random bits, drawn by the proposer; never 0
  std::uint32_t partitions = 0;
  std::int64_t created_at_s = 0;           // by the proposer's clock
  std::optional<std::string> schema = {};  // becomes version 1
  bool strict_schema = false;              // SchemaVersion::strict
  RetryPatch retries = {};
  // Refuses a name that differs from an existing one only in letter case.
  bool check_letter_case = false;
  std::uint32_t replication_factor = 0;  // 0: one copy
  std::uint32_t min_in_sync = 0;         // 0: 2, or 1 with one copy
  std::vector<Annotation> annotations = {};
  Ordering ordering = {};  // a replica child gets its parent's
};

// Changes the settings that are present. The partition count may only grow; new partitions are
// placed as by CreateTopic. A new owner must be a user.
struct UpdateTopic : TopicSettings<std::optional> {
  std::string name = {};
  Incarnation incarnation{0};
  std::optional<std::uint32_t> partitions = {};
  RetryPatch retries = {};
  // 0 sets the default. It can rise only while every partition has that many replicas in sync.
  std::optional<std::uint32_t> min_in_sync = {};
  // The leader then moves the replicas. A higher min_in_sync waits for them, as
  // Topic::pending_min_in_sync. If the topic had one copy, its moves end.
  std::optional<std::uint32_t> replication_factor = {};
  AnnotationPatch annotations = {};
  OrderingPatch ordering = {};
};

// Creates a topic whose records are in the object store, with one remote log for each partition. A
// log that has an end becomes active.
struct AdoptTopic {
  CreateTopic topic;
  std::vector<RemoteLog> logs;
};

// Sets State::expiry_since, unless it is set.
struct StartExpiry {
  UnixMillis now{0};  // by the proposer's trusted clock
};

struct DeleteTopic {
  std::string name;
  Incarnation incarnation{0};
};

// Adds a schema version. `version` must be the newest plus one (1 for the first); otherwise another
// change came first and the result is conflict.
struct PutSchema {
  std::string name;
  Incarnation incarnation{0};
  std::uint32_t version = 0;
  std::string schema;
  bool strict = false;  // SchemaVersion::strict
};

// ---- fan-out
// fanout_rules.h has the rules that these commands check.

// A new link from a parent to a child.
struct NewLink {
  std::string parent;
  Incarnation parent_incarnation{0};
  std::uint64_t epoch = 0;  // 64 random bits, drawn by the proposer
  std::int64_t delay_ms = 0;
  // For each partition of the parent: where copying begins, as its owner reported it, and the
  // Assignment::owned_by_move under which the owner was asked. If that has changed, the offset may
  // describe another log, and the result is conflict. Partitions that were added since begin at 0.
  std::vector<Offset> offsets;
  std::vector<RaftIndex> owned_by_move;
};

// Makes an existing topic a child. A child without a schema adopts its parent's versions. The
// result's row is the parent. Repeating it returns done.
struct AttachChild {
  std::string name;
  Incarnation incarnation{0};
  NewLink link;
  // The epoch of the child's present link to that parent, which the new one replaces. If it is also
  // the new epoch, only lost attach offsets are replaced.
  std::string replaces = {};
};

// Creates a topic as a child, or changes nothing. Each partition is placed on another node than the
// same partition of the parent, if a member there can receive it. The result's row is the child.
struct CreateChild {
  CreateTopic topic;
  NewLink link;
  bool replica = false;
  // By partition, the member that should own it. An entry that is missing or empty, or that names a
  // member that cannot receive partitions, leaves the choice to the rule above.
  std::vector<std::string> nodes = {};
};

// Ends the link that has the given epoch. The child keeps its messages and schemas.
struct DetachChild {
  std::string name;
  Incarnation incarnation{0};
  std::string attach_epoch;
};

// ---- assignments and members

// Gives a partition an owner. The partition must need one (State::needs_home()), and the node must
// be able to receive it (Member::receives()) and have that disk.
struct AssignPartition {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string node;
  std::string disk;
};

// Sets Assignment::used, before the owner writes the partition's first frame. Node and disk must be
// the owner's, and `log` the assignment's. Repeating it changes nothing.
struct MarkUsed {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string node;
  std::string disk;
  LogId log{0};  // Assignment::log
  // Assignment::changed_at when the owner created the log, or 0 for any. A partition that was given
  // away and back since then may have lost that directory.
  RaftIndex version{0};
};

// Registers a node: a new one, one that restarted, or one whose addresses changed. A dead member
// becomes alive, and a drain continues. Refused for the id of a removed member.
struct RegisterMember {
  std::string id;
  std::string http_addr;
  std::string cluster_addr;
  std::string boot_id;
  std::vector<std::string> disks;
  UnixMillis now{0};  // the leader's clock
  // Its release.
  std::string version = {};
  std::uint64_t feature_level = 0;
  // The path of each disk, or none.
  std::vector<std::string> disk_paths = {};
  // The fault of each disk, or none. See set_disk_faults() in features.h.
  std::vector<std::string> disk_faults = {};
  std::string zone = {};
  RaftIndex outlived{0};  // a lower value than the stored one is ignored
  std::string store_fault = {};
};

// Records a heartbeat for each live member in `ids`. Dead and unknown members are ignored.
struct Heartbeats {
  std::vector<std::string> ids;
  UnixMillis now{0};
};

// Marks a member dead. `stamp` is the Member::stamp that the leader found too old; the command is
// refused if a newer heartbeat has been recorded.
struct MarkDead {
  std::string id;
  RaftIndex stamp{0};
};

// Begins or cancels a drain. The index of the entry that begins it is the drain's id. A drain
// cannot be cancelled once the member is leaving. With `wal_lost`, an operator gives up the
// contents of a dead member's ingress WAL. That flag may also be added to a running drain, and it
// lasts until the member returns.
struct SetDraining {
  std::string id;
  bool draining = false;
  bool wal_lost = false;
};

// Marks a member as about to be removed, which cannot be undone. It must still be in the drain
// `drain_id`, during which its ingress WAL was found empty, and must not be the owner, target or
// follower of any partition.
struct Leaving {
  std::string id;
  RaftIndex drain_id{0};
  RaftIndex dead_mark{0};  // as checked: a member that has returned since has a WAL to dispatch
};

// Removes a member that is leaving under the given drain, and leaves a tombstone so that its id is
// refused from then on. Repeating it changes nothing.
struct RemoveMember {
  std::string id;
  RaftIndex drain_id{0};
  UnixMillis now{0};  // the leader's clock
};

// Creates a user, whose name must be free. A root user can be created only while no user exists.
struct CreateUser {
  std::string username;
  std::string password_hash;  // bcrypt, made by the proposer
  std::vector<Grant> grants;
  bool root = false;
  UnixMillis now{0};  // by the proposer's clock
};

// Replaces all grants of a user. Refused for root, which may do everything anyway. Here and in the
// next two commands, `version` is the User::changed_at that the proposer read; the result is
// conflict if the user has changed since.
struct SetUserGrants {
  std::string username;
  RaftIndex version{0};
  std::vector<Grant> grants;
  UnixMillis now{0};
};

struct SetUserPassword {
  std::string username;
  RaftIndex version{0};
  std::string password_hash;
  UnixMillis now{0};
};

// Gives a user one more access key, whose id no user may have.
struct AddAccessKey {
  std::string username;
  RaftIndex version{0};
  AccessKey key;
};

// It names no version, because the id is unique.
struct RemoveAccessKey {
  std::string username;
  std::string id;
};

// Deletes a user. Refused for root.
struct DeleteUser {
  std::string username;
  RaftIndex version{0};
};

// ---- moves
// Each command names the parts of the assignment that its proposer read. If they have changed
// since, the command has no effect, and its result carries the current assignment.

// Starts a move to another (node, disk). The index of this entry is the move's id. The owner and
// the current move (0: none) must be as given, and the target must be able to receive partitions
// (Member::receives()). A running move is replaced, and its freeze ends. A partition that was never
// used is given to the target immediately, because there is nothing to copy.
//
// A replicated partition moves to `replicas` instead (replica_move_rules.h), and the target is
// ignored.
struct SetTarget {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string owner_node;
  RaftIndex move_id{0};
  std::string target_node;
  std::string target_disk;
  std::string reason;  // joined, draining, operator, plan, disk
  UnixMillis now{0};   // by the proposer's clock, for the history
  // This move's own rate limit: at least kMoveRateMin, or 0 for none.
  std::uint64_t max_bytes_per_second = 0;
  // In order of preference. A replica without a disk stays on its present one.
  std::vector<PartitionReplica> replicas = {};
};

// Increments the freeze epoch and marks it armed. The source proposes this before it freezes the
// partition.
struct ArmFreeze {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string owner_node;
  RaftIndex move_id{0};
};

// Permanently ends the freeze of the given epoch. If that epoch is not armed, it changes nothing,
// and the result's assignment shows the current epoch.
struct VoidFreeze {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string owner_node;
  std::uint64_t epoch = 0;
};

// The flip: the target becomes the owner. The owner, move and armed epoch must be as given, and the
// target must still be a member. Repeating it after it was applied returns done.
struct CompleteMove {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string source_node;
  RaftIndex move_id{0};
  std::uint64_t epoch = 0;
  UnixMillis now{0};
  std::string receipt = {};  // JSON, for the history
};

// The flip without the source, which must still be dead with the given Member::dead_mark (0 if the
// source is not a member). Increments the freeze epoch.
struct ForcePromote {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string source_node;
  RaftIndex move_id{0};
  RaftIndex dead_mark{0};
  std::string reason;
  UnixMillis now{0};
  std::string receipt = {};
};

// Ends a move without a flip, for example because an operator aborted it or its target is gone. The
// target and move must be as given. The owner does not change, so no data is put at risk. A move
// of replicas is named by its id alone, and loses the replicas that it has added.
struct ClearTarget {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string target_node;
  RaftIndex move_id{0};
  std::string reason;
  UnixMillis now{0};
};

// Gives up the records of a used partition, and assigns it, unused, to a member that can receive
// it. The owner may stay the same. A running move ends.
//
// The assignment and its owner's row must be as the proposer checked them, so a late entry cannot
// reset a partition whose owner has returned or restarted. Repeating it returns done.
//
// A replicated partition is reset only if the disks of all its replicas are lost. It gets new ones.
struct ResetPartition {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  RaftIndex version{0};    // Assignment::changed_at
  RaftIndex dead_mark{0};  // the owner's; 0 if it is alive or not a member
  std::string boot_id;     // the owner's; empty if it is not a member
  std::string target_node;
  std::string target_disk;
  LogId log{0};        // 64 random bits, drawn by the proposer; never 0
  std::string reason;  // for the history: operator if the target was named, and otherwise reset
  std::string why;     // for the history
  UnixMillis now{0};
  // Keeps Assignment::remote, so that the new log continues after it.
  bool from_store = false;
};

// Sets State::move_rate unconditionally: the bytes per second that each node may receive by moves,
// and may send. The value is at least kMoveRateMin, or 0 for no limit. If it is not set, each node
// uses its own configuration.
struct SetMoveRate {
  std::optional<std::uint64_t> bytes_per_second;
  bool gentle = false;  // sets State::moves_gentle; excludes a rate
};

// Pauses or resumes one move. A later move of the same partition is not affected.
struct PauseMove {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  RaftIndex move_id{0};
  bool paused = false;
};

// Pauses or resumes all current and future moves from or to a member, or in the whole cluster if
// `node` is empty. A resumed move stays paused if another pause applies to it.
struct PauseMoves {
  std::string node;
  bool paused = false;
};

// Holds a member for a temporary stop, so that it acquires no data that the cluster would miss. It
// receives no partitions until it restarts (a new process registers) or the leader has counted
// `hold_ms`. Replaces an earlier hold.
//
// The member must be alive, own no used partition with one copy, and be the target of no move. No
// replicated partition may need it for min_in_sync. The members must not have changed since version
// `members`, at which the stop was checked, because two concurrent holds could together cost the
// quorum.
struct HoldMember {
  std::string id;
  std::uint64_t hold_ms = 0;
  RaftIndex members{0};  // Versions::members
  UnixMillis now{0};     // by the proposer's clock; for display only
};

// Ends the given hold. Changes nothing if it has already ended.
struct ReleaseMember {
  std::string id;
  RaftIndex hold_id{0};
};

// Raises the cluster's feature level. Refused if the members have changed since version `members`,
// at which their releases were checked. A level that was reached already changes nothing.
struct RaiseFeatureLevel {
  std::uint64_t level = 0;
  RaftIndex members{0};  // Versions::members
};

// Begins or cancels the drain of one disk of a member. A draining disk receives no partitions, and
// the leader moves those that it holds. Refused for the member's last disk that is not draining.
struct SetDiskDraining {
  std::string node;
  std::string disk;  // id
  bool draining = false;
};

// Adds a row to State::deletions.
struct RememberDeletion {
  Incarnation incarnation{0};  // of the topic
  std::string message_id;
  UnixMillis before{0};
};

// Anything this build cannot apply.
struct Unsupported {
  std::string op;  // as far as it could be read
  std::int64_t version = 0;
};

using CommandVariant =
    std::variant<BootstrapCluster, CreateTopic, UpdateTopic, DeleteTopic, PutSchema,
                 AssignPartition, MarkUsed, RegisterMember, Heartbeats, MarkDead, SetDraining,
                 Leaving, RemoveMember, CreateUser, SetUserGrants, SetUserPassword, DeleteUser,
                 SetTarget, ArmFreeze, VoidFreeze, CompleteMove, ForcePromote, ClearTarget,
                 SetMoveRate, PauseMove, PauseMoves, HoldMember, ReleaseMember, RaiseFeatureLevel,
                 ResetPartition, AttachChild, CreateChild, DetachChild, SetDiskDraining,
                 RecordPlanPart, QueuePlanPart, StartPlanEntry, EndPlanEntries, CancelPlan,
                 SetPlanRate, SetPins, ChangeReplicas, PromoteReplica, SetStoreId, SetRemoteLog,
                 ForgetObjects, StartRedrive, AdvanceRedrive, CancelRedrive, AddAccessKey,
                 RemoveAccessKey, StartExpiry, PulseStore, ClaimStore, AdoptTopic, RememberDeletion,
                 // Unsupported stays last.
                 Unsupported>;

// Any one of the commands. Copying, moving and destroying a variant of this size takes thousands of
// template functions, so command.cpp compiles them once.
struct Command : CommandVariant {
  using CommandVariant::CommandVariant;
  Command();
  Command(const Command& other);
  Command(Command&& other) noexcept;
  Command& operator=(const Command& other);
  Command& operator=(Command&& other) noexcept;
  ~Command();
};

// Limits on the fields of RegisterMember.
inline constexpr std::size_t kMemberIdBytesMax = 255;
inline constexpr std::size_t kMemberAddressBytesMax = 512;
inline constexpr std::size_t kMemberDisksMax = 256;

// The proposer refuses commands whose encoding is larger than this.
inline constexpr std::size_t kCommandBytesMax = 4 << 20;

// Returns one line of JSON with the keys in a fixed order. REQUIRES: not Unsupported.
std::string encode(const Command& command);
// Never fails: bytes that are not a known command decode to Unsupported.
Command decode_command(std::string_view bytes);
// Returns a name such as "create_topic"; for Unsupported, the op that was read.
std::string_view op_name(const Command& command);

enum class ResultCode : std::uint8_t {
  done = 0,         // applied, or there was nothing left to do
  invalid = 1,      // the command contradicts the rules: the proposer must not repeat it
  not_found = 2,    // topic, partition, member or user
  exists = 3,       // the name is taken
  conflict = 4,     // a precondition no longer holds: read again, decide again
  unsupported = 5,  // unknown op or version
};
std::string_view to_string(ResultCode code);

// An assignment together with the partition that it belongs to.
struct AssignmentRow {
  TopicPartition partition;
  Assignment assignment;
  friend bool operator==(const AssignmentRow&, const AssignmentRow&) = default;
};

// The result of applying a command, which is the same on every node. If the command is done, `row`
// is the affected row afterwards. On a conflict it is the row that failed the precondition.
struct CommandResult {
  ResultCode code = ResultCode::done;
  std::string text;  // why it was refused; empty if done; never stored in the state
  std::variant<std::monostate, Topic, AssignmentRow, Member, SchemaVersion, User> row;
  std::string reasons = {};  // of a refusal, as reasons::encode() lists them
  bool done() const { return code == ResultCode::done; }
};

// Converts a refusal to an Error (invalid_argument, not_found, exists, conflict, or internal for
// unsupported). REQUIRES: not done.
Error to_error(const CommandResult& result);
// Returns the outcome of a proposal, with a refusal converted by to_error().
Result<CommandResult> require_done(Result<CommandResult> outcome);

}  // namespace narad::metastore
