#include "internal/messages/dispatch/plan.h"

#include <algorithm>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::dispatch {
namespace {

// A waiting home keeps this many messages in memory if possible, so that it can resume immediately.
constexpr std::size_t kKeptMessages = 256;
// What a record takes in a batch beside its key and payload.
constexpr std::uint64_t kRecordOverheadBytes = 32;

std::uint32_t bytes_of(const Message& m) {
  return static_cast<std::uint32_t>(m.bytes() + kRecordOverheadBytes);
}

}  // namespace

std::size_t Plan::KeyHash::operator()(const KeyView& key) const noexcept {
  // An incarnation belongs to one topic name, so hashing the name would add nothing.
  std::uint64_t h = key.incarnation.value() + 0x9e3779b97f4a7c15ull * (key.partition.value() + 1);
  h = (h ^ (h >> 31)) * 0xbf58476d1ce4e5b9ull;
  return static_cast<std::size_t>(h ^ (h >> 29));
}

Plan::Plan(PlanOptions options, Sequence checkpoint) : options_(options), next_(checkpoint) {
  NARAD_ASSERT(options_.batch_records_max > 0);
  NARAD_ASSERT(options_.in_flight_max > 0);
  NARAD_ASSERT(options_.loaded_records_max > 0);
  NARAD_ASSERT(options_.loaded_bytes_max > 0);
}

// ---- records come in ------------------------------------------------------------------------

std::optional<ReadRequest> Plan::read_next(Sequence durable_end) const {
  const std::uint64_t free_bytes =
      options_.loaded_bytes_max - std::min(options_.loaded_bytes_max, stats_.loaded_bytes);
  const bool takes_new = next_ < durable_end && !full();
  if (!reload_.empty() && !(takes_new && read_again_last_)) {
    Sequence from = next_;
    for (std::uint64_t id : reload_) from = std::min(from, slots_.at(id).unread_from);
    // Most of the records read may belong to other homes, and then take no memory.
    return ReadRequest{from, options_.loaded_records_max,
                       std::max(free_bytes, options_.batch_bytes_max)};
  }
  if (!takes_new) return std::nullopt;
  return ReadRequest{next_, options_.loaded_records_max - loaded_records_, free_bytes};
}

bool Plan::full() const {
  return loaded_records_ >= options_.loaded_records_max ||
         stats_.loaded_bytes >= options_.loaded_bytes_max;
}

bool Plan::half_full() const {
  return loaded_records_ > options_.loaded_records_max / 2 ||
         stats_.loaded_bytes > options_.loaded_bytes_max / 2;
}

void Plan::offer(const WalRange& range) {
  NARAD_ASSERT(range.from <= next_);
  auto record = range.records.begin();
  read_again_last_ = range.from < next_;
  if (read_again_last_) {
    for (; record != range.records.end() && record->sequence < next_; ++record) {
      load(*record, range.from);
    }
    // A home that could still load records has no more of them in this range.
    for (std::uint64_t id : unread_) {
      Slot& slot = slots_.at(id);
      if (!loads(slot, range.from)) continue;
      slot.unread_from = std::max(slot.unread_from, std::min(range.end, next_));
      update_pin(slot);
    }
  }
  for (; record != range.records.end(); ++record) {
    if (full()) return;  // the rest is read again once memory is free
    add(*record);
  }
  next_ = std::max(next_, range.end);
}

void Plan::add(const DurableRecord& record) {
  NARAD_ASSERT(record.sequence >= next_);
  const Message& m = *record.message;
  Slot& slot = slot_of(KeyView{m.topic, m.incarnation, m.partition});
  const bool had_records = slot.has_records();
  if (slot.unread == 0) {
    hold(slot, record);
  } else {
    ++slot.unread;
  }
  slot.bytes += bytes_of(m);
  next_ = record.sequence.next();
  ++stats_.undispatched;
  note_gathering(slot);
  // Otherwise it is in flight, ready, or waits for something already.
  if (slot.resting ? !has_much(slot) : had_records || slot.out != 0) return;
  if (!wait_for_round(slot, acted_at_)) make_ready(slot);
}

void Plan::hold(Slot& slot, const DurableRecord& record) {
  slot.queue.push_back({record.sequence, record.origin, bytes_of(*record.message), record.message});
  ++loaded_records_;
  stats_.loaded_bytes += slot.queue.back().bytes;
  update_pin(slot);
}

// Returns whether a home loads its next unread record from a read that began at `read_from`. Once
// false, it stays false for the rest of that read, so no record is skipped.
bool Plan::loads(const Slot& slot, Sequence read_from) const {
  if (slot.unread == 0 || slot.unread_from < read_from) return false;
  return slot.reloading || (!slot.awaits_retry() && !full());
}

// Handles a record that was read again.
void Plan::load(const DurableRecord& record, Sequence read_from) {
  const Message& m = *record.message;
  auto it = ids_.find(KeyView{m.topic, m.incarnation, m.partition});
  if (it == ids_.end()) return;
  Slot& slot = slots_.at(it->second);
  if (!loads(slot, read_from) || record.sequence < slot.unread_from) return;
  hold(slot, record);
  slot.unread_from = record.sequence.next();
  if (--slot.unread == 0) unread_.erase(slot.id);
  if (slot.reloading) {
    slot.reloading = false;
    reload_.erase(slot.id);
    make_ready(slot);
  }
}

// Evicts messages of homes that make no progress until half of the memory is free. The WAL still
// has them.
void Plan::evict_messages(Nanos now) {
  for (const std::size_t kept : {kKeptMessages, std::size_t{0}}) {
    for (auto& [id, slot] : slots_) {
      if (!slot.awaits_retry() && slot.waited(now) < options_.slow_after) continue;
      // A home that waits for a lane keeps one message, or it would lose its turn while reading.
      const std::size_t least = std::max<std::size_t>(kept, slot.awaits_retry() ? 0 : 1);
      while (slot.queue.size() > least && half_full()) evict_last(slot);
    }
  }
  for (const auto& [node, share] : shares_) {
    if (now - share.last_progress < options_.slow_after) continue;
    for (const std::uint64_t id : share.waiters) {  // the node is slow, so they will not send soon
      Slot& slot = slots_.at(id);
      while (!slot.queue.empty() && half_full()) evict_last(slot);
    }
  }
  if (full()) evict_again_ = now + options_.slow_after;
}

void Plan::evict_last(Slot& slot) {
  if (slot.unread++ == 0) unread_.insert(slot.id);
  slot.unread_from = slot.queue.back().sequence;
  --loaded_records_;
  stats_.loaded_bytes -= slot.queue.back().bytes;
  slot.queue.pop_back();
}

void Plan::update_pin(Slot& slot) {
  std::optional<Sequence> pin;
  if (slot.has_records()) pin = slot.queue.empty() ? slot.unread_from : slot.queue.front().sequence;
  if (pin == slot.pin) return;
  if (slot.pin) pins_.erase(pins_.find(*slot.pin));
  if (pin) pins_.insert(*pin);
  slot.pin = pin;
}

Plan::Slot& Plan::slot_of(const KeyView& key) {
  if (last_slot_ != nullptr && KeyEqual{}(last_slot_->key, key)) return *last_slot_;
  auto it = ids_.find(key);
  if (it == ids_.end()) {
    const std::uint64_t id = ++last_id_;
    Slot& slot = slots_[id];
    slot.id = id;
    slot.key = Key{std::string(key.topic), key.incarnation, key.partition};
    it = ids_.emplace(slot.key, id).first;
  }
  last_slot_ = &slots_.at(it->second);
  return *last_slot_;
}

// ---- decisions ------------------------------------------------------------------------------

void Plan::make_ready(Slot& slot) {
  slot.resting = false;
  if (std::exchange(slot.gathers, false)) --gathering_;
  set_timer(slot, std::nullopt);
  if (slot.ready) return;
  slot.ready = true;
  ready_.push_back(slot.id);
}

void Plan::set_timer(Slot& slot, std::optional<Nanos> at) {
  if (slot.timer) timers_.erase({*slot.timer, slot.id});
  slot.timer = at;
  if (at) timers_.emplace(*at, slot.id);
}

bool Plan::has_capacity(const Share& share) const {
  if (share.batches + in_flight_.size() >= options_.in_flight_max) return false;
  return share.batches == 0 || share.bytes + in_flight_bytes_ < options_.loaded_bytes_max;
}

void Plan::wait_for_capacity(Slot& slot, Share& share) {
  slot.ready = true;
  share.waiters.push_back(slot.id);
}

void Plan::decide_first(std::deque<std::uint64_t>& row, Nanos now, const Routing& routing,
                        Actions& actions) {
  Slot& slot = slots_.at(row.front());
  row.pop_front();
  slot.ready = false;
  decide(slot, now, routing, actions);
}

Actions Plan::next_actions(Nanos now, const Routing& routing) {
  Actions actions;
  update_rounds(now);
  while (!timers_.empty() && timers_.begin()->first <= now) {
    make_ready(slots_.at(timers_.begin()->second));
  }
  for (auto& [node, share] : shares_) {
    while (!share.waiters.empty() && has_capacity(share)) {
      decide_first(share.waiters, now, routing, actions);
    }
  }
  for (std::size_t n = ready_.size(); n > 0 && in_flight_.size() < options_.in_flight_max; --n) {
    decide_first(ready_, now, routing, actions);
  }
  if (full() && now >= evict_again_) evict_messages(now);
  return actions;
}

std::optional<Nanos> Plan::wake_at() const {
  std::optional<Nanos> at;
  if (!timers_.empty()) at = timers_.begin()->first;
  if (full()) at = std::min(at.value_or(evict_again_), evict_again_);
  return at;
}

void Plan::on_routing_changed() {
  for (auto next = timers_.begin(); next != timers_.end();) {
    Slot& slot = slots_.at(next++->second);
    if (!slot.resting) make_ready(slot);
  }
}

void Plan::decide(Slot& slot, Nanos now, const Routing& routing, Actions& actions) {
  if (!slot.has_records() || slot.out != 0) {
    remove_if_idle(slot, now);
    return;
  }
  if (!slot.waiting_since) slot.waiting_since = now;
  const Route route =
      routing.route(TopicPartition{slot.key.topic, slot.key.partition}, slot.key.incarnation);
  if (!route.topic_known) {
    decide_gone(slot, now, actions);
    return;
  }
  if (route.owner == OwnerState::alive) {
    decide_alive(slot, route, now, routing, actions);
    return;
  }
  if (route.owner == OwnerState::dead && reroute(slot, route, now, routing, actions)) return;
  // There is no owner to send to. Record since when, for the grace period and for trouble().
  if (!slot.failing) start_failing(slot, now, route.assignment_index, now);
  const Nanos graced = slot.failing->since + options_.grace;
  if (route.owner == OwnerState::unassigned &&
      reroute_after_grace(slot, route, now, routing, actions)) {
    return;
  }
  set_timer(slot, now < graced ? std::min(now + options_.retry, graced) : now + options_.retry);
}

void Plan::decide_alive(Slot& slot, const Route& route, Nanos now, const Routing& routing,
                        Actions& actions) {
  const bool failed = slot.failing && slot.failing->tried == route.assignment_index;
  if (!failed || now >= slot.failing->next_try) {
    // A failing destination is probed with one record, so the rest can still be rerouted if the
    // call hangs. Probes are limited so that they never use up the capacity that other homes need.
    if (failed && probes_ >= std::max<std::size_t>(options_.in_flight_max / 4, 1)) {
      if (reroute_after_grace(slot, route, now, routing, actions)) return;
      set_timer(slot, now + options_.retry);
    } else if (slot.lane != 0) {
      slot.lane_waiters.insert(slot.id);
    } else if (Share& share = shares_[route.node]; !failed && !has_capacity(share)) {
      wait_for_capacity(slot, share);
    } else if (!wait_for_message(slot)) {
      send(slot, slot, route, failed, now, actions);
    }
    return;
  }
  const Nanos graced = slot.failing->since + options_.grace;
  if (reroute_after_grace(slot, route, now, routing, actions)) return;
  const Nanos next_try = slot.failing->next_try;
  set_timer(slot, now < graced ? std::min(next_try, graced) : next_try);
}

// The topic is not in the local view. Records are discarded only when the leader, after a read
// barrier, confirms that it was deleted.
void Plan::decide_gone(Slot& slot, Nanos now, Actions& actions) {
  if (confirming_.emplace(slot.key.topic, slot.key.incarnation).second) {
    actions.confirms.push_back({slot.key.topic, slot.key.incarnation});
  }
  set_timer(slot, now + options_.retry);
}

// Returns true, and requests the read, if the first message must be read again before sending.
bool Plan::wait_for_message(Slot& slot) {
  if (!slot.queue.empty()) return false;
  slot.reloading = true;
  reload_.insert(slot.id);
  return true;
}

// Removes and returns the records at the front of the queue that fit in one batch.
std::vector<Plan::Entry> Plan::take_batch(Slot& home, std::size_t records_max) {
  std::vector<Entry> entries;
  entries.reserve(std::min(home.queue.size(), records_max));
  const std::uint64_t lowered_max = home.batch_bytes_max ? home.batch_bytes_max->last : UINT64_MAX;
  std::uint64_t bytes = 0;
  while (!home.queue.empty() && entries.size() < records_max) {
    Entry& entry = home.queue.front();
    if (!entries.empty()) {
      if (bytes + entry.bytes > std::min(options_.batch_bytes_max, lowered_max)) break;
      if (entry.origin != entries.front().origin) break;
    }
    bytes += entry.bytes;
    entries.push_back(std::move(entry));
    home.queue.pop_front();
  }
  NARAD_ASSERT(!entries.empty());
  pins_.insert(entries.front().sequence);
  update_pin(home);
  return entries;
}

void Plan::send(Slot& home, Slot& to, const Route& route, bool probe, Nanos now, Actions& actions) {
  NARAD_ASSERT(to.lane == 0);
  NARAD_ASSERT(home.out == 0);
  std::vector<Entry> entries = take_batch(home, probe ? 1 : options_.batch_records_max);
  Send out;
  out.id = ++last_batch_;
  out.to = TopicPartition{to.key.topic, to.key.partition};
  out.batch.incarnation = to.key.incarnation;
  out.batch.assignment_index = route.assignment_index;
  out.batch.origin = entries.front().origin;
  out.batch.rerouted = &home != &to;
  out.batch.records.reserve(entries.size());
  std::uint64_t bytes = 0;
  for (const Entry& entry : entries) {
    out.batch.records.push_back({entry.sequence, entry.message});
    bytes += entry.bytes;
  }
  Share& share = shares_[route.node];
  if (share.batches++ == 0) share.last_progress = now;
  share.bytes += bytes;
  in_flight_bytes_ += bytes;
  to.lane = out.id;
  ++home.out;
  if (probe) ++probes_;
  in_flight_.emplace(out.id, Batch{home.id, to.id, now, route.assignment_index, probe, &share,
                                   bytes, std::move(entries), route.replicated, share.bytes});
  actions.sends.push_back(std::move(out));
}

// ---- results --------------------------------------------------------------------------------

HealthChange Plan::on_result(BatchId id, BatchResult result, Nanos now) {
  auto node = in_flight_.extract(id);
  NARAD_ASSERT(!node.empty());
  Batch& batch = node.mapped();
  Slot& home = slots_.at(batch.home);
  Slot& to = slots_.at(batch.to);
  NARAD_ASSERT(to.lane == id);
  NARAD_ASSERT(home.out > 0);
  to.lane = 0;
  --home.out;
  if (batch.probe) --probes_;
  --batch.share->batches;
  batch.share->bytes -= batch.bytes;
  batch.share->last_progress = now;
  in_flight_bytes_ -= batch.bytes;
  pins_.erase(pins_.find(batch.entries.front().sequence));
  HealthChange change = HealthChange::none;
  to.lacks_room = result == BatchResult::no_room;
  if (result == BatchResult::committed) {
    const std::size_t records = batch.entries.size();
    (&home == &to ? stats_.committed : stats_.rerouted) += records;
    mark_dispatched(home, std::move(batch.entries));
    if (to.failing && to.failing->reported) change = HealthChange::recovered;
    clear_failing(to);
    if (&home == &to) rest(home, batch, records, now);
    home.overloaded = false;
    if (home.batch_bytes_max && now - batch.sent_at < options_.grace) home.batch_bytes_max->next();
  } else if (to.lacks_room && batch.entries.size() > 1) {
    put_back(home, std::move(batch.entries));
    home.batch_bytes_max =
        Doubling<std::uint64_t>{.max = options_.batch_bytes_max, .last = batch.bytes / 2};
  } else if (is_due_to_load(batch, result, now)) {
    ++stats_.failed_batches;
    put_back(home, std::move(batch.entries));
    home.overloaded = true;
    home.batch_bytes_max = Doubling<std::uint64_t>{.max = options_.batch_bytes_max,
                                                   .last = options_.small_batch_bytes};
    set_timer(home, batch.sent_at + options_.retry);
    free_lane(home);
    return change;
  } else {
    ++stats_.failed_batches;
    put_back(home, std::move(batch.entries));
    const bool again = to.failing && to.failing->tried == batch.assignment_index;
    // A hand-over refuses a batch that load has held up, and this node may learn of it only later.
    const Nanos began = batch.replicated && result == BatchResult::failed
                            ? std::max(batch.sent_at, now - options_.grace / 2)
                            : batch.sent_at;
    const Nanos since = again ? to.failing->since : began;
    Nanos unexplained = again ? to.failing->unexplained : began;
    if (result == BatchResult::blocked) unexplained = now;
    // A destination that hangs costs more than one that refuses, so it is retried less often.
    const Nanos pause = std::clamp(2 * (now - batch.sent_at), options_.retry, options_.retry_max);
    start_failing(to, since, batch.assignment_index, now + pause);
    change = classify_failure(*to.failing, unexplained, now);
  }
  free_lane(to);
  if (home.has_records() && !home.resting) make_ready(home);
  remove_if_idle(to, now);
  if (&home != &to) remove_if_idle(home, now);
  return change;
}

void Plan::on_gone(const std::string& topic, Incarnation incarnation, GoneAnswer answer,
                   Nanos now) {
  confirming_.erase({topic, incarnation});
  if (answer != GoneAnswer::gone) return;  // timers ask again
  std::vector<std::uint64_t> ids;
  for (const auto& [id, slot] : slots_) {
    // Records are dispatched in order, so a home with a batch in flight asks again after its
    // result.
    if (slot.out != 0) continue;
    if (slot.key.incarnation == incarnation && slot.key.topic == topic) ids.push_back(id);
  }
  for (std::uint64_t id : ids) {
    Slot& slot = slots_.at(id);
    // Proof: the leader confirmed, after a read barrier, that this incarnation was deleted.
    discard(slot);
    remove_if_idle(slot, now);
  }
}

void Plan::discard(Slot& slot) {
  while (!slot.queue.empty()) evict_last(slot);
  stats_.discarded += slot.unread;
  stats_.undispatched -= slot.unread;
  slot.unread = 0;
  slot.bytes = 0;
  slot.waiting_since.reset();
  slot.reloading = false;
  reload_.erase(slot.id);
  unread_.erase(slot.id);
  update_pin(slot);
}

void Plan::mark_dispatched(Slot& home, std::vector<Entry> entries) {
  for (const Entry& entry : entries) {
    home.bytes -= entry.bytes;
    stats_.loaded_bytes -= entry.bytes;
  }
  loaded_records_ -= entries.size();
  stats_.undispatched -= entries.size();
  home.waiting_since.reset();
}

void Plan::put_back(Slot& home, std::vector<Entry> entries) {
  home.queue.insert(home.queue.begin(), std::make_move_iterator(entries.begin()),
                    std::make_move_iterator(entries.end()));
  update_pin(home);
}

void Plan::start_failing(Slot& slot, Nanos since, RaftIndex tried, Nanos next_try) {
  const bool reported = slot.failing && slot.failing->reported;
  slot.failing = Failing{since, next_try, tried, since, reported};
  failing_.insert(slot.id);
}

HealthChange Plan::classify_failure(Failing& failing, Nanos unexplained, Nanos now) const {
  failing.unexplained = unexplained;
  if (failing.reported || now - unexplained < options_.retry) return HealthChange::none;
  failing.reported = true;
  return HealthChange::began_failing;
}

void Plan::clear_failing(Slot& slot) {
  slot.failing.reset();
  failing_.erase(slot.id);
}

void Plan::free_lane(Slot& slot) {
  for (std::uint64_t id : std::exchange(slot.lane_waiters, {})) {
    if (auto it = slots_.find(id); it != slots_.end()) make_ready(it->second);
  }
  if (slot.has_records() && slot.out == 0 && !slot.timer && !slot.reloading) make_ready(slot);
}

// Removes a slot that has no state left. A failing slot is kept for PlanOptions::forget_failing.
void Plan::remove_if_idle(Slot& slot, Nanos now) {
  if (slot.has_records() || slot.out != 0 || slot.lane != 0 || slot.ready) return;
  if (!slot.lane_waiters.empty() || slot.resting) return;
  if (slot.failing) {
    const Nanos forget = slot.failing->next_try + options_.forget_failing;
    if (now < forget) {
      set_timer(slot, forget);
      return;
    }
    clear_failing(slot);
  }
  set_timer(slot, std::nullopt);
  if (last_slot_ == &slot) last_slot_ = nullptr;
  ids_.erase(ids_.find(view(slot.key)));
  slots_.erase(slot.id);
}

// ---- queries --------------------------------------------------------------------------------

Sequence Plan::checkpoint() const { return pins_.empty() ? next_ : *pins_.begin(); }

Backlog Plan::backlog(Nanos now) const {
  Backlog out;
  out.end = next_;
  const auto count = [&](const Slot& home, Sequence from, std::uint64_t records) {
    const Backlog::Home name{home.key.incarnation, home.key.partition, home.key.topic};
    Backlog::Waiting& waiting = out.homes[name];
    waiting.from = waiting.records == 0 ? from : std::min(waiting.from, from);
    waiting.records += records;
    waiting.bytes = home.bytes - waiting.records * kRecordOverheadBytes;
    waiting.stalled = home.waited(now) >= options_.stalled_after;
    waiting.lacks_room = home.lacks_room;
  };
  for (const auto& [id, slot] : slots_) {
    if (slot.pin) count(slot, *slot.pin, slot.queue.size() + slot.unread);
  }
  for (const auto& [id, batch] : in_flight_) {
    count(slots_.at(batch.home), batch.entries.front().sequence, batch.entries.size());
  }
  return out;
}

std::uint64_t Plan::undispatched(const std::string& topic, Incarnation incarnation,
                                 Sequence end) const {
  const auto counts = [&](const Slot& home, Sequence from) {
    return home.key.incarnation == incarnation && from < end && home.key.topic == topic;
  };
  std::uint64_t records = 0;
  for (const auto& [id, slot] : slots_) {
    if (slot.pin && counts(slot, *slot.pin)) records += slot.queue.size() + slot.unread;
  }
  for (const auto& [id, batch] : in_flight_) {
    if (counts(slots_.at(batch.home), batch.entries.front().sequence))
      records += batch.entries.size();
  }
  return records;
}

PlanStats Plan::stats() const {
  PlanStats out = stats_;
  out.checkpoint = checkpoint();
  out.next = next_;
  out.in_flight = in_flight_.size();
  out.failing = failing_.size();
  return out;
}

std::string Plan::trouble(Nanos now) const {
  const Slot* worst = nullptr;
  for (std::uint64_t id : failing_) {
    const Slot& slot = slots_.at(id);
    if (!slot.has_records() && slot.out == 0) continue;
    if (worst == nullptr || slot.failing->since < worst->failing->since) worst = &slot;
  }
  if (worst == nullptr || now - worst->failing->since < options_.grace) return {};
  const auto seconds =
      std::chrono::duration_cast<std::chrono::seconds>(now - worst->failing->since);
  return cat(to_string(TopicPartition{worst->key.topic, worst->key.partition}),
             " has taken no records for ", seconds.count(), " s, ", failing_.size(),
             " such destinations");
}

void Plan::check_invariants() const {
  std::multiset<Sequence> pins;
  std::uint64_t unread = 0;
  std::size_t records = 0;
  std::uint64_t loaded = 0;
  std::size_t ready = 0;
  std::size_t timers = 0;
  std::size_t gathering = 0;
  for (const auto& [id, slot] : slots_) {
    NARAD_ASSERT(slot.id == id);
    NARAD_ASSERT(ids_.find(view(slot.key))->second == id);
    check_slot(slot);
    records += slot.queue.size();
    for (const Entry& entry : slot.queue) loaded += entry.bytes;
    unread += slot.unread;
    if (slot.pin) pins.insert(*slot.pin);
    ready += slot.ready ? 1 : 0;
    timers += slot.timer ? 1 : 0;
    gathering += slot.gathers ? 1 : 0;
  }
  for (const auto& [id, batch] : in_flight_) {
    records += batch.entries.size();
    pins.insert(batch.entries.front().sequence);
    for (const Entry& entry : batch.entries) loaded += entry.bytes;
  }
  NARAD_ASSERT(pins == pins_);
  NARAD_ASSERT(records == loaded_records_);
  NARAD_ASSERT(records + unread == stats_.undispatched);
  NARAD_ASSERT(loaded == stats_.loaded_bytes);
  for (const auto& [node, share] : shares_) ready -= share.waiters.size();
  NARAD_ASSERT(ready == ready_.size());
  NARAD_ASSERT(timers == timers_.size());
  NARAD_ASSERT(gathering == gathering_);
  NARAD_ASSERT(ids_.size() == slots_.size());
  check_batches();
}

void Plan::check_slot(const Slot& slot) const {
  NARAD_ASSERT(slot.pin.has_value() == slot.has_records());
  NARAD_ASSERT((slot.unread != 0) == unread_.contains(slot.id));
  NARAD_ASSERT(slot.unread == 0 || (slot.pin <= slot.unread_from && slot.unread_from < next_));
  NARAD_ASSERT((slot.bytes != 0) == (slot.has_records() || slot.out != 0));
  NARAD_ASSERT(!slot.reloading || (slot.queue.empty() && slot.unread != 0));
  for (std::size_t i = 0; i < slot.queue.size(); ++i) {
    const Entry& entry = slot.queue[i];
    NARAD_ASSERT(i == 0 || slot.queue[i - 1].sequence < entry.sequence);
    NARAD_ASSERT(entry.sequence >= slot.pin);
    NARAD_ASSERT(slot.unread == 0 || entry.sequence < slot.unread_from);
    NARAD_ASSERT(entry.message->partition == slot.key.partition);
    NARAD_ASSERT(entry.message->incarnation == slot.key.incarnation);
  }
  NARAD_ASSERT(slot.reloading == reload_.contains(slot.id));
  NARAD_ASSERT(!slot.resting || slot.timer);
  NARAD_ASSERT(!slot.gathers || slot.resting);
  NARAD_ASSERT(slot.failing.has_value() == failing_.contains(slot.id));
  if (!slot.has_records() || slot.out != 0) return;
  // Something will wake it.
  bool waits = slot.ready || slot.timer || slot.reloading;
  for (const auto& [id, other] : slots_) waits = waits || other.lane_waiters.contains(slot.id);
  NARAD_ASSERT(waits);
}

void Plan::check_batches() const {
  std::map<std::uint64_t, std::size_t> out;
  std::size_t probes = 0;
  for (const auto& [id, batch] : in_flight_) {
    NARAD_ASSERT(slots_.at(batch.to).lane == id);  // hence at most one in flight to each
    ++out[batch.home];
    probes += batch.probe ? 1 : 0;
    const Slot& home = slots_.at(batch.home);
    NARAD_ASSERT(!batch.entries.empty());
    for (std::size_t i = 0; i < batch.entries.size(); ++i) {
      const Entry& entry = batch.entries[i];
      NARAD_ASSERT(i == 0 || batch.entries[i - 1].sequence < entry.sequence);
      NARAD_ASSERT(entry.origin == batch.entries.front().origin);
    }
    // The batch holds the home's lowest undispatched records, and all later ones wait.
    NARAD_ASSERT(!home.pin || batch.entries.back().sequence < *home.pin);
  }
  NARAD_ASSERT(probes == probes_);
  Share all;
  for (const auto& [node, share] : shares_) {
    all.batches += share.batches;
    all.bytes += share.bytes;
  }
  NARAD_ASSERT(all.batches == in_flight_.size() && all.bytes == in_flight_bytes_);
  for (const auto& [id, slot] : slots_) {
    NARAD_ASSERT(slot.out == (out.contains(id) ? 1u : 0u));
    NARAD_ASSERT(slot.lane == 0 || in_flight_.contains(slot.lane));
  }
}

}  // namespace narad::dispatch
