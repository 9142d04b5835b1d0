#pragma once
// The state of a Node, which its source files share. Private to this directory.
#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "internal/core/config/shared_settings.h"
#include "internal/core/metrics/narad_metrics.h"
#include "internal/frontend/api/api.h"
#include "internal/messages/broker/broker.h"
#include "internal/messages/broker/drain.h"
#include "internal/messages/deadletter/dead_letter_service.h"
#include "internal/messages/dispatch/source.h"
#include "internal/messages/freeing/relief.h"
#include "internal/messages/queue_admin/queue_service.h"
#include "internal/messages/queue_admin/redriver.h"
#include "internal/node/client_listeners.h"
#include "internal/node/cluster_plane.h"
#include "internal/node/descriptor_budget.h"
#include "internal/node/fanout_parts.h"
#include "internal/node/metrics_listener.h"
#include "internal/node/move_parts.h"
#include "internal/node/node.h"
#include "internal/node/node_envs.h"
#include "internal/node/tiering_parts.h"
#include "internal/node/waiting_listeners.h"
#include "internal/operations/admin/admin.h"
#include "internal/operations/admin/disks.h"
#include "internal/operations/admin/replicas.h"
#include "internal/operations/admin/usage.h"
#include "internal/operations/monitor/host_status.h"
#include "internal/operations/monitor/monitor.h"
#include "internal/operations/monitor/node_metrics.h"
#include "internal/operations/quarantine/quarantine_service.h"
#include "internal/operations/rollback_watch/restore_watch.h"
#include "internal/operations/store_admin/store_admin.h"
#include "internal/operations/store_admin/store_choice.h"
#include "internal/placement/balancer/single_node.h"
#include "internal/placement/plans/plan_service.h"
#include "internal/replication/mirror/mirror_service.h"
#include "internal/replication/replicas/replica_service.h"
#include "internal/replication/scrub/scrub.h"
#include "internal/replication/scrub/verifier.h"
#include "internal/security/security.h"
#include "internal/storage/partitions/clock_watch.h"
#include "internal/storage/partitions/disk_upkeep.h"
#include "internal/storage/partitions/expiry.h"
#include "internal/storage/partitions/stall_watch.h"
#include "internal/storage/partitions/storage_watch.h"
#include "internal/storage/partitions/topic_cleanup.h"
#include "pkg/async/task_group.h"
#include "pkg/base/text.h"
#include "pkg/env/io_loops.h"

namespace narad::node {

using Source = dispatch::SourceOf<ingress::Ingress>;

// Members are in the order of start(); stop() goes through them backwards.
struct Node::Impl {
  Impl(Env& e, Config c, NodeOptions o)
      : envs(e, o), config(std::move(c)), options(std::move(o)), phase_ended(e), tasks(e) {
    metrics::declare_narad_metrics(registry);
    if (!config.metrics.per_partition) registry.drop_label("partition");
  }

  Task<Result<void>> start();
  Task<Result<void>> open_all();
  Task<Result<void>> open_data();
  Task<Result<void>> open_metastore();
  Task<Result<void>> await_raise();
  Task<void> start_clock();
  Task<Result<void>> open_parts();
  storage::PartitionsOptions partitions_options();
  Task<Result<void>> start_http(Endpoint at);
  void open_replication();
  Task<Result<void>> open_ingress();
  Result<void> may_mirror();
  Task<Result<wire::MirrorReport>> await_mirror(wire::MirrorQuery query);
  void open_monitor();
  Task<void> start_upkeep();
  void open_plans();
  void open_queues();
  void connect_backlog();
  void open_freeing();
  Result<void> serve_peers();
  void open_broker();
  void open_admin();
  void start_dispatching();
  void start_loops();
  Task<void> become_member();
  Task<void> check_disks();
  Task<void> serve_anyway();
  bool is_registered() const;
  void become_ready();
  Task<void> stop();
  Task<void> close_parts();
  void destroy_parts();
  void leave_cluster(const std::string& why);

  std::optional<std::uint64_t> undispatched() const {
    if (!ingress->is_open() || !dispatcher) return std::nullopt;
    return dispatcher->undispatched();
  }

  wire::MoveReports move_reports() const {
    wire::MoveReports r{moves->reports(), monitor->disk_use(), options.release,
                        storage->missing().size()};
    if (replicas) std::ranges::move(replicas->move_reports(), std::back_inserter(r.moves));
    if (const auto s = drain ? drain->status() : wire::DrainStatus{}; s.wal_open) {
      r.ingress = wire::IngressStatus{s.drain_id != RaftIndex(0), s.unanswered, s.wal_records};
    }
    r.host = monitor::host_status(clock_of_machine.wall_millis(), options.certificates,
                                  !config.cluster.previous_secret.empty());
    if (plane) r.host->broken_links = plane->links().broken_links();
    if (broker) r.host->troubles = monitor::fit_for_report(readiness().waiting_for);
    r.host->alerts = monitor::fit_for_report(monitor->alerts());
    r.host->settings = settings_to_share;
    r.lacks_metadata = metastore->view()->feature_level < kOldestServedLevel;
    return r;
  }
  std::string why_unfit() const;
  std::string why_out_of_service() const;
  std::string why_not_for_consumers() const;
  bool stalled() const { return stalls && stalls->is_out_of_service(); }
  std::string why_excluded() const { return broker && plane ? plane->links().why_excluded() : ""; }
  moves::host::MoveHandlers move_handlers();

  peer::Caller* peers() const { return plane ? &plane->caller() : nullptr; }

  api::Readiness readiness() const;
  void add_partition_troubles(std::vector<std::string>& troubles) const;
  bool awaits_time();
  Task<bool> await_time(Deadline until);
  std::optional<UnixMillis> confirmed_time();
  bool metadata_is_stale() const { return plane && !metastore->caught_up(); }
  bool replaced() const { return broker && plane && plane->membership().heartbeats().replaced(); }

  NodeEnvs envs;
  Env& env = envs.main();
  const Clock& clock_of_machine = envs.clock().machine();
  Config config;
  const std::vector<std::string> settings_to_share =
      monitor::fit_for_report(shared_settings(config));
  NodeOptions options;
  metrics::Registry registry;
  monitor::NodeMetrics publisher{registry};
  const std::string& node_id() const { return data->identity().node_id; }

  std::string unapplied;  // the settings that wait for a restart
  bool starting = false;
  bool ready = false;
  bool belongs = false;  // has bootstrapped or joined a cluster with peers
  bool shutting_down = false;
  bool removed = false;  // from its cluster
  bool stopped = false;
  Event phase_ended;  // the start or the stop
  const std::uint64_t io_threads = options.io_loops != nullptr ? options.io_loops->size() : 0;
  const std::uint64_t io_descriptors = io_threads * IoLoops::kDescriptorsPerLoop;
  const DescriptorBudget descriptors{
      std::max(env.process.descriptor_limit(), DescriptorBudget::kLimitMin + io_descriptors) -
      io_descriptors};

  std::unique_ptr<datadir::DataDir> data;
  std::unique_ptr<ClusterPlane> plane;  // null on a node without peers
  std::unique_ptr<metastore::Metastore> metastore;
  std::unique_ptr<WaitingListeners> waiting;  // only during await_raise()
  std::unique_ptr<storage::TopicCleanup> cleanup;
  std::unique_ptr<storage::ClockWatch> clock;
  std::unique_ptr<placement::SingleNode> alone;  // null on a node with peers
  std::unique_ptr<MoveParts> moves;              // outlives the partitions, which use its gates
  std::unique_ptr<storage::Partitions> partitions;
  std::unique_ptr<storage::Expiry> expiry;
  std::unique_ptr<tiering::Service> tiering;
  std::optional<store_admin::StoreAdmin> store_admin;
  std::optional<store_admin::StoreChoice> store_choice;
  std::unique_ptr<metastore::Proposer> wrapped_metastore;
  std::unique_ptr<replication::Service> replicas;  // null on a node without peers
  std::unique_ptr<scrub::Repairer> repairer;       // likewise
  std::unique_ptr<scrub::Scrub> scrub;             // likewise
  std::unique_ptr<scrub::Verifier> verifier;       // likewise
  std::unique_ptr<storage::StorageWatch> storage;
  std::unique_ptr<monitor::Monitor> monitor;
  std::unique_ptr<admin::Disks> disks;
  std::unique_ptr<admin::Replicas> replica_admin;  // null on a node without peers
  std::unique_ptr<mirror::Service> mirrors;        // null on a node without peers
  std::unique_ptr<ingress::Ingress> ingress;
  std::unique_ptr<storage::DiskUpkeep> upkeep;
  std::unique_ptr<storage::StallWatch> stalls;
  std::unique_ptr<quarantine::Service> copies;
  std::unique_ptr<rollback_watch::RestoreWatch> restore;  // null on a node without peers
  std::unique_ptr<FanoutParts> fanout;
  std::unique_ptr<deadletter::Service> dead_letters;
  std::unique_ptr<broker::LocalBroker> local;
  std::unique_ptr<freeing::Freer> freer;
  std::unique_ptr<freeing::Relief> relief;
  std::unique_ptr<broker::LongPollNotifier> notifier;
  std::unique_ptr<broker::Drain> drain;
  std::unique_ptr<broker::Broker> broker;
  std::unique_ptr<queue_admin::WalWait> wal_wait;
  std::unique_ptr<queue_admin::Service> queues;
  std::unique_ptr<admin::Admin> admin;
  std::unique_ptr<admin::UsageCollector> usage;
  std::unique_ptr<plans::Service> plans;
  std::unique_ptr<dispatch::CommitTarget> wrapped_target;
  std::unique_ptr<Source> source;
  std::unique_ptr<dispatch::Dispatcher> dispatcher;
  std::shared_ptr<security::Security> security;
  std::unique_ptr<queue_admin::Redriver> redriver;
  std::unique_ptr<MetricsListener> metrics_listener;  // null without http.metrics_addr
  std::unique_ptr<api::Api> api;
  std::unique_ptr<ClientListeners> listeners;
  TaskGroup tasks;
};

}  // namespace narad::node
