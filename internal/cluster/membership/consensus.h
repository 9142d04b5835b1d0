#pragma once
// The interface to Raft and the metastore that this directory uses. raft_consensus.h is the real
// implementation, and world_for_test.h has a fake. Used on the node's loop.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/membership/presence.h"
#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "pkg/async/event.h"
#include "pkg/raft/configuration.h"

namespace narad::cluster {

using raft::ReplicaId;

// A snapshot of this node's Raft state.
struct RaftView {
  bool leads = false;  // this node is the leader and has committed an entry of its own term
  std::uint64_t term = 0;
  std::string leader;                 // node id; empty: none known
  raft::Configuration configuration;  // the newest in the log, committed or not; may be empty
  ReplicaId self;
  bool stopped = false;  // this replica has permanently stopped applying entries
  // Set on the leader only: the replicas that responded within the last election timeout (including
  // the leader), and the non-voters among them that have nearly all committed entries.
  std::set<ReplicaId> reachable;
  std::vector<ReplicaId> caught_up;
  std::map<std::string, Contact> contacts;  // on the leader only: by node id, including its own
};

class Consensus {
 public:
  virtual ~Consensus() = default;
  virtual RaftView raft() const = 0;
  virtual std::string leader_node() const { return raft().leader; }  // override to avoid the copy
  virtual bool caught_up() const = 0;                                // see metastore::Proposer
  // Returns the newest state applied on this node. Call it again after each co_await.
  virtual metastore::ViewPtr view() const = 0;
  // Notified after each new view, and when leader, term or role of this node may have changed.
  virtual Event& changed() = 0;

  // See metastore::Proposer.
  virtual Task<Result<metastore::CommandResult>> propose(metastore::Command command) = 0;
  // Returns a read index from a quorum round that began after the call, once it is applied locally.
  virtual Task<Result<RaftIndex>> barrier(Nanos deadline) = 0;
  // Returns ok once the change is committed. After not_leader, unavailable or an error of
  // raft::apply(), the change was certainly not made. After unknown_outcome it may have been.
  virtual Task<Result<>> propose_change(raft::ConfigurationChange change) = 0;
  // Transfers leadership to that node's replica. Returns ok once this node is no longer the leader.
  // Errors: not_leader, not_found, unavailable (timed out).
  virtual Task<Result<>> transfer_leadership(std::string node, Nanos deadline) = 0;
};

}  // namespace narad::cluster
