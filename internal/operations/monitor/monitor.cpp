#include "internal/operations/monitor/monitor.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <tuple>
#include <utility>

#include "internal/cluster/membership/membership.h"
#include "internal/core/metrics/narad_metrics.h"
#include "internal/messages/dispatch/dispatcher.h"
#include "internal/messages/ingress/ingress.h"
#include "internal/operations/findings/alert_watch.h"
#include "internal/operations/monitor/balance_metrics.h"
#include "internal/operations/monitor/consumer_metrics.h"
#include "internal/operations/monitor/gauge_values.h"
#include "internal/operations/monitor/node_metrics.h"
#include "internal/operations/monitor/replica_metrics.h"
#include "internal/placement/moves/host/move_metrics.h"
#include "internal/security/security.h"
#include "internal/storage/datadir/disk_reserve.h"
#include "internal/storage/datadir/disk_space.h"
#include "internal/storage/datadir/quarantine.h"
#include "internal/storage/partitions/clock_watch.h"
#include "internal/storage/partitions/storage_watch.h"
#include "pkg/async/timeout.h"

namespace narad::monitor {
namespace {

// A gauge of a closed partition passes through two loops, which together must take under 5 s.
constexpr Nanos kInterval = std::chrono::seconds(2);
constexpr Nanos kInventoryInterval = std::chrono::seconds(4);
// The inventory loop rests this many times as long as its last walk took, up to kInventoryRestMax.
// That limits its cost on a node with very many files.
constexpr int kInventoryRestFactor = 500;
constexpr Nanos kInventoryRestMax = std::chrono::minutes(1);
// A node without HTTP is not scraped, and simulations run faster if it does less.
constexpr Nanos kIntervalWithoutHttp = std::chrono::seconds(5);

// Returns the size of the files at and below `path`, without temporary files and the reserve. Files
// that vanish meanwhile or are not accessible (lost+found) count as 0.
std::uint64_t bytes_below(FileSystem& fs, const std::string& path, int depth_max) {
  const auto stat = fs.stat(path);
  if (!stat || path.ends_with("/.reserve") || path.ends_with("/@reserve")) return 0;
  if (!stat.value().is_directory) return path.ends_with(".tmp") ? 0 : stat.value().size;
  const auto names = fs.list(path);
  if (!names || depth_max == 0) return 0;
  std::uint64_t bytes = 0;
  for (const std::string& name : names.value()) {
    bytes += bytes_below(fs, join_path(path, name), depth_max - 1);
  }
  return bytes;
}

// Returns the size of the state database, including its write-ahead log.
std::uint64_t state_database_bytes(FileSystem& fs, const std::string& directory) {
  const auto names = fs.list(directory);
  if (!names) return 0;
  std::uint64_t bytes = 0;
  for (const std::string& name : names.value()) {
    if (name.starts_with("state.")) bytes += bytes_below(fs, join_path(directory, name), 0);
  }
  return bytes;
}

std::uint64_t reserve_bytes(datadir::DiskReserve& reserve,
                            const std::vector<datadir::Disk>& disks) {
  std::uint64_t bytes = 0;
  for (const datadir::Disk& disk : disks) {
    if (!disk.missing.empty()) continue;
    if (const auto held = reserve.held(disk.path)) bytes += held.value();
  }
  return bytes;
}

// A figure is unset if it was not measured.
struct Inventory {
  std::optional<std::uint64_t> data_bytes;
  std::optional<std::uint64_t> state_bytes;
  std::optional<std::uint64_t> reserve_bytes;
  std::optional<std::uint64_t> quarantined_copies;
  std::optional<std::uint64_t> quarantined_bytes;
  std::optional<std::uint64_t> orphans;  // topic directories without an incarnation
};

// Looks at the disks instead of counting events, because an earlier process may have left copies
// and an operator may remove them.
Inventory count_copies(FileSystem& fs, const std::vector<datadir::Disk>& disks) {
  Inventory found;
  if (const auto copies = datadir::find_quarantined(fs, disks)) {
    found.quarantined_copies = copies.value().size();
    found.quarantined_bytes = 0;
    for (const QuarantinedCopy& copy : copies.value()) *found.quarantined_bytes += copy.bytes;
  }
  if (const auto unmarked = datadir::count_unmarked_topics(fs, disks)) {
    found.orphans = unmarked.value();
  }
  return found;
}

// Returns the start of a file in /proc, whose size stat() does not give. Empty if it is unreadable.
std::string read_proc_file(FileSystem& fs, const std::string& path) {
  const auto file = fs.open(path, OpenMode::read);
  if (!file) return {};
  std::array<std::byte, 4096> buffer{};
  const auto size = read_up_to(*file.value(), buffer, 0);
  return size ? std::string(as_chars(ByteView(buffer).first(size.value()))) : std::string();
}

// Returns the number that follows the last `label` in `text` after `skip` other words, or 0.
double number_after(std::string_view text, std::string_view label, int skip = 0) {
  constexpr std::string_view kBlanks = " \t";
  std::size_t at = text.rfind(label);
  for (int i = 0; i <= skip; ++i)
    at = text.find_first_not_of(kBlanks, text.find_first_of(kBlanks, at));
  std::uint64_t number = 0;
  if (at != text.npos) std::from_chars(text.data() + at, text.data() + text.size(), number);
  return d(number);
}

// See proc(5) for the formats.
metrics::ProcessNumbers read_process_numbers(FileSystem& fs) {
  constexpr double kTicksPerSecond = 100;
  constexpr int kUserTime = 11, kSystemTime = 12;  // positions after the command's name
  const std::string stat = read_proc_file(fs, "/proc/self/stat");
  const std::string status = read_proc_file(fs, "/proc/self/status");
  metrics::ProcessNumbers numbers;
  numbers.cpu_seconds =
      (number_after(stat, ")", kUserTime) + number_after(stat, ")", kSystemTime)) / kTicksPerSecond;
  numbers.resident_bytes = number_after(status, "VmRSS:") * 1024;
  numbers.virtual_bytes = number_after(status, "VmSize:") * 1024;
  if (const auto open = fs.list("/proc/self/fd")) numbers.open_fds = d(open.value().size());
  return numbers;
}

Task<void> process_loop(Env& env, metrics::Registry& registry, Nanos started_at) {
  const double start_time =
      seconds(env.clock.wall_millis()) - seconds(env.clock.mono() - started_at);
  for (;;) {
    auto job = [&fs = env.fs] { return read_process_numbers(fs); };
    metrics::ProcessNumbers numbers = co_await blocking(env, "process metrics", std::move(job));
    numbers.max_fds = d(env.process.descriptor_limit());
    numbers.start_time_seconds = start_time;
    // The read fails while no descriptor is free. The last values then stay.
    if (numbers.resident_bytes > 0 && numbers.open_fds > 0)
      metrics::set_process_metrics(registry, numbers);
    co_await sleep_for(env, kInterval);
  }
}

std::string_view state_of(const raftnode::Status& status) {
  if (status.fault) return "shutdown";
  if (status.is_leader) return "leader";
  return status.role == raft::Role::follower ? "follower" : "candidate";
}

}  // namespace

Monitor::Monitor(Env& env, Parts parts, Options options)
    : env_(env),
      parts_(parts),
      options_(std::move(options)),
      data_(parts.partitions.data()),
      interval_(options_.scraped ? kInterval : kIntervalWithoutHttp),
      tracker_(env, parts.metastore, parts.partitions),
      consumers_(env, data_.identity().node_id, parts.metastore, tracker_, parts.peers),
      queries_(env, data_.identity().node_id, parts.metastore, tracker_, consumers_.table(),
               parts.peers),
      tasks_(env) {
  // These exist from the start, so that their first increase shows in a rate.
  for (const DataLoss kind : {DataLoss::partition_log, DataLoss::ingress_wal, DataLoss::restore}) {
    parts.publisher.losses(kind);
  }
}

void Monitor::start(Sources sources) {
  sources_ = std::move(sources);
  // A loop that hangs in its first round must have a timestamp too, or no alert could see it.
  for (const char* loop : {"vitals", "space", "inventory"}) polled(loop);
  tasks_.spawn("metrics", vitals_loop());
  tasks_.spawn("disk space", space_loop());
  tasks_.spawn("inventory", inventory_loop());
  if (options_.tracks_backlog) {
    polled("backlog");
    tasks_.spawn("backlog", backlog_loop());
  }
  if (!options_.scraped) return;
  tasks_.spawn("process metrics", process_loop(env_, parts_.registry, options_.started_at));
}

Task<void> Monitor::stop() {
  co_await tasks_.stop();
  co_await queries_.stop();
}

void Monitor::opened(const storage::OpenPartition& partition) {
  tracker_.opened(partition);
  if (partition.log->stats().lost_at_open) parts_.publisher.losses(DataLoss::partition_log).add();
}

void Monitor::retained(const TopicPartition& id, const seglog::RetentionOutcome& outcome,
                       Nanos took) {
  parts_.publisher.retained(id, outcome, took);
  if (outcome.segments == 0) return;
  tracker_.files_changed(id);
  if (!parts_.partitions.find_open(id)) {
    parts_.registry.counter("narad_cold_retention_swept_total").add();
  }
}

void Monitor::retention_failed(const TopicPartition& id) {
  tracker_.files_changed(id);  // it may have deleted some segments first
  if (parts_.partitions.find_open(id)) {
    parts_.registry.gauge("narad_reaper_restarts").add(1);
  } else {
    parts_.registry.counter("narad_cold_retention_panics_total").add();
  }
}

// All times are published again, so that a step of the wall clock makes no loop look stale.
void Monitor::polled(const char* loop) {
  const Nanos now = env_.clock.mono();
  polled_at_[loop] = now;
  for (const auto& [name, at] : polled_at_) {
    const std::int64_t polled_ms = (env_.clock.wall() - (now - at)) / std::chrono::milliseconds(1);
    parts_.registry.gauge("narad_poller_last_success_timestamp_seconds", {name})
        .set(seconds(UnixMillis(polled_ms)));
  }
}

// ---- from memory -------------------------------------------------------------------------------

Task<void> Monitor::vitals_loop() {
  moves::host::MoveMetrics move_metrics(parts_.registry);
  BalanceMetrics balance(parts_.registry);
  ReplicaMetrics replicas(parts_.registry, data_.identity().node_id);
  ConsumerMetrics consumers(parts_.registry);
  CertificateExpiry expiry(env_, parts_.registry);
  findings::AlertWatch alerts;
  for (;;) {
    {
      const metastore::ViewPtr view = parts_.metastore.view();
      parts_.publisher.publish(*view, parts_.partitions, tracker_, parts_.metastore.caught_up());
      consumers_.table().forget_old(env_.clock.mono());
      consumers.publish(*view, consumers_.table().counts());
      if (sources_.replicas != nullptr) replicas.publish(*view, *sources_.replicas);
      const moves::Runner* runner = sources_.moves;
      move_metrics.publish(runner ? runner->stats() : moves::RunnerStats{},
                           runner ? runner->reports() : std::vector<wire::MoveReport>{}, view,
                           data_.identity().node_id);
    }
    balance.publish(sources_.balance());
    publish_ingress();
    publish_losses();
    publish_raft();
    publish_membership();
    if (options_.certificates) expiry.publish(options_.certificates());
    set("narad_clock_trusted", sources_.clock->trusted() ? 1 : 0);
    if (sources_.security != nullptr) {
      set("narad_auth_verify_queued", d(sources_.security->authenticator().queued()));
    }
    polled("vitals");
    if (options_.scraped) alerts.look(parts_.registry, env_.clock.mono(), env_.clock.wall_millis());
    alerts_ = alerts.firing();
    co_await sleep_for(env_, interval_);
  }
}

void Monitor::publish_ingress() {
  metrics::Registry& registry = parts_.registry;
  const ingress::Stats wal = sources_.ingress->stats();
  set("narad_ingress_wal_failed", wal.state == ingress::State::open ? 0 : 1);
  set("narad_ingress_backlog_bytes", d(wal.backlog_bytes));
  registry.counter("narad_ingress_refused_total").set_total(d(wal.refused));
  if (sources_.ingress->is_open()) {
    set("narad_ingress_dispatch_backlog_records", d(sources_.dispatcher->undispatched()));
  }
  const dispatch::PlanStats plan = sources_.dispatcher->stats();
  set("narad_dispatch_unsettled_records", d(plan.undispatched));
  registry.counter("narad_dispatch_rerouted_total").set_total(d(plan.rerouted));
  registry.counter("narad_dispatch_discarded_total").set_total(d(plan.discarded));
}

void Monitor::publish_losses() {
  std::size_t missing = 0;
  for (const datadir::Disk& disk : data_.disks()) {
    if (!parts_.partitions.why_unusable(disk).empty()) ++missing;
  }
  // The data directory may be one of those disks, or hold only the WAL and the metastore.
  if (missing == 0 && !sources_.storage->data_dir_lost().empty()) missing = 1;
  parts_.publisher.disks_missing(missing);
  if (sources_.restored()) parts_.publisher.losses(DataLoss::restore).set_total(1);
}

void Monitor::publish_raft() {
  metrics::Registry& registry = parts_.registry;
  const raftnode::Status raft = parts_.metastore.raft_status();
  for (const char* state : {"follower", "candidate", "leader", "shutdown"}) {
    registry.gauge("narad_raft_state", {state}).set(state_of(raft) == state ? 1 : 0);
  }
  const std::size_t voters = raft.configuration.voter_count();
  set("narad_raft_voters", d(voters));
  set("narad_raft_nonvoters", d(raft.configuration.members().size() - voters));
  set("narad_raft_term", d(raft.term.value()));
  set("narad_raft_last_log_index", d(raft.last.value()));
  set("narad_raft_commit_index", d(raft.commit.value()));
  set("narad_raft_applied_index", d(raft.applied.value()));
  set("narad_raft_fsm_pending", d(std::max(raft.commit, raft.applied).minus(raft.applied)));
  set("narad_raft_has_leader", raft.leader_node.empty() ? 0 : 1);
  set("narad_raft_last_contact_seconds", seconds(raft.leader_silence));
  registry.counter("narad_raft_leader_changes_total").set_total(d(raft.leader_changes));

  const metastore::ApplyStats apply = parts_.metastore.apply_stats();
  const bool stalled = !raft.fault && (!raft.trouble.empty() || apply.write_failing);
  set("narad_metastore_apply_stopped", raft.fault ? 1 : 0);
  set("narad_metastore_apply_stalled", stalled ? 1 : 0);
  set("narad_metastore_applied_index", d(parts_.metastore.view()->applied.value()));
  registry.counter("narad_metastore_apply_errors_total", {"unsupported"})
      .set_total(d(apply.unsupported_entries));
  registry.counter("narad_metastore_apply_errors_total", {"storage"})
      .set_total(d(apply.write_failures));
  set("narad_metastore_snapshot_bytes", d(raft.snapshot_bytes));
  set("narad_metastore_snapshot_duration_seconds", seconds(raft.snapshot_duration));
  registry.counter("narad_metastore_snapshot_failures_total").set_total(d(raft.snapshot_failures));
}

void Monitor::publish_membership() {
  metrics::Registry& registry = parts_.registry;
  const metastore::ViewPtr view = parts_.metastore.view();
  set("narad_cluster_feature_level", d(view->feature_level));
  std::uint64_t alive = 0, dead = 0;
  view->members.for_each([&](const auto& member) {
    ++(member->status == metastore::MemberStatus::alive ? alive : dead);
  });
  registry.gauge("narad_cluster_members", {"alive"}).set(d(alive));
  registry.gauge("narad_cluster_members", {"dead"}).set(d(dead));
  if (parts_.membership == nullptr) return;

  const cluster::Heartbeater& heartbeats = parts_.membership->heartbeats();
  set("narad_member_heartbeat_failures", d(heartbeats.failures()));
  if (const auto& last = heartbeats.last()) {
    set("narad_member_heartbeat_last_success_timestamp_seconds",
        seconds(env_.clock.wall_millis()) - seconds(env_.clock.boot() - last->sent_boot));
  }
  set("narad_dead_marking_refused", parts_.membership->dead_mark_overdue() ? 1 : 0);
}

// ---- from the disks ----------------------------------------------------------------------------

Task<void> Monitor::backlog_loop() {
  for (;;) {
    for (const TopicPartition& id : sources_.storage->missing()) tracker_.files_changed(id);
    co_await tracker_.refresh();
    polled("backlog");
    co_await tracker_.await_refresh(parts_.metastore.changed(), interval_);
  }
}

Task<void> Monitor::space_loop() {
  metrics::Registry& registry = parts_.registry;
  for (;;) {
    auto job = [&fs = env_.fs, disks = data_.disks()] {
      return std::tuple(datadir::free_space(fs, disks), datadir::other_volumes(fs, disks),
                        fs.space(disks.front().path));
    };
    const auto [disks, others, data_dir] = co_await blocking(env_, "disk space", std::move(job));
    registry.clear("narad_disk_available_bytes");
    registry.clear("narad_disk_total_bytes");
    const auto publish = [&registry](const std::string& path, const DiskSpace& space) {
      registry.gauge("narad_disk_available_bytes", {path}).set(d(space.available));
      registry.gauge("narad_disk_total_bytes", {path}).set(d(space.total));
    };
    for (const datadir::VolumeSpace& volume : others) publish(volume.path, volume.space);
    if (data_dir) set("narad_data_dir_available_bytes", d(data_dir.value().available));
    for (const datadir::FreeDisk& disk : disks) {
      publish(data_.disk(disk.id)->path, disk.space);
      if (disk.id != data_.disks().front().id) continue;
      disk_use_.available = disk.space.available;
      disk_use_.total = disk.space.total;
    }
    polled("space");
    co_await sleep_for(env_, interval_);
  }
}

Task<void> Monitor::inventory_loop() {
  constexpr int kDepthMax = 8;
  const bool scraped = options_.scraped;
  for (;;) {
    auto walk = [&fs = env_.fs, disks = data_.disks(), root = data_.root(),
                 metastore = data_.metastore_path(), reserve = parts_.reserve, scraped] {
      Inventory found = count_copies(fs, disks);
      if (scraped) {
        found.data_bytes = bytes_below(fs, root, kDepthMax);
        found.state_bytes = state_database_bytes(fs, metastore);
        if (reserve != nullptr) found.reserve_bytes = reserve_bytes(*reserve, disks);
      }
      return found;
    };
    const Nanos began = env_.clock.mono();
    const Inventory found = co_await blocking(env_, "inventory", std::move(walk));
    const Nanos took = env_.clock.mono() - began;
    const auto maybe_set = [this](std::string_view gauge, std::optional<std::uint64_t> value) {
      if (value) set(gauge, d(*value));
    };
    maybe_set("narad_data_dir_size_bytes", found.data_bytes);
    maybe_set("narad_metastore_fsm_bytes", found.state_bytes);
    maybe_set("narad_disk_reserve_bytes", found.reserve_bytes);
    maybe_set("narad_quarantined_copies", found.quarantined_copies);
    maybe_set("narad_quarantined_bytes", found.quarantined_bytes);
    maybe_set("narad_orphan_topic_dirs", found.orphans);
    disk_use_.data = found.data_bytes.value_or(0);
    if (found.quarantined_copies && found.orphans) polled("inventory");
    const Nanos rest =
        std::clamp(took * kInventoryRestFactor, kInventoryInterval, kInventoryRestMax);
    co_await sleep_for(env_, scraped ? rest : kInventoryRestMax);
  }
}

}  // namespace narad::monitor
