#pragma once
// Admin is the interface through which the HTTP handlers operate the cluster: partition moves,
// members, rebalancing and the feature level. internal/node implements it. All calls are made on
// the node's event loop and take their arguments by value.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/metastore/move_orders.h"
#include "internal/model/operations.h"
#include "internal/wire/move_messages.h"
#include "internal/wire/operation_messages.h"
#include "pkg/async/task.h"

namespace narad::api {

// Who does what in the cluster, as this node knows it.
struct ClusterInfo {
  std::string leader;                        // node id; empty: none known
  std::map<std::string, std::string> roles;  // by node: "leader", "voter", "non-voter"
};

// By node: the moves that it works on as their destination, or why it did not say. `unreachable` if
// it did not answer in time.
using ReportsByNode = std::map<std::string, Result<wire::MoveReports>>;

// By node: what it keeps in quarantine, or why it did not say, as above.
using QuarantineByNode = std::map<std::string, Result<wire::QuarantinedCopies>>;

class Admin {
 public:
  virtual ~Admin() = default;

  // ---- moves: as metastore/move_orders.h has them.
  virtual Task<Result<metastore::StartAnswer>> start_move(metastore::MoveRequest wish) = 0;
  virtual Task<Result<metastore::AbortAnswer>> abort_move(metastore::AbortRequest wish,
                                                          std::string why) = 0;
  virtual Task<Result<metastore::RateAnswer>> set_move_rate(
      std::optional<std::uint64_t> bytes_per_second) = 0;
  virtual Task<Result<metastore::PauseAnswer>> pause_moves(metastore::PauseRequest wish) = 0;
  // Bytes per second that were written into the partition lately, as its owner has it; nothing if
  // it does not say so within `deadline`.
  virtual Task<std::optional<std::uint64_t>> write_rate(TopicPartition partition,
                                                        Nanos deadline) = 0;
  // Asks all of `nodes` at once, and takes no longer than `deadline`.
  virtual Task<ReportsByNode> move_reports(std::vector<std::string> nodes, Nanos deadline) = 0;

  virtual Task<QuarantineByNode> quarantine(std::vector<std::string> nodes, Nanos deadline) = 0;

  // ---- members and plans: as cluster/operations.h has them.
  // What each draining member waits for, by id, as far as it can be had within about two seconds.
  virtual Task<std::vector<DrainVerdict>> drains() = 0;
  virtual Task<Result<DrainVerdict>> drain_verdict(std::string node, bool wal_lost) = 0;
  virtual Task<Result<DrainOutcome>> decommission(std::string node, bool wal_lost) = 0;
  virtual Task<Result<>> cancel_decommission(std::string node) = 0;
  virtual Task<Result<StopVerdict>> safe_to_stop(std::string node) = 0;
  virtual Task<Result<StopVerdict>> hold_for_stop(std::string node, std::uint64_t hold_ms) = 0;
  virtual Task<Result<>> release(std::string node) = 0;
  virtual Task<Result<RebalanceOutcome>> rebalance(bool dry_run) = 0;
  virtual Task<Result<Explanation>> explain(TopicPartition partition) = 0;
  // Errors: conflict (the members have changed), unavailable, unknown_outcome.
  virtual Task<Result<>> raise_feature_level(metastore::RaiseFeatureLevel raise) = 0;

  virtual ClusterInfo cluster_info() const { return {}; }
};

}  // namespace narad::api
