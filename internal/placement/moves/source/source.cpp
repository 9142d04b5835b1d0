#include "internal/placement/moves/source/source.h"

#include <algorithm>
#include <map>
#include <set>

#include "internal/core/model/topics/replica_moves.h"
#include "internal/placement/moves/source/freeze_gate.h"
#include "pkg/async/shield.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::moves {

using metastore::Command;
using metastore::ViewPtr;

namespace {

// Returns the partition's row in that incarnation of the topic, or null.
const Assignment* row_of(const metastore::State& state, const TopicPartition& id,
                         Incarnation incarnation) {
  const Assignment* row = state.assignment(id.topic, id.partition);
  return row != nullptr && row->incarnation == incarnation ? row : nullptr;
}

Error lives_elsewhere(const TopicPartition& id) {
  return Error(Errc::not_owner, cat("partition ", to_string(id), " is not owned by this node"));
}

}  // namespace

struct Source::Impl {
  // The gate of one ownership, and this node's bookkeeping for it.
  struct Entry {
    Entry(TopicPartition i, Ownership o) : id(std::move(i)), gate(std::move(o)) {}
    const TopicPartition id;
    FreezeGate gate;
    // The versions last passed to the gate. While they are current, the row is unchanged.
    RaftIndex topics_seen{0}, assignments_seen{0};
    bool known_seen = false;
    bool voiding = false;  // void_until_over() is running
    std::optional<Nanos> closed_since;
    std::optional<Nanos> due_seen;
  };
  using EntryPtr = std::shared_ptr<Entry>;
  class Gate;

  Impl(Env& e, std::string id, metastore::Proposer& m, bool peers,
       std::function<std::optional<LeaseProof>()> l, SourceTiming t)
      : env(e),
        node_id(std::move(id)),
        metastore(m),
        has_peers(peers),
        lease(std::move(l)),
        timing(t),
        known(!peers),
        closed_changed(e),
        moved_away(e),
        shield(e),
        tasks(e) {}

  // ---- updating gates
  EntryPtr entry_of(const TopicPartition& id, Incarnation incarnation);
  void refresh(const EntryPtr& entry);
  void act(const EntryPtr& entry);
  Result<void> lease_holds(const Entry& entry) const;

  // ---- background tasks
  Task<void> follow();
  Task<void> become_known();
  Task<void> close_moved();
  void on_state_change(const metastore::State& before, const metastore::State& now);
  void on_assignment_change(const TopicPartition& id, const Assignment* before,
                            const Assignment* now);
  Task<void> watch_time();
  Task<void> void_until_over(EntryPtr entry);

  // ---- calls
  Result<EntryPtr> named(const MoveRef& move);
  Result<EntryPtr> owned(const MoveRef& move);
  Result<void> served(const MoveRef& move);
  bool knows(const MoveRef& move) const;
  Task<void> wait_for_move(RaftIndex move);
  Task<Result<wire::FreezeAnswer>> arm(MoveRef move);
  Task<Result<void>> propose_arm(EntryPtr entry, FreezeAttempt attempt, RaftIndex move);
  Task<Result<wire::FreezeAnswer>> quiesce_and_report(EntryPtr entry, FreezeAttempt attempt,
                                                      MoveRef move);
  Task<Result<wire::FreezeAnswer>> extend(wire::FreezeRequest request);

  Nanos now() const { return env.clock.mono(); }
  std::string draw_nonce() { return to_hex16(env.random.next()) + to_hex16(env.random.next()); }

  Env& env;
  const std::string node_id;
  metastore::Proposer& metastore;
  const bool has_peers;
  const std::function<std::optional<LeaseProof>()> lease;
  const SourceTiming timing;
  SourcePartitions* partitions = nullptr;
  // A barrier made after this process started has been applied. A single node needs none: its
  // metastore has applied every acknowledged entry by the time it opens.
  bool known;
  std::map<TopicPartition, EntryPtr> entries;
  std::set<TopicPartition> closed;  // those of the entries that take no commits
  Event closed_changed;
  bool moved = false;        // an owner changed, so an open partition may have to be closed
  bool left_a_copy = false;  // one of those partitions may have been on this node
  Event moved_away;
  std::function<void()> stale_copy_listener = [] {};
  transfer::CommitLatency latency{timing.commit_latency_target};
  SourceStats counters;
  Shield shield;  // lets a freeze complete even if its caller is cancelled
  TaskGroup tasks;
};

// ---- gates -------------------------------------------------------------------------------------

class Source::Impl::Gate final : public CommitGate {
 public:
  // `entry` null: that ownership was over before the partition was open.
  Gate(Impl& source, EntryPtr entry) : source_(source), entry_(std::move(entry)) {}

  Result<void> before_append(const CommitBatch&) override {
    NARAD_TRY(refresh());
    if (auto may = entry_->gate.may(storage::Purpose::commit); !may) {
      ++source_.counters.refused_gate;
      return may;
    }
    auto held = source_.lease_holds(*entry_);
    if (!held) ++source_.counters.refused_lease;
    return held;
  }

  Result<void> after_sync() override {
    ++source_.counters.commits;
    NARAD_TRY(refresh());
    auto may = entry_->gate.may_publish();
    if (may) may = source_.lease_holds(*entry_);
    if (!may) ++source_.counters.commits_failed_late;
    return may;
  }

 private:
  Result<void> refresh() {
    if (!entry_) return Error(Errc::not_owner, "the partition has a new owner");
    source_.refresh(entry_);
    return ok();
  }

  Impl& source_;
  const EntryPtr entry_;
};

Result<void> Source::Impl::lease_holds(const Entry& entry) const {
  if (!has_peers || !entry.gate.needs_lease()) return ok();
  const LeaseMoment moment{env.clock.boot(), metastore.view()->applied};
  return check_lease(lease(), LeaseRule{timing.move_lease}, moment);
}

// Passes the applied state and the time to the gate, and acts on the result.
void Source::Impl::refresh(const EntryPtr& entry) {
  const ViewPtr view = metastore.view();
  const bool news = view->versions.topics != entry->topics_seen ||
                    view->versions.assignments != entry->assignments_seen ||
                    known != entry->known_seen;
  if (news) {
    entry->topics_seen = view->versions.topics;
    entry->assignments_seen = view->versions.assignments;
    entry->known_seen = known;
    entry->gate.see(row_of(*view, entry->id, entry->gate.ownership().incarnation), known);
  }
  entry->gate.tick(now());
  act(entry);
}

void Source::Impl::act(const EntryPtr& entry) {
  const FreezeGate& gate = entry->gate;
  if (gate.to_void() && !std::exchange(entry->voiding, true)) {
    tasks.spawn("void freeze", void_until_over(entry));
  }
  const bool was_closed = entry->closed_since.has_value();
  const bool is_closed = gate.state() != storage::MoveState::open;
  const bool due_moved = std::exchange(entry->due_seen, gate.due()) != gate.due();
  if (due_moved || was_closed != is_closed) closed_changed.notify_all();
  if (was_closed == is_closed && gate.phase() != GatePhase::gone) return;
  if (is_closed && gate.phase() != GatePhase::gone) {
    entry->closed_since = now();
    closed.insert(entry->id);
    return;
  }
  if (!was_closed) return;
  counters.last_frozen = now() - *entry->closed_since;
  NARAD_LOG_INFO(env.log, "move: a freeze has ended", {"partition", to_string(entry->id)},
                 {"took_no_commits_us", counters.last_frozen / std::chrono::microseconds(1)},
                 {"moved", gate.phase() == GatePhase::gone});
  entry->closed_since.reset();
  closed.erase(entry->id);
  if (partitions == nullptr) return;
  partitions->unseal_after_freeze(entry->id);
  partitions->wake(entry->id);
}

// Returns the entry of the current ownership, or null if this node is not the owner.
Source::Impl::EntryPtr Source::Impl::entry_of(const TopicPartition& id, Incarnation incarnation) {
  if (auto it = entries.find(id); it != entries.end()) {
    const EntryPtr entry = it->second;
    refresh(entry);
    const bool over = entry->gate.phase() == GatePhase::gone;
    if (!over) return entry->gate.ownership().incarnation == incarnation ? entry : nullptr;
    entries.erase(id);
  }
  const ViewPtr view = metastore.view();
  const Assignment* row = row_of(*view, id, incarnation);
  if (row == nullptr || row->owner_node != node_id) return nullptr;
  auto entry = std::make_shared<Entry>(id, ownership_of(*row));
  entries.emplace(id, entry);
  refresh(entry);
  return entry;
}

// ---- following ---------------------------------------------------------------------------------

Task<void> Source::Impl::become_known() {
  while (!known) {
    auto reached = co_await metastore.barrier(timing.barrier_deadline);
    known = reached.has_value();
    if (!known) co_await metastore.changed().wait_for(timing.retry);
  }
}

// Runs from the start, so that a partition is unfrozen even if it is never used again.
Task<void> Source::Impl::follow() {
  co_await become_known();
  partitions->note_confirmed();
  left_a_copy = true;
  moved = true;  // what was opened before may live elsewhere
  moved_away.notify_all();
  ViewPtr seen = std::make_shared<const metastore::State>();
  for (;;) {
    const ViewPtr view = metastore.view();
    const ViewPtr before = std::exchange(seen, view);
    if (view->versions.assignments != before->versions.assignments ||
        view->versions.topics != before->versions.topics) {
      on_state_change(*before, *view);
    }
    if (metastore.view() == seen) co_await metastore.changed().wait();
  }
}

void Source::Impl::on_state_change(const metastore::State& before, const metastore::State& now) {
  const auto at = [](const metastore::TopicRow* row, std::size_t p) {
    return row != nullptr && p < row->assignments.size() ? &row->assignments[p] : nullptr;
  };
  before.topics.diff(now.topics, [&](const auto* old_row, const auto* new_row) {
    const auto* any = new_row != nullptr ? new_row : old_row;
    const std::size_t count = std::max(old_row != nullptr ? old_row->assignments.size() : 0,
                                       new_row != nullptr ? new_row->assignments.size() : 0);
    for (std::size_t p = 0; p < count; ++p) {
      const Assignment* was = at(old_row, p);
      const Assignment* is = at(new_row, p);
      if (was != nullptr && is != nullptr && *was == *is) continue;
      on_assignment_change({any->topic.name, PartitionId(static_cast<std::uint32_t>(p))}, was, is);
    }
  });
}

void Source::Impl::on_assignment_change(const TopicPartition& id, const Assignment* before,
                                        const Assignment* now) {
  if (auto it = entries.find(id); it != entries.end()) {
    const EntryPtr entry = it->second;
    refresh(entry);
    if (entry->gate.phase() == GatePhase::gone) entries.erase(id);
  }
  // A freeze armed by an earlier process is voided without waiting for a request to the partition.
  if (now != nullptr && now->owner_node == node_id && now->freeze_armed) {
    (void)entry_of(id, now->incarnation);
  }
  if (before == nullptr || now == nullptr) return;
  // A listing may have sealed the partition under a freeze that ended before the gate had closed.
  partitions->unseal_after_freeze(id);
  const bool removed = loses_a_copy(*before, *now, node_id);
  if (!removed && ownership_of(*before) == ownership_of(*now)) return;
  partitions->wake(id);
  if (removed || (before->owner_node == node_id && !before->replicated())) left_a_copy = true;
  moved = true;
  moved_away.notify_all();
}

Task<void> Source::Impl::close_moved() {
  for (;;) {
    while (!std::exchange(moved, false)) co_await moved_away.wait();
    const bool sweep = std::exchange(left_a_copy, false);
    co_await partitions->close_elsewhere();
    if (sweep) stale_copy_listener();
  }
}

Task<void> Source::Impl::watch_time() {
  for (;;) {
    std::optional<Nanos> next;
    for (const TopicPartition& id : std::set<TopicPartition>(closed)) {
      const auto it = entries.find(id);
      if (it == entries.end()) continue;
      const EntryPtr entry = it->second;
      refresh(entry);
      const auto due = entry->gate.due();
      if (due && (!next || *due < *next)) next = due;
    }
    if (next) {
      const Nanos delay = *next - now();
      co_await closed_changed.wait_for(delay);
    } else {
      co_await closed_changed.wait();
    }
  }
}

// Repeats the proposal if it is lost or there is no leader. Only a change of the row ends the loop.
Task<void> Source::Impl::void_until_over(EntryPtr entry) {
  for (;;) {
    refresh(entry);
    const auto epoch = entry->gate.to_void();
    if (!epoch) break;
    metastore::VoidFreeze freeze;
    freeze.name = entry->id.topic;
    freeze.incarnation = entry->gate.ownership().incarnation;
    freeze.partition = entry->id.partition;
    freeze.owner_node = node_id;
    freeze.epoch = *epoch;
    Command command = std::move(freeze);
    auto result = co_await metastore.propose(std::move(command));
    refresh(entry);
    if (entry->gate.to_void() != epoch) {
      if (result && result.value().done()) ++counters.voids;
      continue;
    }
    co_await metastore.changed().wait_for(timing.retry);
  }
  entry->voiding = false;
}

// ---- calls -------------------------------------------------------------------------------------

// Returns the gate of a partition that this node owns.
Result<Source::Impl::EntryPtr> Source::Impl::owned(const MoveRef& move) {
  if (EntryPtr entry = entry_of(move.partition, move.incarnation)) return entry;
  if (!metastore.caught_up()) {
    return Error(Errc::unavailable,
                 "this node is not the partition's owner in its local metadata, and is not caught "
                 "up with a leader");
  }
  const ViewPtr view = metastore.view();
  const auto* topic = view->topics.find(move.partition.topic);
  if (topic == nullptr) return no_such_topic();
  if (topic->topic.incarnation != move.incarnation) {
    return Error(Errc::gone, cat("topic ", move.partition.topic, " was deleted and created again"));
  }
  if (move.partition.partition.value() >= topic->assignments.size()) {
    return Error(Errc::not_found, cat("no partition ", to_string(move.partition)));
  }
  return lives_elsewhere(move.partition);
}

// Long enough for a node that is following its leader.
constexpr Nanos kWaitForMove = std::chrono::seconds(1);

// Whether the local state is recent enough to show that the move is over. A move's id is the index
// of the entry that started it.
bool Source::Impl::knows(const MoveRef& move) const {
  return metastore.caught_up() && metastore.view()->applied >= move.move_id;
}

// The destination may apply the start of a move before this node does.
Task<void> Source::Impl::wait_for_move(RaftIndex move) {
  (void)co_await metastore.changed().wait_until(Deadline::after(env, kWaitForMove),
                                                [&] { return metastore.view()->applied >= move; });
}

// Like owned(), and `move` must be the partition's current move. So whenever a destination is
// served, the local row shows its move, and commits need the move lease.
Result<Source::Impl::EntryPtr> Source::Impl::named(const MoveRef& move) {
  NARAD_TRY(EntryPtr entry, owned(move));
  NARAD_TRY(entry->gate.may(storage::Purpose::settle));  // fails before the first barrier
  const RaftIndex present = entry->gate.present_move();
  if (move.move_id == present && present != RaftIndex(0)) return entry;
  if (!knows(move)) {
    return Error(Errc::unavailable,
                 cat("this node does not know of move ", move.move_id, " (yet)"));
  }
  return Error(Errc::conflict,
               cat("move ", move.move_id, " of partition ", to_string(move.partition), " is over"));
}

// Whether the partition may be read: by its current move, or outside of any move (id 0).
Result<void> Source::Impl::served(const MoveRef& move) {
  NARAD_TRY(move.move_id == RaftIndex(0) ? owned(move) : named(move));
  return ok();
}

Task<Result<void>> Source::Impl::propose_arm(EntryPtr entry, FreezeAttempt attempt,
                                             RaftIndex move) {
  metastore::ArmFreeze freeze;
  freeze.name = entry->id.topic;
  freeze.incarnation = entry->gate.ownership().incarnation;
  freeze.partition = entry->id.partition;
  freeze.owner_node = node_id;
  freeze.move_id = move;
  Command command = std::move(freeze);
  auto result = co_await metastore.propose(std::move(command));
  refresh(entry);
  if (result && result.value().done()) {
    const auto& row = std::get<metastore::AssignmentRow>(result.value().row).assignment;
    entry->gate.armed(attempt, {row.freeze_epoch, now() + timing.freeze_ttl});
    act(entry);
    co_return ok();
  }
  entry->gate.not_armed(attempt);
  act(entry);
  if (result) co_return metastore::to_error(result.value());
  co_return Error(Errc::unavailable, cat("the freeze could not be armed: ", result.error().text()));
}

Task<Result<wire::FreezeAnswer>> Source::Impl::arm(MoveRef move) {
  NARAD_CO_TRY(owned(move));
  const auto no_copies = co_await partitions->finish_copies(move.partition);
  NARAD_CO_TRY(EntryPtr entry, owned(move));
  NARAD_CO_TRY(FreezeAttempt attempt, entry->gate.ask(move.move_id, knows(move)));
  act(entry);
  NARAD_CO_TRY(co_await propose_arm(entry, attempt, move.move_id));
  co_return co_await quiesce_and_report(std::move(entry), attempt, std::move(move));
}

// Waits for message leases and for commits that already passed the gate, then reports the listing.
Task<Result<wire::FreezeAnswer>> Source::Impl::quiesce_and_report(EntryPtr entry,
                                                                  FreezeAttempt attempt,
                                                                  MoveRef move) {
  const Nanos drain = std::min(timing.lease_drain, timing.freeze_ttl / 4);
  co_await partitions->wait_for_leases(entry->id, drain);
  auto listing = co_await partitions->list(move, true);
  refresh(entry);
  if (!listing) {
    entry->gate.give_up(attempt);
    act(entry);
    co_return listing.error();
  }
  NARAD_CO_TRY(wire::FreezeToken token,
               entry->gate.report(attempt, draw_nonce(), now() + timing.freeze_ttl));
  act(entry);
  ++counters.freezes;
  wire::FreezeAnswer answer;
  answer.token = std::move(token);
  answer.ttl_ms = static_cast<std::uint64_t>(timing.freeze_ttl / std::chrono::milliseconds(1));
  answer.listing = std::move(listing.value());
  co_return answer;
}

// Renews a freeze. With `expect_hwm`, this is the fence.
Task<Result<wire::FreezeAnswer>> Source::Impl::extend(wire::FreezeRequest request) {
  NARAD_CO_TRY(EntryPtr entry, owned(request.move));
  if (request.expect_hwm) {
    NARAD_CO_TRY(entry->gate.holds(*request.token, now()));
    NARAD_CO_TRY(Offset hwm, co_await partitions->quiesced_hwm(request.move));
    refresh(entry);
    NARAD_CO_TRY(entry->gate.holds(*request.token, now()));
    if (hwm != *request.expect_hwm) {
      co_return Error(Errc::conflict, cat("partition ", to_string(request.move.partition),
                                          " ends at ", hwm, ", the copy at ", *request.expect_hwm));
    }
    ++counters.fences;
  }
  auto extended = entry->gate.extend(*request.token, now(), now() + timing.freeze_ttl);
  act(entry);
  if (!extended) co_return extended.error();
  wire::FreezeAnswer answer;
  answer.token = std::move(request.token);
  answer.ttl_ms = static_cast<std::uint64_t>(timing.freeze_ttl / std::chrono::milliseconds(1));
  co_return answer;
}

// ---- Source ------------------------------------------------------------------------------------

Source::Source(Env& env, std::string node_id, metastore::Proposer& metastore, bool has_peers,
               std::function<std::optional<LeaseProof>()> lease, SourceTiming timing)
    : impl_(std::make_unique<Impl>(env, std::move(node_id), metastore, has_peers, std::move(lease),
                                   timing)) {}
Source::~Source() = default;

void Source::attach(SourcePartitions& partitions) { impl_->partitions = &partitions; }

void Source::start() {
  NARAD_ASSERT(impl_->partitions != nullptr);
  impl_->tasks.spawn("follow moves", impl_->follow());
  impl_->tasks.spawn("close what moved away", impl_->close_moved());
  impl_->tasks.spawn("freeze time", impl_->watch_time());
}

Task<void> Source::stop() {
  co_await impl_->shield.drain();
  co_await impl_->tasks.stop();
}

std::shared_ptr<CommitGate> Source::gate(const TopicPartition& partition, const Assignment& row) {
  Impl::EntryPtr entry = impl_->entry_of(partition, row.incarnation);
  if (entry && entry->gate.ownership() != ownership_of(row)) entry = nullptr;
  return std::make_shared<Impl::Gate>(*impl_, std::move(entry));
}

storage::MoveState Source::state_of(const TopicPartition& partition, Incarnation incarnation) {
  const Impl::EntryPtr entry = impl_->entry_of(partition, incarnation);
  return entry ? entry->gate.state() : storage::MoveState::gone;
}

Task<Result<Listing>> Source::listing(MoveRef move) {
  co_await impl_->wait_for_move(move.move_id);
  NARAD_CO_TRY(impl_->served(move));
  auto listing = co_await impl_->partitions->list(move, false);
  if (!listing) co_return listing.error();
  // Check again: a move's listing is served only while the local row requires the move lease.
  NARAD_CO_TRY(impl_->served(move));
  co_return std::move(listing.value());
}

Task<Result<std::string>> Source::chunk(MoveRef move, Offset base, std::uint64_t from,
                                        std::uint64_t length) {
  NARAD_CO_TRY(impl_->served(move));
  impl_->latency.begin_copy(impl_->now());
  auto bytes = co_await impl_->partitions->read(std::move(move), base, from, length);
  impl_->latency.end_copy(impl_->now());
  co_return bytes;
}

Task<Result<SegmentDigests>> Source::digests(MoveRef move, Offset base) {
  NARAD_CO_TRY(impl_->served(move));
  impl_->latency.begin_copy(impl_->now());
  auto digests = co_await impl_->partitions->digests(std::move(move), base);
  impl_->latency.end_copy(impl_->now());
  co_return digests;
}

Task<Result<wire::FreezeAnswer>> Source::freeze(wire::FreezeRequest request) {
  if (request.token) co_return co_await impl_->extend(std::move(request));
  Task<Result<wire::FreezeAnswer>> arming = impl_->arm(std::move(request.move));
  co_return co_await impl_->shield.run("freeze", std::move(arming));
}

Task<Result<wire::SourceStatus>> Source::status(MoveRef move) {
  NARAD_CO_TRY(impl_->served(move));
  wire::SourceStatus status = impl_->partitions->status(move.partition);
  status.commits = impl_->latency.counts().all;
  status.slow_commits = impl_->latency.counts().slow;
  co_return status;
}

void Source::on_stale_copy(std::function<void()> listener) {
  impl_->stale_copy_listener = std::move(listener);
}

transfer::CommitLatency& Source::commit_latency() { return impl_->latency; }

SourceStats Source::stats() const {
  SourceStats stats = impl_->counters;
  stats.frozen = impl_->closed.size();
  return stats;
}

}  // namespace narad::moves
