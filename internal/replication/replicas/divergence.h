#pragma once
// Compares the logs of a partition's replicas: what a follower must cut before it copies from the
// owner, and whether a new owner may write. Pure. See docs/internals/replication.md.
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/operations/offset_range.h"
#include "internal/core/model/topics/topic.h"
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
    replace_expired,  // the same, and retention has expired all records before `at`
  };
  Step step = Step::keep;
  seglog::Position at = {};  // up to which the logs are known to be equal; 0 if they never were
};
// REQUIRES: call.markers is not empty.
Reconciliation reconcile(const seglog::LogView& own, const AppendCall& call);

// What becomes of the records that a follower's log has from Reconciliation::at on.
struct OldFiles {
  bool disposable = false;  // none of the log is needed, if it is replaced
  // The offsets that may have been committed. The log is then quarantined instead of being cut.
  std::optional<OffsetRange> lost = {};
  bool disposable_if_copied = false;  // see seglog::kCopiedName
};
OldFiles judge_old_files(const Assignment& row, const seglog::LogView& log, const ReplicaState& own,
                         const Reconciliation& needed);

// What a new owner knows about another member of the in-sync set.
struct MemberAnswer {
  PartitionReplica replica;
  std::optional<ReplicaState> state;  // nullopt if it did not answer
  bool dead = false;                  // marked dead
  bool lost = false;                  // its disk is gone
  bool expected = false;              // it may be about to start, with later consumer state
};

// Whether some member has a journal of leases with all committed entries.
bool any_has_sound_leases(const std::vector<MemberAnswer>& others);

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

// What an owner knows about its own log.
enum class Completeness : std::uint8_t {
  suspect,  // damage may hide a marker, or a lease of an ordered topic
  unknown,  // it looks whole, as it would after a restore or with its last commit damaged
  proven,   // this process has seen it complete, and it still has all that it had then
};

// Decides whether the owner of a used partition may begin its epoch. `others` are the other members
// of the in-sync set. `spares` is the number of replicas outside the set whose nodes are not marked
// dead. `has_withdrawn`: this process knows its log to be complete, and has truncated a tail that
// others may still have.
Takeover decide_takeover(const Assignment& row, std::uint32_t min_in_sync, const ReplicaState& own,
                         Completeness completeness, const std::vector<MemberAnswer>& others,
                         std::size_t spares, bool has_withdrawn = false);

}  // namespace narad::replication
