#pragma once
// The leader's periodic loop. It writes the bootstrap entry, heartbeat stamps and dead marks,
// changes the voters, removes leaving members, releases expired holds, assigns partitions that
// need an owner and raises the feature level. It also owns the PartitionPlacer. It runs on
// gaining leadership and then every second, which is cheap when there is nothing to do. Every node
// has a Controller on its loop; it is idle unless the node is the leader.
//
// Each action is a metastore entry whose preconditions apply() checks again, or a single Raft
// configuration change. An action that fails is derived again on the next tick, so no outcome has
// to survive a crash.
#include <functional>
#include <memory>
#include <string>

#include "internal/cluster/membership/consensus.h"
#include "internal/cluster/membership/leadership.h"
#include "internal/cluster/membership/partition_placer.h"
#include "internal/cluster/membership/voters.h"
#include "pkg/async/task_group.h"

namespace narad::cluster {

struct ControllerOptions {
  Nanos look = std::chrono::seconds(1);
  Nanos barrier_deadline = std::chrono::seconds(5);
  Nanos hand_over_deadline = std::chrono::milliseconds(500);
  std::size_t voters_max = 5;
  std::size_t assignments_max = 256;  // per tick
};

class Controller {
 public:
  // `cluster_id` returns the cluster id in node.json.
  Controller(Env& env, Consensus& consensus, Leadership& leadership,
             std::function<std::uint64_t()> cluster_id, ControllerOptions options = {});

  // Call this before start() or stop().
  void place_with(std::unique_ptr<PartitionPlacer> placer) { placer_ = std::move(placer); }
  void start();
  Task<void> stop();

 private:
  Task<void> run();
  Task<void> lead(std::uint64_t term);
  Task<bool> ensure_first_entries();
  Task<void> mark_dead();
  Task<void> mark(metastore::MarkDead entry);
  Task<void> change_voters();
  Task<void> depart();
  Task<void> release();
  Task<void> assign();
  Task<void> raise_feature_level();
  Task<void> propose(metastore::Command entry, const char* what);
  bool leads(std::uint64_t term) const;

  Env& env_;
  Consensus& consensus_;
  Leadership& leadership_;
  const std::function<std::uint64_t()> cluster_id_;
  const ControllerOptions options_;
  std::unique_ptr<PartitionPlacer> placer_;
  RaftIndex seen_members_{0};  // versions that assign() last scanned
  RaftIndex seen_assignments_{0};
  std::map<RaftIndex, Nanos> held_since_;  // when this leader first saw each hold, by hold id
  TaskGroup tasks_;
};

VoterInputs inputs_of(const RaftView& raft, std::size_t voters_max);

// Transfers leadership to the best other voter within `limit`, for example before a stop. Returns
// true if this node is not the leader afterwards.
Task<bool> hand_over_leadership(Env& env, Consensus& consensus, Nanos limit);

}  // namespace narad::cluster
