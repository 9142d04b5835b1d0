#pragma once
// Compares the logs of a partition's replicas: what a follower must cut before it copies from the
// owner, and whether a new owner may write. Pure. See docs/internals/replication.md.
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/topic.h"
#include "internal/replication/replicas/messages.h"

namespace narad::replication {

// Returns the state of a log whose known high watermark is `committed`.
ReplicaState state_of(const seglog::LogView& log, Offset committed);

// Whether `a` has a later last marker than `b`, or the same one and more bytes.
bool is_ahead(const ReplicaState& a, const ReplicaState& b);

// What a follower must do so that its log becomes a prefix of the owner's.
struct Reconciliation {
  enum class Step : std::uint8_t {
    keep,
    cut,              // from `at` on
    replace,          // by a new log that begins at the owner's oldest segment
    replace_expired,  // the same, and retention has expired all records of the old log
  };
  Step step = Step::keep;
  seglog::Position at = {};
};
// REQUIRES: call.markers is not empty.
Reconciliation reconcile(const seglog::LogView& own, const AppendCall& call);

// What a new owner knows about another member of the in-sync set.
struct MemberAnswer {
  PartitionReplica replica;
  std::optional<ReplicaState> state;  // nullopt if it did not answer
  bool dead = false;                  // marked dead
  bool lost = false;                  // its disk is gone
};

struct Takeover {
  enum class Step : std::uint8_t {
    write,      // the owner may append its marker
    hand_over,  // to members[0], which is furthest ahead
    drop,       // `members` did not answer; compare again once they have left the in-sync set
    wait,       // for `members`, which did not answer and cannot be dropped
  };
  Step step = Step::write;
  std::vector<PartitionReplica> members = {};
  // For `write`: the owner's log is known to end below this high watermark. Otherwise 0.
  Offset lost_up_to{0};
};

// Decides whether the owner of a used partition may begin its epoch. `others` are the other members
// of the in-sync set. `suspect` says that damage may hide a marker of the owner's log. `spares`
// is the number of replicas outside the set whose nodes are not marked dead.
Takeover decide_takeover(const Assignment& row, std::uint32_t min_in_sync, const ReplicaState& own,
                         bool suspect, const std::vector<MemberAnswer>& others, std::size_t spares);

}  // namespace narad::replication
