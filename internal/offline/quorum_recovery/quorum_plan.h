#pragma once
// The decisions of a quorum recovery: the metadata with which a survivor continues alone, and what
// the cluster loses by that. Pure; quorum.h does the I/O.
#include <cstdint>
#include <string>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::metastore {
struct State;
}
namespace narad::raft {
struct StartState;
}

namespace narad::quorum_recovery {

// A recovered log continues at least this far above the survivor's last entry. Moves, drains and
// markers on disk are named after Raft indexes, and the lost members may have used indexes that the
// survivor never saw.
inline constexpr std::uint64_t kIndexGap = 1'000'000'000;

// A node other than the survivor that the survivor knows as a member.
struct FormerMember {
  std::string id;
  bool voter = false;
  std::vector<std::string> partitions;  // the used partitions that it owns, as "topic/partition"
};

struct QuorumPlan {
  std::string node;             // the survivor
  std::string cluster_id;       // before the recovery
  RaftIndex last_index{0};      // the last entry of the survivor's log
  std::uint64_t last_term = 0;  // the term of that entry
  RaftIndex committed{0};       // the last entry that the survivor knows to be committed
  std::vector<FormerMember> former_members;  // sorted by id
  // Entries after `committed` that are not applied, because they would destroy messages.
  std::vector<std::string> skipped_changes;
  std::vector<std::string> cancelled_moves;  // as "topic/partition from n1 to n2"
  // The replicated topics whose used partitions wait for an operator's promotion.
  std::vector<std::string> topics_to_promote;
  bool cancels_own_drain = false;
  std::uint64_t feature_level_before = 0;
  std::uint64_t feature_level_after = 0;
};

// Turns `state`, the survivor's applied state, into the first state of the cluster
// `new_cluster_id`, and describes the change. `log` is the survivor's Raft log. Errors: conflict if
// the node has no metadata, was removed from its cluster, or has a feature level above this
// release's; data_loss if the log and the state do not fit together. After an error, `state` is
// unspecified.
Result<QuorumPlan> plan_quorum_recovery(metastore::State& state, const raft::StartState& log,
                                        const std::string& node, std::uint64_t new_cluster_id,
                                        UnixMillis now);

// Returns the plan as text for an operator, with the warning about the other machines.
std::string describe(const QuorumPlan& plan);

}  // namespace narad::quorum_recovery
