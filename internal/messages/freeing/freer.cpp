#include "internal/messages/freeing/freer.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/freeing/places.h"
#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "internal/storage/tiering/tiering_service.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/shorten.h"

namespace narad::freeing {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kFreeingTick = 1s;
constexpr Nanos kFreeingRetry = 5s;
// The wall clock can jump, and files can be changed from outside.
constexpr Nanos kRevisitMax = 10min;
constexpr std::chrono::milliseconds kSealInterval = 30s;
constexpr Nanos kBarrierWait = 2s;
constexpr Nanos kRequestWait = 3s;
constexpr Nanos kFindingsLast = 1min;  // of a partition that is visited only on request
// A floor that has stayed for this long is no longer expected to pass the unsettled messages soon.
constexpr Nanos kFloorRest = 10s;
constexpr Nanos kStandInsWait = 5s;
constexpr std::size_t kStandInsOfStep = 16'384, kStandInBytesOfStep = 4U << 20U;
constexpr std::size_t kFailureTextBytesMax = 300;
constexpr std::size_t kVisitsMax = 16;
constexpr int kStepsOfVisitMax = 16;
// A step frees what it has checked, so that space comes back during a long check.
constexpr std::uint64_t kCheckedBytesOfStep = 64U << 20U;
constexpr int kMeasuredSegmentsOfStep = 4;
// Limit how often a segment that changes is measured again: 16 MB a second, and 64 MB for the node.
constexpr Nanos kMeasureRestPerByte = 64ns, kNodeMeasureRestPerByte = 16ns;

// A topic whose settled messages stay as long as its others has work only if space is short. With
// a deduplication window, it must know the ages of its segments by then.
bool needs_visits(const Topic& topic) {
  const std::optional<std::int64_t> kept_ms = topic.freed_after_ms();
  return topic.fanout_only ||
         (kept_ms && (topic.keep_acked != kKeepAckedAsRetention || topic.max_size_bytes > 0 ||
                      topic.ordering.deduplicates()));
}

// A redrive of selected messages leaves the others where they are, so it does not count.
bool is_redriven(const Topic& topic, PartitionId partition) {
  if (topic.redrives.empty()) return false;
  const Redrive& last = topic.redrives.back();
  return last.running() && last.partition == partition.value() && last.order.ids.empty() &&
         last.order.filter.empty();
}

bool has_same_children(const metastore::State& a, const metastore::State& b,
                       const std::string& topic) {
  return fanout::links_of(a, topic) == fanout::links_of(b, topic);
}

}  // namespace

struct Freer::Visit {
  TopicPartition id;
  metastore::ViewPtr view;
  const Topic& topic;  // in `view`
  const Assignment& row;
  Survey found;
  Plan plan;
  bool is_short = false;

  bool frees() const {
    return plan.free_below > (row.remote.active() ? row.remote.start : found.log.oldest());
  }
  bool lacks_attach_offsets() const {
    return topic.fanout_only && !metastore::replace_lost_offsets(*view, id, Offset(0)).empty();
  }
  bool has_work() const {
    return frees() || lacks_attach_offsets() || plan.seal || plan.copied > Offset(0) ||
           plan.carry_below > Offset(0);
  }
  // Returns the plan's obstacle. An operator knows a straggler by its first offset.
  HeldSpace held() const {
    HeldSpace space = plan.held;
    if (!found.owned || space.by == HeldSpace::By::unreadable) return space;
    if (const auto* stand_in = found.owned->log->stand_ins().with_own_offset(space.offset))
      space.offset = stand_in->first;
    return space;
  }
};

Freer::Freer(Env& env, Uses uses)
    : env_(env),
      uses_(std::move(uses)),
      selected_([self = uses_.partitions.data().identity().node_id](const Topic& topic,
                                                                    const Assignment& row) {
        return row.used && row.owner_node == self && needs_visits(topic);
      }),
      visit_ended_(env),
      checking_(env),
      copying_(env),
      tasks_(env) {}

// ---- scheduling --------------------------------------------------------------------------------

Task<void> Freer::run() {
  for (;;) {
    follow_metadata();
    if (entries_.empty()) {
      co_await uses_.metastore.changed().wait();
      continue;
    }
    if (uses_.metastore.caught_up()) start_due_visits();
    co_await sleep_for(env_, kFreeingTick);
  }
}

void Freer::follow_metadata() {
  const metastore::ViewPtr view = uses_.metastore.view();
  const std::pair versions(view->versions.topics, view->versions.assignments);
  if (std::exchange(versions_, versions) == versions) return;
  for (const auto& [id, entry] : entries_) entry->selected = false;
  selected_.for_each(*view, [&](const metastore::TopicRow& topic, PartitionId p, const auto& row) {
    EntryPtr& entry = entries_[{topic.topic.name, p}];
    if (!entry || entry->incarnation != row.incarnation)
      entry = std::make_shared<Entry>(Entry{row.incarnation});
    entry->selected = true;
    if (std::exchange(entry->topic_changed_at, topic.changed_at) != topic.changed_at)
      entry->due = earliest_ = Nanos(0);
  });
  std::erase_if(entries_, [&](const auto& item) {
    const auto& [id, entry] = item;
    const Assignment* row = view->assignment(id.topic, id.partition);
    const bool has_marks =
        !entry->marks.empty() && row != nullptr && row->incarnation == entry->incarnation;
    return !entry->busy && !has_marks && find_recent(id) == nullptr;
  });
}

void Freer::start_due_visits() {
  const Nanos now = env_.clock.mono();
  for (const auto& open : uses_.partitions.open_now()) {
    const auto at = entries_.find(open->id);
    if (at == entries_.end() || !at->second->selected) continue;
    const Progress progress{open->opening,
                            open->delivery->changes(),
                            open->delivery->changes_made(),
                            open->log->first_segment().base,
                            open->log->hwm(),
                            open->log->knows_stragglers()};
    if (std::exchange(at->second->seen, progress) != progress) {
      at->second->due = now;
      start_visit(open->id, at->second);
    }
  }
  if (now < earliest_) return;
  earliest_ = Nanos::max();
  for (const auto& [id, entry] : entries_) {
    if (!entry->selected) continue;
    if (entry->due <= now) start_visit(id, entry);
    if (!entry->busy) earliest_ = std::min(earliest_, entry->due);
  }
}

void Freer::start_visit(const TopicPartition& id, const EntryPtr& entry) {
  if (tasks_.stopping() || std::exchange(entry->busy, true)) return;
  // Whoever waits for space goes first.
  waiting_.emplace(entry->wanted > Offset(0) ? waiting_.begin() : waiting_.end(), id, entry);
  NARAD_ASSERT(workers_ <= kVisitsMax);
  if (workers_ == kVisitsMax) return;
  ++workers_;
  tasks_.spawn("freeing: visits", work());
}

Task<void> Freer::free_now(std::vector<wire::FreeRequest> requests, std::string follower) {
  const metastore::ViewPtr view = uses_.metastore.view();
  std::vector<EntryPtr> asked;
  for (const wire::FreeRequest& request : requests) {
    const Assignment* row = view->assignment(request.partition.topic, request.partition.partition);
    if (row == nullptr || row->incarnation != request.incarnation ||
        row->owner_node != uses_.partitions.data().identity().node_id)
      continue;
    EntryPtr& entry = entries_[request.partition];
    if (!entry || entry->incarnation != row->incarnation)
      entry = std::make_shared<Entry>(Entry{row->incarnation});
    entry->wanted = std::max(entry->wanted, request.below);
    entry->lagging = std::min(entry->lagging, request.oldest);
    if (!follower.empty() && request.available_bytes) {
      const Nanos now = env_.clock.mono();
      Shortage& shortage = entry->shortages.try_emplace(follower, Shortage{0, now}).first->second;
      shortage = {*request.available_bytes, shortage.first_reported, now};
    }
    start_visit(request.partition, asked.emplace_back(entry));
  }
  (void)co_await visit_ended_.wait_until(Deadline::after(env_, kRequestWait),
                                         [&] { return std::ranges::none_of(asked, &Entry::busy); });
}

// Takes the waiting visits one after another. Several of these run at once.
Task<void> Freer::work() {
  while (!waiting_.empty()) {
    auto [id, entry] = std::move(waiting_.front());
    waiting_.pop_front();
    co_await visit(std::move(id), std::move(entry));
  }
  NARAD_ASSERT(workers_ > 0);
  --workers_;
}

Task<void> Freer::visit(TopicPartition id, EntryPtr entry) {
  NARAD_ASSERT(entry->busy);
  Result<bool> more = true;
  Offset wanted{0};
  std::optional<Mutex::Guard> turn;
  for (int step = 0; more && (more.value() || entry->wanted > wanted) && step < kStepsOfVisitMax;
       ++step) {
    wanted = std::max(wanted, entry->wanted);
    entry->due = Nanos::max();
    more = co_await take_step(id, *entry, wanted, turn);
  }
  turn.reset();
  const Nanos now = env_.clock.mono();
  if (!more || more.value()) entry->due = std::min(entry->due, more ? now : now + kFreeingRetry);
  if (!more && more.error().os_errno() != 0 && more.error().code() != Errc::not_found &&
      entry->warned_at + kRevisitMax < now) {
    entry->warned_at = now;
    // Operator: They stay on the disk, and the node tries again. Check the disk.
    NARAD_LOG_WARN(env_.log, "settled messages cannot be freed", {"partition", to_string(id)},
                   {"error", more.error()});
  }
  entry->wanted = Offset(0);
  NARAD_ASSERT(entry->busy, "a partition has one visit at a time");
  entry->busy = false;
  entry->visited_at = now;
  earliest_ = std::min(earliest_, entry->due);
  visit_ended_.notify_all();
}

const Freer::Entry* Freer::find_recent(const TopicPartition& id) const {
  const auto at = entries_.find(id);
  if (at == entries_.end()) return nullptr;
  const Entry& entry = *at->second;
  return entry.selected || env_.clock.mono() < entry.visited_at + kFindingsLast ? &entry : nullptr;
}

HeldSpace Freer::held(const TopicPartition& id) const {
  const Entry* entry = find_recent(id);
  return entry != nullptr ? entry->held : HeldSpace();
}

std::uint64_t Freer::kept_bytes(const TopicPartition& id) const {
  const Entry* entry = find_recent(id);
  return entry != nullptr ? entry->kept_bytes : 0;
}

const Measures& Freer::measures(const TopicPartition& id) const {
  static const Measures kNone;
  const Entry* entry = find_recent(id);
  return entry != nullptr ? entry->ownership.measures : kNone;
}

const SteadyAges& Freer::ages(const TopicPartition& id) const {
  static const SteadyAges kNone;
  const Entry* entry = find_recent(id);
  return entry != nullptr ? entry->ownership.ages : kNone;
}

// ---- one step ----------------------------------------------------------------------------------

Terms Freer::terms_for(const Topic& topic, const Entry& entry, Offset wanted) const {
  if (!topic.freed_after_ms()) wanted = Offset(0);
  Terms terms = terms_of(topic, uses_.clock,
                         wanted > Offset(0) ? uses_.gain_min_if_short() : uses_.gain_min());
  terms.sealed_until = env_.clock.wall_millis().plus(-kSealInterval.count());
  terms.wanted = wanted;
  terms.carried_bytes = entry.carried_bytes;
  return with_ages(terms, topic, entry.ownership.ages, env_.clock.boot());
}

std::uint64_t Freer::follow_shortages(const Topic& topic, const Assignment& row,
                                      Entry& entry) const {
  const Nanos now = env_.clock.mono();
  std::erase_if(entry.shortages, [now](const auto& item) {
    return now - item.second.last_reported >= kShortageReportTime;
  });
  std::vector<Shortage> in_sync;
  for (const auto& [node, shortage] : entry.shortages) {
    if (row.is_follower(node) && row.is_in_sync(*row.replica_on(node))) in_sync.push_back(shortage);
    entry.due = std::min(entry.due, now + kFreeingRetry);
  }
  const std::size_t members = row.in_sync.size();
  return room_on_followers(std::move(in_sync),
                           members - std::min<std::size_t>(members, topic.min_in_sync), now);
}

bool Freer::follow_floor(Offset floor, Entry& entry) const {
  const Nanos now = env_.clock.mono();
  if (std::exchange(entry.floor, floor) != floor) entry.floor_since = now;
  return now < entry.floor_since + kFloorRest;
}

void Freer::Entry::update(const Survey& found, const Assignment& row, Nanos boot_time) {
  const LogFacts& log = found.log;
  NARAD_ASSERT(row.incarnation == incarnation && row.owned_by_move == ownership.by_move);
  NARAD_ASSERT(!found.owned || (found.owned->incarnation == incarnation &&
                                found.owned->by_move == ownership.by_move),
               "the open partition is from another ownership");
  ownership.ages.note(log.segments, log.committed, boot_time);
  if (found.owned)
    ownership.copies_end = std::min(ownership.copies_end, found.owned->log->view()->hwm);
  // A mark that is not stored is lost when the log closes, and only a check can find it again.
  for (const Offset mark : found.marks) {
    if (!found.owned || !found.owned->log->unmarked().contains(mark)) marks.insert(mark);
  }
  const std::pair basis(row.changed_at, log.copied_from);
  if (std::exchange(examined_with, basis) != basis) examined = Offset(0);

  const auto forget_freed = [&log](auto& by_offset) {
    by_offset.erase(by_offset.begin(), by_offset.lower_bound(log.oldest()));
  };
  forget_freed(marks);
  forget_freed(ownership.measures);
  forget_freed(measure_after);
}

Task<Result<Freer::Visit>> Freer::make_plan(const TopicPartition& id, Entry& entry, Offset wanted) {
  metastore::ViewPtr view = uses_.metastore.view();
  const Assignment* row = view->assignment(id.topic, id.partition);
  if (row == nullptr || row->incarnation != entry.incarnation || !row->used ||
      row->owner_node != uses_.partitions.data().identity().node_id)
    co_return Error(Errc::not_owner, "the partition has another owner");
  const Topic& topic = view->topics.find(id.topic)->topic;
  Ownership& ownership = entry.ownership;
  if (ownership.by_move != row->owned_by_move) ownership = {row->owned_by_move};

  Terms terms = terms_for(topic, entry, wanted);
  NARAD_CO_TRY(Survey found, co_await survey(env_, uses_.partitions, view, id, terms));
  entry.update(found, *row, env_.clock.boot());
  terms.room = std::min(found.available, follow_shortages(topic, *row, entry)) / 2;
  LogFacts& log = found.log;
  log.measures = ownership.measures;
  if (row->remote.active()) {
    co_await add_objects(id, log);
    if (topic.tiered() && row->remote.end < ownership.copies_end)
      log.awaited_end = ownership.copies_end;
  }
  terms.spare = found.spare;
  terms.examined = entry.examined;
  terms.floor_moves = follow_floor(floor_of(log), entry) && terms.frees;
  terms.is_redriven = terms.frees && is_redriven(topic, id.partition);
  terms.is_frozen = !row->target_node.empty() && row->freeze_armed;

  Plan plan = plan_freeing(log, terms);
  // Freeing goes first, and its end brings another visit.
  if (plan.free_below <= log.oldest() && !plan.to_measure.empty()) {
    const bool measured = co_await measure(std::move(plan.to_measure), found, entry);
    if (measured) plan = plan_freeing(log, terms);
  }
  Visit visit{
      id, std::move(view), topic, *row, std::move(found), std::move(plan), wanted > Offset(0)};
  schedule_next_visit(visit, terms, entry);
  entry.held = visit.held();
  entry.kept_bytes = visit.plan.kept_bytes;
  co_return visit;
}

// The records before the first local segment are in the object store, and have their own ages.
Task<void> Freer::add_objects(TopicPartition id, LogFacts& log) {
  std::vector<seglog::SegmentInfo> objects = co_await uses_.tiering.dated_objects(std::move(id));
  std::erase_if(objects, [&](const auto& object) { return object.end > log.oldest(); });
  log.objects = objects.size();
  log.segments.insert(log.segments.begin(), objects.begin(), objects.end());
}

Task<bool> Freer::measure(std::vector<seglog::SegmentInfo> segments, Survey& found, Entry& entry) {
  int count = 0;
  for (const seglog::SegmentInfo& segment : segments) {
    const Nanos after = entry.measure_after[segment.base];
    if (env_.clock.mono() < after || count == kMeasuredSegmentsOfStep) {
      entry.due = std::min(entry.due, after);
      continue;
    }
    ++count;
    const Mutex::Guard turn = co_await checking_.lock();
    auto pieces = co_await measure_segment(env_, found, segment);
    const Nanos now = env_.clock.mono();
    const auto bytes = static_cast<std::int64_t>(segment.bytes);
    measured_until_ = std::max(measured_until_, now) + bytes * kNodeMeasureRestPerByte;
    // The estimate serves for a segment that cannot be read.
    const Nanos rest = pieces ? bytes * kMeasureRestPerByte : kFindingsLast;
    entry.measure_after[segment.base] = std::max(now + rest, measured_until_);
    if (pieces) entry.ownership.measures[segment.base] = std::move(pieces).value();
  }
  found.log.measures = entry.ownership.measures;
  co_return count > 0;
}

void Freer::schedule_next_visit(const Visit& visit, const Terms& terms, Entry& entry) const {
  const Nanos now = env_.clock.mono();
  const auto visit_when = [&](UnixMillis written, UnixMillis ripe, std::int64_t age_ms) {
    // Without a trusted clock, the dates do not tell when a segment comes of age. After a wrong
    // one they may put it hours ahead, but the steady clock proves the age once that has passed.
    const std::int64_t wait_ms =
        ripe == kNoTime ? 0 : std::min(written.value() - ripe.value() - 1, age_ms) + 1;
    const Nanos least = wait_ms > 0 ? kFreeingTick : kFreeingRetry;
    const std::chrono::milliseconds wait(
        std::clamp<std::int64_t>(wait_ms, least / 1ms, kRevisitMax / 1ms));
    entry.due = std::min(entry.due, now + wait);
  };
  const Plan& plan = visit.plan;
  const std::int64_t window_ms = visit.topic.ordering.window_ms;
  if (const auto kept_ms = visit.topic.freed_after_ms(); plan.waits_for && kept_ms) {
    visit_when(*plan.waits_for,
               std::min({terms.kept_after, terms.window_after, terms.sealed_until}),
               std::max<std::int64_t>({*kept_ms, window_ms, kSealInterval.count()}));
  }
  if (plan.in_window) visit_when(*plan.in_window, terms.window_after, window_ms);
  if (plan.awaits_floor) {
    entry.due = std::min(entry.due,
                         terms.is_redriven ? now + kFreeingRetry : entry.floor_since + kFloorRest);
  }
  if (visit.row.freeze_armed && terms.frees) entry.due = std::min(entry.due, now + kFreeingRetry);
  if (plan.awaits_upload) entry.due = std::min(entry.due, now + kFreeingRetry);
  if (plan.held.by != HeldSpace::By::nothing) entry.due = std::min(entry.due, now + kRevisitMax);
}

Task<Result<bool>> Freer::take_step(const TopicPartition& id, Entry& entry, Offset wanted,
                                    std::optional<Mutex::Guard>& turn) {
  NARAD_CO_TRY(Visit visit, co_await make_plan(id, entry, wanted));
  const bool awaits_index = visit.found.owned && !visit.found.owned->log->knows_stragglers();
  if (!visit.has_work() && !awaits_index && entry.lagging >= visit.found.log.settled_below)
    co_return false;
  if (visit.is_short && visit.plan.carry_below > Offset(0) && !visit.frees() && !turn) {
    turn = co_await copying_.lock();
    co_return true;  // the room may have changed meanwhile
  }
  const Result<bool> more = co_await carry_out(visit, entry);
  if (!more && visit.topic.freed_after_ms() && more.error().code() != Errc::conflict) {
    entry.held = {.by = HeldSpace::By::failure,
                  .offset = visit.found.log.oldest(),
                  .bytes = settled_bytes(visit.found.log),
                  .detail = shortened(more.error().text(), kFailureTextBytesMax, "...")};
  }
  co_return more;
}

Task<Result<bool>> Freer::carry_out(Visit& visit, Entry& entry) {
  const TopicPartition& id = visit.id;
  const bool follower_lags = entry.lagging < visit.found.log.settled_below;
  NARAD_CO_TRY(const storage::Pin pin,
               co_await uses_.partitions.open(id, entry.incarnation, storage::OpenFor::read));
  if (!pin->log->knows_stragglers() && !visit.frees() && !visit.plan.seal) {
    NARAD_CO_TRY(co_await pin->log->await_stragglers(Deadline::after(env_, kBarrierWait)));
    co_return true;
  }
  // Only the open partition knows enough to act on.
  if (pin.shared() != visit.found.owned) co_return true;
  entry.lagging = kNoFollower;
  if (follower_lags && pin->role) pin->role->call_followers();
  if (visit.lacks_attach_offsets()) {
    NARAD_CO_TRY(co_await replace_lost_offsets(visit));
    co_return true;
  }
  NARAD_CO_TRY(const bool postponed, co_await check_inherited(visit, entry));
  const Plan& plan = visit.plan;
  if (visit.frees() || plan.copied > Offset(0)) {
    NARAD_CO_TRY(co_await free_segments(visit, entry));
  }
  // The next plan knows the room that this freeing has made.
  if (postponed || (visit.frees() && plan.carry_below > Offset(0))) co_return true;
  if (plan.seal) {
    NARAD_CO_TRY(co_await seal(visit));
  }
  if (plan.carry_below > Offset(0)) {
    NARAD_CO_TRY(co_await write_stand_ins(visit, entry));
  }
  // A busy partition always has more to free, which can wait for the next tick.
  co_return plan.seal || plan.carry_below > Offset(0);
}

Task<Result<void>> Freer::replace_lost_offsets(const Visit& visit) {
  const Partition& log = *visit.found.owned->log;
  // Until then, another replica may turn out to have a longer log.
  if (!log.accepts_commits()) co_return Error(Errc::unavailable, "the partition takes no commits");
  const Offset end = std::max(log.view()->hwm, visit.row.remote.end);
  for (metastore::AttachChild& one : metastore::replace_lost_offsets(*visit.view, visit.id, end)) {
    metastore::Command command = std::move(one);
    NARAD_CO_TRY(metastore::require_done(co_await uses_.metastore.propose(std::move(command))));
  }
  co_return ok();
}

// The log knows what its readers have skipped since it was opened. Before that, an earlier release
// or an owner that could not store the mark may have skipped a record.
Task<Result<bool>> Freer::check_inherited(Visit& visit, Entry& entry) {
  const storage::OpenPartition& owned = *visit.found.owned;
  // A repair does not change an uploaded record.
  const delivery::OffsetRun range{std::max(entry.checked_below, visit.row.remote.end),
                                  std::min(owned.end_at_open, visit.plan.free_below)};
  std::uint64_t bytes = 0;
  for (const auto& segment : segments_in_doubt(visit.found.log, range, entry.marks)) {
    if (bytes < kCheckedBytesOfStep) {
      const Mutex::Guard turn = co_await checking_.lock();
      NARAD_CO_TRY(const auto unreadable, co_await find_unreadable(env_, owned.log, segment));
      if (owned.log->closed()) co_return Error(Errc::unavailable, "the log has been closed");
      if (unreadable) {
        // Operator: See [Freeing finished work](operate/disks.md#freeing-finished-work).
        NARAD_LOG_WARN(env_.log, "finished work is not freed, because a record cannot be read",
                       {"partition", to_string(visit.id)}, {"offset", unreadable->value()});
        co_await owned.log->mark_unreadable(*unreadable);
      } else {
        entry.checked_below = segment.end;
      }
    }
    if (entry.checked_below < segment.end) {
      NARAD_ASSERT(segment.base < visit.plan.free_below, "a check only lowers what is freed");
      visit.plan.free_below = segment.base;
      co_return true;
    }
    bytes += segment.bytes;
  }
  co_return false;
}

Task<Result<void>> Freer::free_segments(const Visit& visit, Entry& entry) {
  const auto& [id, view, topic, row, found, plan, is_short] = visit;
  NARAD_ASSERT(found.owned != nullptr, "only the open partition knows enough to free");
  // This node must know of every child and every change of the settings that anybody knows of.
  const auto confirm = [&]() -> Result<void> {
    const metastore::ViewPtr now = uses_.metastore.view();
    const metastore::TopicRow* current = now->topics.find(id.topic);
    if (current != nullptr && current->topic == topic && has_same_children(*view, *now, id.topic) &&
        uses_.partitions.find_open(id) == found.owned)
      return ok();
    return Error(Errc::conflict, "the topic or the partition has changed");
  };
  NARAD_CO_TRY(co_await uses_.metastore.barrier(kBarrierWait));
  NARAD_CO_TRY(confirm());
  Offset examined = entry.examined;
  if (plan.copied > examined) {
    // Proof: the topic is for its children only, and their cursors have passed the records.
    NARAD_ASSERT(topic.fanout_only && found.log.slowest_child &&
                     plan.copied <= found.log.slowest_child->next,
                 "settling records that a consumer or a child still needs");
    const broker::LocalBroker::Copied copied{found.log.copied_from, examined, plan.copied};
    NARAD_CO_TRY(examined, co_await uses_.local.settle_copied(id, row.incarnation, copied));
    NARAD_ASSERT(examined <= plan.copied);
    if (examined < plan.copied) entry.due = Nanos(0);
  }
  NARAD_CO_TRY(const delivery::ConsumerPositions stored,
               co_await uses_.local.store_position(id, row.incarnation));
  entry.examined = examined;
  if (!visit.frees()) co_return ok();
  NARAD_CO_TRY(confirm());
  Partition& log = *found.owned->log;
  if (places_in(log, stored).frontier < plan.free_below)
    co_return Error(Errc::conflict, "an unsettled message needs one of the segments");
  NARAD_ASSERT(plan.free_below <= floor_of(found.log), "freeing records that are still needed");
  if (uses_.on_freeing) uses_.on_freeing(id, plan.free_below);
  const Offset stand_ins_end =
      stored.frontier < plan.free_below ? log.stand_ins().end() : Offset(0);
  if (row.remote.active()) {
    // Replicas remove segments as soon as the start has risen.
    if (stand_ins_end > Offset(0)) {
      const seglog::RetentionRule mark{.settled_below = log.view()->settled_below,
                                       .stand_ins_end = stand_ins_end};
      NARAD_CO_TRY(co_await log.apply_retention(mark));
    }
    NARAD_CO_TRY(co_await uses_.tiering.raise_start(id, row, plan.free_below));
  }
  // Proof: every in-sync replica has stored that these records are settled, or has their stand-ins.
  // Each child has them, they have left the window, none is known to be damaged, and the topic's
  // settings let them go.
  seglog::RetentionRule rule{.keep_cuts_from = Offset(0),
                             .settled_below = plan.free_below,
                             .stand_ins_end = stand_ins_end};
  // No old copy may count as finished where this log has lost stand-ins.
  if (log.may_lack_stand_ins()) rule.given_up = log.first_local_segment().base;
  if (const auto kept = entry.marks.lower_bound(plan.free_below); kept != entry.marks.begin())
    rule.given_up = std::max(rule.given_up, std::optional(*std::prev(kept)));
  NARAD_CO_TRY(co_await uses_.partitions.retain_one(id, row, rule));
  if (const auto role = found.owned->role) role->call_followers();
  co_return ok();
}

Task<Result<void>> Freer::seal(const Visit& visit) {
  NARAD_ASSERT(visit.found.owned && visit.plan.seal);
  const storage::OpenPartition& owned = *visit.found.owned;
  const Assignment* row = uses_.metastore.view()->assignment(visit.id.topic, visit.id.partition);
  // A freeze that is armed later waits for the seal, as it does for a commit.
  if (row == nullptr || row->freeze_armed || !owned.log->accepts_commits())
    co_return Error(Errc::unavailable, "the partition is frozen, or takes no commits");
  if (owned.log->view()->active.base != visit.found.log.segments.back().base) co_return ok();
  NARAD_CO_TRY(co_await owned.log->seal(true));
  if (const auto role = owned.role) role->call_followers();
  co_return ok();
}

Task<Result<void>> Freer::write_stand_ins(const Visit& visit, Entry& entry) {
  NARAD_ASSERT(visit.found.owned && visit.topic.freed_after_ms());
  storage::OpenPartition& owned = *visit.found.owned;
  if (!owned.log->accepts_commits())
    co_return Error(Errc::unavailable, "the partition takes no commits");
  // Until an owner has its followers' acks, it would copy messages that are settled.
  if (!owned.knows_counts()) co_return Error(Errc::conflict, "the owner is collecting its acks");
  const delivery::ConsumerPositions places = places_in(*owned.log, owned.delivery->settled());
  Offset end = std::min(visit.plan.carry_below, owned.log->hwm());
  // While space is short, a segment is freed before the next one is copied.
  for (const seglog::SegmentInfo& segment : visit.found.log.segments) {
    if (visit.is_short && segment.end > places.frontier) end = std::min(end, segment.end);
  }
  std::vector<Offset> messages =
      messages_below(end, places, owned.log->stand_ins(), kStandInsOfStep);
  if (messages.empty()) co_return ok();
  entry.ownership.copies_end = kUnknownEnd;  // a commit that fails may take effect too
  const auto committed = co_await with_timeout(
      env_, kStandInsWait, owned.log->commit_stand_ins(std::move(messages), kStandInBytesOfStep));
  if (!committed)
    co_return Error(Errc::unavailable, "the copies of unsettled messages are not committed yet");
  NARAD_CO_TRY(const Partition::StandIns copied, *committed);
  // No consumer reads a message that waits, so its loss would stay unknown and hold the log.
  for (const LostRecords& lost : copied.lost)
    owned.delivery->skip_unreadable({{lost.from, lost.to}});
  if (copied.records == 0)
    co_return Error(Errc::unavailable, "its oldest unsettled messages cannot be read");
  entry.carried_bytes = copied.bytes / copied.records;
  co_return ok();
}

}  // namespace narad::freeing
