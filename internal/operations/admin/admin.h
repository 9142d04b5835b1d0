#pragma once
// Admin implements the operator's API (operations::Admin). It passes requests about moves to the
// metastore and requests about members to placement::Operations, and collects move reports and
// quarantine listings from the other nodes. It runs on the node's event loop.
#include <functional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/peer/ask_all.h"
#include "internal/operations/admin/member_barrier.h"
#include "internal/operations/admin/reset.h"
#include "internal/operations/interface/admin.h"
#include "internal/placement/balancer/operations.h"
#include "internal/placement/moves/host/move_reports.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::quarantine {
class Service;
}

namespace narad::admin {

class Admin final : public operations::Admin {
 public:
  // The referenced objects must stay valid until stop() returns.
  struct Parts {
    placement::Operations& operations;
    metastore::Metastore& metastore;
    storage::Partitions& partitions;
    // The moves whose destination is this node.
    std::function<wire::MoveReports()> own_moves;
    // The quarantined copies on this node's disks.
    std::function<Task<Result<QuarantinedCopies>>()> own_quarantine;
    narad::quarantine::Service* copies = nullptr;  // salvages and removes them; never null
    // Passes a promotion request to the destination of the move.
    std::function<Task<Result<wire::Promotion>>(wire::PromoteRequest)> promote = {};
    peer::Caller* peers = nullptr;  // null on a node without peers
    // Whether this node has learned of its removal from the cluster.
    std::function<bool()> is_removed = {};
  };
  Admin(Env& env, std::string node_id, Parts parts);

  Task<Result<metastore::StartAnswer>> start_move(metastore::MoveRequest request) override;
  Task<Result<metastore::RateAnswer>> set_move_rate(
      std::optional<std::uint64_t> bytes_per_second) override;
  Task<Result<metastore::RateAnswer>> set_moves_gentle() override;
  Task<Result<metastore::PauseAnswer>> pause_moves(metastore::PauseRequest request) override;
  Task<Result<metastore::AbortAnswer>> abort_move(metastore::AbortRequest request,
                                                  std::string why) override;
  Task<Result<wire::Promotion>> promote_move(wire::PromoteRequest request) override;
  Task<std::optional<std::uint64_t>> write_rate(TopicPartition partition, Nanos deadline) override;
  Task<operations::ReportsByNode> move_reports(std::vector<std::string> nodes,
                                               Nanos deadline) override;
  Task<operations::QuarantineByNode> quarantine(std::vector<std::string> nodes,
                                                Nanos deadline) override;
  Task<Result<wire::CopyReport>> work_on_quarantined(std::string node,
                                                     wire::CopyRequest request) override;
  Task<std::vector<DrainVerdict>> drains() override;
  Task<std::map<std::string, std::string>> lacks_of_room() override;
  Task<Result<DrainVerdict>> drain_verdict(std::string node, bool wal_lost) override;
  Task<DrainOutlook> disk_drain_outlook(std::string node, std::string disk) override;
  Task<Result<DrainOutcome>> decommission(std::string node, bool wal_lost) override;
  Task<Result<>> cancel_decommission(std::string node) override;
  Task<Result<ForgottenServer>> forget_server(std::string node) override;
  Task<Result<StopVerdict>> safe_to_stop(std::string node) override;
  Task<Result<StopVerdict>> hold_for_stop(std::string node, std::uint64_t hold_ms) override;
  Task<Result<>> release(std::string node) override;
  Task<Result<RebalanceOutcome>> rebalance(bool dry_run) override;
  Task<Result<Explanation>> explain(TopicPartition partition) override;
  Task<Result<std::vector<PartitionReset>>> reset_partitions(ResetRequest request) override;
  Task<Result<>> raise_feature_level(metastore::RaiseFeatureLevel raise) override;
  Task<std::vector<std::string>> await_members() override { return barrier_.wait(); }
  operations::ClusterInfo cluster_info() const override;

  // Cancels the calls to other nodes that are in flight. Idempotent.
  Task<void> stop();

 private:
  Task<Result<QuarantinedCopies>> quarantine_of(std::string node, Nanos deadline);

  Env& env_;
  const std::string node_id_;
  placement::Operations& operations_;
  metastore::Metastore& metastore_;
  storage::Partitions& partitions_;
  narad::quarantine::Service* const copies_;
  peer::Caller* const peers_;
  const std::function<Task<Result<QuarantinedCopies>>()> own_quarantine_;
  Resets resets_{env_, metastore_, partitions_, peers_};
  const std::function<Task<Result<wire::Promotion>>(wire::PromoteRequest)> promote_;
  const std::function<bool()> is_removed_;
  moves::host::MoveReportCollector reports_;
  peer::AskAll<QuarantinedCopies> quarantine_;
  MemberBarrier barrier_{env_, node_id_, metastore_, peers_};
};

}  // namespace narad::admin
