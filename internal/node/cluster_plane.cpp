#include "internal/node/cluster_plane.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/membership/addresses.h"
#include "internal/cluster/membership/upgrade_wait.h"
#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/features.h"
#include "internal/messages/broker/partition_sizes.h"
#include "internal/messages/broker/peer_routes.h"
#include "internal/node/cluster_options.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::node {
namespace {

constexpr std::size_t kUpgradeBodyBytes = std::size_t{128} << 20U;
constexpr Nanos kUpgradeGrace = std::chrono::seconds(2);  // for a proposal of the same raise

std::map<std::string, Endpoint> peer_addresses(const Config& config, const std::string& self) {
  std::map<std::string, Endpoint> addresses;
  for (const ClusterPeer& peer : config.cluster.peers) {
    if (peer.id == self) continue;
    // The configuration was checked when it was read.
    if (auto at = parse_endpoint(peer.addr)) addresses.emplace(peer.id, at.value());
  }
  return addresses;
}

std::string own_peer_address(const Config& config, const std::string& self) {
  if (!config.cluster.advertise_addr.empty()) return config.cluster.advertise_addr;
  for (const ClusterPeer& peer : config.cluster.peers) {
    if (peer.id == self) return peer.addr;
  }
  return {};
}

cluster::BootstrapRules rules(const Config& config, const std::string& self) {
  std::vector<std::string> ids;
  for (const ClusterPeer& peer : config.cluster.peers) ids.push_back(peer.id);
  return cluster::rules_of(self, std::move(ids), config.cluster.initial_members,
                           config.cluster.bootstrap);
}

peer::PeersOptions peers_options(const Config& config, monitor::CallMetrics& calls) {
  peer::PeersOptions options;
  options.counter_of = [&calls](std::string_view target) { return calls.counter_of(target); };
  options.secret = config.cluster.secret;
  options.previous_secret = config.cluster.previous_secret;
  options.insecure = !config.security.enabled;
  return options;
}
peer::ServerOptions server_options(const Config& config, std::size_t body_bytes_max) {
  peer::ServerOptions options;
  options.buffered_bytes_max = body_bytes_max;
  // A batch that a slow link cannot carry within this time would be sent again for ever.
  options.read_timeout = options.deadline_max;
  options.secret = config.cluster.secret;
  options.previous_secret = config.cluster.previous_secret;
  options.insecure = !config.security.enabled;
  return options;
}

}  // namespace

Result<void> ClusterPlane::check(const Config& config) {
  if (config.cluster.secret.empty() && config.security.enabled) {
    return Error(Errc::invalid_argument,
                 "cluster.peers names other nodes, but no cluster secret is set to authenticate "
                 "them. Set NARAD_CLUSTER_SECRET to the same long random string on every node "
                 "(generate one with: openssl rand -hex 32), or set security.enabled=false "
                 "(NARAD_SECURITY_ENABLED=false) if only trusted hosts can reach the network.");
  }
  return ok();
}

Result<void> ClusterPlane::check_epoch(const datadir::DataDir& data,
                                       const metastore::State& state) {
  const auto& former = data.identity().former_clusters;
  if (std::ranges::find(former, parse_hex16(state.cluster_id).value_or(0)) == former.end()) {
    return ok();
  }
  return Error(Errc::conflict,
               cat(data.metastore_path(),
                   " is from before the quorum recovery that node.json records. If narad recover "
                   "quorum was interrupted on this node, run it again. If the recovered cluster is "
                   "running, move that directory away, and this node rejoins it"));
}

ClusterPlane::ClusterPlane(Env& env, const Config& config, datadir::DataDir& data,
                           NodeRelease release, std::size_t body_bytes_max,
                           metrics::Registry& registry)
    : env_(env),
      config_(config),
      data_(data),
      boot_id_(to_hex16(env.random.next())),
      release_(std::move(release)),
      configured_(peer_addresses(config, data.identity().node_id)),
      call_metrics_(registry),
      peers_(env, peers_options(config, call_metrics_), *this, *this),
      server_(env, server_options(config, body_bytes_max), *this),
      raft_lane_(env, peers_),
      forwarder_(peers_),
      owners_(peers_) {}

ClusterPlane::~ClusterPlane() = default;

void ClusterPlane::attach(metastore::Metastore& metastore,
                          std::function<wire::DrainStatus()> drain) {
  metastore_ = &metastore;
  consensus_ = std::make_unique<cluster::RaftConsensus>(metastore);
  // Membership asks this object for the node's identity, which needs the metastore.
  membership_.reset(new cluster::Membership(env_, *this, *consensus_, peers_,
                                            rules(config_, data_.identity().node_id), configured_,
                                            std::move(drain), membership_options(config_)));
  links_ = std::make_unique<links::LinkWatch>(env_, data_.identity().node_id,
                                              config_.replication.failover_after, metastore, peers_,
                                              server_);
  stop_notice_ = std::make_unique<links::StopNotice>(env_, *links_, peers_, server_);
  server_.serve_detours(*this, peers_);
  auto balancer = std::make_unique<placement::Balancer>(
      env_, *consensus_, membership_->leadership(), balancer_options(config_));
  balancer_ = balancer.get();
  membership_->place_with(std::move(balancer));
  placement::Operations::Parts parts{*consensus_, membership_->leadership(),
                                     data_.identity().node_id, balancer_, &peers_};
  parts.why_needed_as_relay = [this](const std::string& node, const std::set<std::string>& absent) {
    return links_->why_needed_as_relay(node, absent);
  };
  operations_ =
      std::make_unique<placement::Operations>(env_, std::move(parts), operations_options(config_));
  if (!metastore::awaits_raise(*metastore.view())) return;
  upgrade_wait_ = std::make_unique<cluster::UpgradeWait>(
      env_, *membership_, *consensus_, peers_, member_info(), config_.cluster.upgrade_without);
}

Task<Result<void>> ClusterPlane::await_raise() {
  peer::ServerOptions options = server_options(config_, kUpgradeBodyBytes);
  options.why_incomplete =
      cat("node ", data_.identity().node_id, " waits for the raise of the feature level");
  upgrade_server_ =
      std::make_unique<peer::Server>(env_, std::move(options), static_cast<peer::Self&>(*this));
  upgrade_wait_->add_routes(*upgrade_server_);
  NARAD_CO_TRY(listen_with_raft(*upgrade_server_));
  NARAD_CO_TRY(co_await upgrade_wait_->run());
  // The earlier release must find the raise before it finds anything that this one has written.
  NARAD_CO_TRY(co_await metastore_->sync_state());
  co_await upgrade_server_->stop(kUpgradeGrace);
  co_return ok();
}

void ClusterPlane::shrink_with(placement::Balancer::Shrink shrink) {
  balancer_->shrink_with(std::move(shrink));
}

Result<void> ClusterPlane::listen(broker::LocalBroker& local, broker::LongPollNotifier& notifier,
                                  moves::host::MoveHandlers moves) {
  NARAD_ASSERT(metastore_ != nullptr);
  membership_->add_routes(server_);
  operations_->add_routes(server_);
  ask_size_ = broker::sizes_at_owners(env_, data_.identity().node_id, local, owners_);
  balancer_->ask_sizes(ask_size_);
  operations_->ask_sizes(ask_size_);
  broker::add_broker_routes(server_, local, notifier);
  moves::host::add_move_routes(server_, std::move(moves));
  if (config_.security.cluster_tls_cert_file.empty())
    // Operator: See [TLS between nodes](operate/security.md#tls).
    NARAD_LOG_WARN(env_.log,
                   "nodes talk to each other without TLS: anyone on the network path can read and "
                   "change messages; set security.cluster_tls_cert_file, _key_file and _ca_file, "
                   "or restrict the network to trusted hosts",
                   {"cluster_addr", config_.cluster.addr});
  return listen_with_raft(server_);
}

Result<void> ClusterPlane::listen_with_raft(peer::Server& server) {
  peer::RaftLane::add_route(server, [this](raft::Message m, const std::string& from) {
    membership_->heard_from(from);
    if (may_run_raft() && !membership_->changing_cluster()) metastore_->deliver(std::move(m), from);
  });
  peers_.on_exit([this](const std::string& node) { metastore_->node_exited(node); });
  cluster::ProposalForwarder::add_route(server, *metastore_);
  NARAD_TRY(Endpoint at, parse_endpoint(config_.cluster.addr));
  return server.listen(at);
}

// An election among nodes that wait would take the leadership from those that still serve.
bool ClusterPlane::may_run_raft() const {
  return metastore_ != nullptr && (!upgrade_wait_ || upgrade_wait_->may_run_raft());
}

void ClusterPlane::start() {
  membership_->start();
  links_->start();
}

Task<void> ClusterPlane::transfer_leadership() {
  if (membership_) (void)co_await membership_->hand_over();
}

Task<void> ClusterPlane::stop(Nanos grace) {
  if (upgrade_wait_) co_await upgrade_wait_->stop();
  if (upgrade_server_) co_await upgrade_server_->stop(grace);
  if (membership_) co_await membership_->stop();
  if (links_) co_await links_->stop();
  co_await server_.stop(grace);
  co_await raft_lane_.stop();
  co_await peers_.stop();
}

// A different secret or different TLS settings come first, because they cause the other reasons.
std::vector<std::string> ClusterPlane::why_not_ready() const {
  std::vector<std::string> reasons = membership_->why_not_ready();
  const std::string said = joined(reasons);
  auto place = reasons.begin();
  for (const std::string& mismatch : peers_.mismatches()) {
    if (said.find(mismatch) == said.npos)
      place = reasons.insert(place, cat("peer: ", mismatch)) + 1;
  }
  for (const std::string& link : links_->broken_links()) reasons.push_back(cat("link: ", link));
  return reasons;
}

placement::BalancerReport ClusterPlane::balance() const {
  return consensus_->raft().leads ? balancer_->report() : placement::BalancerReport{};
}

void ClusterPlane::send(const std::string& node, raft::Message message) {
  if (may_run_raft()) raft_lane_.send(node, std::move(message));
}

// ---- identities and addresses ----------------------------------------------------------------

peer::Sender ClusterPlane::identity() const {
  peer::Sender self;
  self.node_id = data_.identity().node_id;
  self.replica = metastore_ != nullptr ? metastore_->replica() : raft::ReplicaId(0);
  self.cluster_id = data_.identity().cluster_id;
  self.former_clusters = data_.identity().former_clusters;
  return self;
}

void ClusterPlane::superseded(const peer::Sender& by) const {
  if (membership_) membership_->superseded(by);
}

std::optional<raft::ReplicaId> ClusterPlane::configured_replica(const std::string& node) const {
  return metastore_ != nullptr ? metastore_->replica_of(node) : std::nullopt;
}

std::optional<Endpoint> ClusterPlane::address_of(const std::string& node) const {
  return membership_ ? membership_->address_of(node) : std::nullopt;
}

// ---- formation ---------------------------------------------------------------------------------

cluster::OwnDisk ClusterPlane::disk() const {
  const datadir::Identity& identity = data_.identity();
  cluster::OwnDisk own;
  own.node = identity.node_id;
  own.replica = metastore_->replica();
  own.raft_empty = metastore_->empty();
  own.cluster_id = identity.cluster_id;
  own.bootstrap_members = identity.bootstrap_members;
  own.joined = identity.joined;
  own.term = metastore_->raft_status().term.value();
  return own;
}

wire::MemberInfo ClusterPlane::member_info() const {
  const std::string& self = data_.identity().node_id;
  const std::string own = own_peer_address(config_, self);
  wire::MemberInfo info;
  info.id = self;
  info.replica = metastore_->replica();
  info.boot_id = boot_id_;
  info.release = release_;
  info.zone = config_.cluster.zone;
  info.http_addr = cluster::advertised(config_.http.addr, own, self);
  info.cluster_addr = config_.cluster.advertise_addr.empty()
                          ? cluster::advertised(config_.cluster.addr, own, self)
                          : own;
  for (const datadir::Disk& disk : data_.disks()) {
    if (!disk.missing.empty()) continue;
    info.disks.push_back(disk.id);
    info.disk_paths.push_back(metastore::reported_disk_path(disk.path));
  }
  if (outlived_) info.outlived = outlived_();
  if (store_fault_) info.store_fault = store_fault_();
  if (disk_faults_) info.disk_faults = disk_faults_();
  return info;
}

std::string ClusterPlane::leader() const { return metastore_->leader().node; }

Task<Result<>> ClusterPlane::adopt(std::uint64_t cluster_id,
                                   std::vector<raft::Member> bootstrap_members,
                                   std::vector<std::uint64_t> former_clusters) {
  datadir::Identity before = data_.identity();
  if (std::ranges::find(former_clusters, before.cluster_id) != former_clusters.end()) {
    before.cluster_id = 0;
  }
  if (before.cluster_id == 0) before.former_clusters = std::move(former_clusters);
  datadir::Adoption adoption;
  adoption.cluster_id = cluster_id;
  adoption.joined = bootstrap_members.empty();
  adoption.bootstrap_members = std::move(bootstrap_members);
  auto job = [&fs = env_.fs, root = data_.root(), before, adoption] {
    return datadir::DataDir::adopt_cluster(fs, root, before, adoption);
  };
  NARAD_CO_TRY(auto identity, co_await blocking(env_, "adopt cluster", std::move(job)));
  data_.set_identity(std::move(identity));
  co_return ok();
}

Task<Result<>> ClusterPlane::bootstrap(std::vector<raft::Member> configuration) {
  NARAD_CO_TRY(auto made, raft::Configuration::make(std::move(configuration)));
  co_return co_await metastore_->bootstrap(std::move(made));
}

}  // namespace narad::node
