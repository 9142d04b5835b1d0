#include "internal/cluster/membership/world_for_test.h"

namespace narad::cluster::testing {

placement::Balancer& add_balancer(Env& env, Consensus& consensus, Membership& membership) {
  auto balancer = std::make_unique<placement::Balancer>(env, consensus, membership.leadership());
  placement::Balancer& added = *balancer;
  membership.place_with(std::move(balancer));
  return added;
}

void FakeRaftGroup::elect(const std::string& node) {
  leader = node;
  ++term;
  tell_all();
}

void FakeRaftGroup::begin(const raft::Configuration& c, ReplicaId self) {
  if (configuration.empty()) configuration = c;
  begun.insert(self);
  std::size_t there = 0;
  for (ReplicaId v : configuration.voters()) there += begun.contains(v) ? 1 : 0;
  if (leader.empty() && there >= configuration.voter_count() / 2 + 1) {
    elect(configuration.find(*begun.begin())->node);
  }
}

metastore::CommandResult FakeRaftGroup::apply(const metastore::Command& c) {
  if (before_apply) before_apply(c);
  proposals.emplace_back(metastore::op_name(c));
  auto result = metastore::apply(state, state.applied.next(), c);
  if (checks) metastore::check_invariants(state);
  tell_all();
  return result;
}

FakeConsensus::FakeConsensus(Env& env, FakeRaftGroup& raft_group, NodeSetup& setup)
    : env_(env), raft_group_(raft_group), setup_(setup), changed_(env) {
  raft_group_.nodes[setup_.node] = this;
}

FakeConsensus::~FakeConsensus() {
  if (auto at = raft_group_.nodes.find(setup_.node);
      at != raft_group_.nodes.end() && at->second == this) {
    raft_group_.nodes.erase(at);
  }
}

bool FakeConsensus::member() const {
  const raft::Member* m = raft_group_.configuration.find_node(setup_.node);
  // A node without a cluster refuses what Raft sends it.
  return m != nullptr && m->replica == setup_.disk.replica && setup_.disk.cluster_id != 0 &&
         !raft_group_.cut.contains(setup_.node);
}

void FakeConsensus::tell() {
  if (member()) {
    view_ = std::make_shared<const metastore::State>(raft_group_.state);
    setup_.disk.raft_empty = false;
  }
  changed_.notify_all();
}

RaftView FakeConsensus::raft() const {
  RaftView v;
  v.self = setup_.disk.replica;
  v.term = raft_group_.term;
  if (!member()) return v;
  v.configuration = raft_group_.configuration;
  v.leader = raft_group_.leader;
  v.leads = raft_group_.leader == setup_.node && raft_group_.quorum;
  for (const raft::Member& m : raft_group_.configuration.members()) {
    const auto at = raft_group_.nodes.find(m.node);
    if (at == raft_group_.nodes.end() || at->second->setup_.disk.replica != m.replica) continue;
    if (raft_group_.cut.contains(m.node)) continue;
    v.reachable.insert(m.replica);
    if (m.role == raft::MemberRole::learner) v.caught_up.push_back(m.replica);
  }
  return v;
}

Task<Result<metastore::CommandResult>> FakeConsensus::propose(metastore::Command command) {
  co_await sleep_for(env_, raft_group_.entry_takes);
  if (!member() || raft_group_.leader.empty() || !raft_group_.quorum) {
    co_return Error(Errc::unavailable, "no leader");
  }
  co_return raft_group_.apply(command);
}

Task<Result<RaftIndex>> FakeConsensus::barrier(Nanos) {
  ++raft_group_.barriers;
  co_await sleep_for(env_, 1ms);
  if (!member() || raft_group_.leader.empty() || !raft_group_.quorum) {
    co_return Error(Errc::unavailable, "no majority confirmed the round");
  }
  co_return raft_group_.state.applied;
}

Task<Result<>> FakeConsensus::propose_change(raft::ConfigurationChange change) {
  co_await sleep_for(env_, raft_group_.entry_takes);
  if (!raft().leads) co_return Error(Errc::not_leader, "not the leader");
  NARAD_CO_TRY(raft_group_.configuration, raft::apply(raft_group_.configuration, change));
  raft_group_.tell_all();
  co_return ok();
}

Task<Result<>> FakeConsensus::transfer_leadership(std::string node, Nanos) {
  co_await sleep_for(env_, raft_group_.entry_takes);
  raft_group_.elect(node);
  co_return ok();
}

void FakeRaftGroup::tell_all() {
  for (auto& [id, node] : nodes) node->tell();
}

TestNode::TestNode(Env& env, FakeRaftGroup& raft_group, NodeSetup& setup)
    : env(env),
      raft_group(raft_group),
      setup(setup),
      consensus(env, raft_group, setup),
      peers(env, peers_options(), *this, *this),
      server(env, server_options(), *this),
      membership(env, *this, consensus, peers,
                 rules_of(setup.node, setup.peers, setup.initial_members, setup.forced),
                 configured(), [this] { return drain_now(); }),
      balancer(add_balancer(env, consensus, membership)),
      operations(env, {consensus, membership.leadership(), setup.node, &balancer, &peers}),
      group(env) {
  membership.add_routes(server);
  operations.add_routes(server);
  auto listening = server.listen(Endpoint{"", kPort});
  NARAD_ASSERT(listening.has_value());
  setup.started = false;
  setup.formed.reset();
  consensus.tell();
  group.spawn("form", form(this));
}

wire::MemberInfo TestNode::member_info() const {
  return {setup.node,
          setup.disk.replica,
          setup.boot_id,
          setup.http_addr,
          cat(setup.host, ":", kPort),
          {setup.disk_id},
          {"dev", kSupportedFeatureLevel}};
}

Task<Result<>> TestNode::adopt(std::uint64_t cluster_id,
                               std::vector<raft::Member> bootstrap_members,
                               std::vector<std::uint64_t>) {
  co_await sleep_for(env, 1ms);
  setup.disk.cluster_id = cluster_id;
  setup.disk.joined = bootstrap_members.empty();
  setup.disk.bootstrap_members = std::move(bootstrap_members);
  co_return ok();
}

Task<Result<>> TestNode::bootstrap(std::vector<raft::Member> configuration) {
  co_await sleep_for(env, 1ms);
  setup.disk.raft_empty = false;
  raft_group.begin(raft::Configuration::make(std::move(configuration)).value(), setup.disk.replica);
  consensus.tell();
  co_return ok();
}

peer::Sender TestNode::identity() const {
  return {setup.node, setup.disk.replica, setup.disk.cluster_id};
}

std::optional<ReplicaId> TestNode::configured_replica(const std::string& node) const {
  const RaftView raft = consensus.raft();
  const raft::Member* m = raft.configuration.find_node(node);
  if (m == nullptr) return std::nullopt;
  return m->replica;
}

std::optional<Endpoint> TestNode::address_of(const std::string& node) const {
  return membership.address_of(node);
}

wire::DrainStatus TestNode::drain_now() const {
  wire::DrainStatus now = drain;
  const metastore::Member* m = raft_group.state.members.find(setup.node);
  if (m != nullptr) now.hold_id = m->hold_id;
  return now;
}

peer::PeersOptions TestNode::peers_options() {
  peer::PeersOptions o;
  o.secret = "secret";
  return o;
}

peer::ServerOptions TestNode::server_options() {
  peer::ServerOptions o;
  o.secret = "secret";
  return o;
}

std::map<std::string, Endpoint> TestNode::configured() const {
  std::map<std::string, Endpoint> out;
  for (const std::string& p : setup.peers) out[p] = Endpoint{cat("host-", p), kPort};
  return out;
}

Task<void> TestNode::form(TestNode* n) {
  auto formed = co_await n->membership.form();
  NARAD_ASSERT(formed.has_value(), formed.error().text());
  n->setup.formed = formed.value();
  if (formed.value() == Formed::removed) co_return;
  n->membership.start();
  n->setup.started = true;
}

World::World(int nodes, std::uint64_t seed, int configured) : sim(seed), net(sim) {
  std::vector<std::string> ids;
  for (int i = 1; i <= (configured != 0 ? configured : nodes); ++i) ids.push_back(cat("n", i));
  for (int i = 1; i <= nodes; ++i) add(cat("n", i), ids);
}

void World::add(const std::string& id, std::vector<std::string> peers) {
  auto setup = std::make_unique<NodeSetup>();
  setup->node = id;
  setup->host = cat("host-", id);
  setup->http_addr = cat(setup->host, ":7942");
  setup->peers = std::move(peers);
  setups[id] = std::move(setup);
  wipe(id);
  machines[id] =
      std::make_unique<sim::Machine>(sim, net, static_cast<int>(machines.size()), cat("host-", id));
}

void World::wipe(const std::string& id) {
  NodeSetup& s = setup(id);
  s.disk = OwnDisk{};
  s.disk.node = id;
  s.disk.replica = ReplicaId(++last_replica_);
}

void World::boot(const std::string& id) {
  NodeSetup& s = setup(id);
  s.boot_id = cat("b", ++boots_);
  machine(id).boot([this, &s](Env& env) { return std::make_shared<TestNode>(env, raft_group, s); });
}

void World::boot_all() {
  for (auto& [id, m] : machines) boot(id);
}

void World::kill(const std::string& id) {
  machine(id).kill(sim::Machine::Kill::power_cut);
  if (raft_group.leader == id) {
    raft_group.leader.clear();
    raft_group.tell_all();
  }
}

bool World::until(const std::function<bool()>& done, Nanos limit) {
  return sim.run_until(done, limit);
}

bool World::all_started() {
  for (auto& [id, s] : setups) {
    if (machine(id).up() && !s->started) return false;
  }
  return true;
}

bool World::all_registered() {
  for (auto& [id, s] : setups) {
    if (machine(id).up() && !raft_group.state.members.contains(id)) return false;
  }
  return true;
}

bool World::form() {
  boot_all();
  return until([&] { return all_started() && all_registered(); });
}

const metastore::Member* World::member(const std::string& id) {
  return raft_group.state.members.find(id);
}

std::string World::roles() {
  std::map<std::string, std::string> by_node;
  for (const raft::Member& m : raft_group.configuration.members()) {
    by_node[m.node] = m.role == raft::MemberRole::voter ? "" : "L";
  }
  std::string out;
  for (const auto& [id, role] : by_node) out += cat(out.empty() ? "" : " ", id, role);
  return out;
}

}  // namespace narad::cluster::testing
