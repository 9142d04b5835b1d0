#include "internal/cluster/raftnode/raft_node.h"

#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include "internal/cluster/raftnode/log_store.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::raftnode {

using raft::Core;
using raft::Index;
using raft::ReplicaId;

namespace {

constexpr std::size_t kLearnedNodesMax = 4096;
// The approximate size limit of one transaction.
constexpr std::uint64_t kWriteBytesMax = 8u << 20;
// A write that takes longer than this is reported in Status::trouble.
constexpr Nanos kSlowWriteThreshold = std::chrono::seconds(5);

raft::Options core_options(const Options& o, ReplicaId self, std::uint64_t seed) {
  raft::Options out;
  out.self = self;
  out.node = o.node;
  out.seed = seed;
  out.election_ticks = o.election_ticks;
  out.promote_learners = o.promote_learners;
  out.chunk_bytes = o.chunk_bytes;
  out.append_bytes_max = o.append_bytes;
  return out;
}

// One item in the queue of the storage loop.
struct Work {
  std::optional<raft::Ready> ready;
  struct Compaction {
    raft::SnapshotMeta snapshot;
    Core::LogBase base;
  };
  std::optional<Compaction> compaction;
  std::optional<raft::Configuration> bootstrap_members;
};

// A one-shot result that a coroutine waits for.
template <class T>
struct Waiter {
  explicit Waiter(Env& env) : answered(env) {}
  std::optional<T> answer;
  Event answered;
  void resolve(T value) {
    if (!answer) answer.emplace(std::move(value));
    answered.notify_all();
  }
};
template <class T>
using WaiterPtr = std::shared_ptr<Waiter<T>>;

Error stopping_error() { return Error(Errc::unavailable, "the node is shutting down"); }
Error belongs_error() {
  return Error(Errc::exists,
               "this node already belongs to a Raft group and cannot bootstrap another");
}

}  // namespace

struct RaftNode::Impl {
  Impl(Env& e, Options o, std::shared_ptr<LogStore> s, StateMachine& m)
      : env(e),
        options(std::move(o)),
        store(std::move(s)),
        machine(m),
        next_context(e.random.next()),
        wake(e),
        store_wake(e),
        tick_wake(e),
        compact_wake(e),
        retry_wake(e),
        status_event(e),
        applied_event(e),
        ended(e),
        tasks(e) {}

  Env& env;
  const Options options;
  const std::shared_ptr<LogStore> store;
  StateMachine& machine;

  std::unique_ptr<Core> core;         // null while restarting after a failed write
  Index applied;                      // passed to the state machine
  std::uint64_t core_generation = 0;  // incremented for each new core
  std::string trouble;
  std::uint64_t failures = 0;
  std::uint64_t leader_changes = 0;
  raft::Term led_term;     // the last term counted in leader_changes
  bool was_empty = false;  // the result of empty() while there is no core
  bool fault_reported = false;
  bool dead = false;  // a sync failed: the process is about to end
  bool stopping = false;
  bool pumping = false;

  std::deque<Work> work;
  bool storing = false;  // the storage loop is executing work taken from the queue
  Nanos storing_since{0};
  std::optional<raft::HardState> lazy;  // a new commit index, stored with the next write
  // The node of each known replica: members of this and earlier configurations (so that a removed
  // one can learn of its removal), and every replica that has sent a message.
  std::map<ReplicaId, std::string> learned;
  std::optional<Index> learned_from;  // the last configuration added to `learned`
  std::set<ReplicaId> chunks_read;    // replicas for which a snapshot chunk is being read
  std::set<ReplicaId> exited;         // see FollowerStatus::exited
  std::uint64_t next_context;
  std::map<std::uint64_t, WaiterPtr<std::optional<Index>>> reads;
  std::map<raft::ProposalId, WaiterPtr<Result<void>>> changes;
  WaiterPtr<Result<void>> bootstrap_members;
  std::uint64_t bytes_since_snapshot = 0;
  bool compacting = false;
  Nanos snapshot_duration{0};
  std::uint64_t snapshot_failures = 0;
  Nanos leader_heard = env.clock.mono();  // when a leader last sent a message, or this replica led

  Event wake, store_wake, tick_wake, compact_wake, retry_wake, status_event, applied_event, ended;
  bool store_ended = false;
  TaskGroup tasks;

  Result<void> begin(raft::StartState state);
  void campaign_if_sole_voter();
  bool alone() const;
  std::string node_of(ReplicaId replica) const;
  void learn(ReplicaId replica, const std::string& node);
  void learn_members();

  void pump();
  void take(raft::Ready r);
  void apply(const std::vector<raft::Entry>& entries);
  void resolve_changes(const raft::Entry& e);
  void post(raft::Message m);
  Task<void> send_chunk(raft::Message m);
  void notify_status();
  void abandon(const Error& why);
  bool compaction_due() const;

  Task<void> drive_loop();
  Task<void> tick_loop();
  Task<void> store_loop();
  Task<void> store_step();
  Task<void> store_readies();
  Task<void> store_compaction();
  Task<void> store_bootstrap();
  Task<bool> check_write(Result<void> written, const char* what);
  Task<void> restart_core(Error why);
  Task<void> recover();
  Task<void> install(std::shared_ptr<const raft::SnapshotMeta> meta);
  void installed(const raft::SnapshotMeta& meta);
  Task<void> compact_loop();
  Task<void> compact_once();
  Task<void> flush_lazy();
};

// ---- start --------------------------------------------------------------------------------------

Result<void> RaftNode::Impl::begin(raft::StartState state) {
  const std::uint64_t seed = env.random.next();
  applied = state.applied;
  NARAD_TRY(core, Core::create(core_options(options, store->replica(), seed), std::move(state)));
  ++core_generation;
  learned_from.reset();
  learn_members();
  compacting = false;
  lazy.reset();
  bytes_since_snapshot = 0;
  for (Index i = core->snapshot().index.next(); i <= applied && i > core->log().base();
       i = i.next()) {
    bytes_since_snapshot += core->log().at(i).bytes();
  }
  campaign_if_sole_voter();
  return ok();
}

// A sole voter campaigns immediately instead of waiting for the election timeout.
void RaftNode::Impl::campaign_if_sole_voter() {
  const std::vector<ReplicaId>& voters = core->membership().voters();
  if (voters.size() != 1 || voters.front() != core->self()) return;
  for (int i = 0; i < 2 * options.election_ticks && core->role() == raft::Role::follower; ++i) {
    core->tick();
  }
}

bool RaftNode::Impl::alone() const {
  return core && core->role() == raft::Role::leader &&
         core->membership().current().members().size() == 1 && core->progress().empty() &&
         core->membership().current().is_voter(core->self());
}

std::string RaftNode::Impl::node_of(ReplicaId replica) const {
  if (core) {
    if (const raft::Member* m = core->membership().current().find(replica)) return m->node;
  }
  const auto known = learned.find(replica);
  return known == learned.end() ? std::string() : known->second;
}

void RaftNode::Impl::learn(ReplicaId replica, const std::string& node) {
  if (learned.size() >= kLearnedNodesMax && !learned.contains(replica)) {
    learned.clear();
    learned_from.reset();
  }
  learned[replica] = node;
}

void RaftNode::Impl::learn_members() {
  const Index index = core->membership().current_index();
  if (learned_from == index) return;
  for (const raft::Member& m : core->membership().current().members()) learn(m.replica, m.node);
  learned_from = index;
}

// ---- the core's outputs -------------------------------------------------------------------------

// Processes the core's output synchronously. After giving the core an input, call this or wake the
// drive loop.
void RaftNode::Impl::pump() {
  if (pumping || dead) return;
  pumping = true;
  while (core && core->has_ready()) {
    learn_members();
    take(core->take_ready());
  }
  pumping = false;
  if (!core) return;
  if (core->leader() != ReplicaId() && core->term() != led_term) {
    led_term = core->term();
    ++leader_changes;
  }
  if (core->fault() && !fault_reported) {
    fault_reported = true;
    trouble = core->fault()->text();
    // Operator: This node's metadata contradicts the leader's. The node applies no more changes, is
    // not ready, and stops its heartbeats. The others continue if they are a majority. Stop the
    // node. If `error` says `its disk has lost entries`, move its `metastore/` away, and start
    // it. Otherwise keep its disk for diagnosis.
    NARAD_LOG_ERROR(env.log, "metadata replica has stopped", {"error", *core->fault()});
    abandon(*core->fault());
    notify_status();
  }
  if (!alone()) tick_wake.notify_all();
  if (compaction_due()) compact_wake.notify_all();
}

void RaftNode::Impl::take(raft::Ready r) {
  for (raft::Message& m : r.messages_now) post(std::move(m));
  r.messages_now.clear();
  if (!r.committed.empty()) apply(r.committed);
  r.committed.clear();
  for (const raft::ReadResult& result : r.reads) {
    const auto waiting = reads.find(result.context);
    if (waiting == reads.end()) continue;
    waiting->second->resolve(result.index);
    reads.erase(waiting);
  }
  // Proposals in r.unknown may still be applied. Their callers keep waiting to see which entry is
  // committed at their index.
  const bool changed = r.soft_state.has_value();
  const bool to_store = r.must_sync || !r.snapshot_writes.empty() || r.install;
  if (!to_store && work.empty() && !storing) {  // the usual case for heartbeats
    if (r.hard_state) lazy = r.hard_state;
    core->persisted(r.id);
    for (raft::Message& m : r.messages) post(std::move(m));
  } else {
    Work item;
    item.ready.emplace(std::move(r));
    work.push_back(std::move(item));
    store_wake.notify_all();
  }
  if (changed) notify_status();
}

void RaftNode::Impl::apply(const std::vector<raft::Entry>& entries) {
  machine.apply(entries);
  for (const raft::Entry& e : entries) {
    bytes_since_snapshot += e.bytes();
    resolve_changes(e);
  }
  applied = entries.back().index;
  core->applied(applied);
  applied_event.notify_all();
}

void RaftNode::Impl::resolve_changes(const raft::Entry& e) {
  while (!changes.empty() && changes.begin()->first.index <= e.index) {
    const auto first = changes.begin();
    const bool done = first->first == raft::ProposalId{e.index, e.term};
    first->second->resolve(
        done ? Result<void>(ok())
             : Result<void>(Error(Errc::unavailable, "the leader changed; try again")));
    changes.erase(first);
  }
}

void RaftNode::Impl::post(raft::Message m) {
  if (options.transport == nullptr) return;
  if (m.kind == raft::MessageKind::snapshot_chunk && m.length > 0) {
    // One chunk at a time per replica. The core resends a chunk that is dropped here.
    if (!chunks_read.insert(m.to).second) return;
    tasks.spawn("snapshot chunk", send_chunk(std::move(m)));
    return;
  }
  if (m.kind == raft::MessageKind::snapshot_chunk) raft::fill_chunk(m, raft::payload_of(""));
  const std::string node = node_of(m.to);
  if (!node.empty()) options.transport->send(node, std::move(m));
}

Task<void> RaftNode::Impl::send_chunk(raft::Message m) {
  const ReplicaId to = m.to;
  auto job = [store = store, meta = m.snapshot, offset = m.offset,
              length = m.length]() -> Result<Bytes> {
    // Every transfer starts at offset 0, including a retry after the receiver found damage.
    if (offset == 0) {
      NARAD_TRY(store->verify_snapshot(*meta));
    }
    return store->read_chunk(*meta, offset, length);
  };
  auto bytes = co_await blocking(env, "snapshot chunk", std::move(job));
  if (!bytes) {
    // Operator: The follower cannot catch up until this leader has written a new one. If it recurs,
    // check the disk.
    NARAD_LOG_WARN(env.log, "snapshot cannot be read for a follower", {"error", bytes.error()});
    if (core) core->snapshot_lost(*m.snapshot);
    wake.notify_all();
    co_await sleep_for(env, options.retry);  // the next read may fail too
  }
  chunks_read.erase(to);
  const std::string node = node_of(to);
  if (!bytes || node.empty() || stopping) co_return;
  raft::fill_chunk(m, std::make_shared<const Bytes>(std::move(bytes.value())));
  options.transport->send(node, std::move(m));
}

void RaftNode::Impl::notify_status() {
  status_event.notify_all();
  machine.status_changed();
}

// Fails everything that is waiting for a result from the current core.
void RaftNode::Impl::abandon(const Error& why) {
  const bool certain = core && core->membership().current().members().size() == 1;
  machine.abandoned(why, certain);
  auto open = std::move(changes);
  changes.clear();
  for (auto& [id, waiter] : open) {
    waiter->resolve(Error(certain ? Errc::unavailable : Errc::unknown_outcome, why.text()));
  }
  auto asked = std::move(reads);
  reads.clear();
  for (auto& [context, waiter] : asked) waiter->resolve(std::nullopt);
}

Task<void> RaftNode::Impl::drive_loop() {
  while (!stopping) {
    pump();
    co_await wake.wait();
  }
}

Task<void> RaftNode::Impl::tick_loop() {
  for (;;) {
    if (alone()) {
      co_await tick_wake.wait();
      continue;
    }
    co_await sleep_for(env, options.tick);
    if (!core) continue;
    if (core->role() == raft::Role::leader) leader_heard = env.clock.mono();
    core->tick();
    pump();
  }
}

// ---- the storage loop: one item at a time -------------------------------------------------------

Task<void> RaftNode::Impl::store_loop() {
  while (!dead) {
    if (!work.empty()) {
      storing = true;
      storing_since = env.clock.mono();
      co_await store_step();
      storing = false;
    } else if (stopping) {
      break;
    } else {
      co_await store_wake.wait();
    }
  }
  if (!dead) co_await flush_lazy();
  store_ended = true;
  ended.notify_all();
}

Task<void> RaftNode::Impl::store_step() {
  if (work.front().compaction) {
    co_await store_compaction();
  } else if (work.front().bootstrap_members) {
    co_await store_bootstrap();
  } else {
    co_await store_readies();
  }
}

// Stores the queued Readies in one transaction, stopping after one that installs a snapshot.
Task<void> RaftNode::Impl::store_readies() {
  auto batch = std::make_shared<std::vector<raft::Ready>>();
  std::uint64_t bytes = 0;
  bool to_disk = false;
  while (!work.empty() && work.front().ready && bytes < kWriteBytesMax) {
    raft::Ready& r = batch->emplace_back(std::move(*work.front().ready));
    work.pop_front();
    for (const raft::Entry& e : r.entries) bytes += e.bytes();
    for (const raft::SnapshotWrite& w : r.snapshot_writes) bytes += w.bytes->size();
    to_disk = to_disk || r.must_sync || !r.snapshot_writes.empty();
    if (r.hard_state) lazy = r.hard_state;
    if (r.install) break;
  }
  if (to_disk) {
    batch->back().hard_state = lazy;
    auto job = [store = store, batch]() -> Result<void> {
      std::vector<const raft::Ready*> all;
      for (const raft::Ready& r : *batch) all.push_back(&r);
      return store->write(all);
    };
    const Nanos began = env.clock.mono();
    Result<void> written = co_await blocking(env, "raft log", std::move(job));
    if (!co_await check_write(std::move(written), "the log")) co_return;
    if (options.stored) options.stored(env.clock.mono() - began);
    lazy.reset();
    if (!trouble.empty() && !core->fault()) {
      trouble.clear();
      NARAD_LOG_INFO(env.log, "metastore can write again");
      notify_status();
    }
  }
  core->persisted(batch->back().id);
  for (raft::Ready& r : *batch) {
    for (raft::Message& m : r.messages) post(std::move(m));
  }
  pump();
  if (batch->back().install) co_await install(batch->back().install);
}

// Returns true if the write succeeded. Otherwise it restarts the core or ends the process, and the
// caller must stop.
Task<bool> RaftNode::Impl::check_write(Result<void> written, const char* what) {
  if (written) co_return true;
  if (store->sync_failed()) {
    dead = true;
    env.process.exit(kExitSyncFailed,
                     cat("metastore: a sync of ", what,
                         " failed, so recent writes may not be on disk: ", written.error().text()));
    co_return false;  // in simulation the node ends at the next event; no caller gets a result
  }
  co_await restart_core(written.error());
  co_return false;
}

// Restarts the core as after a crash: unstored state is dropped and the stored state is read again.
Task<void> RaftNode::Impl::restart_core(Error why) {
  ++failures;
  trouble = why.text();
  // Operator: Metadata cannot be changed through this node. Once the others have changed it, the
  // consumers of replicated topics get 503 here and must use another node. Check the disk.
  NARAD_LOG_ERROR(env.log, "metastore cannot write", {"error", why});
  abandon(why);
  was_empty = core && core->membership().current().empty();
  core.reset();
  work.clear();
  if (bootstrap_members) bootstrap_members->resolve(why);
  bootstrap_members.reset();
  notify_status();
  co_await recover();
}

Task<void> RaftNode::Impl::recover() {
  while (!stopping) {
    (void)co_await retry_wake.wait_for(options.retry);
    if (stopping) break;
    auto job = [store = store, at = applied] { return store->recover(at); };
    auto stored = co_await blocking(env, "raft log recovery", std::move(job));
    if (stored) {
      if (auto begun = begin(std::move(stored.value())); !begun) stored = begun.error();
    }
    if (stored) break;
    ++failures;
    trouble = stored.error().text();
    if (store->sync_failed()) {
      (void)co_await check_write(stored.error(), "the log");
      co_return;
    }
    notify_status();
  }
  if (!core) co_return;
  notify_status();
  pump();
}

Task<void> RaftNode::Impl::store_compaction() {
  const Work::Compaction item = std::move(*work.front().compaction);
  work.pop_front();
  auto job = [store = store, item] { return store->compact(item.snapshot, item.base); };
  Result<void> written = co_await blocking(env, "raft log compaction", std::move(job));
  if (!co_await check_write(std::move(written), "the log")) co_return;
  std::vector<raft::SnapshotMeta> keep = core->snapshots_in_use();
  keep.push_back(core->snapshot());
  keep.push_back(item.snapshot);
  auto sweep = [store = store, keep] { return store->remove_snapshots_but(keep); };
  const Result<void> swept = co_await blocking(env, "old snapshots", std::move(sweep));
  if (!swept) {
    // Operator: Nothing is lost. Check the disk.
    NARAD_LOG_WARN(env.log, "old snapshot cannot be removed", {"error", swept.error()});
  }
  compacting = false;
}

Task<void> RaftNode::Impl::store_bootstrap() {
  const raft::Configuration configuration = std::move(*work.front().bootstrap_members);
  work.pop_front();
  if (core->snapshot().index != Index()) {  // a snapshot with a later configuration has arrived
    std::exchange(bootstrap_members, nullptr)->resolve(belongs_error());
    co_return;
  }
  auto job = [store = store, configuration] { return store->bootstrap(configuration); };
  Result<void> written = co_await blocking(env, "found the group", std::move(job));
  if (!co_await check_write(std::move(written), "the log")) co_return;
  core.reset();
  work.clear();
  auto load = [store = store, at = applied] { return store->recover(at); };
  auto stored = co_await blocking(env, "raft log recovery", std::move(load));
  Result<void> begun = stored ? begin(std::move(stored.value())) : stored.error();
  if (!begun) {
    co_await restart_core(begun.error());
    co_return;
  }
  if (bootstrap_members) bootstrap_members->resolve(ok());
  bootstrap_members.reset();
  notify_status();
  pump();
}

// The stored commit index is only a hint, but it lets the next start apply entries without waiting
// for the leader.
Task<void> RaftNode::Impl::flush_lazy() {
  if (!lazy || !core) co_return;
  auto batch = std::make_shared<raft::Ready>();
  batch->hard_state = lazy;
  auto job = [store = store, batch] { return store->write({batch.get()}); };
  const Result<void> written = co_await blocking(env, "raft log", std::move(job));
  if (!written) {
    // Operator: Nothing is lost. Check the disk.
    NARAD_LOG_WARN(env.log, "commit index not stored", {"error", written.error()});
  }
}

// ---- snapshots ----------------------------------------------------------------------------------

Task<void> RaftNode::Impl::install(std::shared_ptr<const raft::SnapshotMeta> meta) {
  auto accept = [store = store, meta] { return store->accept_staged(*meta); };
  Result<void> accepted = co_await blocking(env, "accept snapshot", std::move(accept));
  const bool damaged = !accepted && accepted.error().code() == Errc::data_loss;
  if (accepted) {  // from here on, data_loss means damage to this replica's own log
    auto note = [store = store, meta] { return store->begin_install(*meta); };
    accepted = co_await blocking(env, "accept snapshot", std::move(note));
  }
  if (!accepted && !damaged) {
    (void)co_await check_write(std::move(accepted), "the log");
    co_return;
  }
  Result<void> replaced =
      damaged ? accepted : co_await machine.install(store->path_of(*meta), *meta);
  if (!replaced && replaced.error().code() == Errc::data_loss) {
    // Operator: This node cannot catch up yet. If it recurs, check the disk.
    NARAD_LOG_WARN(env.log, "received snapshot is damaged; asking again",
                   {"error", replaced.error()});
    auto cancel = [store = store] { return store->cancel_install(); };
    Result<void> cancelled = co_await blocking(env, "forget snapshot", std::move(cancel));
    if (!co_await check_write(std::move(cancelled), "the log")) co_return;
    core->snapshot_done(false);
    pump();
    co_return;
  }
  if (!replaced) {
    (void)co_await check_write(std::move(replaced), "the applied state");
    co_return;
  }
  applied = meta->index;
  auto finish = [store = store, meta] { return store->finish_install(*meta); };
  Result<void> finished = co_await blocking(env, "install snapshot", std::move(finish));
  if (!co_await check_write(std::move(finished), "the log")) co_return;
  installed(*meta);
}

void RaftNode::Impl::installed(const raft::SnapshotMeta& meta) {
  NARAD_LOG_INFO(env.log, "snapshot installed", {"index", meta.index}, {"bytes", meta.size_bytes});
  bytes_since_snapshot = 0;
  lazy.reset();
  while (!changes.empty() && changes.begin()->first.index <= meta.index) {
    changes.begin()->second->resolve(
        Error(Errc::unknown_outcome,
              "a snapshot replaced the log, so the outcome is unknown; check the cluster members"));
    changes.erase(changes.begin());
  }
  core->snapshot_done(true);
  applied_event.notify_all();
  notify_status();
  pump();
}

bool RaftNode::Impl::compaction_due() const {
  if (!core || compacting || core->fault() || core->installing()) return false;
  // No entry holds the first configuration, and it could not be added later to a snapshot that was
  // taken without it.
  if (core->membership().at(applied).empty()) return false;
  return core->needs_snapshot() ||
         applied.minus(core->snapshot().index) >= options.snapshot_entries ||
         bytes_since_snapshot >= options.snapshot_bytes;
}

Task<void> RaftNode::Impl::compact_loop() {
  for (;;) {
    if (!compaction_due()) {
      co_await compact_wake.wait();
      continue;
    }
    co_await compact_once();
    // Whatever the result, wait before compacting again.
    if (compaction_due()) co_await sleep_for(env, options.retry);
  }
}

Task<void> RaftNode::Impl::compact_once() {
  const std::uint64_t begun_in = core_generation;
  const raft::SnapshotMeta meta = core->snapshot_at(applied);
  auto job = [store = store, meta, writer = machine.freeze()] {
    return store->write_snapshot(meta, writer);
  };
  const Nanos began = env.clock.mono();
  auto written = co_await blocking(env, "write snapshot", std::move(job));
  Result<void> outcome = ok();
  if (!written) {
    outcome = written.error();
  } else {
    outcome = co_await machine.make_durable(meta.index);
  }
  if (!outcome) {
    ++snapshot_failures;
    // Operator: Nothing is lost. Check the disk.
    NARAD_LOG_WARN(env.log, "metastore cannot write a snapshot; the log grows until it can",
                   {"error", outcome.error()});
    co_return;
  }
  snapshot_duration = env.clock.mono() - began;
  if (stopping || dead || !core || core_generation != begun_in || core->fault()) co_return;
  auto base = core->compact(written.value(), options.keep_entries);
  if (!base) co_return;  // the leader's snapshot came first; the next compaction removes the file
  bytes_since_snapshot = 0;
  for (Index i = meta.index.next(); i <= applied; i = i.next()) {
    bytes_since_snapshot += core->log().at(i).bytes();
  }
  compacting = true;
  Work item;
  item.compaction.emplace(Work::Compaction{std::move(written.value()), base.value()});
  work.push_back(std::move(item));
  store_wake.notify_all();
}

// ---- the interface ------------------------------------------------------------------------------

RaftNode::RaftNode(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
RaftNode::~RaftNode() = default;

Result<std::unique_ptr<RaftNode>> RaftNode::start(Env& env, Options options,
                                                  std::shared_ptr<LogStore> store,
                                                  raft::StartState state, StateMachine& machine) {
  auto impl = std::make_unique<Impl>(env, std::move(options), std::move(store), machine);
  NARAD_TRY(impl->begin(std::move(state)));
  impl->tasks.spawn("raft outputs", impl->drive_loop());
  impl->tasks.spawn("raft ticks", impl->tick_loop());
  impl->tasks.spawn("raft log", impl->store_loop());
  impl->tasks.spawn("raft compaction", impl->compact_loop());
  return std::unique_ptr<RaftNode>(new RaftNode(std::move(impl)));
}

void RaftNode::deliver(raft::Message message, const std::string& from_node) {
  Impl& impl = *impl_;
  if (!impl.core || impl.stopping || impl.dead) return;
  if (!from_node.empty() && impl.core->membership().current().find(message.from) == nullptr) {
    impl.learn(message.from, from_node);
  }
  const auto kind = message.kind;
  const ReplicaId sender = message.from;
  if (auto done = impl.core->step(std::move(message)); !done && !impl.core->fault()) {
    NARAD_LOG_DEBUG(impl.env.log, "raft message dropped", {"from", from_node},
                    {"kind", to_string(kind)}, {"error", done.error()});
  }
  impl.exited.erase(sender);
  if (sender == impl.core->leader()) {
    impl.leader_heard = impl.env.clock.mono();
    impl.exited.clear();  // a follower would not hear of another follower's return
  }
  impl.wake.notify_all();
}

void RaftNode::node_exited(const std::string& node) {
  Impl& impl = *impl_;
  const std::optional<ReplicaId> replica = replica_of(node);
  if (!replica || impl.stopping || impl.dead || !impl.exited.insert(*replica).second) return;
  if (*replica == impl.core->leader()) {  // it will not answer these, so they are asked again
    for (const auto& [context, waiter] : impl.reads) waiter->resolve(std::nullopt);
  }
  impl.core->replica_exited(*replica);
  impl.wake.notify_all();
  if (is_leader()) impl.notify_status();
}

Task<Result<void>> RaftNode::bootstrap(raft::Configuration configuration) {
  Impl& impl = *impl_;
  if (impl.stopping) co_return stopping_error();
  if (!impl.core || impl.bootstrap_members) {
    co_return Error(Errc::unavailable,
                    "the metastore cannot be bootstrapped at the moment; try again");
  }
  if (!empty()) co_return belongs_error();
  const raft::Member* self = configuration.find(impl.core->self());
  if (self == nullptr || self->node != impl.options.node || configuration.voter_count() == 0) {
    co_return Error(
        Errc::invalid_argument,
        cat("the bootstrap configuration ", raft::describe(configuration),
            " does not include replica ", impl.core->self(), " of ", impl.options.node));
  }
  auto waiter = std::make_shared<Waiter<Result<void>>>(impl.env);
  impl.bootstrap_members = waiter;
  Work item;
  item.bootstrap_members.emplace(std::move(configuration));
  impl.work.push_back(std::move(item));
  impl.store_wake.notify_all();
  while (!waiter->answer) co_await waiter->answered.wait();
  co_return *waiter->answer;
}

Task<Result<void>> RaftNode::change(raft::ConfigurationChange change, Nanos deadline) {
  Impl& impl = *impl_;
  const Deadline until = Deadline::after(impl.env, deadline);
  if (impl.stopping) co_return stopping_error();
  if (!impl.core) co_return Error(Errc::unavailable, impl.trouble);
  NARAD_CO_TRY(raft::ProposalId id, impl.core->propose_change(change));
  auto waiter = std::make_shared<Waiter<Result<void>>>(impl.env);
  impl.changes.emplace(id, waiter);
  impl.wake.notify_all();
  (void)co_await waiter->answered.wait_until(until, [&] { return waiter->answer.has_value(); });
  if (waiter->answer) co_return *waiter->answer;
  impl.changes.erase(id);
  co_return Error(
      Errc::unknown_outcome,
      "a majority of the voters did not respond in time; the change may still be applied");
}

namespace {

// Returns the responsive voter with the longest log.
ReplicaId transferee_of(const Core& core) {
  ReplicaId transferee;
  Index best;
  for (const auto& [id, p] : core.progress()) {
    if (!p.active() || !core.membership().current().is_voter(id)) continue;
    if (transferee != ReplicaId() && p.match() <= best) continue;
    transferee = id;
    best = p.match();
  }
  return transferee;
}

}  // namespace

Task<Result<void>> RaftNode::transfer_leadership(std::string node, Nanos deadline) {
  Impl& impl = *impl_;
  const Deadline until = Deadline::after(impl.env, deadline);
  if (!is_leader()) co_return Error(Errc::not_leader, "this node is not the leader");
  while (is_leader()) {
    if (!impl.core->transfer_target()) {
      ReplicaId target = transferee_of(*impl.core);
      if (!node.empty()) {
        const raft::Member* member = impl.core->membership().current().find_node(node);
        if (member == nullptr || member->role != raft::MemberRole::voter) {
          co_return Error(Errc::not_found, cat("node ", node, " is not a voter"));
        }
        target = member->replica;
      }
      if (target == ReplicaId()) {
        co_return Error(Errc::not_found,
                        "no other voter is responding, so leadership cannot be transferred");
      }
      NARAD_CO_TRY(impl.core->transfer_leadership(target));
      impl.wake.notify_all();
    }
    if (until.passed(impl.env)) {
      co_return Error(Errc::unavailable, "the leadership transfer timed out");
    }
    (void)co_await impl.status_event.wait_for(std::min(until.left(impl.env), impl.options.tick));
  }
  co_return ok();
}

Result<raft::ProposalId> RaftNode::propose(raft::Payload payload) {
  Impl& impl = *impl_;
  if (impl.stopping) return stopping_error();
  if (!impl.core) return Error(Errc::unavailable, impl.trouble);
  NARAD_TRY(raft::ProposalId id, impl.core->propose(std::move(payload)));
  impl.wake.notify_all();
  return id;
}

Task<Result<Index>> RaftNode::read_index(Nanos deadline) {
  Impl& impl = *impl_;
  const Deadline until = Deadline::after(impl.env, deadline);
  const Nanos attempt_timeout = impl.options.tick * impl.options.election_ticks;
  // All attempts share one context. Each begins after this call, so a late reply to any is valid.
  const std::uint64_t context = ++impl.next_context;
  while (!impl.stopping && !until.passed(impl.env)) {
    auto waiter = std::make_shared<Waiter<std::optional<Index>>>(impl.env);
    impl.reads.emplace(context, waiter);
    if (impl.core && impl.core->read_index(context).has_value()) {
      impl.wake.notify_all();
      (void)co_await waiter->answered.wait_for(std::min(until.left(impl.env), attempt_timeout));
    } else {
      (void)co_await impl.status_event.wait_for(std::min(until.left(impl.env), impl.options.tick));
    }
    impl.reads.erase(context);
    if (waiter->answer && *waiter->answer) co_return **waiter->answer;
    // The replica that was asked is not the leader. Wait before retrying.
    if (waiter->answer) (void)co_await impl.status_event.wait_for(impl.options.tick);
  }
  if (impl.stopping) co_return stopping_error();
  const std::string leader = leader_node();
  co_return Error(Errc::unavailable,
                  leader.empty() ? "no leader is known for the cluster metadata; a majority of the "
                                   "voters must be running and able to reach each other"
                                 : cat("leader ", leader, " did not respond in time"));
}

Task<bool> RaftNode::wait_applied(Index index, Nanos deadline) {
  Impl& impl = *impl_;
  const Deadline until = Deadline::after(impl.env, deadline);
  while (impl.applied < index) {
    if (until.passed(impl.env) || impl.stopping) co_return false;
    (void)co_await impl.applied_event.wait_for(until.left(impl.env));
  }
  co_return true;
}

std::optional<raft::ReplicaId> RaftNode::replica_of(const std::string& node) const {
  if (!impl_->core) return std::nullopt;
  const raft::Member* member = impl_->core->membership().current().find_node(node);
  if (member == nullptr) return std::nullopt;
  return member->replica;
}

Status RaftNode::status() const {
  const Impl& impl = *impl_;
  Status s;
  s.replica = impl.store->replica();
  s.trouble = impl.trouble;
  if (s.trouble.empty() && impl.storing &&
      impl.env.clock.mono() - impl.storing_since > kSlowWriteThreshold) {
    s.trouble =
        cat("its disk has not finished a write within ", format_duration(kSlowWriteThreshold));
  }
  s.applied = impl.applied;
  s.leader_changes = impl.leader_changes;
  if (!is_leader()) s.leader_silence = impl.env.clock.mono() - impl.leader_heard;
  s.snapshot_duration = impl.snapshot_duration;
  s.snapshot_failures = impl.snapshot_failures;
  if (!impl.core) return s;
  const Core& core = *impl.core;
  s.snapshot_bytes = core.snapshot().size_bytes;
  s.role = core.role();
  s.standing = core.soft_state().standing;
  s.term = core.term();
  s.has_stored_term = core.has_stored_term();
  s.leader = core.leader();
  s.leader_node = leader_node();
  s.is_leader = is_leader();
  s.leads_own_term = core.leads_own_term();
  s.commit = core.commit_index();
  s.last = core.log().last();
  s.configuration = core.membership().current();
  s.configuration_index = core.membership().current_index();
  s.fault = core.fault();
  for (const auto& [id, p] : core.progress()) {
    const raft::Member* member = s.configuration.find(id);
    if (member == nullptr) continue;
    s.followers[id] = {member->node,
                       member->role,
                       p.match(),
                       p.active(),
                       impl.options.tick * p.silent_ticks(),
                       impl.exited.contains(id)};
  }
  return s;
}

ReplicaId RaftNode::replica() const { return impl_->store->replica(); }
bool RaftNode::is_leader() const {
  return impl_->core && !impl_->core->fault() && impl_->core->role() == raft::Role::leader;
}
bool RaftNode::alone() const { return impl_->alone(); }
std::string RaftNode::leader_node() const {
  if (!impl_->core || impl_->core->leader() == ReplicaId()) return {};
  if (impl_->core->leader() == impl_->core->self()) return impl_->options.node;
  return impl_->node_of(impl_->core->leader());
}
raft::Term RaftNode::term() const { return impl_->core ? impl_->core->term() : raft::Term(); }
// Terms, votes and entries are ignored, because the other initial members may have started an
// election before bootstrap() was called here.
bool RaftNode::empty() const {
  return impl_->core ? impl_->core->membership().current().empty() : impl_->was_empty;
}

const std::string& RaftNode::trouble() const { return impl_->trouble; }
bool RaftNode::stopped() const { return impl_->core && impl_->core->fault(); }
std::uint64_t RaftNode::failures() const { return impl_->failures; }
void RaftNode::retry_now() { impl_->retry_wake.notify_all(); }

Task<void> RaftNode::stop() {
  Impl& impl = *impl_;
  impl.stopping = true;
  impl.wake.notify_all();
  impl.store_wake.notify_all();
  impl.retry_wake.notify_all();
  while (!impl.store_ended) co_await impl.ended.wait();
  co_await impl.tasks.stop();
  if (!impl.dead) impl.abandon(stopping_error());
}

}  // namespace narad::raftnode
