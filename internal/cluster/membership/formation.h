#pragma once
// The start-up loop that makes this node a member of a cluster. Every two seconds it probes the
// configured peers, decides what to do (bootstrap.h), and then bootstraps or requests to join,
// until one of the two succeeds. Runs on the node's loop.
//
// It first writes the cluster id (and, for a bootstrap, the initial configuration) to node.json,
// and only then initialises the Raft store. After a crash at any point, the node therefore reaches
// the same decision again.
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "internal/cluster/membership/bootstrap.h"
#include "internal/cluster/membership/consensus.h"
#include "internal/cluster/membership/reasons.h"
#include "internal/cluster/peer/peers.h"
#include "pkg/async/task_group.h"

namespace narad::peer {
class Server;
}

namespace narad::cluster {

// The interface through which Formation reads and writes its node's state.
class FormationHost {
 public:
  virtual ~FormationHost() = default;
  virtual OwnDisk disk() const = 0;
  virtual wire::MemberInfo member_info() const = 0;
  virtual std::string leader() const = 0;    // node id; empty: none known
  virtual std::string data_dir() const = 0;  // for messages
  // Stores the cluster in node.json; durable on return. `bootstrap_members` is empty for a join.
  // The node leaves its present cluster if that is one of `former_clusters`.
  virtual Task<Result<>> adopt(std::uint64_t cluster_id,
                               std::vector<raft::Member> bootstrap_members,
                               std::vector<std::uint64_t> former_clusters) = 0;
  // Initialises the Raft store with this configuration; durable on return. The caller treats the
  // error `exists` as success.
  virtual Task<Result<>> bootstrap(std::vector<raft::Member> configuration) = 0;
};

enum class Formed : std::uint8_t {
  resumed,
  bootstrapped,
  joined,
  removed,  // the process is exiting with kExitRemoved
};

struct FormationOptions {
  Nanos every = std::chrono::seconds(2);
  Nanos probe_deadline = std::chrono::milliseconds(1500);
  Nanos join_deadline = std::chrono::seconds(10);
};

class Formation {
 public:
  // `addresses` has the endpoint of each peer in `rules`.
  Formation(Env& env, FormationHost& host, const Consensus& consensus, peer::Caller& caller,
            BootstrapRules rules, std::map<std::string, Endpoint> addresses,
            FormationOptions options = {});

  // Adds GET /peer/v1/who. Call it before the server listens and before run().
  void add_routes(peer::Server& server);
  // Returns when this node is a member, learns that it was removed, or has a disk error. It can
  // wait indefinitely; cancel it to stop.
  Task<Result<Formed>> run();
  Task<void> stop() { return tasks_.stop(); }
  // Makes one join attempt for a node that has already formed. Returns true if the node was
  // admitted, or learned that it was removed.
  Task<bool> rejoin();
  // Probes every configured peer and returns the reports within probe_deadline.
  Task<std::vector<PeerReport>> probe_peers();
  // Returns the reports of the latest round of probes, or none if it began before `since`.
  std::vector<PeerReport> reports_since(Nanos since) const;

  // Acts on the news that this node has been removed, from a heartbeat or a request to join.
  void removed(const wire::MemberRefusal& refusal);
  // removed() calls `leave` with the reason, perhaps repeatedly. It must end the process with
  // kExitRemoved. By default, that happens at once.
  void leave_with(std::function<void(std::string why)> leave) { leave_ = std::move(leave); }
  // Acts on the news that the cluster of `by` has replaced this node's. A node whose Raft store is
  // still untouched joins the new cluster. Any other node exits with kExitRemoved.
  void superseded(const peer::Sender& by);
  // While this is true, the node must drop Raft messages: they can only be from the former cluster.
  bool changing_cluster() const { return successor_.has_value(); }

  Standing::Phase phase() const { return phase_; }
  const std::string& detail() const { return detail_; }
  wire::WhoAnswer who() const;

 private:
  struct Probe;
  Task<void> probe(std::size_t index, std::shared_ptr<Probe> round);
  Task<Result<>> bootstrap(Bootstrap decision);
  Task<bool> try_join(Join decision);  // true: admitted, or phase_ is removed
  void set_phase(Standing::Phase phase, std::string detail);

  Env& env_;
  FormationHost& host_;
  const Consensus& consensus_;
  peer::Caller& caller_;
  const BootstrapRules rules_;
  const std::map<std::string, Endpoint> addresses_;
  const FormationOptions options_;
  std::function<void(std::string)> leave_ = [this](const std::string& why) {
    env_.process.exit(kExitRemoved, why);
  };
  Standing::Phase phase_ = Standing::Phase::starting;
  std::string detail_;
  std::size_t first_asked_ = 0;    // rotates the peer that gets the first join request
  std::optional<Join> successor_;  // the cluster to adopt in place of the one in node.json
  std::vector<PeerReport> reports_;
  Nanos reports_asked_at_{0};
  Event probed_;
  TaskGroup tasks_;
};

}  // namespace narad::cluster
