#include "internal/testing/nodetest/earlier_cluster_for_test.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/topics.h"
#include "internal/core/wire/move_messages.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kEarlierClusterId = 0xc1;

template <class Options>
Options with_the_secret() {
  Options options;
  options.secret = cluster_config("n1", 3).cluster.secret;
  return options;
}

Task<http::Response> report_that_it_serves(NodeRelease release) {
  wire::MoveReports report;
  report.release = std::move(release);
  report.host = wire::HostStatus{UnixMillis(1)};
  co_return http::json_response(200, wire::encode(report));
}

template <class T>
T outcome_on(sim::Sim& sim, EarlierNode& node, Task<T> task) {
  auto out = std::make_shared<std::optional<T>>();
  node.tasks.spawn("ask", keep(std::move(task), out));
  const bool has_ended = sim.run_until([&] { return out->has_value(); }, 1min);
  NARAD_ASSERT(has_ended);
  return std::move(**out);
}

}  // namespace

EarlierNode::EarlierNode(Env& env, std::string id, NodeRelease release)
    : tasks(env),
      env_(env),
      id_(std::move(id)),
      release_(std::move(release)),
      peers_(env, with_the_secret<peer::PeersOptions>(), *this, *this),
      lane_(env, peers_),
      server_(env, with_the_secret<peer::ServerOptions>(), *this),
      forwarder_(peers_) {
  tasks.spawn("start", start());
}

Task<void> EarlierNode::start() {
  datadir::DataDirOptions where;
  where.data_dir = "/data";
  where.node_id = id_;
  auto open = [&env = env_, where] {
    return datadir::DataDir::open(env.fs, env.random, UnixMillis(1), where);
  };
  data = (co_await blocking(env_, "data directory", std::move(open))).value();
  metastore::MetastoreOptions how{id_, false, {}, &forwarder_};
  how.raft.transport = this;
  store = (co_await metastore::Metastore::open(env_, data->metastore_path(), how)).value();
  peer::RaftLane::add_route(server_, [this](raft::Message message, const std::string& from) {
    store->deliver(std::move(message), from);
  });
  cluster::ProposalForwarder::add_route(server_, *store);
  server_.route("GET /peer/v1/moves", peer::Lane::control,
                [this](const peer::Sender&, const http::Request&) {
                  return report_that_it_serves(release_);
                });
  const Result<> listening = server_.listen({"", 7943});
  NARAD_ASSERT(listening.has_value());
}

Task<Result<>> EarlierNode::bootstrap(std::vector<raft::Member> members) {
  auto adopt = [&fs = env_.fs, identity = data->identity(), members] {
    return datadir::DataDir::adopt_cluster(fs, "/data", identity,
                                           {kEarlierClusterId, false, members});
  };
  NARAD_CO_TRY(auto identity, co_await blocking(env_, "adopt cluster", std::move(adopt)));
  data->set_identity(std::move(identity));
  co_return co_await store->bootstrap(raft::Configuration::make(std::move(members)).value());
}

void EarlierNode::send(const std::string& node, raft::Message message) {
  lane_.send(node, std::move(message));
}

peer::Sender EarlierNode::identity() const {
  return {id_, store ? store->replica() : raft::ReplicaId(), data->identity().cluster_id};
}

std::optional<raft::ReplicaId> EarlierNode::configured_replica(const std::string& node) const {
  return store->replica_of(node);
}

std::optional<Endpoint> EarlierNode::address_of(const std::string& node) const {
  return Endpoint{node, 7943};
}

EarlierCluster::EarlierCluster(std::uint64_t level, std::uint64_t seed) : Cluster(seed) {
  std::vector<raft::Member> members;
  for (int i = 1; i <= 3; ++i) {
    boot_earlier(i, {"0.14.0", level});
    members.push_back({earlier(i).store->replica(), cat("n", i), raft::MemberRole::voter});
  }
  for (int i = 1; i <= 3; ++i) outcome_on(sim, earlier(i), earlier(i).bootstrap(members)).value();
  sim.run_for(3s);
  enter(1, metastore::BootstrapCluster{to_hex16(kEarlierClusterId)});
  for (int i = 1; i <= 3; ++i) {
    enter(1, metastore::RegisterMember{cat("n", i),
                                       cat("n", i, ":7942"),
                                       cat("n", i, ":7943"),
                                       "boot",
                                       {earlier(i).data->disks().front().id},
                                       machine(1).clock().wall_millis()});
  }
  enter(1, metastore::RaiseFeatureLevel{level, earlier(1).store->view()->versions.members});
  enter(1, metastore::create_command(machine(1).env(), topic_spec("orders", 3)));
  sim.run_for(1s);
}

void EarlierCluster::stop(int i) {
  machine(i).kill(sim::Machine::Kill::process_exit);
  sim.run_for(100ms);
}

void EarlierCluster::boot_earlier(int i, const NodeRelease& release) {
  stop(i);
  machine(i).boot(
      [i, release](Env& env) { return std::make_shared<EarlierNode>(env, cat("n", i), release); });
  const bool has_started = sim.run_until([&] { return earlier(i).store != nullptr; }, 1min);
  NARAD_ASSERT(has_started);
}

void EarlierCluster::boot_current(int i, const std::vector<std::string>& without,
                                  const NodeOptions& options) {
  stop(i);
  Config config = cluster_config(cat("n", i), 3);
  config.cluster.upgrade_without = without;
  machine(i).boot(
      [config, options](Env& env) { return std::make_shared<Running>(env, config, options); });
}

void EarlierCluster::enter(int i, metastore::Command command) {
  const auto entered = outcome_on(sim, earlier(i), earlier(i).store->propose(std::move(command)));
  NARAD_ASSERT(entered.value().done(), entered.value().text);
}

bool EarlierCluster::await_ready(const std::vector<int>& nodes) {
  return sim.run_until([&] { return std::ranges::all_of(nodes, [&](int i) { return ready(i); }); },
                       2min);
}

std::string EarlierCluster::waits_for(int i) {
  std::string last;
  for (const auto& line : machine(i).log().lines()) {
    if (line.message == "waiting for the raise of the feature level") last = line.text;
  }
  return last;
}

}  // namespace narad::node
