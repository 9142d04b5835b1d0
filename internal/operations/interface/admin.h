#pragma once
// Admin is the interface through which the HTTP handlers operate the cluster: partition moves,
// members, rebalancing and the feature level. internal/operations/admin implements it. All calls
// are made on the node's event loop and take their arguments by value.
//
// The methods may be called on any node, not only on the leader. A change is committed to the
// metastore before its method returns. Any method that returns a Result can fail with
// `unavailable`, and one that changes something can also fail with `unknown_outcome`, which means
// that the change may or may not have been committed. Other errors are listed per method.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/move_requests.h"
#include "internal/core/model/operations/operations.h"
#include "internal/core/model/operations/reset.h"
#include "internal/core/wire/move_messages.h"
#include "internal/core/wire/operation_messages.h"
#include "internal/core/wire/promote_messages.h"
#include "internal/core/wire/quarantine_messages.h"
#include "pkg/async/task.h"

namespace narad::operations {

// The Raft leader and the role of each node, as known to this node.
struct ClusterInfo {
  std::string leader;                        // node id; empty if no leader is known
  std::map<std::string, std::string> roles;  // by node id: "leader", "voter" or "non-voter"
  // This node's id, if it has learned of its own removal. Its metadata may still list it.
  std::string removed = {};

  bool is_voter(const std::string& node) const {
    const auto at = roles.find(node);
    return at != roles.end() && at->second != "non-voter";
  }
};

// For each node id, the node's report, or the error that prevented one. The error is `unreachable`
// if the node did not respond in time.
using ReportsByNode = std::map<std::string, Result<wire::MoveReports>>;

// For each node id, the node's quarantined copies, or an error as in ReportsByNode.
using QuarantineByNode = std::map<std::string, Result<QuarantinedCopies>>;

class Admin {
 public:
  virtual ~Admin() = default;

  // ---- Moves. metastore/move_requests.h describes the requests and their results.

  // Starts moving a partition to a node. If a rule forbids the move, the result's outcome is
  // `refused`. Errors: not_found (topic, partition or member).
  virtual Task<Result<metastore::StartAnswer>> start_move(metastore::MoveRequest request) = 0;

  // Aborts a partition's move and confirms the outcome with the leader. `why` is stored in the move
  // history. If nothing was aborted, the result gives the reason. Errors: not_found.
  virtual Task<Result<metastore::AbortAnswer>> abort_move(metastore::AbortRequest request,
                                                          std::string why) = 0;

  // Reports what the destination of a move from a dead source has copied. With `accept_loss`, makes
  // that copy the partition. If a rule forbids this, the outcome is `refused`. Errors: not_found.
  virtual Task<Result<wire::Promotion>> promote_move(wire::PromoteRequest request) = 0;

  // Sets the cluster-wide throttle for moves. 0 means no limit; nullopt clears the throttle, so
  // that each node uses its configured limit. Errors: invalid_argument (the rate is too low).
  virtual Task<Result<metastore::RateAnswer>> set_move_rate(
      std::optional<std::uint64_t> bytes_per_second) = 0;
  // Replaces the throttle with the gentle one, under which moves yield to every client write.
  virtual Task<Result<metastore::RateAnswer>> set_moves_gentle() = 0;

  // Pauses or resumes one move, the moves of one node, or all moves. Errors: not_found (topic,
  // partition or member).
  virtual Task<Result<metastore::PauseAnswer>> pause_moves(metastore::PauseRequest request) = 0;

  // Returns the partition's recent write rate in bytes per second, as measured by its owner.
  // Returns nullopt if the partition has no owner or the owner does not report it within
  // `deadline`.
  virtual Task<std::optional<std::uint64_t>> write_rate(TopicPartition partition,
                                                        Nanos deadline) = 0;

  // Queries all of `nodes` in parallel and returns within `deadline`. A report contains the
  // progress of the node's incoming moves, its disk usage, its release and its ingress backlog.
  virtual Task<ReportsByNode> move_reports(std::vector<std::string> nodes, Nanos deadline) = 0;

  // Lists the quarantined copies on each of `nodes`, in parallel and within `deadline`.
  virtual Task<QuarantineByNode> quarantine(std::vector<std::string> nodes, Nanos deadline) = 0;

  // Does a bounded amount of work on the salvage or removal of a copy that `node` lists as
  // quarantined. Repeat the request until the report is `complete`. A removal that is refused
  // returns a complete report that is not `removed`. Errors: not_found (member or path), conflict
  // (the copy cannot be salvaged; the text names the next step), busy, unreachable.
  virtual Task<Result<wire::CopyReport>> work_on_quarantined(std::string node,
                                                             wire::CopyRequest request) = 0;

  // ---- Members and rebalancing. cluster/operations.h has the details.

  // Returns the status of each draining member, ordered by id, using the information that can be
  // gathered within about two seconds.
  virtual Task<std::vector<DrainVerdict>> drains() = 0;
  // Returns, for each member whose copies need a new place that no disk has room for, a sentence
  // with the disk and the bytes.
  virtual Task<std::map<std::string, std::string>> lacks_of_room() = 0;

  // Dry run of decommission(): returns whether the member can be decommissioned or, if it is
  // already draining, why it has not left yet. Errors: as for decommission().
  virtual Task<Result<DrainVerdict>> drain_verdict(std::string node, bool wal_lost) = 0;
  // Returns what would keep the drain of the member's disk from finishing. Changes nothing.
  virtual Task<DrainOutlook> disk_drain_outlook(std::string node, std::string disk) = 0;

  // Starts draining the member and returns without waiting for it to leave. The outcome is not
  // `accepted` if the drain could never finish. `wal_lost` abandons the ingress WAL of a dead
  // member. Errors: not_found, conflict (`wal_lost` for a member that is alive).
  virtual Task<Result<DrainOutcome>> decommission(std::string node, bool wal_lost) = 0;

  // Stops the member's drain and aborts the moves that the drain started. Errors: not_found,
  // conflict (the member is already leaving or has left).
  virtual Task<Result<>> cancel_decommission(std::string node) = 0;

  // Removes a Raft server that has no member record. Errors: invalid_argument (it is the leader),
  // not_found, conflict (it is a member, a partition names it, or the quorum needs it).
  virtual Task<Result<ForgottenServer>> forget_server(std::string node) = 0;

  // Returns whether the member is safe to stop temporarily, with every reason against it. Changes
  // nothing. Errors: not_found.
  virtual Task<Result<StopVerdict>> safe_to_stop(std::string node) = 0;

  // Like safe_to_stop(), but if the member is safe to stop, also reserves the stop until the member
  // has restarted or `hold_ms` has passed. A held member receives no partitions and refuses produce
  // requests. Errors: not_found, invalid_argument (`hold_ms` is out of range).
  virtual Task<Result<StopVerdict>> hold_for_stop(std::string node, std::uint64_t hold_ms) = 0;

  // Ends the member's hold. Succeeds if it is not held. Errors: not_found.
  virtual Task<Result<>> release(std::string node) = 0;

  // Runs one planner pass on the leader and returns the moves that it started and cancelled. With
  // `dry_run`, returns the plan without carrying it out.
  virtual Task<Result<RebalanceOutcome>> rebalance(bool dry_run) = 0;

  // Returns the planner's decision for the partition and the reason for it. Errors: not_found
  // (topic or partition).
  virtual Task<Result<Explanation>> explain(TopicPartition partition) = 0;

  // Gives up the records of lost partitions, and serves the partitions again with empty logs.
  // Returns one entry for each partition that the request covers. Nothing is changed by a dry run,
  // or if the check of any partition refuses it. Errors: not_found (topic, partition or member).
  virtual Task<Result<std::vector<PartitionReset>>> reset_partitions(ResetRequest request) = 0;

  // Raises the cluster feature level. The caller checks that the members support the level. Errors:
  // conflict (the members have changed since that check).
  virtual Task<Result<>> raise_feature_level(metastore::RaiseFeatureLevel raise) = 0;

  // Waits up to two seconds until the other members have applied every change that this node has.
  // Returns those that have not confirmed it, which includes the dead ones.
  virtual Task<std::vector<std::string>> await_members() { co_return std::vector<std::string>(); }

  // Returns the leader and the roles from local state, without contacting other nodes.
  virtual ClusterInfo cluster_info() const { return {}; }
};

}  // namespace narad::operations
