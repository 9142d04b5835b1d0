// The part of FairTable that lists the busiest keys, and checks its state.
#include <algorithm>
#include <map>

#include "internal/storage/delivery/fair/fair_table.h"
#include "pkg/base/assert.h"

namespace narad::delivery {
namespace {
// A listing looks for changed records in this many runs, so that it does not hold up the loop.
constexpr std::size_t kCorrectedRunsMax = 200'000;
}  // namespace

// Takes the queued records that were deleted, rescheduled or leased out of the waiting ones.
void FairTable::correct_waiting(const Key& key, KeyLoad& load, std::size_t& runs_left) const {
  for (const Lane& lane : key.lanes) {
    if (lane.queue.empty() || (changed_.empty() && lane.queue.front() >= table_.frontier()))
      continue;
    for (const OffsetRun& run : lane.queue.runs(runs_left)) {
      --runs_left;
      if (run.begin >= table_.frontier() && changed_.count_in(run) == 0) continue;
      const OffsetSet untouched = table_.untouched_in(run);
      load.waiting -= run.count() - untouched.size();
      for (const OffsetRun& gap : untouched.gaps_in(run)) {
        for (Offset at = table_.next_unsettled(gap.begin); at < gap.end;
             at = table_.next_unsettled(at.next())) {
          if (tracked_.contains(at)) continue;
          ++(table_.held(at)         ? load.in_flight
             : table_.is_waiting(at) ? load.delayed
                                     : load.waiting);
        }
      }
    }
  }
}

FairTable::Listing FairTable::list(std::size_t most, KeyOrder order) const {
  using Entry = std::pair<KeyLoad, const Key*>;
  const auto is_before = [order](const Entry& a, const Entry& b) {
    if (is_busier(a.first, b.first, order)) return true;
    return !is_busier(b.first, a.first, order) && a.second->hash < b.second->hash;
  };
  const auto is_idle = [](const KeyLoad& load) {
    return load.waiting + load.in_flight + load.delayed == 0;
  };
  Listing out;
  std::vector<Entry> busiest;  // a heap, with the least busy on top
  for (const auto& [hash, key] : keys_) {
    KeyLoad load{{}, 0, key.in_flight, key.delayed, key.limits};
    load.limits &= ~static_cast<DeliveryLimits>(DeliveryLimit::in_flight);  // no limit of the key
    for (const Lane& lane : key.lanes) load.waiting += lane.size();
    if (hash == Tenant::kUnread) out.unread = load.waiting + load.in_flight + load.delayed;
    if (hash == Tenant::kUnread || is_idle(load)) continue;
    ++out.total;
    Entry entry(std::move(load), &key);
    if (busiest.size() == most && !is_before(entry, busiest.front())) continue;
    busiest.push_back(std::move(entry));
    std::ranges::push_heap(busiest, is_before);
    if (busiest.size() <= most) continue;
    std::ranges::pop_heap(busiest, is_before);
    busiest.pop_back();
  }
  std::ranges::sort_heap(busiest, is_before);
  std::size_t runs_left = kCorrectedRunsMax;
  for (auto& [load, key] : busiest) correct_waiting(*key, load, runs_left);
  out.total -= std::erase_if(busiest, [&](const Entry& entry) { return is_idle(entry.first); });
  std::ranges::sort(busiest, is_before);

  // The newest record is the least likely to be only in the object store.
  std::map<std::uint64_t, std::size_t> without_sample;
  for (auto& [load, key] : busiest) {
    Listed& listed = out.keys.emplace_back(Listed{std::move(load), std::nullopt});
    if (key->hash == Tenant::kNoKey) continue;
    for (const Lane& lane : key->lanes) {
      if (!lane.queue.empty()) listed.sample = std::max(listed.sample, {lane.queue.back()});
    }
    if (!listed.sample) without_sample[key->hash] = out.keys.size() - 1;
  }
  for (auto it = tracked_.rbegin(); it != tracked_.rend() && !without_sample.empty(); ++it) {
    if (const auto index = without_sample.extract(it->second.key->hash))
      out.keys[index.mapped()].sample = it->first;
  }
  return out;
}

void FairTable::check_invariants() const {
  OffsetSet known;
  std::uint64_t ready = 0, tracks = 0, placed = 0, bytes = 0;
  for (const auto& [hash, key] : keys_) {
    DeliveryLimits limits = 0;
    const std::uint64_t room = room_of(key, limits);
    // A bucket gains tokens without a refresh.
    NARAD_ASSERT(key.ready <= room && (key.ready > 0) == (room > 0) && key.limits == limits);
    ready += key.ready;
    tracks += key.in_flight + key.delayed;
    for (const Lane& lane : key.lanes) {
      NARAD_ASSERT(lane.size() > 0 && lane.by_rank.has_value() == (room > 0));
      placed += lane.by_rank ? 1 : 0;
      NARAD_ASSERT(hash != Tenant::kUnread || lane.queue.empty(), "an unread record is queued");
      tracks += lane.unseen + lane.returned;
      bytes += lane.queue.heap_bytes();
      for (const OffsetRun& run : lane.queue.runs(SIZE_MAX)) {
        NARAD_ASSERT(known.insert(run) == run.count(), "a record is in two queues");
        for (const OffsetRun& gap : table_.untouched_in(run).gaps_in(run)) {
          const OffsetRun above{std::max(gap.begin, table_.frontier()), gap.end};
          NARAD_ASSERT(above.begin >= above.end || changed_.count_in(above) == above.count(),
                       "a queued record has changed unnoticed");
        }
      }
    }
  }
  NARAD_ASSERT(ready == ready_ && tracks == tracked_.size() && bytes == queue_bytes_);
  for (const Line& line : lines_.each) {
    NARAD_ASSERT(line.by_due.size() == line.by_rank.size() && line.debt <= line.held);
    placed -= line.by_rank.size();
  }
  NARAD_ASSERT(placed == 0, "two keys have one place");
  for (const auto& [offset, entry] : tracked_) {
    NARAD_ASSERT(known.insert(offset) == 1 || changed_.contains(offset));
    NARAD_ASSERT(!table_.is_settled(offset));
    NARAD_ASSERT((entry.state == State::leased) == table_.held(offset).has_value());
    NARAD_ASSERT((entry.state == State::waiting) == table_.is_waiting(offset));
  }
  for (const OffsetRun& gap : known.gaps_in({Offset(0), end_}))
    NARAD_ASSERT(table_.next_unsettled(gap.begin) >= gap.end, "a record would never be served");
}

}  // namespace narad::delivery
