#pragma once
// The requests and responses of the HTTP routes for plans and pins, with their JSON encodings. The
// server and the CLI both use them. Pure. docs/cluster-api.md describes the routes.
//
// Decoders return invalid_argument naming the field. Decoders of requests refuse unknown fields.
// Decoders of responses ignore them, because a newer release may send more.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/names.h"
#include "internal/core/model/topics/replica_moves.h"
#include "pkg/base/result.h"

namespace narad::plans {

inline constexpr std::size_t kEntriesMax = 1'000'000;
// A body may take at most half of the memory that a node has for request bodies.
inline constexpr std::size_t kRequestBytesMax = std::size_t{120} << 20;

// ---- GET /v1/cluster/layout: where every partition is

struct LayoutDisk {
  std::string id;
  std::string path;               // empty if the node did not report it
  std::uint64_t total_bytes = 0;  // 0: unknown or no ?sizes=true; then free_bytes is unknown too
  std::uint64_t free_bytes = 0;
  bool draining = false;
  std::uint64_t freeable_bytes = 0;  // finished work that would be freed to make room
  friend bool operator==(const LayoutDisk&, const LayoutDisk&) = default;
};

struct LayoutMember {
  std::string id;
  std::string status;  // alive, dead, draining, leaving or held
  std::vector<LayoutDisk> disks;
  std::string zone{};
  bool receives() const { return status == "alive"; }
  friend bool operator==(const LayoutMember&, const LayoutMember&) = default;
};

struct LayoutPartition {
  std::string owner, disk;          // empty: not assigned yet
  std::string target, target_disk;  // empty: not moving
  bool pinned = false;
  bool used = false;  // false: never written to, so it is reassigned without a copy
  // Set only with ?sizes=true, and only if the owner reported it. An unused partition has 0 bytes.
  std::optional<std::uint64_t> bytes;
  std::uint64_t write_bytes_per_second = 0;
  // These are empty for a partition with one copy. A replicated partition has no target: while it
  // moves, `goal` has its future replicas, and `replicas` includes those on the `adding` nodes.
  ReplicaList replicas{};
  std::vector<std::string> in_sync{};
  ReplicaList goal{};
  std::vector<std::string> adding{};
  friend bool operator==(const LayoutPartition&, const LayoutPartition&) = default;
};

struct LayoutTopic {
  std::string name;
  std::string parent;                 // of a fan-out child
  bool replica = false;               // a replica child of `parent`
  std::vector<std::string> replicas;  // its replica children, in attach order
  std::vector<LayoutPartition> partitions;
  std::uint64_t replication_factor = 0;  // 0 unless its partitions list replicas
  friend bool operator==(const LayoutTopic&, const LayoutTopic&) = default;
};

struct Layout {
  std::string cluster_id;
  std::uint64_t index = 0;            // the last Raft entry that the layout includes
  std::uint64_t throttle = 0;         // bytes per second for each node and direction; 0: no limit
  std::uint64_t max_in_flight = 0;    // moves.max_in_flight of the node that responded
  std::vector<LayoutMember> members;  // sorted by id
  std::vector<LayoutTopic> topics;    // sorted by name
  std::uint64_t max_disk_percent = 100;  // moves.max_disk_percent of the node that responded
  friend bool operator==(const Layout&, const Layout&) = default;
};

// ---- POST /v1/cluster/plans, and its check, verify and cancel routes

// One entry of a plan: a partition, and where it should be.
struct Placement {
  TopicPartition partition;
  std::string to;      // node id
  std::string disk{};  // disk id; empty: any disk of that node
  bool pin = true;     // whether the partition is pinned once it is there
  // The other replicas of a replicated partition, whose preferred owner is `to`. Without them, `to`
  // takes the place of the owner's replica, unless it has one already.
  ReplicaList followers{};
  friend bool operator==(const Placement&, const Placement&) = default;
};

// Creates or detaches a replica child. Placements may name a child that the request creates.
struct ReplicaChange {
  std::string parent;
  std::string child;
  bool detach = false;  // false: create it, starting at the parent's earliest record
  friend bool operator==(const ReplicaChange&, const ReplicaChange&) = default;
};

// Sets a topic's replication factor before the plan starts.
struct FactorChange {
  std::string topic;
  std::uint64_t replication_factor = 1;
  friend bool operator==(const FactorChange&, const FactorChange&) = default;
};

struct PlanRequest {
  std::vector<Placement> entries;
  std::vector<ReplicaChange> replica_changes{};
  // Shared by the plan's moves; 0: no limit. If it is not set, a new plan has no limit, and a
  // running plan that the request repeats keeps its own.
  std::optional<std::uint64_t> max_bytes_per_second{};
  // Chosen by the client and shown in PlanSummary, to find the plans of a file. 0: none.
  std::uint64_t digest = 0;
  // Chosen at random by the client. A request that repeats the id of a recorded plan returns that
  // plan, even if it has ended. 0: none.
  std::uint64_t request_id = 0;
  std::vector<FactorChange> factor_changes{};
  friend bool operator==(const PlanRequest&, const PlanRequest&) = default;
};

// Why a request cannot be executed.
struct Problem {
  std::optional<std::uint64_t> entry;  // index in `entries`; not set for other parts of the request
  std::string rule;                    // such as no_such_topic or target_dead
  std::string detail;                  // names the partition and the cause
  friend bool operator==(const Problem&, const Problem&) = default;
};
inline constexpr std::size_t kProblemsListed = 100;

// What executing a request would do. Each valid entry is counted in one of the first three fields.
struct PlanCheck {
  std::uint64_t in_place = 0;
  std::uint64_t unused = 0;     // reassigned or handed over without a copy
  std::uint64_t moves = 0;      // must be copied
  std::uint64_t retargets = 0;  // entries that redirect a move, or replace an entry of another plan
  std::uint64_t problem_count = 0;
  std::vector<Problem> problems;  // the first kProblemsListed
  friend bool operator==(const PlanCheck&, const PlanCheck&) = default;
};

struct PlanSummary {
  std::uint64_t id = 0;
  std::string
      state;  // running, done, incomplete (ended with entries that are not done) or cancelled
  std::string user;
  std::uint64_t digest = 0;
  std::int64_t started_ms = 0;
  std::int64_t ended_ms = 0;               // 0: running, or not known
  std::uint64_t max_bytes_per_second = 0;  // 0 once the plan has ended
  // Every entry is counted in exactly one of the five fields that follow `entries`.
  std::uint64_t entries = 0;
  std::uint64_t done = 0;
  std::uint64_t moving = 0;
  std::uint64_t queued = 0;
  std::uint64_t replaced = 0;            // by a later plan or a manual move
  std::uint64_t dropped = 0;             // cancelled, aborted, or no longer possible
  bool entries_kept = false;             // the entries of old plans are forgotten
  std::vector<std::string> waiting_for;  // why a running plan cannot go faster or finish
  std::vector<std::string> why_dropped;  // the first few, each naming its partition
  friend bool operator==(const PlanSummary&, const PlanSummary&) = default;
};

struct Executed {
  // started; repeated (the same plan was recorded already; its throttle is now the requested one);
  // unchanged (everything is in place, so no plan was recorded); or refused.
  std::string outcome;
  PlanCheck check;
  std::optional<PlanSummary> plan;  // set for started and repeated
  friend bool operator==(const Executed&, const Executed&) = default;
};

enum class EntryState : std::uint8_t {
  done,         // it is there, and is not moving away
  moving,       // it is on its way there
  not_started,  // it is queued, or no plan has moved it yet
  elsewhere,    // it went or is going to another place, or it does not exist
};
std::string_view to_string(EntryState state);

struct EntryStatus {
  Placement placement;
  EntryState state = EntryState::not_started;
  std::string owner, owner_disk;  // now; empty if the partition does not exist
  std::uint64_t move_id = 0;      // of the partition's move, if it is moving
  std::string why;                // may be empty while it moves, and usually is once it is done
  // Now; empty for a partition with one copy.
  std::vector<std::string> replica_nodes{}, in_sync_nodes{}, adding_nodes{}, removing_nodes{};
  friend bool operator==(const EntryStatus&, const EntryStatus&) = default;
};

struct Verification {
  std::vector<EntryStatus> entries;  // in the order of the plan
  // Set only by the CLI: the places in a Kafka file for copies that the topics do not have.
  std::uint64_t missing_copies = 0;
  friend bool operator==(const Verification&, const Verification&) = default;
};

struct Cancelled {
  std::vector<std::uint64_t> plans;  // whose entries were dropped; empty if there were none
  std::uint64_t stopped = 0;         // moves that were aborted
  std::uint64_t unqueued = 0;        // entries that had not started
  // Moves that go on, because their source is dead and their copy may be the only one.
  std::vector<TopicPartition> left_moving;
  friend bool operator==(const Cancelled&, const Cancelled&) = default;
};

// ---- POST /v1/cluster/pins and /v1/cluster/pins/remove

struct PinRequest {
  std::string topic;                       // empty: every topic; only for removing pins
  std::optional<PartitionId> partition{};  // not set: every partition
  friend bool operator==(const PinRequest&, const PinRequest&) = default;
};
struct PinsChanged {
  std::uint64_t partitions = 0;  // that the request covers
  std::uint64_t changed = 0;
  friend bool operator==(const PinsChanged&, const PinsChanged&) = default;
};

// ---- GET /peer/v1/usage: what a node reports about its disks and its used partitions

struct PartitionSize {
  TopicPartition partition;
  std::uint64_t bytes = 0;
  std::uint64_t write_bytes_per_second = 0;
  std::uint64_t freeable_bytes = 0;  // of `bytes`
  friend bool operator==(const PartitionSize&, const PartitionSize&) = default;
};
struct NodeUsage {
  std::vector<LayoutDisk> disks;          // only the ids and sizes are set
  std::vector<PartitionSize> partitions;  // those that it could measure in time
  std::uint64_t max_disk_percent = 100;   // its moves.max_disk_percent
  friend bool operator==(const NodeUsage&, const NodeUsage&) = default;
};

std::string encode(const NodeUsage& usage);
std::string encode(const Layout& layout);
std::string encode(const PlanRequest& request);
std::string encode(const PlanCheck& check);
std::string encode(const PlanSummary& plan);
std::string encode(const std::vector<PlanSummary>& plans);
// A refusal also gets an `error` field, which quotes the first problem.
std::string encode(const Executed& executed);
// Adds the number of entries in each state.
std::string encode(const Verification& verification);
std::string encode(const Cancelled& cancelled);
std::string encode(const PinRequest& request);
std::string encode(const PinsChanged& changed);

// T is one of the types that encode() takes. A PlanRequest above kEntriesMax is too_large.
template <class T>
Result<T> decode(std::string text);

}  // namespace narad::plans
