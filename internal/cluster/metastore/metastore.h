#pragma once
// Metastore is one node's replica of the cluster metadata. It publishes views of the replicated
// state and accepts proposals to change it. It runs on the node's loop.
//
// Commands go through the Raft log (internal/cluster/raftnode), are applied in memory as they
// commit, and are written to the state database later (store.h). A command reported as done is
// durable in the logs of a quorum. A single node is a group of one, and concurrent proposals share
// about one sync.
//
// The rest of the broker uses the Proposer interface. A proposal returns a CommandResult (done or
// refused) or an Error. `unavailable`, `too_large` and `busy` mean that it was not applied. After
// `unknown_outcome`, the caller must read the state to find out.
#include <memory>
#include <string>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "internal/cluster/raftnode/raft_node.h"
#include "pkg/async/event.h"
#include "pkg/async/task.h"

namespace narad::metastore {

// The leader, as far as this node knows.
struct LeaderView {
  std::string node;  // node id; empty if no leader is known
  bool is_self = false;
  std::uint64_t term = 0;
};

class Proposer {
 public:
  virtual ~Proposer() = default;
  // Returns a result once the command is durable on a quorum, applied on this node and visible in
  // view(). Cancelling the caller does not withdraw the proposal. A follower forwards it to the
  // leader.
  virtual Task<Result<CommandResult>> propose(Command command) = 0;
  // Returns the newest state applied on this node. Call it again after each co_await.
  virtual ViewPtr view() const = 0;
  // Notified after each new view, when leader, term or role of this node may have changed, and when
  // caught_up() becomes true.
  virtual Event& changed() = 0;

  // A linearizable read barrier. Obtains a read index, confirmed by a quorum in a round that began
  // after this call, and returns it once this node has applied it. view() then shows every change
  // that was reported as done on any node before the call. Returns unavailable if that takes longer
  // than the duration `deadline`.
  virtual Task<Result<RaftIndex>> barrier(Nanos deadline) = 0;
  virtual LeaderView leader() const = 0;
  // Whether this node has obtained a read index from the current leader and applied up to it, since
  // the process started and since it last lost its leader. Becomes false 5 s (100 ticks) after the
  // last successful read index was requested.
  virtual bool caught_up() const = 0;
};

// Sends a proposal to the leader (POST /peer/v1/propose, on the control lane). The request and
// response bodies are opaque; the leader passes the request to Metastore::serve_forwarded().
class Forwarder {
 public:
  virtual ~Forwarder() = default;
  // unknown_outcome means that the request was sent but no complete response arrived. Any other
  // error means that it was not executed.
  virtual Task<Result<std::string>> forward(std::string leader, std::string body,
                                            Nanos deadline) = 0;
};

struct MetastoreOptions {
  std::string node_id;
  // Applies if the store belongs to no group yet. If true, it bootstraps a group with only this
  // node. If false, it waits for bootstrap() or for a leader to add this replica.
  bool bootstrap_alone = true;
  raftnode::Options raft;          // its `node` is ignored
  Forwarder* forwarder = nullptr;  // outlives the metastore; null: followers return unavailable
  Nanos propose_deadline{0};       // 0: 100 ticks (5 s)
};

// Problems with applying the Raft log, since the process started.
struct ApplyStats {
  std::uint64_t unsupported_entries = 0;  // committed commands that this release cannot decode
  std::uint64_t write_failures = 0;       // of the state database
  bool write_failing = false;             // the last write of the state database failed
};

class Metastore final : public Proposer {
 public:
  // Opens or creates the store in `directory` (<data>/metastore), checks it, and publishes its
  // state. When this returns, the replica has applied the entries that it knows to be committed. In
  // a group of one, that includes every command that it ever reported as done. If the files are
  // damaged, returns data_loss with recovery steps and changes nothing.
  static Task<Result<std::unique_ptr<Metastore>>> open(Env& env, std::string directory,
                                                       MetastoreOptions options);
  ~Metastore() override;  // REQUIRES: close() has returned, or the node was killed

  // After a failed sync the process exits with kExitSyncFailed. If the disk is full or failing,
  // returns `unavailable` and changes nothing.
  Task<Result<CommandResult>> propose(Command command) override;
  ViewPtr view() const override;
  Event& changed() override;
  Task<Result<RaftIndex>> barrier(Nanos deadline) override;
  LeaderView leader() const override;
  bool caught_up() const override;

  ApplyStats apply_stats() const;

  // ---- for the cluster plane
  // The leader's side of Forwarder. Always returns a response body; errors are encoded in it.
  Task<std::string> serve_forwarded(std::string body, Nanos deadline);
  // Delivers a Raft message from another replica.
  void deliver(raft::Message message, const std::string& from_node);
  void node_exited(const std::string& node);  // see RaftNode

  // ---- for membership
  // Returns once the state database has synced everything that view() shows now.
  Task<Result<void>> sync_state();
  raftnode::Status raft_status() const;
  raft::ReplicaId replica() const;
  std::optional<raft::ReplicaId> replica_of(const std::string& node) const;
  bool empty() const;  // belongs to no group yet
  // See RaftNode. propose_change() uses the same deadline as proposals.
  Task<Result<void>> bootstrap(raft::Configuration configuration);
  Task<Result<void>> propose_change(raft::ConfigurationChange change);
  Task<Result<void>> transfer_leadership(std::string node, Nanos deadline);

  // Ends pending proposals, writes the clean-shutdown mark and closes the files. Later proposals
  // return `unavailable`. Does not transfer leadership; see transfer_leadership().
  Task<void> close();

 private:
  struct Impl;
  explicit Metastore(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::metastore
