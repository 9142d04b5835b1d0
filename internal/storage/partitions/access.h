#pragma once
// Decides whether this node may serve a partition for a purpose at this moment. Moves report their
// part through MoveGate, and replication through ReplicaRole (partitions.h). The answer can change
// during any co_await, so ask again directly before acting. Pure.
#include <cstdint>
#include <optional>
#include <string_view>

#include "internal/core/model/names.h"
#include "internal/core/model/topics/topic.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::storage {

enum class Purpose : std::uint8_t {
  commit,         // The log itself holds commits back during a hand-over or a rebuild.
  lease,          // for a consumer
  dead_letter,    // lease exhausted records
  settle,         // end or extend a lease in memory
  settle_stored,  // the same for a stored lease, which a freeze has listed for the next owner
  change,         // settle or reschedule records without a lease, or begin to copy them
  inspect,        // read records with their states
  read,           // read records by their offsets, or statistics
};

// What the protocol for moves of one copy says about this node's ownership.
enum class MoveState : std::uint8_t {
  open,
  frozen,       // another node may become the owner at any moment
  unconfirmed,  // no barrier has been applied since the process started
  gone,         // this node is not the owner
};

struct Standing {
  MoveState move = MoveState::open;
  bool has_leader = true;     // this node has caught up with a leader since it started
  bool replaced = false;      // the ownership under which it was opened has ended
  bool handing_over = false;  // a follower is about to become the owner, or this node stops
  bool hung = false;  // the process hung for so long that another node may have become the owner
  bool collecting = false;            // another replica may have a later consumer state
  std::optional<Error> awaited = {};  // why that will last
  bool sealed = false;  // its leases are in a final entry of the journal, for the next owner
  // It is ordered and has lost its leases, so consumers may still hold its keys.
  std::optional<Error> blocked = {};
  bool rebuilding = false;  // after a reset, its log lacks the records in the object store
  bool paused = false;      // the topic's deliveries
};

// Whether the partition was reset from the object store, and its log, which ends at `end`, does not
// include the records there yet.
bool is_being_rebuilt(const Assignment& row, Offset end = Offset(0));
// An active remote log proves nothing: tiering activates that of partition 0 for its manifest.
inline bool may_have_records(const Assignment& row) { return row.used || is_being_rebuilt(row); }

// Marks the error for a partition that is being rebuilt.
inline constexpr ErrorReason kRebuilding{"rebuilding"};
inline constexpr std::string_view kRebuildingText =
    "the partition is being rebuilt from its objects; if this lasts, the owner's log says why";

// Returns false only for the two kinds of lease: the partition then has no record to give, and
// wakes its consumers when that changes. Errors: not_owner (find the owner again) and unavailable.
Result<bool> may_serve(Purpose purpose, const Standing& standing);
// Whether the request first waits for ReplicaRole::await_serving().
bool awaits_consumers(Purpose purpose, const Standing& standing);
// The error of a node that has started, and has yet to hear from a leader.
Error not_confirmed();
// The errors for a partition that has another owner, and for one that may have another soon.
Error new_owner();
Error changing_owner();

class MoveGate {
 public:
  virtual ~MoveGate() = default;
  virtual MoveState state_of(const TopicPartition& id, Incarnation incarnation) = 0;
};

}  // namespace narad::storage
