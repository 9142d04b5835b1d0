#include "internal/operations/interface/replica_verdicts.h"

#include <algorithm>
#include <tuple>

#include "internal/core/model/topics/holders.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::operations {
namespace {

// Returns null unless the replica has reported and can write its log.
const ReplicaLog* usable_log(const ReplicaSurvey& survey, const std::string& node) {
  const ReplicaLog* log = survey.log_on(node);
  return log != nullptr && !log->failing ? log : nullptr;
}

// The order in which a new owner compares logs too.
bool is_behind(const ReplicaLog& a, const ReplicaLog& b) {
  return std::tie(a.last_epoch, a.end) < std::tie(b.last_epoch, b.end);
}

// Returns the node of the usable replica that is furthest ahead, or null. Among equals, one that is
// in sync wins, and then the preferred one.
const std::string* furthest_replica(const Assignment& row, const ReplicaSurvey& survey) {
  const std::string* best = nullptr;
  std::tuple<RaftIndex, Offset, bool> best_rank;
  for (const PartitionReplica& replica : row.replicas) {
    const ReplicaLog* log = usable_log(survey, replica.node);
    if (log == nullptr) continue;
    const std::tuple rank(log->last_epoch, log->end, row.is_in_sync(replica));
    if (best != nullptr && rank <= best_rank) continue;
    best = &replica.node;
    best_rank = rank;
  }
  return best;
}

// An owner that has begun its epoch may still wait for followers, but a promotion cannot end that.
// One that has a log and names no obstacle is about to begin it.
bool owner_serves(const Assignment& row, const ReplicaSurvey& survey) {
  const ReplicaLog* log = usable_log(survey, row.owner_node);
  if (log == nullptr || awaits_promotion(row)) return false;
  if (!row.used || log->last_epoch == row.owner_epoch) return true;
  return log->last_epoch != RaftIndex(0) && survey.waiting.empty();
}

}  // namespace

std::string why_commits_wait(const Assignment& row, std::uint32_t min_in_sync,
                             const ReplicaSurvey& survey) {
  if (awaits_promotion(row)) return std::string(kAwaitsPromotion);
  const ReplicaLog* owner = survey.log_on(row.owner_node);
  if (owner == nullptr) return cat("the owner ", row.owner_node, " does not report its log");
  if (!survey.waiting.empty()) return survey.waiting;
  if (row.used && owner->last_epoch == RaftIndex(0)) {
    return cat("the owner ", row.owner_node, " has no usable log");
  }
  // An idle owner has not noticed yet that it lacks followers.
  std::vector<std::string> absent;
  for (const PartitionReplica& replica : row.replicas) {
    if (usable_log(survey, replica.node) == nullptr) absent.push_back(replica.node);
  }
  if (row.replicas.size() >= min_in_sync + absent.size()) return {};
  return cat("min_in_sync is ", min_in_sync, ", and there is no working replica on ",
             joined(absent));
}

PromotionVerdict judge_promotion(const Assignment& row, const ReplicaSurvey& survey,
                                 const std::string& to) {
  if (!row.replicated()) {
    return {"not_replicated",
            "the partition has one copy; if that is lost, see narad cluster reset-partition"};
  }
  if (!to.empty() && row.replica_on(to) == nullptr) {
    return {"no_replica", cat(to,
                              " has no replica of the partition; omit the node to promote the "
                              "replica that is furthest ahead")};
  }
  if (owner_serves(row, survey)) {
    return {"owner_serves", cat("the owner ", row.owner_node,
                                " serves the partition, so a promotion would not help; if commits "
                                "wait, narad cluster explain says why")};
  }
  const std::string* furthest = furthest_replica(row, survey);
  if (furthest == nullptr) {
    return {"unreachable", "no replica responds and can write its log; start one of their nodes"};
  }
  const std::string& chosen = to.empty() ? *furthest : to;
  const ReplicaLog* log = usable_log(survey, chosen);
  if (log == nullptr) {
    return {"unreachable", cat("the replica on ", chosen, " does not respond or cannot write its ",
                               "log; start that node, or promote ", *furthest)};
  }
  if (is_behind(*log, *survey.log_on(*furthest))) {
    return {"replica_ahead", cat("the replica on ", *furthest, " has more than the one on ", chosen,
                                 "; promote that one")};
  }
  PromotionVerdict verdict;
  verdict.to = chosen;
  verdict.end = log->end;
  verdict.older_lost_below = log->lacks_older_than;
  Offset committed = log->end;
  for (const auto& [node, other] : survey.logs) {
    if (other) committed = std::max(committed, other.value().committed);
  }
  verdict.lost_at_least = committed.value() - log->end.value();
  for (const PartitionReplica& member : awaits_promotion(row) ? row.replicas : row.in_sync) {
    const ReplicaLog* other = survey.log_on(member.node);
    // A node that has replaced a lost disk answers for its new replica, not for this member.
    const bool replaced = std::ranges::find(row.replicas, member) == row.replicas.end();
    if (other == nullptr || replaced || other->last_epoch == RaftIndex(0)) {
      verdict.unchecked.push_back(member.node);
    }
  }
  // A replica that has left the set may hold the only copy of what such a member had.
  for (const PartitionReplica& replica : row.replicas) {
    if (!verdict.unchecked.empty() && survey.log_on(replica.node) == nullptr &&
        std::ranges::count(verdict.unchecked, replica.node) == 0)
      verdict.unchecked.push_back(replica.node);
  }
  return verdict;
}

std::string and_older_messages(Offset lost_below) {
  if (lost_below == Offset(0)) return {};
  return cat(", and possibly unsettled messages below offset ", lost_below);
}

}  // namespace narad::operations
