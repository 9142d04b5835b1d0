#pragma once
// RaftNode runs one Raft replica: it drives the pure core (pkg/raft) with a clock, a disk and a
// network. It runs on the node's loop and does its blocking work in jobs.
//
// Each Ready is stored in one transaction of the log store, which queued Readies share. Messages
// that depend on stored state are sent after that transaction, and committed entries go to the
// state machine in order. A Ready that needs no sync causes none, so with one voter a proposal
// costs one sync.
//
// If a write fails, the replica abandons pending proposals, drops everything that was not stored
// and restarts from the stored state, as after a crash. A failed sync ends the process
// (kExitSyncFailed). A fault in the core (status().fault) stops the replica permanently, and it
// changes nothing after that.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/raftnode/state_machine.h"
#include "internal/cluster/raftnode/transport.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"
#include "pkg/raft/types.h"

namespace narad::raft {
struct StartState;
}

namespace narad::raftnode {

class LogStore;

struct Options {
  std::string node;  // this node's id
  Nanos tick = std::chrono::milliseconds(50);
  Transport* transport = nullptr;  // null: a group of one. Outlives the node.
  bool promote_learners = true;    // the leader automatically promotes caught-up learners
  int election_ticks = 10;
  // A snapshot is taken once this many entries or bytes were applied since the last one.
  std::uint64_t snapshot_entries = 10'000;
  std::uint64_t snapshot_bytes = 16u << 20;
  std::uint64_t keep_entries = 1'000;  // kept before the snapshot, for lagging followers
  std::uint64_t chunk_bytes = 256u << 10;
  Nanos retry = std::chrono::seconds(1);  // after a write that failed
  // The size limit of the entries in one append message (raft::Options::append_bytes_max).
  std::uint64_t append_bytes = 512u << 10;
  // Called with the duration of each log write, including its sync. May be empty.
  std::function<void(Nanos)> stored = {};
};

// The leader's view of another replica.
struct FollowerStatus {
  std::string node;
  raft::MemberRole role = raft::MemberRole::learner;
  raft::Index match;    // the last entry known to be durable there
  bool active = false;  // has responded within the last election timeout
  // The time since it last responded, or since the election. It is counted in ticks, so a pause of
  // this process adds nothing.
  Nanos silence{0};
  bool exited = false;  // RaftNode::node_exited() was called, and it has sent nothing since
};

struct Status {
  raft::ReplicaId replica;
  raft::Role role = raft::Role::follower;
  raft::Standing standing = raft::Standing::unknown;
  raft::Term term;
  bool has_stored_term = true;  // if not, the leader hears nothing from this replica
  raft::ReplicaId leader;       // 0: none known
  std::string leader_node;      // empty: none known
  bool is_leader = false;
  bool leads_own_term = false;  // and has committed an entry of its term
  raft::Index commit;
  raft::Index applied;
  raft::Index last;                                     // of the log
  raft::Configuration configuration;                    // in force, committed or not
  raft::Index configuration_index;                      // its entry
  std::map<raft::ReplicaId, FollowerStatus> followers;  // on the leader; excludes itself
  std::optional<Error> fault;
  std::string trouble;               // RaftNode::trouble(), or a report that a write is hanging
  std::uint64_t leader_changes = 0;  // terms in which this process has learned of a leader
  // The time since the last message from a leader, or since the start. 0 on the leader.
  Nanos leader_silence{0};
  std::uint64_t snapshot_bytes = 0;     // of the current snapshot; 0 if there is none
  Nanos snapshot_duration{0};           // of the last snapshot that this process wrote
  std::uint64_t snapshot_failures = 0;  // snapshots that this process could not write
};

class RaftNode {
 public:
  // `state` is the result of store->recover() for the machine's applied index; later entries are
  // applied to `machine`, which must outlive this object. Returns data_loss if the stored state is
  // inconsistent.
  static Result<std::unique_ptr<RaftNode>> start(Env& env, Options options,
                                                 std::shared_ptr<LogStore> store,
                                                 raft::StartState state, StateMachine& machine);
  ~RaftNode();  // REQUIRES: stop() has returned, or the node was killed

  // ---- messages ---------------------------------------------------------------------------------
  // `from_node` is the node that authenticated the connection. The message itself is not trusted.
  void deliver(raft::Message message, const std::string& from_node);
  // Reports that the node refuses connections. If it is the leader, an election starts at once.
  void node_exited(const std::string& node);

  // ---- the group --------------------------------------------------------------------------------
  // Sets the first configuration, which must be the same on all of its replicas. It is durable on
  // return. Errors: exists if this replica already belongs to a group; invalid_argument if the
  // configuration does not include it.
  Task<Result<void>> bootstrap(raft::Configuration configuration);
  // Returns once the new configuration is committed and applied here. After not_leader,
  // unavailable, exists, not_found, conflict or invalid_argument the change was not made; after
  // unknown_outcome it may have been.
  Task<Result<void>> change(raft::ConfigurationChange change, Nanos deadline);
  // Transfers leadership to the replica of `node`, or if that is empty to the responsive voter with
  // the longest log. Returns once this replica is no longer the leader. Errors: not_leader,
  // not_found, unavailable (the deadline passed).
  Task<Result<void>> transfer_leadership(std::string node, Nanos deadline);

  // ---- proposals and reads ----------------------------------------------------------------------
  // After success, either the proposal is applied under the returned id, or another entry is
  // applied at its index, or StateMachine::abandoned() is called. After an error (not_leader,
  // too_large, unavailable, busy) it is certainly not applied.
  Result<raft::ProposalId> propose(raft::Payload payload);
  // Returns an index that covers everything committed on any replica before this call. Retries
  // until the deadline, then returns unavailable.
  Task<Result<raft::Index>> read_index(Nanos deadline);
  // Waits until the state machine has applied `index`. Returns false if the deadline passes first.
  Task<bool> wait_applied(raft::Index index, Nanos deadline);

  Status status() const;
  raft::ReplicaId replica() const;
  // Returns the node's replica id in the newest configuration, if it has one.
  std::optional<raft::ReplicaId> replica_of(const std::string& node) const;
  bool is_leader() const;
  // Whether this replica leads a group of which it is the only member.
  bool alone() const;
  std::string leader_node() const;  // empty: none known
  raft::Term term() const;
  // Whether this replica has no configuration, and so belongs to no group yet.
  bool empty() const;

  // ---- failures ---------------------------------------------------------------------------------
  // Returns why the log cannot be written or why this replica has stopped; empty if it is healthy.
  const std::string& trouble() const;
  // Whether a fault in the core has stopped this replica permanently.
  bool stopped() const;
  // Returns the number of failed writes, including failed retries.
  std::uint64_t failures() const;
  // After a failed write, retries immediately instead of waiting for Options::retry.
  void retry_now();

  // Stops sending, storing and applying. The store stays open; its owner closes it.
  Task<void> stop();

 private:
  struct Impl;
  explicit RaftNode(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::raftnode
