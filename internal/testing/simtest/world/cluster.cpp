#include "internal/testing/simtest/world/cluster.h"

#include <algorithm>
#include <utility>

#include "internal/node/node.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/faults/padding.h"
#include "internal/testing/simtest/world/previous_release.h"
#include "pkg/env/process.h"
#include "pkg/objstore/sim/server.h"
#include "pkg/sqlite/database.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t kDiskBytes = 128U << 20U;

Config config_of(const Cluster& cluster, int node, int founders) {
  Config config;
  config.http.addr = ":7942";
  config.sqs.addr = cat(':', kSqsPort);
  config.security.enabled = false;
  config.storage.data_dir = "/data";
  if (cluster.disks().size() > 1) config.storage.data_dirs = {cluster.disks().back()};
  config.cluster.node_id = cluster.machine(node).host();
  config.cluster.secret = "secret";
  for (int i = 0; founders > 1 && i < std::max(founders, node + 1); ++i) {
    const std::string& host = cluster.machine(i).host();
    config.cluster.peers.push_back({host, host + ":7943"});
    if (i < founders) config.cluster.initial_members.push_back(host);
  }
  if (cluster.plan.option("defaults", 0) == 0) config.topic.default_retention_age_ms = 604'800'000;
  config.topic.default_replication_factor = founders > 1 ? 3 : 1;
  const objstore::Settings store = cluster.bucket.settings("s3");
  config.tiering.store = store.store;
  config.tiering.endpoint = store.endpoint;
  config.tiering.access_key_id = store.access_key_id;
  config.tiering.secret_access_key = store.secret_access_key;
  return config;
}

// Shrinks sizes and waits until a small run reaches them. All nodes draw the same values.
void draw_knobs(const sim::Sim& sim, Config& config, node::NodeOptions& options) {
  draw_commit_knobs(sim, options.log, config);
  sim::Rng random = sim.stream("swarm knobs");
  const auto sometimes = [&] { return random.below(2) == 0; };
  options.log.segment_bytes = std::uint64_t{4096} << random.below(8);
  config.tiering.roll_after = 1s * random.range(2, 6);
  config.timing.tiering_pulse = 1s * random.range(1, 3);
  if (sometimes()) config.replication.return_after = 1s * random.range(3, 10);
  if (sometimes()) config.storage.codec = "zstd";
  if (sometimes()) options.cache_bytes = 64U << 10U;
  if (sometimes()) options.raft_snapshot_entries = 50;
  if (sometimes()) config.fanout.max_batch_records = 3;
  if (sometimes()) {
    config.storage.idle_log_eviction_ms = 5'000;
    config.timing.idle_check = 2s;
  }
}

}  // namespace

// What runs on a machine during one boot.
struct Cluster::Process {
  Process(Env& machine, const Config& config, node::NodeOptions options,
          std::vector<std::string> disks)
      : reserve(machine.fs, std::move(disks), config.storage.reserve_bytes),
        env(with_fs(machine, reserve)),
        node(env, config, with_reserve(std::move(options))),
        tasks(env) {}
  node::NodeOptions with_reserve(node::NodeOptions options) {
    options.reserve = &reserve;
    return options;
  }
  datadir::DiskReserve reserve;
  Env env;
  node::Node node;
  TaskGroup tasks;
  bool runs = false;  // it has started, and has not been told to stop
  bool stops = false;
};

Cluster::Cluster(const sim::Plan& run_plan, Defect defect, bool echo_log)
    : plan(run_plan), defect_(defect) {
  sim::Rng sqlite_random = sim.stream("sqlite");
  sqlite::reseed_randomness(sqlite_random);
  bucket.lifecycle = "";
  clients_.log().set_echo(echo_log);
  objstore::sim::serve_on(store_, bucket);
  clients_.boot([](Env& env) { return std::make_shared<TaskGroup>(env); });
  for (int i = 0; i <= founders_; ++i) {
    const bool is_old = i < plan.option("old_members", 0);
    members.push_back({std::make_unique<sim::Machine>(sim, net, i, cat('n', i)),
                       is_old ? previous_release() : node::NodeOptions().release});
    sim::SimFs& disk = machine(i).disk();
    prepare_disks(i);
    disk.faults.capacity_bytes = kDiskBytes;
    disk.faults.journal_latency = draw_journal_latency(sim);
    machine(i).log().set_echo(echo_log);
    machine(i).set_on_down([this, i](sim::Machine::Kill) { on_down(i); });
    if (i < founders_) start(i);
  }
}

Cluster::~Cluster() = default;

std::vector<std::string> Cluster::disks() const {
  if (plan.option("disks", 1) == 1) return {"/data"};
  return {"/data", "/second"};
}

void Cluster::prepare_disks(int node) const {
  for (const std::string& path : disks())
    NARAD_ASSERT(make_directories(machine(node).disk(), path));
}

std::shared_ptr<Cluster::Process> Cluster::make_process(int node, Env& env) {
  Config config = config_of(*this, node, founders_);
  node::NodeOptions options;
  options.release = member(node).release;
  options.generates_master_secret = plan.option("defaults", 0) != 0;
  if (plan.option("knobs", 0) != 0) draw_knobs(sim, config, options);
  options.wrap_dead_letter_target = std::bind_front(plant_in_dead_letters, defect_);
  options.on_freeing = [this, node](const TopicPartition& id, Offset below) {
    freeing.before_freeing(machine(node).component<Process>().node, machine(node).disk(), id, below,
                           sim.now());
  };
  auto process = std::make_shared<Process>(env, config, std::move(options), disks());
  process->tasks.spawn("start", run(*process, node));
  return process;
}

Task<void> Cluster::run(Process& process, int node) {
  const Result<void> started = co_await process.node.start();
  if (!started) judge.fail(cat('n', node, " does not start: ", started.error().text()));
  process.runs = started.has_value();
}

Task<void> Cluster::run_stop(Process& process, int node) {
  co_await process.node.stop();
  machine(node).kill_soon(sim::Machine::Kill::process_exit);
}

void Cluster::start(int node, Time delay) {
  member(node).joined = true;
  sim.after(delay, sim::kWorld, "start", [this, node](bool) {
    if (!machine(node).up())
      machine(node).boot([this, node](Env& env) { return make_process(node, env); });
  });
}

void Cluster::upgrade(int node) { member(node).release = node::NodeOptions().release; }

void Cluster::stop(int node) {
  if (!machine(node).up()) return;
  auto& process = machine(node).component<Process>();
  process.runs = false;
  process.stops = true;
  process.tasks.spawn("stop", run_stop(process, node));
}

bool Cluster::is_stopping(int node) const {
  return machine(node).up() && machine(node).component<Process>().stops;
}

void Cluster::on_down(int node) {
  member(node).in_rotation = false;
  if (const std::string why = check_padding(machine(node).disk(), judge.reach); !why.empty())
    judge.fail(cat('n', node, ": ", why));
  const auto& exit = machine(node).last_exit();
  if (!exit || (exit->code == kExitSyncFailed && suffers(kDiskErrors))) return;
  if (exit->code == kExitRemoved && member(node).leaves) {
    member(node).joined = false;
  } else {
    judge.fail(cat('n', node, " has exited with ", exit->code, ": ", exit->why));
  }
}

void Cluster::power_off() {
  clients_.kill(sim::Machine::Kill::process_exit);
  for (const Member& each : members) each.machine->kill(sim::Machine::Kill::process_exit);
}

std::vector<int> Cluster::joined() const {
  std::vector<int> nodes;
  for (const Member& each : members) {
    if (each.joined) nodes.push_back(each.machine->id());
  }
  return nodes;
}

bool Cluster::suffers(Cause cause) const {
  return std::ranges::any_of(judge.incidents, [&](const Incident& fault) {
    return fault.cause == cause && fault.span.to == Time::max();
  });
}

bool Cluster::is_mixed() const {
  std::set<std::string> versions;
  for (const Member& each : members) {
    if (each.joined) versions.insert(each.release.version);
  }
  return versions.size() > 1;
}

bool Cluster::serves() const {
  return std::ranges::any_of(members,
                             [](const Member& one) { return one.joined && one.in_rotation; });
}

bool Cluster::is_ready(int node) const {
  Process* process = machine(node).up() ? &machine(node).component<Process>() : nullptr;
  return process != nullptr && process->runs && process->node.broker().readiness().ready;
}

bool Cluster::has_applied(int node, RaftIndex index) const {
  return is_ready(node) &&
         machine(node).component<Process>().node.broker().view()->applied >= index;
}

bool Cluster::has_uncommitted(int node, const TopicPartition& id) const {
  if (!is_ready(node)) return false;
  const auto open = machine(node).component<Process>().node.partitions().find_replica(id);
  return open && open->log->view()->hwm > open->log->hwm();
}

bool Cluster::is_copying() const {
  return std::ranges::any_of(joined(), [this](int node) {
    return is_ready(node) &&
           machine(node).component<Process>().node.partitions().copy_gate().has_guards();
  });
}

bool Cluster::is_in_sync() const {
  bool all = true;
  each_log(newest_.get(), [&](const LogName&, const Topic&, const Assignment& row) {
    all = all && (row.moving() || !row.used || row.in_sync.size() == row.replicas.size());
  });
  return all;
}

void Cluster::observe() {
  for (const int node : joined()) {
    const auto note = [&](Time& since, std::uint64_t per_mille) {
      const bool is_above = machine(node).disk().used_bytes() > kDiskBytes / 1000 * per_mille;
      since = is_above ? std::min(since, sim.now()) : Time::max();
      return is_above;
    };
    if (!note(member(node).short_since, 960)) member(node).accepted_while_short = 0;
    note(member(node).scarce_since, 982);
    note(member(node).spent_since, 987);
    if (!machine(node).up() || !machine(node).component<Process>().runs) continue;
    metastore::ViewPtr view = machine(node).component<Process>().node.broker().view();
    if (newest_ && view->applied <= newest_->applied) continue;
    if (newest_ && newest_->feature_level == kOldestServedLevel &&
        view->feature_level > kOldestServedLevel && has_faults_to_come &&
        plan.option("old_members", 0) > 0)
      judge.reach.hit("seen: a raise of the feature level under load");
    newest_ = std::move(view);
  }
  for (Incident& incident : judge.incidents) {
    if (incident.span.to == Time::max()) note_partitions(incident);
  }
  note_owners();
  if (sim.now() < watched_at_ + 500ms) return;
  watched_at_ = sim.now();
  for (const int node : joined()) {
    if (is_ready(node))
      freeing.look(machine(node).component<Process>().node, machine(node).disk(), *newest_,
                   sim.now());
  }
}

void Cluster::note_owners() {
  std::set<std::string> running;
  for (const int node : joined()) {
    if (is_ready(node)) running.insert(machine(node).host());
  }
  each_log(newest_.get(), [&](const LogName&, const Topic& topic, const Assignment& row) {
    if (!running.contains(row.owner_node) || row.moving()) lacked_owner_at_[topic.name] = sim.now();
  });
}

Time Cluster::has_owners_since(const std::string& topic) const {
  const auto found = lacked_owner_at_.find(topic);
  return found != lacked_owner_at_.end() ? found->second : Time(0);
}

// A node that is taking a partition over counts as its owner.
void Cluster::note_partitions(Incident& incident) {
  each_log(newest_.get(), [&](const LogName& log, const Topic& topic, const Assignment& row) {
    const std::uint64_t bit = std::uint64_t{1} << log.partition.partition.value();
    for (const int node : incident.nodes) {
      const std::string& host = machine(node).host();
      const bool owns = row.owner_node == host || row.target_node == host;
      if (owns) incident.owned_until[{topic.name, log.partition.partition.value()}] = sim.now();
      if (!owns && row.disk_on(host) == nullptr) continue;
      incident.replicated[topic.name] |= bit;
      if (topic.replication_factor <= topic.min_in_sync ||
          incident.nodes.size() > topic.replication_factor)
        incident.needing[topic.name] |= bit;
    }
  });
}

std::size_t Cluster::begin_incident(Cause cause, std::set<int> nodes) {
  judge.incidents.push_back({cause, {sim.now(), Time::max()}, std::move(nodes)});
  healthy_since_ = Time::max();
  observe();
  return judge.incidents.size() - 1;
}

void Cluster::end_incident(std::size_t index) {
  judge.incidents.at(index).span.to = sim.now();
  const auto is_open = [](const Incident& incident) { return incident.span.to == Time::max(); };
  if (std::ranges::none_of(judge.incidents, is_open)) healthy_since_ = sim.now();
}

}  // namespace narad::simtest::swarm
