#pragma once
// Constructs and connects the parts of a node that move partitions: the source side
// (moves::Source), the runner and its installer, the sweep of stale copies, and the calls to other
// nodes. It makes no decisions of its own. Owned by Node; runs on its event loop.
//
//   MoveParts moves(env, config, data, metastore, plane, hooks);
//   partition_options.gate = ... moves.gate(...)
//   moves.attach(partitions, trusted, misdated, in_store);  // freezes take effect from here on
//   plane->listen(local, notifier, moves.handlers());
//   moves.start(accepted);  // once the node is ready; copying starts
//   ...
//   co_await moves.stop_working();  co_await plane->stop();  co_await moves.stop();
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "internal/core/config/config.h"
#include "internal/placement/moves/destination/runner.h"
#include "internal/placement/moves/host/move_hooks.h"
#include "internal/placement/moves/host/move_routes.h"
#include "internal/placement/moves/host/sweep_loop.h"
#include "internal/placement/moves/source/source.h"
#include "internal/placement/moves/sweep/sweep.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::node {

class ClusterPlane;

class MoveParts {
 public:
  // The references must outlive this object. `plane` is null on a node without peers.
  MoveParts(Env& env, const Config& config, const datadir::DataDir& data,
            metastore::Proposer& metastore, ClusterPlane* plane, moves::host::MoveHooks hooks);
  ~MoveParts();  // REQUIRES: stop() has returned, or the node was killed

  moves::Source& source() { return *source_; }
  std::shared_ptr<CommitGate> gate(const TopicPartition& id, const Assignment& row);

  // `misdated` returns the bound on the error in this node's file times.
  void attach(storage::Partitions& partitions, std::function<bool()> clock_trusted,
              std::function<storage::TrustedClock::Misdated()> misdated,
              moves::StoreCheck in_store);
  // Returns the handlers for ClusterPlane::listen(). REQUIRES: attach() was called; a plane exists.
  moves::host::MoveHandlers handlers();  // without `reports`, which covers the whole node
  // Starts the moves to this node and the sweep; does nothing on a node with neither peers nor a
  // second disk. Under the gentle throttle, copying yields to
  // client writes, measured by local commits and by `accepted`, a growing count of accepted
  // records. REQUIRES: attach() was called.
  void start(std::function<std::uint64_t()> accepted);
  // REQUIRES: attach() was called.
  void make_room_with(moves::RoomMaker maker);
  // Records how long a sync of the ingress WAL or of a partition took. Moves are paced by this.
  void on_commit(Nanos took);
  Task<void> stop_working();
  Task<void> stop();

  // Implements operations::Admin::promote_move(), by passing the request to the move's destination.
  Task<Result<wire::Promotion>> promote(wire::PromoteRequest request);

  std::vector<wire::MoveReport> reports() const;
  // Returns null on a node that cannot receive a move.
  const moves::Runner* runner() const;
  // Returns the free space of this node's disks as last measured; no disks before start().
  const wire::MemberCapacity& capacity() const { return capacity_; }
  // See StaleCopies::add_old_copy().
  void sweep_old_copy(const TopicPartition& id);
  // See SweepLoop.
  bool has_unchecked_copies(RaftIndex drain) const {
    return sweep_loop_.has_unchecked_copies(drain);
  }

 private:
  std::optional<moves::LeaseProof> lease_proof() const;
  void open_runner(storage::Partitions& partitions, std::function<bool()> clock_trusted,
                   moves::StoreCheck in_store);

  Env& env_;
  const Config& config_;
  const datadir::DataDir& data_;
  metastore::Proposer& metastore_;
  ClusterPlane* plane_;
  const moves::host::MoveHooks hooks_;
  const std::string node_id_;

  // In order of construction.
  struct Parts;
  std::unique_ptr<metastore::Proposer> source_metastore_;  // null: use metastore_
  std::unique_ptr<metastore::Proposer> runner_metastore_;
  std::unique_ptr<moves::Source> source_;
  std::unique_ptr<Parts> parts_;
  wire::MemberCapacity capacity_;                    // of this node's disks, as last measured
  const storage::Partitions* partitions_ = nullptr;  // set by attach()
  moves::host::SweepLoop sweep_loop_;
  TaskGroup tasks_;
};

}  // namespace narad::node
