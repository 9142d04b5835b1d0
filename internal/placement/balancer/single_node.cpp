#include "internal/placement/balancer/single_node.h"

#include <utility>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/features.h"
#include "internal/placement/planner/round_robin.h"
#include "pkg/base/text.h"

namespace narad::placement {
namespace {

Task<Result<void>> commit_alone(metastore::Metastore& metastore, metastore::Command command) {
  NARAD_CO_TRY(metastore::require_done(co_await metastore.propose(std::move(command))));
  co_return ok();
}

// There is no controller, so the node itself assigns the partitions that need an owner.
Task<Result<void>> assign_alone(metastore::Metastore& metastore) {
  for (auto& assignment : assign_unassigned(*metastore.view(), SIZE_MAX)) {
    metastore::Command command = std::move(assignment);
    NARAD_CO_TRY(co_await commit_alone(metastore, std::move(command)));
  }
  co_return ok();
}

}  // namespace

Task<Result<void>> register_alone(Env& env, metastore::Metastore& metastore, LoneMember self) {
  if (!self.new_cluster_id.empty()) {
    metastore::BootstrapCluster found;
    found.cluster_id = self.new_cluster_id;
    metastore::Command command = found;
    NARAD_CO_TRY(co_await commit_alone(metastore, std::move(command)));
  }
  // The raise comes first, so that no member is registered at a level that is not served.
  if (metastore.view()->feature_level < self.release.feature_level) {
    metastore::Command raise = metastore::RaiseFeatureLevel{self.release.feature_level,
                                                            metastore.view()->versions.members};
    NARAD_CO_TRY(co_await commit_alone(metastore, std::move(raise)));
  }
  metastore::RegisterMember member;
  member.version = self.release.version;
  member.feature_level = self.release.feature_level;
  member.id = self.id;
  member.http_addr = self.http_addr;
  member.cluster_addr = self.cluster_addr;
  member.boot_id = to_hex16(env.random.next());
  member.disks = self.disks;
  member.disk_paths = self.disk_paths;
  member.now = env.clock.wall_millis();
  metastore::Command command = std::move(member);
  NARAD_CO_TRY(co_await commit_alone(metastore, std::move(command)));
  co_return co_await assign_alone(metastore);
}

SingleNode::SingleNode(Env& env, std::string node, Parts parts, const Options& options)
    : env_(env),
      node_(std::move(node)),
      refresh_every_(options.refresh_every),
      capacity_(std::move(parts.capacity)),
      disk_faults_(std::move(parts.disk_faults)),
      metastore_(parts.metastore),
      faults_changed_(env),
      consensus_(parts.metastore),
      leadership_(env),
      balancer_(env, consensus_, leadership_, options.balancer),
      operations_(env,
                  {consensus_, leadership_, node_, &balancer_, nullptr, std::move(parts.drain)},
                  options.operations),
      tasks_(env) {
  balancer_.ask_sizes(parts.ask_size);
  operations_.ask_sizes(parts.ask_size);
  balancer_.shrink_with(parts.shrink);
}

void SingleNode::start() {
  tasks_.spawn("single node", run());
  tasks_.spawn("disk faults", follow_faults());
  balancer_.start();
}

Task<void> SingleNode::stop() {
  co_await tasks_.stop();
  co_await balancer_.stop();
}

// Keeps the state current that the controller and heartbeats maintain on a leader with peers.
Task<void> SingleNode::run() {
  for (;;) {
    leadership_.capacities[node_] = capacity_();
    const cluster::RaftView raft = consensus_.raft();
    const std::uint64_t term = raft.leads ? raft.term : 0;
    if (std::exchange(leadership_.term, term) != term) leadership_.began.notify_all();
    co_await sleep_for(env_, refresh_every_);
  }
}

Task<void> SingleNode::follow_faults() {
  for (;;) {
    // A proposal fails if the metastore cannot write, which the metastore reports itself.
    (void)co_await record_faults();
    (void)co_await faults_changed_.wait_for(refresh_every_);
  }
}

Task<Result<void>> SingleNode::record_faults() {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::Member* self = view->members.find(node_);
  if (self == nullptr) co_return ok();
  metastore::RegisterMember entry{self->id,      self->http_addr,     self->cluster_addr,
                                  self->boot_id, self->disks,         env_.clock.wall_millis(),
                                  self->version, self->feature_level, self->disk_paths};
  metastore::set_disk_faults(entry, *view, disk_faults_());
  if (entry.disk_faults != self->disk_faults) {
    metastore::Command command = std::move(entry);
    NARAD_CO_TRY(co_await commit_alone(metastore_, std::move(command)));
  }
  co_return co_await assign_alone(metastore_);
}

}  // namespace narad::placement
