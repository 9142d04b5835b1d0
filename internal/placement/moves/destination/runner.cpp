#include "internal/placement/moves/destination/runner.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/cluster/metastore/pass_gate.h"
#include "internal/cluster/metastore/rules/move_budget.h"
#include "internal/cluster/metastore/selection.h"
#include "internal/core/model/disks/disk_space.h"
#include "internal/placement/moves/destination/promotion_rules.h"
#include "internal/placement/moves/destination/worker.h"
#include "pkg/base/text.h"

namespace narad::moves {

std::uint64_t spare_at_admission(const DiskSpace& space, std::uint32_t max_disk_percent) {
  return std::max(transfer::spare_of(space), kept_from_copies(space.total, max_disk_percent));
}

struct Runner::Impl {
  Impl(Env& e, std::string node_id, metastore::Proposer& m, SourceCalls& source,
       LeaderCalls& leader, Installer& place, RunnerTiming timing)
      : env(e),
        context{e,
                std::move(node_id),
                m,
                source,
                leader,
                place,
                timing,
                transfer::Throttle(e, timing.bytes_per_second),
                {e,
                 source,
                 {timing.chunk_bytes, timing.chunks_in_flight, timing.sync_every_bytes,
                  timing.piece_bytes_yielding, timing.tick}}},
        tasks(e) {}

  Env& env;
  WorkerContext context;
  std::map<RaftIndex, std::shared_ptr<Worker>> workers;  // by move id
  std::vector<std::function<void()>> listeners;
  using Seen = std::pair<RaftIndex, RaftIndex>;  // versions of topics and assignments
  metastore::PassGate<Seen> gate{context.timing.full_pass};
  metastore::Selection with_target{
      [](const Topic&, const Assignment& a) { return !a.target_node.empty(); }};
  metastore::Receivers receivers;  // from the last read of the assignments
  Nanos next_tick{0};
  std::vector<MoveKey> leftovers;  // moves whose staging directory an earlier process left
  std::vector<MoveDisk> unseen;    // disks whose staging directories could not all be read
  Nanos next_staging_scan{0};      // when those disks are scanned again
  bool idle = false;               // as of the last iteration of run()
  TaskGroup tasks;

  Task<void> run();
  Task<void> scan_staging(std::vector<MoveDisk> disks);
  Task<bool> scan_staging_of(MoveDisk disk);
  bool at_work(const MoveDisk& disk, const std::string& directory) const;
  Task<bool> dispose_unidentified(StagingPlace place);
  Task<void> take_up_leftovers();
  void scan_assignments(bool is_tick);
  Seen versions() const;
  void set_throttle();
  bool read_assignments();
  bool start_worker(MoveKey key);
  Task<void> work(std::shared_ptr<Worker> worker);
};

Runner::Impl::Seen Runner::Impl::versions() const {
  const metastore::ViewPtr view = context.metastore.view();
  return {view->versions.topics, view->versions.assignments};
}

// Starts a worker for each move to this node that has none. Returns false if a move has to wait.
bool Runner::Impl::read_assignments() {
  const metastore::ViewPtr view = context.metastore.view();
  bool all = true;
  receivers = {};
  std::ptrdiff_t free_slots =
      std::ptrdiff_t{context.timing.workers_max} -
      std::count_if(workers.begin(), workers.end(), [](auto& w) { return !w.second->idle(); });
  with_target.for_each(*view, [&](const auto& row, PartitionId p, const Assignment& a) {
    receivers.see(a);
    const bool here = a.move_id.value() != 0 && a.target_node == context.node_id &&
                      !(a.owner_node == context.node_id && a.owner_disk == a.target_disk);
    if (!here || a.owner_node.empty() || workers.contains(a.move_id)) return;
    const metastore::Member* source = view->members.find(a.owner_node);
    const bool needs_slot = source != nullptr && source->status != metastore::MemberStatus::dead;
    if (needs_slot && free_slots <= 0) {
      all = false;
      return;
    }
    MoveKey key;
    key.partition = {row.topic.name, p};
    key.incarnation = a.incarnation;
    key.move_id = a.move_id;
    key.source = a.owner_node;
    key.self = context.node_id;
    key.disk = a.target_disk;
    key.needs_operator = row.topic.ordering.deduplicates();
    const bool begun = start_worker(std::move(key));
    if (begun && needs_slot) --free_slots;
    all = begun && all;
  });
  return all;
}

// Returns false if the worker of an earlier move of that partition has not ended yet.
bool Runner::Impl::start_worker(MoveKey key) {
  for (const auto& [id, worker] : workers) {
    if (worker->key().partition == key.partition) return false;
  }
  const RaftIndex id = key.move_id;
  auto worker = std::make_shared<Worker>(context, std::move(key));
  workers.emplace(id, worker);
  ++context.stats.started;
  tasks.spawn("move", work(std::move(worker)));
  return true;
}

Task<void> Runner::Impl::work(std::shared_ptr<Worker> worker) {
  co_await worker->run();
  co_await worker->stop();
  context.reserved.erase(worker->key().move_id);
  workers.erase(worker->key().move_id);
  gate.reset();  // read the assignments again
  // A move that waited for this worker starts at once.
  context.metastore.changed().notify_all();
}

void Runner::Impl::scan_assignments(bool is_tick) {
  const Seen at = versions();
  if (gate.may_skip(at, env.clock.mono())) {
    if (is_tick) ++context.stats.skipped_ticks;
    return;
  }
  ++context.stats.full_passes;
  gate.reset();
  if (!read_assignments()) return;  // a move is waiting, so the next scan must not be skipped
  gate.passed(at, env.clock.mono());
}

// Finds the staging directories that an earlier process left. The runner's loop starts no worker
// meanwhile.
Task<void> Runner::Impl::scan_staging(std::vector<MoveDisk> disks) {
  for (MoveDisk& disk : disks) {
    if (disk.usable && !co_await scan_staging_of(disk)) unseen.push_back(std::move(disk));
  }
  next_staging_scan = env.clock.mono() + context.timing.full_pass;
  if (!leftovers.empty()) tasks.spawn("leftover staging", take_up_leftovers());
}

// Returns false if something could not be read or disposed of, so that the disk is scanned again.
Task<bool> Runner::Impl::scan_staging_of(MoveDisk disk) {
  const auto unread = [&](const std::string& path, const Error& why) {
    // Operator: The node cannot leave the cluster meanwhile. Check the disk.
    NARAD_LOG_WARN(env.log, "move: cannot read the staging directories of earlier moves; retrying",
                   {"path", path}, {"why", why});
  };
  auto find = [&fs = env.fs, path = disk.path] { return find_staging(fs, path); };
  auto places = co_await blocking(env, "find staging", std::move(find));
  if (!places) {
    unread(disk.path, places.error());
    co_return false;
  }
  bool all = true;
  for (StagingPlace& place : places.value()) {
    if (at_work(disk, place.directory)) continue;
    if (!place.found) {
      unread(place.directory, place.found.error());
      all = false;
    } else if (const auto& record = place.found.value().record) {
      leftovers.push_back({record->partition, record->incarnation, record->move_id, record->source,
                           context.node_id, disk.id});
    } else if (!co_await dispose_unidentified(std::move(place))) {
      all = false;
    }
  }
  co_return all;
}

// Whether the directory belongs to a running worker, which handles its contents itself.
bool Runner::Impl::at_work(const MoveDisk& disk, const std::string& directory) const {
  return std::any_of(workers.begin(), workers.end(), [&](const auto& w) {
    const MoveKey& key = w.second->key();
    return key.disk == disk.id &&
           directory.ends_with(cat("/", transfer::staging_name(key.partition)));
  });
}

// Disposes of a staging directory without a readable staging.json. Returns false if it stays.
Task<bool> Runner::Impl::dispose_unidentified(StagingPlace place) {
  auto dispose = [&fs = env.fs, place]() -> Result<std::string> {
    if (place.found.value().holds_records) return quarantine_staging(fs, place.directory);
    // Proof: it holds no record.
    NARAD_TRY(remove_staging(fs, place.directory));
    return std::string();
  };
  auto disposed = co_await blocking(env, "dispose of staging", std::move(dispose));
  if (!disposed) {
    // Operator: The node retries, and cannot leave the cluster meanwhile. Check the disk.
    NARAD_LOG_WARN(env.log, "move: cannot clean up the staging directory of an unknown move",
                   {"path", place.directory}, {"why", disposed.error()});
  } else if (!disposed.value().empty()) {
    ++context.stats.quarantine;
    NARAD_LOG_ERROR(env.log,
                    "move: the staged copy may hold records that exist nowhere else; quarantined",
                    {"path", disposed.value()}, {"end", place.found.value().end});
  }
  co_return disposed.has_value();
}

// Starts a worker for each move that ended while this node was down, to dispose of its staging
// directory. A move that is still running gets a worker anyway.
Task<void> Runner::Impl::take_up_leftovers() {
  const auto taken_up = [this](const MoveKey& key) {
    const AssignmentView seen = assignment_view(*context.metastore.view(), key);
    if (seen.row && seen.row->move_id == key.move_id) return true;
    // A later move of the partition handles only the staging directory on its own disk.
    return start_worker(key) || std::any_of(workers.begin(), workers.end(), [&](const auto& w) {
             return w.second->key().partition == key.partition && w.second->key().disk == key.disk;
           });
  };
  while (!leftovers.empty()) {
    // Without a barrier, a state older than the move would make it appear to have ended.
    const auto current = co_await context.metastore.barrier(context.timing.barrier_deadline);
    if (current) std::erase_if(leftovers, taken_up);
    if (!leftovers.empty()) co_await sleep_for(env, context.timing.retry);
  }
}

// The cluster-wide rate overrides this node's configuration. A source that sends only to this node
// needs no limit beyond this node's receiving rate.
void Runner::Impl::set_throttle() {
  const std::uint64_t budget =
      context.metastore.view()->move_rate.value_or(context.timing.bytes_per_second);
  context.throttle.set_rate(budget);
  for (auto& [node, throttle] : context.from) {
    const std::size_t n = node == context.node_id ? 1 : receivers.of(node);
    throttle.set_rate(n == 1 ? 0 : metastore::sending_share(budget, n));
  }
}

Task<void> Runner::Impl::run() {
  set_throttle();
  co_await scan_staging(context.place.disks());
  next_tick = env.clock.mono();
  for (;;) {
    const bool is_tick = env.clock.mono() >= next_tick;
    if (is_tick) next_tick = env.clock.mono() + context.timing.tick;
    for (const auto& [id, worker] : workers) worker->poke();
    std::erase_if(context.disks_to_clean, [this](const std::string& id) {
      MoveDisk disk = context.place.disk(id);
      if (!disk.usable) return false;
      if (std::ranges::find(unseen, id, &MoveDisk::id) == unseen.end())
        unseen.push_back(std::move(disk));
      return true;
    });
    if (!unseen.empty() && env.clock.mono() >= next_staging_scan) {
      co_await scan_staging(std::exchange(unseen, {}));
    }
    scan_assignments(is_tick);
    idle = workers.empty() && leftovers.empty() && unseen.empty();
    set_throttle();  // a worker that has just begun acts after this
    if (is_tick) {
      for (const auto& listener : listeners) listener();
    }
    const Nanos left = next_tick - env.clock.mono();
    if (left > Nanos(0)) (void)co_await context.metastore.changed().wait_for(left);
  }
}

Runner::Runner(Env& env, std::string node_id, metastore::Proposer& metastore, SourceCalls& source,
               LeaderCalls& leader, Installer& place, RunnerTiming timing)
    : impl_(std::make_unique<Impl>(env, std::move(node_id), metastore, source, leader, place,
                                   timing)) {}

Runner::~Runner() = default;

void Runner::start() { impl_->tasks.spawn("move runner", impl_->run()); }

Task<void> Runner::stop() {
  co_await impl_->tasks.stop();
  // The workers were cancelled; stop their background tasks.
  for (auto& [id, worker] : impl_->workers) co_await worker->stop();
  impl_->workers.clear();
}

Task<Result<wire::Promotion>> Runner::promote(wire::PromoteRequest request) {
  WorkerContext& context = impl_->context;
  NARAD_CO_TRY(co_await context.metastore.barrier(context.timing.barrier_deadline));
  NARAD_CO_TRY(wire::Promotion plan, check_promotable_move(*context.metastore.view(), request));
  if (plan.outcome == wire::PromoteOutcome::refused) co_return plan;
  const auto found = impl_->workers.find(plan.move_id);
  if (found == impl_->workers.end()) {
    co_return refused(plan, "not_started",
                      cat(plan.target, " has not resumed the move yet. Try again"));
  }
  const std::shared_ptr<Worker> worker = found->second;  // it may end during the request
  co_return co_await worker->promote_as_it_is(std::move(request), std::move(plan));
}

std::vector<wire::MoveReport> Runner::reports() const {
  std::vector<wire::MoveReport> out;
  for (const auto& [id, worker] : impl_->workers) out.push_back(worker->report());
  return out;
}

RunnerStats Runner::stats() const {
  RunnerStats stats = impl_->context.stats;
  stats.blocked_unverifiable = stats.blocked_copy_behind = stats.blocked_went_back = 0;
  for (const auto& [id, worker] : impl_->workers) {
    const std::string_view why = worker->blocked();
    if (why == "copy_unverifiable") ++stats.blocked_unverifiable;
    if (why == "source_dead_copy_behind") ++stats.blocked_copy_behind;
    if (why == "source_went_back") ++stats.blocked_went_back;
    if (why == "source_data_missing") ++stats.blocked_data_missing;
    if (why == "repeated_failure") ++stats.blocked_failing;
  }
  return stats;
}

bool Runner::idle() const { return impl_->idle; }

std::vector<Promise> Runner::promises() const {
  std::vector<Promise> out;
  for (const auto& [id, r] : impl_->context.reserved) out.push_back({id, r.disk, r.bytes});
  return out;
}

void Runner::make_room_with(RoomMaker maker) { impl_->context.room = std::move(maker); }

void Runner::yield_to(std::function<std::uint64_t()> written) {
  impl_->context.copies.pacer.follow(std::move(written));
}

void Runner::pace_by(StatusCalls& status, transfer::CommitLatency& latency) {
  impl_->context.status = &status;
  impl_->context.copies.latency = &latency;
}

void Runner::wait_for(Sweep& sweep) { impl_->context.sweep = &sweep; }

void Runner::on_tick(std::function<void()> listener) {
  impl_->listeners.push_back(std::move(listener));
}

}  // namespace narad::moves
