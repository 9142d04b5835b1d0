#pragma once
// The rules for operator requests about moves: the status of a move's two nodes, whether a request
// to start, abort or pause a move is valid and which command it needs, and whether an abort took
// effect. Pure; move_requests.h proposes the commands and waits for them.
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// Returns "alive", "dead", "draining" (which implies alive) or "not_a_member".
std::string_view standing_of(const State& state, std::string_view node);

// Whether the partition's owner is dead or no longer a member.
bool source_is_lost(const State& state, const Assignment& assignment);

// Returns why a rate limit is invalid, or an empty string. 0 means no limit.
std::string move_rate_problem(std::uint64_t bytes_per_second);

// Returns the reasons that the metadata shows for a move being blocked: "source_dead" (dead, or no
// longer a member), "target_dead", "target_not_member", and for replicas "owner_dead" and
// "replica_dead". REQUIRES: a move is in progress.
std::vector<std::string_view> blocks_of(const State& state, const Assignment& move);

// Returns the pauses that apply to a move: "move" (this move alone), "source" or "target" (all
// moves of that node), "cluster" (all moves). REQUIRES: a move is in progress.
std::vector<std::string_view> pauses_of(const State& state, const Assignment& move);

// Why a request is refused: `rule` is a machine-readable code, `detail` a sentence for operators.
struct MoveRefusal {
  Errc code = Errc::conflict;  // or not_found
  std::string rule;
  std::string detail;
};

// The reason recorded for a move that an operator requested. It pins the partition: the balancer
// moves it again only if its new owner drains.
inline constexpr std::string_view kByOperator = "operator";

// The prefix of ClearTarget::reason when the destination abandoned the move because its disk lacks
// free space. The details of the shortfall follow it.
inline constexpr std::string_view kTargetFull = "target_full: ";

// ---- start

// Returns why the member cannot receive a partition on the disk with this id, or on any of its
// disks if `disk` is empty.
std::optional<MoveRefusal> check_receiver(const Member& member, const std::string& disk);

struct MoveRequest {
  TopicPartition partition;
  std::string to;    // node; empty: the partition's owner, for a move to another of its disks
  std::string disk;  // id or path; empty: the node's disk with the fewest partitions
  std::uint64_t max_bytes_per_second = 0;  // this move's limit, on top of the throttle; 0: none
  // Instead of `to` and `disk`, for a replicated partition: the nodes of all its replicas.
  std::vector<std::string> replicas = {};
};

enum class StartDecision : std::uint8_t { start, there, on_its_way, refused };
struct StartVerdict {
  StartDecision decision = StartDecision::refused;
  MoveRefusal refusal;  // set if refused
  SetTarget order;      // the command to propose if `start`; the caller sets `now`
  Assignment row;       // the current assignment; empty if there is no such partition
};
// A running move to another destination is replaced in a single entry.
StartVerdict decide_start(const State& state, const MoveRequest& asked);

// ---- abort

// The prefix of the reason that an operator's abort leaves in the history. The operator's name
// follows it.
inline constexpr std::string_view kAbortedBy = "aborted by ";

struct AbortRequest {
  TopicPartition partition;
  std::optional<std::string> target;  // if set, abort only a move to this node
};
struct AbortVerdict {
  std::optional<MoveRefusal> refusal;
  ClearTarget order;  // the command to propose; the caller sets `now` and `reason`
  Assignment row;     // the current assignment; empty if there is no such partition
};
AbortVerdict decide_abort(const State& state, const AbortRequest& request);

// The status of the move in the assignment `read`, according to the leader's current state.
enum class AbortStatus : std::uint8_t {
  aborted,    // the owner is unchanged and that target is no longer set; this is final
  moved,      // the ownership has changed, even if it has since returned to the same node
  under_way,  // the same move is still in progress
  set_again,  // the move has ended, and a later one has the same target
  gone,       // this incarnation of the topic no longer has the partition
};
// REQUIRES: `read` has a move in progress.
AbortStatus classify_aborted(const State& now, const TopicPartition& partition,
                             const Assignment& read);

// ---- pause and resume

struct PauseRequest {
  std::optional<TopicPartition> partition;  // this partition's move
  std::string node;                         // or the moves from or to this node; neither: all
  bool pause = false;                       // false: resume
};
struct PauseVerdict {
  std::optional<MoveRefusal> refusal;
  bool holds = false;  // already paused or resumed as requested
  Command order;       // the PauseMove or PauseMoves to propose, unless refused or `holds`
  Assignment row;      // the current assignment, if a partition was named
};
PauseVerdict decide_pause(const State& state, const PauseRequest& request);

}  // namespace narad::metastore
