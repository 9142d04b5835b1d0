#include "internal/operations/admin/admin.h"

#include <utility>

#include "internal/operations/quarantine/quarantine_service.h"
#include "internal/placement/moves/host/remote_source.h"
#include "pkg/base/text.h"

namespace narad::admin {

Admin::Admin(Env& env, std::string node_id, Parts parts)
    : env_(env),
      node_id_(std::move(node_id)),
      operations_(parts.operations),
      metastore_(parts.metastore),
      partitions_(parts.partitions),
      copies_(parts.copies),
      peers_(parts.peers),
      own_quarantine_(std::move(parts.own_quarantine)),
      promote_(std::move(parts.promote)),
      is_removed_(std::move(parts.is_removed)),
      reports_(env, parts.peers, node_id_, std::move(parts.own_moves)),
      quarantine_(env, [this](std::string node, Nanos deadline) {
        return quarantine_of(std::move(node), deadline);
      }) {}

Task<void> Admin::stop() {
  co_await resets_.stop();
  co_await reports_.stop();
  co_await quarantine_.stop();
  co_await barrier_.stop();
}

// ---- moves -----------------------------------------------------------------------------------

Task<Result<metastore::StartAnswer>> Admin::start_move(metastore::MoveRequest request) {
  return metastore::start_move(env_, metastore_, std::move(request));
}

Task<Result<metastore::AbortAnswer>> Admin::abort_move(metastore::AbortRequest request,
                                                       std::string why) {
  return metastore::abort_move(env_, metastore_, std::move(request), std::move(why));
}

Task<Result<wire::Promotion>> Admin::promote_move(wire::PromoteRequest request) {
  return promote_(std::move(request));
}

Task<Result<metastore::RateAnswer>> Admin::set_move_rate(
    std::optional<std::uint64_t> bytes_per_second) {
  return metastore::set_move_rate(metastore_, bytes_per_second);
}

Task<Result<metastore::RateAnswer>> Admin::set_moves_gentle() {
  return metastore::set_moves_gentle(metastore_);
}

Task<Result<metastore::PauseAnswer>> Admin::pause_moves(metastore::PauseRequest request) {
  return metastore::pause_moves(metastore_, std::move(request));
}

Task<std::optional<std::uint64_t>> Admin::write_rate(TopicPartition partition, Nanos deadline) {
  const metastore::ViewPtr state = metastore_.view();
  const Assignment* row = state->assignment(partition.topic, partition.partition);
  if (row == nullptr || row->owner_node.empty()) co_return std::nullopt;
  if (row->owner_node == node_id_) {
    const auto open = partitions_.find_open(partition);
    co_return open ? open->log->stats().bytes_per_second : 0;  // closed: no recent writes
  }
  if (peers_ == nullptr) co_return std::nullopt;
  MoveRef outside_of_any{std::move(partition), row->incarnation, RaftIndex(0)};
  auto listing = co_await moves::host::ask_for_listing(*peers_, row->owner_node,
                                                       std::move(outside_of_any), deadline);
  if (!listing) co_return std::nullopt;
  co_return listing.value().bytes_per_second;
}

Task<operations::ReportsByNode> Admin::move_reports(std::vector<std::string> nodes,
                                                    Nanos deadline) {
  return reports_.ask(std::move(nodes), deadline);
}

// ---- members and plans -----------------------------------------------------------------------

Task<operations::QuarantineByNode> Admin::quarantine(std::vector<std::string> nodes,
                                                     Nanos deadline) {
  return quarantine_.ask(std::move(nodes), deadline);
}

Task<Result<QuarantinedCopies>> Admin::quarantine_of(std::string node, Nanos deadline) {
  if (node == node_id_ && own_quarantine_) co_return co_await own_quarantine_();
  if (node == node_id_ || peers_ == nullptr) {
    co_return Error(Errc::unavailable,
                    cat("this node cannot list the quarantined copies of node ", node));
  }
  co_return co_await moves::host::ask_for_quarantine(*peers_, std::move(node), deadline);
}

Task<Result<wire::CopyReport>> Admin::work_on_quarantined(std::string node,
                                                          wire::CopyRequest request) {
  return copies_->run(std::move(node), std::move(request));
}

Task<std::vector<DrainVerdict>> Admin::drains() { return operations_.drains(); }

Task<std::map<std::string, std::string>> Admin::lacks_of_room() {
  return operations_.lacks_of_room();
}

Task<Result<DrainVerdict>> Admin::drain_verdict(std::string node, bool wal_lost) {
  return operations_.verdict(std::move(node), wal_lost);
}

Task<DrainOutlook> Admin::disk_drain_outlook(std::string node, std::string disk) {
  return operations_.outlook({std::move(node), std::move(disk)});
}

Task<Result<DrainOutcome>> Admin::decommission(std::string node, bool wal_lost) {
  return operations_.decommission(std::move(node), wal_lost);
}

Task<Result<>> Admin::cancel_decommission(std::string node) {
  return operations_.cancel(std::move(node));
}

Task<Result<ForgottenServer>> Admin::forget_server(std::string node) {
  return operations_.forget(std::move(node));
}

Task<Result<StopVerdict>> Admin::safe_to_stop(std::string node) {
  return operations_.safe_to_stop(std::move(node));
}

Task<Result<StopVerdict>> Admin::hold_for_stop(std::string node, std::uint64_t hold_ms) {
  return operations_.hold_for_stop(std::move(node), hold_ms);
}

Task<Result<>> Admin::release(std::string node) { return operations_.release(std::move(node)); }

Task<Result<RebalanceOutcome>> Admin::rebalance(bool dry_run) {
  return operations_.rebalance(dry_run);
}

Task<Result<Explanation>> Admin::explain(TopicPartition partition) {
  return operations_.explain(std::move(partition));
}

Task<Result<std::vector<PartitionReset>>> Admin::reset_partitions(ResetRequest request) {
  return resets_.run(std::move(request));
}

Task<Result<>> Admin::raise_feature_level(metastore::RaiseFeatureLevel raise) {
  metastore::Command command = raise;
  NARAD_CO_TRY(metastore::require_done(co_await metastore_.propose(std::move(command))));
  co_return ok();
}

operations::ClusterInfo Admin::cluster_info() const {
  if (peers_ == nullptr) return {node_id_, {{node_id_, "leader"}}};
  const raftnode::Status status = metastore_.raft_status();
  operations::ClusterInfo info;
  info.leader = status.leader_node;
  if (is_removed_()) info.removed = node_id_;
  for (const raft::Member& member : status.configuration.members()) {
    const bool leads = member.node == status.leader_node;
    info.roles[member.node] = leads                                    ? "leader"
                              : member.role == raft::MemberRole::voter ? "voter"
                                                                       : "non-voter";
  }
  return info;
}

}  // namespace narad::admin
