#pragma once
// The responses of the move and throttle routes. Rates are in bytes per second. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/operations/move_marker.h"
#include "internal/core/wire/move_messages.h"
#include "internal/frontend/responses/fields.h"

namespace narad::responses {

// A move that will not converge, because its partition is written at least as fast as its limit.
struct TooSlow {
  std::uint64_t written = 0, budget = 0;
};

// The nodes of a partition's replicas. They are empty for a partition with one copy.
struct ReplicaNodes {
  std::vector<std::string> all, in_sync;
  RaftIndex owner_epoch{0};
  bool moving = false;  // only for writing
  std::vector<std::string> adding, removing;
};

// The report of a move's destination, with what the API derives from it. The response leaves out
// `move`, `source`, `moved_ms_ago` and `blocked`.
struct MoveProgress : wire::MoveReport {
  std::uint64_t budget_bytes_per_second = 0;  // the rate limit; 0 if none is known
  std::optional<std::uint64_t> seconds_left, stalled_seconds;
};

// What running and ended moves have in common.
struct MoveHead {
  TopicPartition partition;
  std::string from, to;
  RaftIndex id{0};
  std::string from_disk, to_disk;
  std::string reason = {};
  std::string outcome = {};  // empty in the list of running moves
  UnixMillis started{0};     // 0 if it is not known
  std::vector<std::string> to_replicas = {};
};

struct RunningMove : MoveHead {
  std::string from_disk_path = {}, to_disk_path = {}, from_status = {}, to_status = {};
  std::string owner = {};  // of a replicated partition
  ReplicaNodes replicas = {};
  std::vector<std::string> blocked = {};  // every reason
  std::string blocked_word = {};          // the field `blocked`: the first one in the metadata
  std::vector<RuleDetail> blocked_details = {};
  std::vector<std::string> paused_by = {};  // move, source, target, cluster
  std::uint64_t rate = 0;                   // this move's own limit; 0 if it has none
  std::optional<MoveProgress> report = {};
  std::string report_error = {};
  // These are only for writing.
  bool has_disk_paths = false, has_reason = false;
  std::string worker_json = {};
};

struct EndedMove : MoveHead {
  std::vector<std::string> from_replicas = {};
  std::string why = {};
  UnixMillis ended{0};
  std::optional<std::uint64_t> took_ms = {};
  std::string receipt_json = {};            // is written, because it may come from a newer release
  std::optional<MoveReceipt> receipt = {};  // is read
};

// The cluster-wide limit: a rate (0 for no limit), gentle, or neither if it is not set.
struct Throttle {
  std::optional<std::uint64_t> rate;
  bool gentle = false;
  std::optional<bool> changed = {};  // by the request, if that sets or clears the limit
};

struct MovesBody {
  std::vector<RunningMove> moves;
  bool paused = false;  // all moves are paused
  Throttle throttle;
  std::vector<EndedMove> history;  // newest first
  bool has_history = false;        // only for writing
};

struct StartBody {
  TopicPartition partition;
  std::string from, to, to_disk;
  std::vector<std::string> from_replicas = {}, to_replicas = {};  // empty with one copy
  std::optional<RaftIndex> id = {};                               // unset if it was there already
  std::string outcome = {};
  std::optional<TooSlow> slow = {};
};

// The response to a pause or a resume of one move, of one node's moves, or else of all moves.
struct PauseBody {
  std::optional<TopicPartition> partition;
  std::string node;
  bool paused = false, changed = false;
  RaftIndex id{0};                          // of the one move
  std::vector<std::string> paused_by = {};  // the pauses that apply to it now
};

void describe(TooSlow& m, json::Table& t);
void describe(ReplicaNodes& m, json::Table& t);
void describe(RunningMove& m, json::Table& t);
void describe(EndedMove& m, json::Table& t);
void describe(Throttle& m, json::Table& t);
void describe(MovesBody& m, json::Table& t);
void describe(StartBody& m, json::Table& t);
void describe(PauseBody& m, json::Table& t);

}  // namespace narad::responses
