#include "internal/storage/delivery/fair/fair_table.h"

#include <algorithm>

#include "pkg/base/assert.h"

namespace narad::delivery {
namespace {

constexpr auto kLeaseLimit = static_cast<DeliveryLimits>(DeliveryLimit::key_in_flight);
constexpr auto kShareLimit = static_cast<DeliveryLimits>(DeliveryLimit::in_flight);
constexpr auto kRateLimit = static_cast<DeliveryLimits>(DeliveryLimit::key_rate);
// A key has spare turns of its own for this many leases after it has reached a limit. That covers
// the largest batch, at whose end the limit would hide it again.
constexpr std::uint16_t kLimitedLeases = 1'000;

// Moves a value from the position `old` of an index to `now`.
template <class Index, class Position, class Value>
void reindex(Index& index, std::optional<Position>& old, const std::optional<Position>& now,
             Value value) {
  if (old == now) return;
  if (old) index.erase(*old);
  if (now) index.emplace(*now, value);
  old = now;
}

template <class T>
void lower_to(std::optional<T>& least, const std::optional<T>& other) {
  if (other && (!least || *other < *least)) least = other;
}

}  // namespace

// ---- learning of records ------------------------------------------------------------------

FairTable::Key& FairTable::key_of(std::uint64_t hash) {
  const auto [it, is_new] = keys_.try_emplace(hash);
  Key& key = it->second;
  if (!is_new) return key;
  key.hash = hash;
  key.bucket = first_bucket_;
  if (const auto spent = spent_.extract(hash)) {
    key.bucket = spent.mapped();
    spent_by_time_.erase({key.bucket.full_at, hash});
  }
  return key;
}

void FairTable::forget_bucket() {
  spent_.erase(spent_by_time_.begin()->second);
  spent_by_time_.erase(spent_by_time_.begin());
}

FairTable::Lane& FairTable::lane_of(Key& key, std::uint8_t priority) {
  const auto at = std::ranges::lower_bound(key.lanes, priority, {}, &Lane::priority);
  if (at != key.lanes.end() && at->priority == priority) return *at;
  return *key.lanes.insert(
      at, {.queue = {}, .last = lines_[priority].spare_turns, .priority = priority});
}

void FairTable::enqueue(Tenant tenant, OffsetRun run) {
  Key& key = key_of(tenant.key);
  Lane& lane = lane_of(key, tenant.priority);
  const bool keeps_place = !lane.queue.empty() && lane.by_rank && !is_limited(key);
  queue_bytes_ -= lane.queue.heap_bytes();
  lane.queue.push(run);
  queue_bytes_ += lane.queue.heap_bytes();
  if (!keeps_place) return refresh(key);
  const std::uint64_t more = std::min(run.count(), left_of_share(key) - key.ready);
  key.ready += more;
  ready_ += more;
}

void FairTable::dequeue_below(Lane& lane, Offset end) {
  queue_bytes_ -= lane.queue.heap_bytes();
  lane.queue.pop_below(end);
  queue_bytes_ += lane.queue.heap_bytes();
}

void FairTable::add(const KeyScan& scan) {
  end_ = scan.end();
  OffsetSet untouched = table_.untouched_in({scan.from, end_});
  for (auto it = tracked_.lower_bound(scan.from); it != tracked_.end() && it->first < end_; ++it)
    untouched.erase(it->first);
  Offset at = scan.from;
  for (const KeyScan::Run& run : scan.runs) {
    while (at < run.end) {
      if (const Offset end = std::min(untouched.run_end(at), run.end);
          end > at && run.tenant.key != Tenant::kUnread) {
        enqueue(run.tenant, {at, end});
        at = end;
      } else if (const Offset next = table_.next_unsettled(at); next > at) {
        at = next;
      } else {
        if (!tracked_.contains(at)) {
          Key& key = key_of(run.tenant.key);
          track(key, run.tenant.priority, at);
          refresh(key);
        }
        at = at.next();
      }
    }
  }
}

void FairTable::identify(const KeyScan& scan) {
  // Otherwise two keys would be indexed by the same record until the end of this call.
  park(Tenant::kUnread, true);
  Offset at = scan.from;
  for (const KeyScan::Run& run : scan.runs) {
    Key& key = key_of(run.tenant.key);
    for (; at < run.end; at = at.next()) {
      if (const auto it = tracked_.find(at); it != tracked_.end()) {
        if (it->second.key->hash != Tenant::kUnread) continue;
        untrack(it);
      } else {
        if (!table_.held(at)) continue;
        if (at < end_) changed_.insert(at);  // some queue has it too
      }
      track(key, run.tenant.priority, at);
    }
    refresh(key);
  }
  park(Tenant::kUnread, false);
}

std::optional<Offset> FairTable::next_to_identify() const {
  const auto next = free_.lower_bound({Tenant::kUnread, 0, 0, Offset(0)});
  if (next == free_.end() || next->key != Tenant::kUnread) return std::nullopt;
  return next->offset;
}

std::vector<Offset> FairTable::unidentified_leases() const {
  std::vector<Offset> offsets;
  if (identified_leases_ == table_.in_flight()) return offsets;
  for (const auto& [lease, expiry] : table_.consumer_leases()) {
    const auto it = tracked_.find(lease.offset);
    if (it == tracked_.end() || it->second.key->hash == Tenant::kUnread)
      offsets.push_back(lease.offset);
  }
  return offsets;
}

// ---- following the lease table ------------------------------------------------------------

void FairTable::track(Key& key, std::uint8_t priority, Offset offset, std::uint64_t free_turn) {
  if (table_.is_settled(offset)) return;
  Track entry{&key, 0, State::free, priority};
  if (table_.held(offset)) {
    entry.state = State::leased;
  } else if (table_.is_waiting(offset)) {
    entry.state = State::waiting;
    entry.number =
        receives_of(offset) > 0 && table_.retry_of(offset).value_or(RetryIndex::Entry()).due ? 1
                                                                                             : 0;
    const auto is_empty = [](const Lane& lane) { return lane.size() == 0; };
    if (saves_memory_ && key.hash != Tenant::kNoKey && key.in_flight + key.delayed == 0 &&
        std::ranges::all_of(key.lanes, is_empty) && !(keeps_order_ && entry.number > 0))
      entry = {&key_of(Tenant::kUnread), 0, State::waiting, priority};
  } else if (receives_of(offset) > 0) {
    entry.number = free_turn > 0 ? free_turn : ++returns_;
  }
  insert_track(offset, entry);
}

void FairTable::count_lease(const Track& entry, int change) {
  const auto count = [change](auto& total, bool counts) {
    if (counts) total = change > 0 ? total + 1 : total - 1;
  };
  count(entry.key->in_flight, true);
  count(entry.key->debt, entry.is_debt_of_key);
  count(lines_[entry.priority].held, true);
  count(lines_[entry.priority].debt, entry.is_debt_of_priority);
  count(debts_, entry.is_debt_of_key || entry.is_debt_of_priority);
  count(identified_leases_, entry.key->hash != Tenant::kUnread);
}

void FairTable::insert_track(Offset offset, Track entry) {
  tracked_.emplace(offset, entry);
  if (entry.priority != kDefaultPriority) ++tracked_with_priority_;
  Key& key = *entry.key;
  if (entry.state == State::leased) {
    count_lease(entry, 1);
  } else if (entry.state == State::waiting) {
    ++key.delayed;
    key.retrying += entry.number;
  } else {
    Lane& lane = lane_of(key, entry.priority);
    ++(entry.number > 0 ? lane.returned : lane.unseen);
    free_.insert({key.hash, entry.priority, entry.number, offset});
  }
}

void FairTable::untrack(Tracks::iterator it) {
  const auto [offset, entry] = *it;
  tracked_.erase(it);
  if (entry.priority != kDefaultPriority) --tracked_with_priority_;
  Key& key = *entry.key;
  if (entry.state == State::leased) {
    count_lease(entry, -1);
    taken_turns_.erase(offset);
  } else if (entry.state == State::waiting) {
    --key.delayed;
    key.retrying -= entry.number;
  } else {
    Lane& lane = lane_of(key, entry.priority);
    --(entry.number > 0 ? lane.returned : lane.unseen);
    free_.erase({key.hash, entry.priority, entry.number, offset});
  }
}

void FairTable::retrack(Offset offset, bool unseen) {
  const auto it = tracked_.find(offset);
  const Track entry = it->second;
  std::optional<TakenTurn> unused;
  if (const auto taken = unseen ? taken_turns_.find(offset) : taken_turns_.end();
      taken != taken_turns_.end())
    unused = taken->second;
  untrack(it);
  const bool was_leased = entry.state == State::leased;
  if (was_leased && unseen && entry.number > 0) entry.key->bucket.refund(rules_.interval);
  // A message that always fails would otherwise take nearly every delivery.
  const bool loops = was_leased && !unseen && !keeps_order_ && entry.priority < kDefaultPriority &&
                     receives_of(offset) >= 2 && !table_.is_waiting(offset);
  track(*entry.key, loops ? kDefaultPriority : entry.priority, offset,
        unused ? unused->free_turn : 0);
  if (unused) give_back(*unused, *entry.key, entry.priority);
  refresh(*entry.key);
}

void FairTable::give_back(const TakenTurn& turn, Key& key, std::uint8_t priority) {
  // The earliest time wins, because a key's leases may be revoked in any order.
  key.served_at = std::min(key.served_at, turn.served_at);
  // The rest of a batch is released backwards, so the lane continues with the first of them.
  Lane& lane = lane_of(key, priority);
  lane.retry_is_next = turn.retry_was_next;
  lane.last = std::min(lane.last, turn.last);
  lane.passed = std::max(lane.passed, turn.passed);
  for (Lane& worse : key.lanes) {
    if (worse.priority > priority && worse.passed > 0) --worse.passed;
  }
}

std::uint64_t FairTable::receives_of(Offset offset) const {
  return std::uint64_t{table_.retry_of(offset).value_or(RetryIndex::Entry()).deliveries} +
         table_.uncounted(offset);
}

void FairTable::follow(std::span<const TableChange> changes) {
  std::optional<OffsetRun> last_tracked;
  bool many_changed = false;
  for (const TableChange& change : changes) {
    const OffsetRun records = change.records;
    // The end of a lease is followed by the record's new state, which has been seen already.
    if (std::exchange(last_tracked, std::nullopt) == records) continue;
    std::uint64_t known = 0;
    for (auto it = tracked_.lower_bound(records.begin);
         it != tracked_.end() && it->first < records.end;) {
      const Offset offset = it->first;
      retrack(offset, change.unseen);
      if (++known == records.count()) break;
      it = tracked_.upper_bound(offset);
    }
    if (known == records.count()) {
      last_tracked = records;
    } else if (records.begin < end_) {
      changed_.insert({records.begin, std::min(records.end, end_)});
      many_changed = many_changed || records.count() > 1;
    }
  }
  if (!changed_.empty()) changed_.erase({Offset(0), table_.frontier()});
  if (many_changed) refresh_all();
  while (!by_age_.empty() && by_age_.begin()->first < table_.frontier() &&
         resolve_fronts(*by_age_.begin()->second)) {
  }
}

bool FairTable::resolve_fronts(Key& key) {
  std::vector<std::pair<std::uint8_t, Offset>> unsettled;
  bool any = false;
  for (Lane& lane : key.lanes) {
    while (!lane.queue.empty()) {
      const Offset front = lane.queue.front();
      if (front >= table_.frontier() && !changed_.contains(front)) break;
      any = true;
      const Offset next = table_.next_unsettled(front);
      dequeue_below(lane, std::max(next, front.next()));
      if (next == front && !tracked_.contains(front)) unsettled.emplace_back(lane.priority, front);
    }
  }
  for (const auto& [priority, offset] : unsettled) track(key, priority, offset);
  if (any) refresh(key);
  return any;
}

// ---- the indexes --------------------------------------------------------------------------

// Returns how many of the key's records may be leased now.
std::uint64_t FairTable::room_of(const Key& key, DeliveryLimits& limits) const {
  std::uint64_t room = 0;
  for (const Lane& lane : key.lanes) room += lane.size();
  if (room == 0 || key.parked || (key.hash == Tenant::kUnread && holds_back_unread())) return 0;
  if (keeps_order_ && key.retrying > 0) return 0;
  room = std::min(room, left_of_share(key));
  if (room == 0) limits |= kShareLimit;
  if (!is_limited(key)) return room;
  if (const std::uint64_t most = rules_.in_flight_max; most != 0) {
    room = std::min(room, most - std::min<std::uint64_t>(most, key.in_flight));
    if (key.in_flight >= most) limits |= kLeaseLimit;
  }
  if (rules_.interval > Nanos(0)) {
    const std::uint64_t tokens = key.bucket.tokens(now_, rules_.interval);
    room = std::min(room, tokens);
    if (tokens == 0) limits |= kRateLimit;
  }
  return room;
}

void FairTable::place(Key& key, Lane& lane, bool may_be_served) {
  std::optional<Place> by_rank, by_due;
  if (may_be_served) {
    const std::int64_t turn = key.served_at ? key.served_at->count()
                                            : static_cast<std::int64_t>(next_of(key, lane).value());
    constexpr std::int64_t kNeverServed = std::int64_t{1} << 62;
    by_rank = {key.in_flight, key.served_at ? turn : turn - kNeverServed};
    by_due = {due_turn(lane.last, key.debt), key.served_at ? turn : turn + kNeverServed};
  }
  reindex(lines_[lane.priority].by_rank, lane.by_rank, by_rank, &key);
  reindex(lines_[lane.priority].by_due, lane.by_due, by_due, &key);
}

void FairTable::refresh(Key& key) {
  DeliveryLimits limits = 0;
  const std::uint64_t room = room_of(key, limits);
  ready_ += room - std::exchange(key.ready, room);
  const DeliveryLimits before = std::exchange(key.limits, limits);
  const auto change_of = [&](DeliveryLimits limit) {
    return std::uint64_t{(limits & limit) != 0} - std::uint64_t{(before & limit) != 0};
  };
  keys_at_lease_limit_ += change_of(kLeaseLimit);
  keys_at_rate_limit_ += change_of(kRateLimit);
  keys_at_share_ += change_of(kShareLimit);

  std::optional<Offset> unseen;
  for (Lane& lane : key.lanes) {
    place(key, lane, room > 0 && lane.size() > 0);
    if (room > 0) lower_to(unseen, first_unseen(key, lane));
  }
  std::erase_if(key.lanes, [](const Lane& lane) { return lane.size() == 0; });
  reindex(by_age_, key.first_unseen, unseen, &key);

  std::optional<std::pair<Nanos, std::uint64_t>> timer;
  if ((limits & kRateLimit) != 0) timer = {key.bucket.next_token(rules_.interval), key.hash};
  reindex(timers_, key.timer, timer, &key);

  const bool is_active = !key.lanes.empty() || key.in_flight > 0;
  const bool dormant = !is_active && key.delayed > 0;
  dormant_keys_ += std::uint64_t{dormant} - std::exchange(key.dormant, dormant);
  if (is_active || dormant) return;
  if (key.bucket.full_at > std::max(now_, first_bucket_.full_at)) {
    spent_.emplace(key.hash, key.bucket);
    spent_by_time_.emplace(key.bucket.full_at, key.hash);
  }
  keys_.erase(std::uint64_t{key.hash});
}

void FairTable::refresh_all() {
  keys_.reserve(keys_.size() + 1);  // adding the unread key must not move the iterator
  for (auto it = keys_.begin(); it != keys_.end();) {
    Key& key = (it++)->second;
    if (!resolve_fronts(key)) refresh(key);
  }
}

void FairTable::advance(Nanos now) {
  now_ = now;
  while (!timers_.empty() && timers_.begin()->first.first <= now) refresh(*timers_.begin()->second);
  while (!spent_.empty() && spent_by_time_.begin()->first <= now) forget_bucket();
}

std::optional<Nanos> FairTable::next_timer() const {
  return timers_.empty() ? std::nullopt : std::optional(timers_.begin()->first.first);
}

void FairTable::set_rules(FairRules rules, KeyBucket bucket) {
  const Nanos before = std::exchange(rules_, rules).interval;
  first_bucket_ = bucket;
  if (rules.interval != before) {
    for (auto& [hash, key] : keys_) key.bucket.adapt(now_, before, rules.interval);
    spent_by_time_.clear();
    for (auto& [hash, spent] : spent_) {
      spent.adapt(now_, before, rules.interval);
      spent_by_time_.emplace(spent.full_at, hash);
    }
  }
  refresh_all();
}

void FairTable::set_partition_limit(std::uint64_t limit) {
  keeps_order_ = limit == 1;
  leaves_some_ = share_of_one_key(limit) < limit;
  if (std::exchange(share_, share_of_one_key(limit)) != share_of_one_key(limit)) refresh_all();
}

void FairTable::park(std::uint64_t hash, bool parked) {
  const auto found = keys_.find(hash);
  if (found == keys_.end()) return;
  found->second.parked = parked;
  refresh(found->second);
}

// ---- choosing -----------------------------------------------------------------------------

std::optional<Offset> FairTable::first_unseen(const Key& key, const Lane& lane) const {
  std::optional<Offset> first;
  if (!lane.queue.empty()) first = lane.queue.front();
  if (lane.unseen > 0)
    lower_to(first,
             std::optional(free_.lower_bound({key.hash, lane.priority, 0, Offset(0)})->offset));
  return first;
}

const FairTable::Free& FairTable::first_returned(const Key& key, const Lane& lane) const {
  return *free_.lower_bound({key.hash, lane.priority, 1, Offset(0)});
}

Offset FairTable::next_of(const Key& key, const Lane& lane) const {
  const std::optional<Offset> unseen = first_unseen(key, lane);
  const bool takes_unseen = unseen && (lane.returned == 0 || !(lane.retry_is_next || keeps_order_));
  return takes_unseen ? *unseen : first_returned(key, lane).offset;
}

// A limit hides all lanes of a key from the spare turns among priorities. So the key applies their
// rule to its own leases. The debt is the topic's, in which each owner is assumed to have as much.
const FairTable::Lane& FairTable::lane_for(const Key& key, const Lane& turn) const {
  if (key.limited_for == 0) return turn;
  const std::uint64_t free =
      (lines_[turn.priority].held + elsewhere_.held[turn.priority]) / (kSpareEvery - 1);
  const Lane* served = &turn;
  std::uint64_t place = 0;
  for (const Lane& worse : key.lanes) {
    if (worse.priority <= turn.priority || worse.size() == 0) continue;
    const std::uint64_t debt = lines_[worse.priority].debt + elsewhere_.debt[worse.priority];
    const std::uint64_t due =
        due_turn(0, (debt - std::min(debt, free)) * elsewhere_.owners, ++place);
    if ((worse.passed + 1) / kSpareEvery >= due) served = &worse;
  }
  return *served;
}

FairTable::Choice FairTable::choose(const Key& key, const Lane& turn) const {
  const Lane& lane = lane_for(key, turn);
  return {
      next_of(key, lane), {key.hash, lane.priority}, {turn.priority, key.in_flight}, key.served_at};
}

const FairTable::Lane& FairTable::lane_with_first_unseen(const Key& key) const {
  return *std::ranges::find_if(
      key.lanes, [&](const Lane& lane) { return first_unseen(key, lane) == key.first_unseen; });
}

std::optional<FairTable::Choice> FairTable::leader(std::uint8_t priority) {
  for (const auto& index = lines_[priority].by_rank; !index.empty();) {
    Key& key = *index.begin()->second;
    if (!resolve_fronts(key)) return choose(key, lane_of(key, priority));
  }
  return std::nullopt;
}

std::optional<FairTable::Choice> FairTable::due(std::uint8_t priority) {
  const Line& line = lines_[priority];
  while (!line.by_due.empty() && line.by_due.begin()->first.claim <= line.spare_turns) {
    Key& key = *line.by_due.begin()->second;
    if (!resolve_fronts(key)) return choose(key, lane_of(key, priority));
  }
  return std::nullopt;
}

FairOffer::Line FairTable::line(std::uint8_t priority) const {
  const Line& line = lines_[priority];
  return {.keys = static_cast<std::uint32_t>(line.by_rank.size()),
          .held = line.held,
          .debt = line.debt};
}

std::optional<FairTable::Choice> FairTable::lowest() {
  while (!by_age_.empty() && resolve_fronts(*by_age_.begin()->second)) {
  }
  const auto choice_of = [](const Key& key, std::uint8_t priority, Offset offset) {
    return Choice{offset, {key.hash, priority}, {priority, key.in_flight}, key.served_at};
  };
  const std::optional<Offset> first = table_.lowest_free(end_);
  if (const auto it = first ? tracked_.find(*first) : tracked_.end();
      it != tracked_.end() && it->second.key->ready > 0)
    return choice_of(*it->second.key, it->second.priority, it->first);
  if (!by_age_.empty()) {
    const auto& [offset, key] = *by_age_.begin();
    return choice_of(*key, lane_with_first_unseen(*key).priority, offset);
  }
  std::optional<Choice> returned;
  for (std::uint8_t priority = kFirstPriority; !returned && priority <= kLastPriority; ++priority)
    returned = leader(priority);
  return returned;
}

void FairTable::lease(const Choice& choice, Overtaken overtaken, Nanos expiry,
                      std::vector<Lease>& out) {
  Key& key = keys_.at(choice.tenant.key);
  Lane& lane = lane_of(key, choice.tenant.priority);
  TakenTurn turn{key.served_at, lane.last, 0, lane.retry_is_next, std::exchange(lane.passed, 0)};
  lane.last = lines_[lane.priority].spare_turns;
  lane.retry_is_next = true;
  const auto it = lane.unseen + lane.returned > 0 ? tracked_.find(choice.offset) : tracked_.end();
  if (it == tracked_.end()) {
    NARAD_ASSERT(!lane.queue.empty() && lane.queue.front() == choice.offset);
    dequeue_below(lane, choice.offset.next());
  } else {
    NARAD_ASSERT(it->second.state == State::free);
    lane.retry_is_next = it->second.number == 0;
    turn.free_turn = it->second.number;
    untrack(it);
  }
  table_.lease_chosen(choice.offset, expiry, out);
  overtaken.priority = overtaken.priority || choice.tenant.priority != choice.rank.priority;
  Track entry{&key, 0, State::leased, choice.tenant.priority, overtaken.key, overtaken.priority};
  if (is_limited(key) && rules_.interval > Nanos(0)) {
    key.bucket.take(now_, rules_.interval);
    entry.number = 1;
  }
  insert_track(choice.offset, entry);
  taken_turns_.emplace(choice.offset, turn);
  key.served_at = last_served_at_ = std::max(now_, last_served_at_ + Nanos(1));
  refresh(key);
  for (Lane& worse : key.lanes) {
    if (worse.priority > choice.tenant.priority) ++worse.passed;
  }
  if (key.limits != 0) {
    key.limited_for = kLimitedLeases;
  } else if (key.limited_for > 0) {
    --key.limited_for;
  }
}

DeliveryLimits FairTable::limits() const {
  return (keys_at_lease_limit_ > 0 ? kLeaseLimit : 0) | (keys_at_rate_limit_ > 0 ? kRateLimit : 0) |
         (keys_at_share_ > 0 ? kShareLimit : 0);
}

bool FairTable::is_at_lease_limit(std::uint64_t key) const {
  const auto it = keys_.find(key);
  if (it == keys_.end()) return false;
  const std::uint64_t held = it->second.in_flight;
  return (leaves_some_ && held >= share_) ||
         (rules_.in_flight_max != 0 && is_limited(it->second) && held >= rules_.in_flight_max);
}

bool FairTable::has_tenants() const {
  if (keys_.size() != 1 || !spent_.empty()) return !keys_.empty() || !spent_.empty();
  const Key& only = keys_.begin()->second;
  const auto is_plain = [](std::uint8_t priority) { return priority == kDefaultPriority; };
  return only.hash != Tenant::kNoKey ||
         !std::ranges::all_of(only.lanes, is_plain, &Lane::priority) || tracked_with_priority_ > 0;
}

std::uint64_t FairTable::bytes() const {
  return kKeyBytes * keys_.size() + queue_bytes_ +
         kTrackBytes * (tracked_.size() + taken_turns_.size()) + kFreeBytes * free_.size() +
         24 * changed_.run_count() + bucket_bytes();
}

std::uint64_t FairTable::active_bytes() const {
  std::uint64_t free = free_.size();
  if (const auto unread = keys_.find(Tenant::kUnread);
      unread != keys_.end() && holds_back_unread()) {
    for (const Lane& lane : unread->second.lanes) free -= lane.unseen + lane.returned;
  }
  return kKeyBytes * (keys_.size() - dormant_keys_) + queue_bytes_ +
         kTrackBytes * (free + identified_leases_ + taken_turns_.size()) + kFreeBytes * free;
}

}  // namespace narad::delivery
