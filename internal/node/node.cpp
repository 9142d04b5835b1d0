#include "internal/node/node.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "internal/cluster/membership/upgrade_wait.h"
#include "internal/cluster/metastore/rules/features.h"
#include "internal/messages/broker/partition_sizes.h"
#include "internal/messages/fanout/delayed_copies.h"
#include "internal/node/cluster_options.h"
#include "internal/node/http_options.h"
#include "internal/node/lone_bootstrap.h"
#include "internal/node/node_impl.h"
#include "internal/operations/rollback_watch/missing_wal.h"
#include "internal/replication/mirror/rules.h"
#include "internal/storage/datadir/quarantine.h"
#include "internal/storage/partitions/own_disks.h"
#include "internal/storage/partitions/retention.h"
#include "pkg/base/assert.h"
#include "pkg/base/quoting.h"
#include "pkg/base/words.h"
#include "pkg/http/server.h"

namespace narad::node {

Node::Node(Env& env, Config config, NodeOptions options)
    : impl_(std::make_unique<Impl>(env, std::move(config), std::move(options))) {}
Node::~Node() = default;

Task<Result<void>> Node::start() { return impl_->start(); }
Task<void> Node::stop() { return impl_->stop(); }
api::Broker& Node::broker() { return *impl_->broker; }
operations::Admin& Node::admin() { return *impl_->admin; }
plans::Service& Node::plans() { return *impl_->plans; }
messages::Backlogs& Node::backlogs() { return impl_->monitor->backlogs(); }
operations::Store& Node::store() { return *impl_->store_admin; }
operations::Disks& Node::disks() { return *impl_->disks; }
messages::Consumers& Node::consumers() { return impl_->monitor->consumers(); }
messages::Queues& Node::queues() { return *impl_->queues; }
operations::Replicas& Node::replicas() { return *impl_->replica_admin; }
api::Fanout& Node::fanout_lag() { return *impl_->fanout; }
bool Node::has_disk(const std::string& id) const {
  const datadir::Disk* disk = impl_->data->disk(id);
  return disk != nullptr && disk->missing.empty();
}
const std::string& Node::node_id() const { return impl_->data->identity().node_id; }
const Clock& Node::clock() const { return impl_->env.clock; }
metrics::Registry& Node::metrics() { return impl_->registry; }
storage::Partitions& Node::partitions() { return *impl_->partitions; }
std::vector<wire::MoveReport> Node::move_reports() const { return impl_->moves->reports(); }
metastore::Proposer& Node::metastore() { return *impl_->metastore; }
const ingress::Ingress& Node::ingress() const { return *impl_->ingress; }
dispatch::PlanStats Node::dispatch_stats() const { return impl_->dispatcher->stats(); }
std::optional<std::uint64_t> Node::undispatched() const { return impl_->undispatched(); }
std::vector<Endpoint> Node::http_endpoints() const {
  return impl_->listeners ? impl_->listeners->api_endpoints() : std::vector<Endpoint>{};
}

namespace {

constexpr Nanos kReadyAnyway = std::chrono::seconds(60);
constexpr Nanos kMembershipPoll = std::chrono::seconds(1);

// If certificates are configured, the caller must supply an Env with TLS. Otherwise passwords would
// cross the network in clear text while the operator believes them encrypted.
Result<void> check_tls(const Config& config, const NodeOptions& options) {
  if (!config.http.tls_cert_file.empty() && options.http_env == nullptr)
    return Error(Errc::internal,
                 "http.tls_cert_file is set, but the node was created without TLS for clients");
  if (!config.security.cluster_tls_cert_file.empty() && options.cluster_env == nullptr)
    return Error(
        Errc::internal,
        "security.cluster_tls_cert_file is set, but the node was created without TLS for peers");
  return ok();
}

// Parses http.addr. Warns if security is off and the address is not loopback.
Result<Endpoint> http_endpoint(Env& env, const Config& config) {
  NARAD_TRY(Endpoint at, parse_endpoint(config.http.addr));
  if (!config.security.enabled && !is_loopback(at)) {
    // Operator: Turn on `security.enabled`, or restrict access to the address.
    NARAD_LOG_WARN(env.log,
                   "security.enabled=false: anyone who can reach this address has full access",
                   {"http_addr", config.http.addr});
  }
  return at;
}

}  // namespace

void Node::await_restart(const std::vector<std::string>& settings) {
  impl_->unapplied = joined(settings);
}

Task<Result<void>> Node::reload() {
  // Hold a reference: a start that fails meanwhile drops its own.
  const std::shared_ptr<security::Security> security = impl_->security;
  if (security == nullptr) co_return ok();
  co_return co_await security->reload();
}

Task<Result<void>> Node::Impl::start() {
  if (shutting_down) co_return Error(Errc::cancelled, "the node was stopped before it started");
  starting = true;
  Result<void> opened = co_await open_all();
  starting = false;
  phase_ended.notify_all();
  co_return opened;
}

Task<Result<void>> Node::Impl::open_all() {
  if (const std::uint64_t limit = env.process.descriptor_limit();
      limit < DescriptorBudget::kLimitMin + io_descriptors) {
    co_return Error(
        Errc::invalid_argument,
        cat("this process may open only ", limit, " files, and a node needs at least ",
            DescriptorBudget::kLimitMin + io_descriptors, ": raise the limit (ulimit -n)",
            limit >= DescriptorBudget::kLimitMin ? " or lower http.io_threads" : ""));
  }
  Endpoint at;
  if (options.serve_http) {
    NARAD_CO_TRY(at, http_endpoint(env, config));
  }
  if (ClusterPlane::wanted(config)) {
    NARAD_CO_TRY(ClusterPlane::check(config));
  }
  NARAD_CO_TRY(co_await open_data());
  auto opened = co_await open_metastore();
  if (opened && plane && plane->upgrade_wait() != nullptr) opened = co_await await_raise();
  if (opened) opened = co_await open_parts();
  if (opened && options.serve_http) opened = co_await start_http(at);
  if (!opened) {
    const Error error = opened.error();
    co_await tasks.stop();
    if (listeners) co_await listeners->stop(Nanos(0));
    co_await close_parts();
    co_return error;
  }
  start_loops();
  if (plane) {
    tasks.spawn("membership", become_member());
    tasks.spawn("serve anyway", serve_anyway());
  } else {
    become_ready();
  }
  co_return ok();
}

// A node may catch up while it stops, when its listeners have already closed.
void Node::Impl::become_ready() {
  if (ready || shutting_down) return;
  ready = true;
  if (plane) plane->membership().heartbeats().changed().notify_all();  // see await_time()
  moves->start([this] { return ingress->durable_end().value(); });
  if (alone) alone->start();
  publisher.became_ready(env.clock.mono() - options.started_at);
  NARAD_LOG_INFO(
      env.log, "node ready", {"node", data->identity().node_id},
      {"cluster", to_hex16(data->identity().cluster_id)}, {"data_dir", data->root()},
      {"listen", listeners ? to_string(listeners->api_endpoints().front()) : std::string("none")},
      {"io_threads", io_threads}, {"security", config.security.enabled ? "on" : "off"},
      {"version", options.release.version});
}

Task<Result<void>> Node::Impl::open_data() {
  datadir::DataDirOptions where;
  where.data_dir = config.storage.data_dir;
  where.more_dirs = config.storage.data_dirs;
  where.lost_disks = config.storage.lost_disks;
  where.node_id = config.cluster.node_id;
  where.default_node_id = options.default_node_id;
  where.holder = env.process.describe();
  where.may_rejoin = config.cluster.peers.size() > 1 && !config.cluster.bootstrap;
  auto open = [&fs = env.fs, &random = env.random, now = env.clock.wall_millis(), where] {
    return datadir::DataDir::open(fs, random, now, where);
  };
  NARAD_CO_TRY(data, co_await blocking(env, "data directory", std::move(open)));
  for (const datadir::Disk& disk : data->disks()) {
    if (!disk.missing.empty()) {
      // Operator: A directory in `storage.data_dirs` is unreadable or belongs to another node, or
      // one of this node's disks is in none of those directories. While a disk is missing, the node
      // does not use an empty directory as a new disk. Unless `disk taken back` follows, do what
      // `why` says: usually mount the disk and restart. If it is lost, [give it
      // up](operate/recovery.md#a-disk-or-a-machine-is-lost) by the id in `why`.
      NARAD_LOG_ERROR(env.log, "disk missing; requests for its partitions fail with 503",
                      {"path", disk.path}, {"why", disk.missing});
    }
  }
  publisher.disks_missing(data->disks_missing());
  co_return ok();
}

Task<Result<void>> Node::Impl::open_metastore() {
  NARAD_CO_TRY(check_tls(config, options));
  if (ClusterPlane::wanted(config)) {
    Env& net_env = options.cluster_env != nullptr ? *options.cluster_env : env;
    plane = std::make_unique<ClusterPlane>(net_env, config, *data, options.release,
                                           options.peer_body_bytes, registry);
  }
  metastore::MetastoreOptions how;
  how.node_id = data->identity().node_id;
  // A member of a multi-node cluster never bootstraps alone, whatever is left on its disk.
  const bool has_others = data->identity().joined || data->identity().bootstrap_members.size() > 1;
  how.bootstrap_alone = plane == nullptr && !has_others;
  how.raft.tick = config.timing.raft_tick;
  how.raft.snapshot_entries = options.raft_snapshot_entries;
  how.raft.keep_entries = options.raft_snapshot_entries / 10;
  how.raft.transport = plane.get();
  how.raft.promote_learners = false;  // the controller does, by its policy
  how.raft.stored = [this](Nanos took) { publisher.raft_stored(took); };
  how.forwarder = plane ? &plane->forwarder() : nullptr;
  NARAD_CO_TRY(metastore,
               co_await metastore::Metastore::open(env, data->metastore_path(), std::move(how)));
  NARAD_CO_TRY(ClusterPlane::check_epoch(*data, *metastore->view()));
  if (plane) {
    plane->attach(*metastore, [this] {
      wire::DrainStatus status = drain ? drain->status() : wire::DrainStatus{};
      // A node leaves only when it mirrors nothing. A stop loses no mirrored record.
      if (status.drain_id != RaftIndex(0)) status.wal_records += mirrors->records();
      status.unchecked_copies = moves && moves->has_unchecked_copies(status.drain_id);
      status.disk_missing = data->disks_missing() > 0;
      if (cleanup) status.damaged_topics = cleanup->damaged().names(wire::kDamagedTopicsMax);
      status.rejoining = !replicas || replicas->is_rejoining();
      return status;
    });
    plane->membership().failover().await_restarts_while(
        [this] { return !replicas || replicas->awaits_restarts(); });
    co_return ok();
  }
  const raftnode::Status group = metastore->raft_status();
  if (group.configuration.members().size() != 1) {
    co_return Error(
        Errc::conflict,
        cat("this node belongs to cluster ", to_hex16(data->identity().cluster_id),
            " with other nodes, but cluster.peers names none: set cluster.peers, or start with an "
            "empty data directory"));
  }
  co_await storage::take_back_disks(env, *data, metastore->view());
  co_return co_await bootstrap_alone(env, config, options.release, *data, *metastore);
}

// No part that handles messages may run at a level that is not served.
Task<Result<void>> Node::Impl::await_raise() {
  cluster::UpgradeWait& wait = *plane->upgrade_wait();
  if (shutting_down) wait.abandon();
  waiting =
      std::make_unique<WaitingListeners>(env, options.http_env != nullptr ? *options.http_env : env,
                                         [&wait] { return cat("upgrade: ", wait.waits_for()); });
  Result<void> raised = options.serve_http ? waiting->listen(config) : ok();
  if (raised && options.on_waiting) options.on_waiting();
  if (raised) raised = co_await plane->await_raise();
  co_await waiting->stop();
  waiting.reset();
  co_return raised;
}

Task<void> Node::Impl::start_clock() {
  const auto alone_now = [this] { return !plane || metastore->view()->members.size() == 1; };
  const auto heard = [this]() -> storage::ClockWatch::Answer {
    if (!plane) return std::nullopt;
    const auto last = plane->membership().heartbeats().last();
    if (!last) return std::nullopt;
    return storage::ClockWatch::LeaderTime{last->sent_boot, last->wall, last->latest,
                                           last->received_boot};
  };
  clock =
      std::make_unique<storage::ClockWatch>(env, clock_of_machine, data->root(), alone_now, heard);
  co_await clock->start(cleanup->found_any());
  envs.clock().recall(clock->reference_time());
  if (plane) {
    plane->membership().heartbeats().exchange_time(envs.clock(),
                                                   [this] { return clock->reported_time(); });
  }
}

storage::PartitionsOptions Node::Impl::partitions_options() {
  storage::PartitionsOptions partition_options;
  partition_options.node_id = node_id();
  partition_options.log = options.log;
  partition_options.log.padding.total_bytes = config.storage.padding_bytes;
  partition_options.clock = clock.get();
  partition_options.copy_patience =
      replication::planned_patience(config.replication.failover_after);
  partition_options.await_time = [this](Deadline until) { return await_time(until); };
  if (config.storage.codec == "zstd") {
    partition_options.log.compression = {seglog::Codec::zstd, compression_level_of(config.storage)};
  }
  // A tenth of the limit leaves the rest for the write and the sync.
  partition_options.ack_sync_interval =
      Nanos(std::chrono::milliseconds(config.storage.consumer_offset_commit_interval_ms)) / 10;
  partition_options.idle_close = std::chrono::milliseconds(config.storage.idle_log_eviction_ms);
  partition_options.read_ahead_bytes = options.read_ahead_bytes;
  partition_options.max_disk_percent = config.moves.max_disk_percent;
  partition_options.cache_bytes = options.cache_bytes;
  partition_options.reason_bytes = options.reason_bytes;
  partition_options.ordering_bytes =
      std::min(config.storage.ordering_memory_bytes, options.ordering_bytes_max);
  partition_options.fair_bytes = std::min(config.storage.fair_memory_bytes, options.fair_bytes_max);
  partition_options.open_max = [this] {
    return descriptors.partitions_max(listeners ? listeners->connections() : 0);
  };
  partition_options.dispatched = [this](OriginId origin, Sequence sequence) {
    return ingress && ingress->dispatched().covers(origin, sequence);
  };
  partition_options.segment_is_old = [this](const TopicPartition& id, UnixMillis since) {
    return expiry->segment_is_old(id, since);
  };
  partition_options.expired_below = [this](auto opening, Assignment row) {
    return expiry->expired_below(std::move(opening), std::move(row));
  };
  partition_options.opened = [this](const storage::OpenPartition& partition) {
    if (restore) restore->on_opened(partition);
    if (fanout) fanout->opened(partition);
    monitor->opened(partition);
    tiering->files_changed(partition.id);
  };
  partition_options.closed = [this](const auto& partition) {
    publisher.closed(partition);
    monitor->tracker().closed(partition);
    tiering->files_changed(partition.id);
  };
  partition_options.timed = [this](const TopicPartition& id, DiskWork work, Nanos took,
                                   std::uint64_t bytes) {
    publisher.timed(id, work, took);
    if (work == DiskWork::sync) moves->on_commit(took);
    if (work == DiskWork::sync && stalls) stalls->on_log_written(id, took, bytes);
  };
  partition_options.retained = [this](const auto&... what) { monitor->retained(what...); };
  partition_options.retention_failed = [this](const auto& id) { monitor->retention_failed(id); };
  partition_options.is_confirmed = [this](const TopicPartition& id, Incarnation incarnation) {
    return moves->source().state_of(id, incarnation) != storage::MoveState::unconfirmed;
  };
  partition_options.gate = [this](const TopicPartition& id, const Assignment& row) {
    return moves->gate(id, row);
  };
  if (plane) {
    partition_options.repair = [this](const TopicPartition& id, Offset segment) {
      return repairer->repair(id, segment);
    };
  }
  partition_options.remote = [this](const TopicPartition& id) { return tiering->records_of(id); };
  return partition_options;
}

// Opens every part between the metastore and HTTP.
Task<Result<void>> Node::Impl::open_parts() {
  const std::string node_id = data->identity().node_id;
  if (plane) co_await storage::take_back_disks(env, *data, metastore->view());
  cleanup = std::make_unique<storage::TopicCleanup>(env, *data, *metastore, [this] {
    if (plane) plane->membership().heartbeats().send_soon();
  });
  NARAD_CO_TRY(co_await cleanup->find_directories());
  co_await start_clock();
  moves = std::make_unique<MoveParts>(env, config, *data, *metastore, plane.get(), options.moves);
  partitions = std::make_unique<storage::Partitions>(env, partitions_options(), *data, *metastore);
  expiry = std::make_unique<storage::Expiry>(env, *partitions, *metastore, *clock);
  NARAD_CO_TRY(tiering, open_tiering(env, config, options,
                                     {*metastore, *partitions, *clock, registry,
                                      [this] { return metadata_is_stale(); },
                                      [this] {
                                        if (plane) plane->membership().heartbeats().send_soon();
                                      }}));
  store_admin.emplace(tiering->context());
  store_choice.emplace(tiering->context(), peers());
  if (plane) store_choice->add_route(plane->server());
  if (plane) plane->report_store_fault([this] { return tiering->fault(); });
  if (plane) open_replication();
  storage = std::make_unique<storage::StorageWatch>(env, *data, *partitions, *metastore);
  open_monitor();
  disks = std::make_unique<admin::Disks>(env, *data, *metastore, *partitions, peers());
  if (plane) disks->add_route(plane->server());
  moves->attach(
      *partitions, [this] { return clock->files_are_dated(); },
      [this] { return clock->doubtful_times(); }, store_check(*tiering));
  // A single node is its own quorum and sweeps at once. Other nodes sweep in the background.
  if (plane || !co_await cleanup->sweep(*partitions)) {
    tasks.spawn("directory sweep", cleanup->sweep_until_done(*partitions));
  }

  NARAD_CO_TRY(co_await open_ingress());
  co_await start_upkeep();

  copies = std::make_unique<quarantine::Service>(
      env, *data, *metastore, moves->source(), peers(),
      std::bind_front(&tiering::Service::records_of, tiering.get()));
  fanout = std::make_unique<FanoutParts>(
      env, config,
      FanoutParts::Uses{*metastore, *partitions, registry, plane.get(), monitor->backlogs()},
      options.fanout, options.read_ahead_bytes);
  open_plans();
  local = std::make_unique<broker::LocalBroker>(env, node_id, *metastore, *partitions,
                                                &moves->source());
  open_freeing();
  wal_wait = std::make_unique<queue_admin::WalWait>(
      env, *ingress, [this] { return dispatcher.get(); },
      [this] { return mirrors && mirrors->may_repeat(); },
      std::bind_front(&Impl::await_mirror, this));
  if (plane) {
    NARAD_CO_TRY(serve_peers());
  }
  drain = std::make_unique<broker::Drain>(env, node_id, *metastore, data->root(),
                                          [this] { return undispatched(); });
  co_await drain->start();
  open_broker();
  open_admin();
  start_dispatching();
  fanout->start(*broker);
  connect_backlog();
  open_queues();
  co_return ok();
}

// REQUIRES: the node has peers.
Result<void> Node::Impl::serve_peers() {
  wal_wait->add_routes(plane->server());
  admin::MemberBarrier::add_route(plane->server(), *metastore);
  restore = std::make_unique<rollback_watch::RestoreWatch>(
      env, rollback_watch::RestoreWatch::Parts{*data, *metastore, *partitions, *ingress,
                                               plane->caller(), plane->boot_id()});
  restore->add_routes(plane->server());
  notifier = std::make_unique<broker::LongPollNotifier>(env, plane->owners(), *partitions);
  NARAD_TRY(plane->listen(*local, *notifier, move_handlers()));
  return ok();
}

void Node::Impl::open_broker() {
  broker::Broker::Parts parts{*metastore, *ingress,       *partitions, *local,
                              nullptr,    notifier.get(), drain.get()};
  if (plane) parts.remote = &plane->owners();
  parts.read_ranges = fanout->range_reader();
  parts.check_copies = [this](metastore::TopicRowPtr parent, Topic child) {
    return fanout::check_delayed_copies(env, *queues, std::move(parent), std::move(child));
  };
  parts.prepare_tiering = [this] { return store_choice->prepare(); };
  parts.unfit = [this] { return why_unfit(); };
  parts.excluded = [this] { return why_not_for_consumers(); };
  parts.on_consume_end = std::bind_front(&monitor::NodeMetrics::consumed, &publisher);
  parts.on_duplicates = monitor::duplicate_counter(registry);
  parts.make_room = std::bind_front(&freeing::Relief::make_room, relief.get());
  broker = std::make_unique<broker::Broker>(env, data->identity().node_id, std::move(parts),
                                            [this] { return readiness(); });
}

void Node::Impl::connect_backlog() {
  // A node with stale metadata, or one that is handing its partitions over, must open none.
  monitor->tracker().open_with([this] { return ready && !shutting_down && !metadata_is_stale(); },
                               std::bind_front(&broker::LocalBroker::open_to_count, local.get()));
  monitor->queries().ask_about_children(std::bind_front(&FanoutParts::own_lags, fanout.get()));
}

void Node::Impl::open_freeing() {
  const freeing::Uses uses{
      *metastore,        *partitions,         *clock,  *local,
      *tiering,          monitor->backlogs(), peers(), options.log.segment_bytes,
      options.on_freeing};
  freer = std::make_unique<freeing::Freer>(env, uses);
  relief = std::make_unique<freeing::Relief>(env, uses, *freer);
  if (plane) relief->add_route(plane->server());
  if (plane) plane->shrink_with(std::bind_front(&freeing::Relief::help_misfits, relief.get()));
  moves->make_room_with({std::bind_front(&freeing::Relief::make_room_on, relief.get()),
                         std::bind_front(&freeing::Relief::shrink, relief.get())});
  usage->ask_about_freeing(std::bind_front(&freeing::Relief::freeable_in, relief.get()));
  monitor->tracker().ask_about_freeing([this](const TopicPartition& id, const auto& figures) {
    const freeing::SegmentSizes sizes(figures.divided, freer->measures(id));
    return backlog::BacklogTracker::Freeing{freer->held(id), freer->kept_bytes(id),
                                            sizes.below(figures.first_place)};
  });
}

void Node::Impl::open_queues() {
  const std::string& node_id = data->identity().node_id;
  dead_letters = std::make_unique<deadletter::Service>(
      env, node_id, deadletter::Service::Uses{*metastore, *local, *broker, registry},
      options.wrap_dead_letter_target);
  local->date_objects_with(
      [this](TopicPartition id) { return tiering->dated_objects(std::move(id)); });
  const queue_admin::Service::Uses uses{*metastore,
                                        *broker,
                                        *local,
                                        plane ? &plane->owners() : nullptr,
                                        *wal_wait,
                                        fanout->range_reader(),
                                        std::bind_front(&FanoutParts::lag, fanout.get()),
                                        [this] { return confirmed_time(); },
                                        [this] { return why_not_for_consumers(); }};
  queues = std::make_unique<queue_admin::Service>(env, node_id, uses, options.delayed_messages_max);
}

void Node::Impl::open_replication() {
  replication::Options how{config.replication.failover_after,
                           config.moves.max_bytes_per_second,
                           config.replication.return_after,
                           clock.get(),
                           [this](const TopicPartition& id) { moves->sweep_old_copy(id); },
                           [this] { return stalled(); },
                           options.reserve};
  how.make_room = [this](TopicPartition id) {
    return relief->make_room_for(std::move(id), plane->ask_size(), config.moves.max_disk_percent);
  };
  how.timed = [this](const TopicPartition& id, Nanos took, std::uint64_t bytes) {
    if (stalls) stalls->on_log_written(id, took, bytes);
  };
  how.follows_orderly_stop = [this] {
    return !ingress || !ingress->is_open() || ingress->follows_orderly_stop();
  };
  if (options.wrap_replica_metastore)
    wrapped_metastore = options.wrap_replica_metastore(*metastore);
  metastore::Proposer& proposer = wrapped_metastore ? *wrapped_metastore : *metastore;
  replicas =
      std::make_unique<replication::Service>(env, how, proposer, *partitions, plane->caller());
  replicas->add_routes(plane->server());
  replicas->start();
  repairer = std::make_unique<scrub::Repairer>(
      env, *metastore, *partitions, plane->caller(),
      [this] { publisher.losses(monitor::DataLoss::partition_log).add(); });
  repairer->add_route(plane->server());
  scrub = std::make_unique<scrub::Scrub>(env, config.replication.scrub_bytes_per_second, *metastore,
                                         *partitions, *repairer);
  verifier =
      std::make_unique<scrub::Verifier>(env, *metastore, node_id(), plane->caller(), *repairer);
  verifier->add_route(plane->server());
  replica_admin = std::make_unique<admin::Replicas>(env, node_id(), *metastore, *replicas,
                                                    *verifier, plane->caller());
  replica_admin->add_route(plane->server());
}

Task<Result<void>> Node::Impl::open_ingress() {
  ingress::Options ingress_options = options.ingress;
  ingress_options.directory = data->ingress_path();
  ingress_options.max_backlog_bytes = config.ingress.max_backlog_bytes;
  ingress_options.timed = [this](Nanos took, std::uint64_t bytes) {
    publisher.wal_written(took);
    if (stalls) stalls->on_wal_written(took, bytes);
    moves->on_commit(took);
  };
  ingress_options.disk_stalled = [this] { return stalled(); };
  ingress_options.refusal_retry = config.timing.ingress_retry;
  if (co_await rollback_watch::report_missing_wal(env, *metastore, node_id(),
                                                  ingress_options.directory)) {
    publisher.losses(monitor::DataLoss::ingress_wal).add();
  }
  if (plane) {
    mirror::StoreOptions store{join_path(data->root(), datadir::kMirrorName),
                               config.replication.mirror_max_bytes};
    store.waiting_bytes_max = options.mirror_queue_bytes;
    mirrors = std::make_unique<mirror::Service>(
        env, node_id(), std::move(store),
        mirror::Service::Uses{*metastore, plane->caller(), registry});
    ingress_options.mirrors = &mirrors->sender();
    plane->report_outlived([this] { return mirrors->outlived(); });
  }
  ingress_options.correct_times = [this](std::span<MessagePtr> accepted) {
    const std::optional<UnixMillis> now = confirmed_time();
    const metastore::ViewPtr view = metastore->view();
    for (MessagePtr& message : accepted) view->deletions.correct_accept_time(message, now);
  };
  ingress = std::make_unique<ingress::Ingress>(env, std::move(ingress_options));
  if (mirrors) mirrors->add_routes(plane->server(), *ingress, [this] { return may_mirror(); });
  co_return co_await ingress->start();
}

// A node takes the records of other nodes only while it would take those of a producer.
Result<void> Node::Impl::may_mirror() {
  if (!drain) return Error(Errc::unavailable, "it is starting");
  if (std::string why = why_unfit(); !why.empty()) return Error(Errc::unavailable, std::move(why));
  NARAD_TRY(const broker::Drain::Admitted admitted, drain->admit());
  return ok();
}

Task<Result<wire::MirrorReport>> Node::Impl::await_mirror(wire::MirrorQuery query) {
  const auto self = metastore->view()->members.get(node_id());
  if (!mirrors || !self || self->disks.empty() || self->disks.front() != data->disks().front().id)
    co_return Error(Errc::unavailable, "the cluster has not recorded its first disk");
  const std::optional<RaftIndex> restarted_at = restore ? restore->restarted_at() : std::nullopt;
  if (!restarted_at)
    co_return Error(Errc::unavailable, "it is starting, or was restored from a snapshot");
  wire::WalWaitCall call{query.topic, query.incarnation, query.wait_ms};
  NARAD_CO_TRY(const std::uint64_t files, co_await mirrors->await_dispatched(std::move(call)));
  co_return wire::MirrorReport{files, *restarted_at, restore->dispatched_at(query.absent)};
}

void Node::Impl::open_monitor() {
  const monitor::Monitor::Parts parts{registry,
                                      publisher,
                                      *metastore,
                                      *partitions,
                                      options.reserve,
                                      peers(),
                                      plane ? &plane->membership() : nullptr};
  monitor::Monitor::Options how;
  how.scraped = options.serve_http;
  how.tracks_backlog = options.serve_http || options.tracks_backlog;
  how.started_at = options.started_at;
  how.certificates = options.certificates;
  monitor = std::make_unique<monitor::Monitor>(env, parts, std::move(how));
  if (plane) monitor->add_route(plane->server());
}

Task<void> Node::Impl::start_upkeep() {
  storage::DiskUpkeep::Parts parts{*partitions,
                                   *storage,
                                   cleanup->damaged(),
                                   options.reserve,
                                   [this] { return ingress->is_open(); },
                                   std::bind_front(&monitor::NodeMetrics::data_missing, &publisher),
                                   std::bind_front(&monitor::NodeMetrics::reserve_held, &publisher),
                                   [this] { return !metastore->raft_status().trouble.empty(); },
                                   [this] {
                                     publisher.disk_faults(*partitions);
                                     if (plane) plane->membership().heartbeats().send_soon();
                                     if (alone) alone->faults_changed();
                                   }};
  if (plane) plane->report_disk_faults([this] { return partitions->health().faults(); });
  upkeep = std::make_unique<storage::DiskUpkeep>(env, std::move(parts));
  stalls = std::make_unique<storage::StallWatch>(
      env, *partitions, *metastore, [this] { upkeep->report_faults(); },
      std::bind_front(&monitor::NodeMetrics::slow_disk, &publisher),
      [this] { return !metastore->raft_status().has_stored_term; });
  if (plane) plane->membership().failover().wait_while([this] { return stalls->has_just_ended(); });
  return upkeep->start();
}

void Node::Impl::open_plans() {
  usage = std::make_unique<admin::UsageCollector>(env, *metastore, *partitions, peers());
  if (plane) usage->add_route(plane->server());
  plans::Service::Parts parts{*metastore,
                              [this](auto spec) { return broker->create_child(std::move(spec)); },
                              [this] { return usage->ask_members(); }, config.moves.max_in_flight,
                              config.moves.max_disk_percent};
  plans = std::make_unique<plans::Service>(env, std::move(parts));
}

moves::host::MoveHandlers Node::Impl::move_handlers() {
  moves::host::MoveHandlers handlers = moves->handlers();
  handlers.reports = [this] { return move_reports(); };
  handlers.copies = [this] { return admin::list_unserved_copies(env, *data, metastore->view()); };
  handlers.work_on_copy = std::bind_front(&quarantine::Service::run_here, copies.get());
  return handlers;
}

void Node::Impl::open_admin() {
  if (!plane) {
    placement::SingleNode::Parts parts{
        *metastore,
        broker::local_sizes(*local),
        [this] { return drain->status(); },
        [this] { return moves->capacity(); },
        [this] { return partitions->health().faults(); },
        std::bind_front(&freeing::Relief::help_misfits, relief.get())};
    const placement::SingleNode::Options how{config.timing.heartbeat, balancer_options(config),
                                             operations_options(config)};
    alone = std::make_unique<placement::SingleNode>(env, node_id(), std::move(parts), how);
  }
  admin::Admin::Parts parts{plane ? plane->operations() : alone->operations(), *metastore,
                            *partitions, [this] { return move_reports(); },
                            [this] { return datadir::list_quarantined(env, data->disks()); }};
  parts.operations.survey_with([this] { return usage->survey(); });
  parts.peers = peers();
  copies->start(*broker);
  parts.copies = copies.get();
  parts.promote = std::bind_front(&MoveParts::promote, moves.get());
  parts.is_removed = [this] { return removed; };
  admin = std::make_unique<admin::Admin>(env, node_id(), std::move(parts));
}

void Node::Impl::start_dispatching() {
  source = std::make_unique<Source>(*ingress);
  dispatch::Options dispatch_options = options.dispatch;
  dispatch_options.plan.retry = config.timing.dispatch_retry;
  dispatch_options.plan.grace = config.timing.dispatch_grace;
  dispatch_options.mirror_lag = mirror::ClaimWatch::kUnclaimedMax;
  if (options.wrap_target) wrapped_target = options.wrap_target(*broker);
  dispatch::CommitTarget& target = wrapped_target ? *wrapped_target : *broker;
  dispatch::CommitTarget& own =
      mirrors ? mirrors->start(*ingress, target, dispatch_options) : target;
  dispatcher = std::make_unique<dispatch::Dispatcher>(env, dispatch_options, *source, own);
  dispatcher->start();
  local->gather_commits([this] { return dispatcher ? dispatcher->commit_delay() : Nanos(0); });
}

Task<Result<void>> Node::Impl::start_http(Endpoint at) {
  security =
      std::make_shared<security::Security>(env, *metastore, security_options(config, options));
  NARAD_CO_TRY(co_await security->start());
  api::Options how = api_options(config, options);
  how.queues = queues.get();
  how.disks = disks.get();
  how.store = &*store_admin;
  how.replicas = replica_admin.get();
  how.backlogs = &monitor->backlogs();
  how.consumers = &monitor->consumers();
  how.answer_proxy = [this] { return drain->answer_proxy(); };
  how.lacks_leader = [this] {
    return plane && plane->membership().standing().without_leader >= std::chrono::seconds(1);
  };
  if (!config.http.metrics_addr.empty()) {
    metrics_listener = std::make_unique<MetricsListener>(
        env, config, registry,
        std::make_unique<api::Api>(env, *broker, *admin, *security, registry,
                                   MetricsListener::opened(how)));
    NARAD_CO_TRY(metrics_listener->listen());
  }
  api = std::make_unique<api::Api>(env, *broker, *admin, *security, registry, std::move(how));
  api->set_fanout(*fanout);
  api->set_plans(*plans);
  http::ServerOptions server_options = http_server_options(config, options);
  server_options.on_refusal = refusal_counter(registry);
  server_options.handlers_are_stuck = [this] { return stalled(); };
  server_options.turned_away_max = descriptors.turned_away_max();
  if (const std::uint64_t most = descriptors.connections_max(0);
      most < server_options.connections_max) {
    NARAD_LOG_INFO(env.log,
                   "the limit on open files allows fewer connections than http.max_connections",
                   {"open_files", env.process.descriptor_limit()}, {"connections", most});
  }
  listeners = std::make_unique<ClientListeners>(
      options.http_env != nullptr ? *options.http_env : env, config, *api, server_options,
      ClientListeners::Hooks{
          [this] { return ready; }, [this] { return joined(readiness().waiting_for, "; "); },
          [this] { return descriptors.connections_max(partitions->open_count()); }});
  co_return listeners->listen(at);
}

void Node::Impl::start_loops() {
  security::Rates* const rates = security ? &security->rates() : nullptr;
  redriver = std::make_unique<queue_admin::Redriver>(
      env, data->identity().node_id,
      queue_admin::Redriver::Uses{*metastore, *broker, *local, *broker, rates, registry});
  tasks.spawn("deleted topics", cleanup->purge_loop(*partitions));
  tasks.spawn("storage watch", upkeep->run());
  stalls->start();
  tasks.spawn("disk drains", disks->run());
  tiering->start();
  if (restore) tasks.spawn("restore watch", restore->run());
  storage::RetentionOptions retention;
  retention.interval = config.timing.retention_check;
  retention.metadata_is_stale = [this] { return metadata_is_stale(); };
  retention.closed_interval = std::chrono::milliseconds(config.storage.cold_retention_walk_ms);
  tasks.spawn("clock", clock->run([this] {
    expiry->look_again();
    if (plane) plane->membership().heartbeats().send_soon();
  }));
  tasks.spawn("expiry", expiry->run(retention));
  tasks.spawn("freeing", freer->run());
  tasks.spawn("freeing: disks", relief->watch_disks());
  tasks.spawn("freeing: limits", relief->watch_limits());
  tasks.spawn("retention", storage::retention_loop(env, *data, *partitions, *metastore, *clock,
                                                   std::move(retention)));
  const auto count_closed = [this](std::size_t closed) { publisher.idle_closed(closed); };
  tasks.spawn("idle partitions",
              storage::idle_close_loop(env, *partitions, config.timing.idle_check, count_closed));
  monitor->start({ingress.get(), dispatcher.get(), moves->runner(), clock.get(), security.get(),
                  [this] { return plane ? plane->balance() : alone->balance(); }, storage.get(),
                  [this] { return restore && !restore->trouble().empty(); }, replicas.get()});
}

// A node that replays its cluster's log may find its own row before it finds the raise.
bool Node::Impl::is_registered() const {
  const metastore::ViewPtr view = metastore->view();
  return view->feature_level >= kOldestServedLevel && view->members.contains(node_id());
}

// Makes the node ready once it is a member and has caught up with the metadata.
Task<void> Node::Impl::become_member() {
  auto formed = co_await plane->form();
  if (!formed) {
    // Operator: The node exits. See [Start failures](operate/troubleshooting.md#start-failures).
    NARAD_LOG_ERROR(env.log, "this node cannot become a member of its cluster",
                    {"error", formed.error()});
    env.process.exit(kExitFailure, formed.error().text());
    co_return;
  }
  if (formed.value() == cluster::Formed::removed) co_return;
  if (listeners)
    plane->membership().leave_with([this](const std::string& why) { leave_cluster(why); });
  plane->start();
  belongs = true;
  while (!metastore->caught_up() || !is_registered()) {
    // Its log had no member yet when it started, so it could not know the cluster's level.
    if (metastore->caught_up() && metastore::awaits_raise(*metastore->view())) {
      env.process.exit(kExitFailure,
                       "this node has joined a cluster whose feature level it does not serve: "
                       "start it again, and it names the members to upgrade");
      co_return;
    }
    (void)co_await metastore->changed().wait_for(kMembershipPoll);
  }
  co_await check_disks();
  if (awaits_time()) co_await plane->membership().heartbeats().wait_for_time();
  become_ready();
}

// Compares the disks with the metadata, once that has caught up. No topic may be created here
// before the existing topic directories have been checked.
Task<void> Node::Impl::check_disks() {
  std::vector<datadir::Disk> taken;
  // A node that serves already has searched its disks for staged copies.
  if (!ready) taken = co_await disks->take_back();
  co_await cleanup->wait_for_first_sweep();
  if (!taken.empty() && !co_await cleanup->sweep_late_disks(std::move(taken), *partitions)) {
    tasks.spawn("directory sweep", cleanup->sweep_until_done(*partitions));
  }
  co_await storage->check(ingress->is_open());
  publisher.data_missing(storage->missing().size());
}

// A member without a leader starts serving from its local metadata after kReadyAnyway: it accepts
// messages and dispatches those that it can. A node that was never admitted has no metadata.
Task<void> Node::Impl::serve_anyway() {
  co_await sleep_for(env, kReadyAnyway);
  while (!belongs || !is_registered()) {
    (void)co_await metastore->changed().wait_for(kMembershipPoll);
  }
  if (ready) co_return;
  // Operator: The node is ready and accepts messages, but has not caught up since it started. Start
  // the other voters.
  NARAD_LOG_WARN(env.log, "no leader for 60 s; serving from local metadata",
                 {"why", joined(plane->why_not_ready(), "; ")});
  become_ready();
}

}  // namespace narad::node
