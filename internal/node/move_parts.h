#pragma once
// Everything about moves of one node, bound to each other and to the node: the owner's side
// (moves::Source), the runner with the places where copies go, the sweep, and the calls to other
// nodes. Decides nothing. Lives on the node's loop.
//
//   MoveParts moves(env, config, data, metastore, plane, hooks);
//   partition_options.gate = ... moves.gate(...)
//   moves.attach(partitions, trusted, misdated);       // freezes are followed from here on
//   plane->listen(local, wakes, moves.desk());
//   moves.start(accepted);                   // once the node is ready: copies are made
//   ...
//   co_await moves.stop_working();  co_await plane->stop();  co_await moves.stop();
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "internal/datadir/data_dir.h"
#include "internal/moves/host/move_hooks.h"
#include "internal/moves/host/move_routes.h"
#include "internal/moves/runner.h"
#include "internal/moves/source.h"
#include "internal/moves/sweep.h"
#include "internal/storage/partitions.h"
#include "pkg/config/config.h"

namespace narad::node {

class ClusterPlane;
struct MoveStats {
  moves::SourceStats source;
  moves::RunnerStats runner;
  moves::SweepStats sweep;
};

class MoveParts {
 public:
  // References outlive this. `plane`: null on a node without peers, which has no moves.
  MoveParts(Env& env, const Config& config, const datadir::DataDir& data,
            metastore::Proposer& metastore, ClusterPlane* plane, moves::host::MoveHooks hooks);
  ~MoveParts();  // REQUIRES: stop() has returned, or the node was killed

  moves::Source& source() { return *source_; }
  std::shared_ptr<CommitGate> gate(const TopicPartition& id, const Assignment& row);

  // `misdated`: what the times of files here may be off by.
  void attach(storage::Partitions& partitions, std::function<bool()> clock_trusted,
              std::function<storage::TrustedClock::Misdated()> misdated);
  // What ClusterPlane::listen() needs. REQUIRES: attached, and a plane.
  moves::host::MoveHandlers handlers();  // without `reports`, which tell of the whole node
  // Works on moves to this node, and sweeps; copying leaves room to what is committed here, and to
  // the records `accepted`, a number that grows. Nothing without a plane. REQUIRES: attached.
  void start(std::function<std::uint64_t()> accepted);
  Task<void> stop_working();
  Task<void> stop();

  std::vector<wire::MoveReport> reports() const;
  MoveStats stats() const;
  // wire::DrainStatus::unchecked_copies, under that drain (0: none). After a start the node may
  // know of it before its metastore does.
  bool has_unchecked_copies(RaftIndex drain) const;

 private:
  std::optional<moves::LeaseProof> lease_proof() const;
  RaftIndex emptied_under() const;
  Task<void> sweep_loop();
  Task<void> capacity_loop();
  void open_runner(storage::Partitions& partitions, std::function<bool()> clock_trusted);

  Env& env_;
  const Config& config_;
  const datadir::DataDir& data_;
  metastore::Proposer& metastore_;
  ClusterPlane* plane_;
  const moves::host::MoveHooks hooks_;
  const std::string node_id_;

  // In the order of their making.
  struct Parts;
  std::unique_ptr<metastore::Proposer> source_metastore_;  // null: that of the node
  std::unique_ptr<metastore::Proposer> runner_metastore_;
  std::unique_ptr<moves::Source> source_;
  std::unique_ptr<Parts> parts_;
  wire::MemberCapacity capacity_;  // of this node's disks, as of the last look
  Event sweep_due_;
  RaftIndex swept_under_{0};  // the drain under which nothing was left for the sweep
  TaskGroup tasks_;
};

}  // namespace narad::node
