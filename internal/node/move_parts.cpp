#include "internal/node/move_parts.h"

#include <utility>

#include "internal/node/cluster_plane.h"
#include "internal/placement/moves/host/free_space.h"
#include "internal/placement/moves/host/move_timing.h"
#include "internal/placement/moves/host/own_source.h"
#include "internal/placement/moves/host/own_status.h"
#include "internal/placement/moves/host/partition_installer.h"
#include "internal/placement/moves/host/promote_calls.h"
#include "internal/placement/moves/host/remote_source.h"
#include "internal/placement/moves/host/source_partitions.h"
#include "internal/placement/moves/host/stale_copies.h"
#include "internal/storage/datadir/quarantine.h"
#include "pkg/base/assert.h"

namespace narad::node {

// Set by attach(). The members from `owners` on are set only on a node that can receive a move, and
// `owners` only on one with peers.
struct MoveParts::Parts {
  std::unique_ptr<moves::host::SourcePartitions> source_partitions;
  std::unique_ptr<moves::host::OwnSource> own;
  std::unique_ptr<moves::host::RemoteSource> owners;
  std::unique_ptr<moves::LeaderCalls> leader;
  std::unique_ptr<moves::host::PartitionInstaller> place;
  std::unique_ptr<moves::host::StaleCopies> stale_copies;
  std::unique_ptr<moves::Runner> runner;
  std::unique_ptr<moves::Sweep> sweep;
  std::unique_ptr<moves::host::OwnStatus> own_status;
  std::unique_ptr<moves::host::RemoteStatus> peer_status;
};

namespace {

std::unique_ptr<metastore::Proposer> wrapped(const moves::host::MoveHooks::WrapMetastore& hook,
                                             metastore::Proposer& metastore) {
  return hook ? hook(metastore) : nullptr;
}

}  // namespace

MoveParts::MoveParts(Env& env, const Config& config, const datadir::DataDir& data,
                     metastore::Proposer& metastore, ClusterPlane* plane,
                     moves::host::MoveHooks hooks)
    : env_(env),
      config_(config),
      data_(data),
      metastore_(metastore),
      plane_(plane),
      hooks_(std::move(hooks)),
      node_id_(data.identity().node_id),
      source_metastore_(wrapped(hooks_.source_metastore, metastore)),
      runner_metastore_(wrapped(hooks_.runner_metastore, metastore)),
      parts_(std::make_unique<Parts>()),
      sweep_loop_(env, node_id_, metastore),
      tasks_(env) {
  const moves::SourceTiming timing = moves::host::source_timing(config);
  source_ = std::make_unique<moves::Source>(
      env, node_id_, source_metastore_ ? *source_metastore_ : metastore, plane != nullptr,
      [this] { return lease_proof(); }, timing);
}

MoveParts::~MoveParts() = default;

// Returns this process's last acknowledged heartbeat. It grants the move lease, without which
// nothing is committed to a partition that is being moved.
std::optional<moves::LeaseProof> MoveParts::lease_proof() const {
  if (plane_ == nullptr) return std::nullopt;
  const auto& last = plane_->membership().heartbeats().last();
  if (!last) return std::nullopt;
  return moves::LeaseProof{last->sent_boot, last->index};
}

std::shared_ptr<CommitGate> MoveParts::gate(const TopicPartition& id, const Assignment& row) {
  auto gate = source_->gate(id, row);
  return hooks_.gate ? hooks_.gate(std::move(gate)) : gate;
}

void MoveParts::attach(storage::Partitions& partitions, std::function<bool()> clock_trusted,
                       std::function<storage::TrustedClock::Misdated()> misdated,
                       moves::StoreCheck in_store) {
  partitions_ = &partitions;
  parts_->source_partitions = std::make_unique<moves::host::SourcePartitions>(
      env_, partitions, source_metastore_ ? *source_metastore_ : metastore_);
  parts_->source_partitions->set_misdated_source(std::move(misdated));
  parts_->own = std::make_unique<moves::host::OwnSource>(*source_);
  source_->attach(*parts_->source_partitions);
  source_->start();
  // A disk that has been removed counts too: a move from it may have left a staged copy.
  const bool several_disks = data_.identity().disk_ids.size() > 1;
  if (plane_ != nullptr || several_disks)
    open_runner(partitions, std::move(clock_trusted), std::move(in_store));
}

void MoveParts::sweep_old_copy(const TopicPartition& id) {
  if (parts_->sweep && parts_->stale_copies->add_old_copy(id)) parts_->sweep->request();
}

void MoveParts::open_runner(storage::Partitions& partitions, std::function<bool()> clock_trusted,
                            moves::StoreCheck in_store) {
  Parts& p = *parts_;
  moves::SourceCalls* owners = p.own.get();
  if (plane_ != nullptr) {
    p.owners = std::make_unique<moves::host::RemoteSource>(plane_->caller(), node_id_, *p.own);
    owners = p.owners.get();
    p.leader = std::make_unique<moves::host::RemoteLeader>(
        plane_->caller(), node_id_, [this] { return metastore_.leader().node; },
        [this](std::string node) {
          return plane_->membership().confirmed_heartbeat_age(std::move(node));
        });
  } else {
    p.leader = std::make_unique<moves::host::OwnLeader>();
  }
  p.place = std::make_unique<moves::host::PartitionInstaller>(env_, node_id_, data_, partitions,
                                                              metastore_);
  p.stale_copies = std::make_unique<moves::host::StaleCopies>(env_, node_id_, data_, partitions,
                                                              metastore_, std::move(clock_trusted));
  const moves::RunnerTiming timing = moves::host::runner_timing(config_);
  p.runner = std::make_unique<moves::Runner>(env_, node_id_,
                                             runner_metastore_ ? *runner_metastore_ : metastore_,
                                             *owners, *p.leader, *p.place, timing);
  p.sweep = std::make_unique<moves::Sweep>(env_, node_id_, metastore_, *owners, *p.stale_copies,
                                           std::move(in_store));
  p.runner->on_tick([this] { sweep_loop_.tick(*parts_->sweep); });
  source_->on_stale_copy([this] { parts_->sweep->request(); });
  p.own_status = std::make_unique<moves::host::OwnStatus>(*source_, *p.sweep);
  moves::StatusCalls* status = p.own_status.get();
  if (plane_ != nullptr) {
    p.peer_status =
        std::make_unique<moves::host::RemoteStatus>(plane_->caller(), node_id_, *status);
    status = p.peer_status.get();
  }
  p.runner->pace_by(*status, source_->commit_latency());
  p.runner->wait_for(*p.sweep);
  if (plane_ == nullptr) return;
  moves::host::add_promote_route(plane_->server(), *p.runner);
  plane_->membership().heartbeats().report_capacity([this] { return capacity_; });
}

moves::host::MoveHandlers MoveParts::handlers() {
  NARAD_ASSERT(parts_->runner != nullptr);
  moves::host::MoveHandlers handlers;
  handlers.source = parts_->own.get();
  handlers.status = parts_->own_status.get();
  handlers.heartbeat_age = [this](std::string node) {
    return plane_->membership().confirmed_heartbeat_age(std::move(node));
  };
  handlers.quarantine = [this] { return datadir::list_quarantined(env_, data_.disks()); };
  return handlers;
}

void MoveParts::start(std::function<std::uint64_t()> accepted) {
  if (parts_->runner == nullptr) return;
  parts_->runner->yield_to(
      [this, accepted = std::move(accepted)] { return accepted() + source_->stats().commits; });
  tasks_.spawn("sweep of moves", sweep_loop_.run(*parts_->sweep, *parts_->runner));
  tasks_.spawn("room on disks",
               moves::host::capacity_loop(env_, config_, *partitions_, *parts_->runner, capacity_));
  parts_->runner->start();
}

void MoveParts::make_room_with(moves::RoomMaker maker) {
  if (parts_->runner != nullptr) parts_->runner->make_room_with(std::move(maker));
}

void MoveParts::on_commit(Nanos took) {
  source_->commit_latency().on_commit(env_.clock.mono(), took);
}

Task<void> MoveParts::stop_working() {
  if (parts_->runner) co_await parts_->runner->stop();
  co_await tasks_.stop();
}

Task<void> MoveParts::stop() { co_await source_->stop(); }

Task<Result<wire::Promotion>> MoveParts::promote(wire::PromoteRequest request) {
  return moves::host::promote_at_destination(metastore_, node_id_, parts_->runner.get(),
                                             plane_ != nullptr ? &plane_->caller() : nullptr,
                                             std::move(request));
}

std::vector<wire::MoveReport> MoveParts::reports() const {
  return parts_->runner ? parts_->runner->reports() : std::vector<wire::MoveReport>{};
}

const moves::Runner* MoveParts::runner() const { return parts_->runner.get(); }

}  // namespace narad::node
