#pragma once
// A survey of a partition's replicas, and what follows from it: why commits wait, and whether an
// operator may promote a replica. Pure functions.
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "internal/core/model/topics/topic.h"
#include "pkg/base/result.h"

namespace narad::operations {

// What one replica holds.
struct ReplicaLog {
  RaftIndex last_epoch{0};  // the last epoch that it has seen begin; 0 if it has no usable log
  Offset end{0};
  Offset committed{0};         // the highest high watermark that it knows of; may lie beyond `end`
  bool failing = false;        // a write to its log has failed recently
  Offset lacks_older_than{0};  // it has freed unsettled messages below this, and lacks their copies
};

struct ReplicaSurvey {
  // For the node of each replica, its log, or the error that prevented a response.
  std::map<std::string, Result<ReplicaLog>> logs;
  std::string waiting;  // why the owner refuses commits; empty if it does not, or did not say

  // Returns null if the node did not report.
  const ReplicaLog* log_on(const std::string& node) const {
    const auto at = logs.find(node);
    return at != logs.end() && at->second ? &at->second.value() : nullptr;
  }
};

// Returns why the partition takes no commits, or an empty string.
std::string why_commits_wait(const Assignment& row, std::uint32_t min_in_sync,
                             const ReplicaSurvey& survey);

struct PromotionVerdict {
  std::string rule, detail;  // why the promotion is refused; empty if it is allowed
  // The rest is set only if it is allowed.
  std::string to = {};
  Offset end{0};  // of the promoted replica's log
  // The committed records that the replicas which responded know of, and that `to` lacks.
  std::uint64_t lost_at_least = 0;
  // The members of the in-sync set that showed no log. They may have committed more. If there are
  // any, or after a quorum recovery, the other replicas without a log are here too.
  std::vector<std::string> unchecked = {};
  Offset older_lost_below{0};  // unsettled messages below it may be given up too; or 0

  bool allowed() const { return rule.empty(); }
};

// Judges the promotion of the replica on `to`, or of the one furthest ahead if `to` is empty. It is
// refused while the owner serves the partition, and if another usable replica is further ahead.
PromotionVerdict judge_promotion(const Assignment& row, const ReplicaSurvey& survey,
                                 const std::string& to);

// A tiered partition may have unsettled messages below its first object, whose only copies lie
// anywhere in its later objects or segments. Its topic's settings prove nothing, because it may
// have freed under earlier ones. Returns what the record of a loss adds for such messages, or an
// empty string for 0.
std::string and_older_messages(Offset lost_below);

}  // namespace narad::operations
