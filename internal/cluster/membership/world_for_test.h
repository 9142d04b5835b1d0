#pragma once
// Test fixture: nodes with real peer connections and real membership on simulated machines. They
// share one fake Raft group; cluster_sim_test.cpp tests the same over real Raft.
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/membership/addresses.h"
#include "internal/cluster/membership/membership.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/peer/server.h"
#include "internal/placement/balancer/operations.h"
#include "pkg/base/text.h"
#include "pkg/sim/machine.h"

namespace narad::cluster::testing {

using namespace std::chrono_literals;

inline constexpr std::uint16_t kPort = 7943;

// Gives `membership` a balancer with the default options, and returns that.
placement::Balancer& add_balancer(Env& env, Consensus& consensus, Membership& membership);

// What survives a node: its disk, and what its operator configured.
struct NodeSetup {
  std::string node;
  OwnDisk disk;
  std::string disk_id = "d1";
  std::string boot_id = "b0";
  std::string http_addr;
  std::string host;
  std::vector<std::string> peers;
  std::vector<std::string> initial_members;
  bool forced = false;
  bool started = false;  // form() has answered, and membership was started
  std::optional<Formed> formed;
};

class FakeConsensus;

// The group itself: applies at once, everywhere.
class FakeRaftGroup {
 public:
  metastore::State state;
  std::uint64_t term = 0;
  std::string leader;
  raft::Configuration configuration;
  std::set<ReplicaId> begun;  // replicas whose store has the initial configuration
  std::set<std::string> cut;  // nodes that neither hear nor are heard by Raft
  bool quorum = true;
  Nanos entry_takes = 2ms;
  std::uint64_t barriers = 0;
  bool checks = true;                  // of the state, after each entry; large ones take long
  std::vector<std::string> proposals;  // op names, in order
  // Called before an entry is applied; for races.
  std::function<void(const metastore::Command&)> before_apply;

  void elect(const std::string& node);
  void begin(const raft::Configuration& c, ReplicaId self);
  metastore::CommandResult apply(const metastore::Command& c);
  void tell_all();
  std::map<std::string, FakeConsensus*> nodes;
};

class FakeConsensus final : public Consensus {
 public:
  FakeConsensus(Env& env, FakeRaftGroup& raft_group, NodeSetup& setup);
  ~FakeConsensus() override;
  bool member() const;
  void tell();

  RaftView raft() const override;
  bool caught_up() const override { return member() && !raft_group_.leader.empty(); }
  metastore::ViewPtr view() const override { return view_; }
  Event& changed() override { return changed_; }

  Task<Result<metastore::CommandResult>> propose(metastore::Command command) override;
  Task<Result<RaftIndex>> barrier(Nanos) override;
  Task<Result<>> propose_change(raft::ConfigurationChange change) override;
  Task<Result<>> transfer_leadership(std::string node, Nanos) override;

 private:
  Env& env_;
  FakeRaftGroup& raft_group_;
  NodeSetup& setup_;
  metastore::ViewPtr view_ = std::make_shared<const metastore::State>();
  Event changed_;
};

class TestNode final : public FormationHost, public peer::Self, public peer::AddressBook {
 public:
  TestNode(Env& env, FakeRaftGroup& raft_group, NodeSetup& setup);

  // ---- FormationHost
  OwnDisk disk() const override { return setup.disk; }
  wire::MemberInfo member_info() const override;
  std::string leader() const override { return consensus.leader_node(); }
  std::string data_dir() const override { return "/data"; }
  Task<Result<>> adopt(std::uint64_t cluster_id, std::vector<raft::Member> bootstrap_members,
                       std::vector<std::uint64_t>) override;
  Task<Result<>> bootstrap(std::vector<raft::Member> configuration) override;

  // ---- Self, AddressBook
  peer::Sender identity() const override;
  std::optional<ReplicaId> configured_replica(const std::string& node) const override;
  std::optional<Endpoint> address_of(const std::string& node) const override;

  Env& env;
  FakeRaftGroup& raft_group;
  NodeSetup& setup;
  wire::DrainStatus drain;
  FakeConsensus consensus;
  peer::Peers peers;
  peer::Server server;
  Membership membership;
  placement::Balancer& balancer;
  placement::Operations operations;
  TaskGroup group;

 private:
  // It takes no more messages as soon as it hears that it is held.
  wire::DrainStatus drain_now() const;
  static peer::PeersOptions peers_options();
  static peer::ServerOptions server_options();
  std::map<std::string, Endpoint> configured() const;
  static Task<void> form(TestNode* n);
};

// n1, n2, … each on its machine host-n1, host-n2, …
class World {
 public:
  explicit World(int nodes, std::uint64_t seed = 1, int configured = 0);
  void add(const std::string& id, std::vector<std::string> peers);
  // A disk without anything on it.
  void wipe(const std::string& id);
  void boot(const std::string& id);
  void boot_all();
  // The process dies; if it led, nobody leads until elect().
  void kill(const std::string& id);
  bool until(const std::function<bool()>& done, Nanos limit = 60s);
  bool all_started();
  bool all_registered();
  // Boots all and waits until they are members.
  bool form();
  NodeSetup& setup(const std::string& id) { return *setups.at(id); }
  sim::Machine& machine(const std::string& id) { return *machines.at(id); }
  TestNode& node(const std::string& id) { return machine(id).component<TestNode>(); }
  const metastore::Member* member(const std::string& id);
  std::string configuration() { return raft::describe(raft_group.configuration); }
  std::string roles();

  sim::Sim sim;
  sim::SimNet net;
  FakeRaftGroup raft_group;
  std::map<std::string, std::unique_ptr<NodeSetup>> setups;
  std::map<std::string, std::unique_ptr<sim::Machine>> machines;

 private:
  std::uint64_t last_replica_ = 0x100;
  int boots_ = 0;
};

}  // namespace narad::cluster::testing
