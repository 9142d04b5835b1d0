#include "internal/messages/deadletter/schedule.h"

#include <algorithm>
#include <utility>

#include "pkg/base/assert.h"

namespace narad::deadletter {

void Schedule::follow(const metastore::State& state, const std::string& node) {
  std::map<Source, Entry> entries;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    const Topic& topic = row->topic;
    if (topic.max_deliveries == 0) return;
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (!a.used || a.owner_node != node) continue;
      const Source source{{topic.name, PartitionId(p)}, topic.incarnation};
      Entry& entry = entries[source];
      if (const auto old = entries_.find(source); old != entries_.end()) entry = old->second;
      const Settings settings{a.changed_at, topic.max_deliveries, topic.dead_letter_incarnation};
      if (std::exchange(entry.settings, settings) == settings) continue;
      entry.unchecked = true;
      entry.not_before = Time(0);
    }
  });
  entries_ = std::move(entries);
  active_.clear();
  for (const auto& [source, entry] : entries_) {
    if (entry.unchecked || entry.waiting > 0) active_.insert(source);
  }
  std::erase_if(warned_at_, [&](const auto& item) { return !state.topics.contains(item.first); });
}

void Schedule::set_waiting(const std::map<Source, std::uint64_t>& waiting) {
  for (auto& [source, entry] : entries_) {
    const auto at = waiting.find(source);
    set_waiting(source, entry, at == waiting.end() ? 0 : at->second);
  }
}

void Schedule::set_waiting(const TopicPartition& id, std::uint64_t count) {
  const auto at = entries_.lower_bound({id, Incarnation(0)});
  if (at != entries_.end() && at->first.id == id) set_waiting(at->first, at->second, count);
}

void Schedule::set_waiting(const Source& source, Entry& entry, std::uint64_t count) {
  // The count also falls to 0 if the partition is closed, so an attempt has to confirm it.
  if (count == 0 && entry.waiting > 0) entry.unchecked = true;
  entry.waiting = count;
  if (count > 0) active_.insert(source);
}

bool Schedule::wants_attempt(const Source& source, const Entry& entry) const {
  return (entry.unchecked || entry.waiting > 0) && std::ranges::count(running_, source) == 0;
}

std::vector<Source> Schedule::start(Time now) {
  std::vector<Source> started;
  while (running_.size() < kAttemptsMax) {
    // Partitions with waiting messages go before those that only have to be opened.
    const auto rank = [](const Entry& e) { return std::pair(e.waiting == 0, e.not_before); };
    std::pair<const Source, Entry>* best = nullptr;
    for (const Source& source : active_) {
      auto& item = *entries_.find(source);
      if (item.second.not_before > now || !wants_attempt(item.first, item.second)) continue;
      if (best == nullptr || rank(item.second) < rank(best->second)) best = &item;
    }
    if (best == nullptr) break;
    best->second.unchecked = false;
    running_.push_back(best->first);
    started.push_back(best->first);
  }
  return started;
}

std::uint32_t Schedule::batch_of(const Source& source) const {
  const auto at = entries_.find(source);
  return at == entries_.end() ? kBatchRecordsMax : at->second.batch.last;
}

void Schedule::note_batch(const Source& source, std::size_t records, bool moved) {
  const auto at = entries_.find(source);
  if (at == entries_.end() || records == 0) return;
  Doubling<std::uint32_t>& batch = at->second.batch;
  if (moved) {
    batch.next();
  } else {
    batch.last = static_cast<std::uint32_t>(std::clamp<std::size_t>(records / 2, 1, batch.max));
  }
}

// Returns null if the partition is no longer tracked.
Schedule::Entry* Schedule::end_attempt(const Source& source) {
  const std::size_t ended = std::erase(running_, source);
  NARAD_ASSERT(ended == 1, "no attempt is running");
  const auto at = entries_.find(source);
  return at == entries_.end() ? nullptr : &at->second;
}

void Schedule::succeeded(const Source& source, bool moved, Time now) {
  Entry* entry = end_attempt(source);
  if (entry == nullptr) return;
  entry->not_before = moved ? now : now + kPauseMin;
  entry->pause.reset();
  entry->blocked_since.reset();
  if (!entry->unchecked && entry->waiting == 0) active_.erase(source);
}

Schedule::Report Schedule::failed(const Source& source, Time now) {
  Entry* entry = end_attempt(source);
  if (entry == nullptr) return Report::nothing;
  entry->unchecked = true;
  active_.insert(source);
  entry->not_before = now + entry->pause.next();
  if (entry->waiting == 0) return Report::nothing;
  if (!entry->blocked_since) entry->blocked_since = now;
  if (now - *entry->blocked_since < kWarnAfter) return Report::count;
  const auto [warned, first] = warned_at_.emplace(source.id.topic, now);
  if (!first && now - warned->second < kWarnEvery) return Report::count;
  warned->second = now;
  return Report::warn;
}

std::optional<Schedule::Time> Schedule::next_start() const {
  std::optional<Time> next;
  if (running_.size() == kAttemptsMax) return next;
  for (const Source& source : active_) {
    const Entry& entry = entries_.at(source);
    if (!wants_attempt(source, entry)) continue;
    next = std::min(next.value_or(Time::max()), entry.not_before);
  }
  return next;
}

std::map<std::string, std::uint64_t> Schedule::blocked() const {
  std::map<std::string, std::uint64_t> blocked;
  for (const auto& [source, entry] : entries_) {
    blocked[source.id.topic] += entry.blocked_since ? entry.waiting : 0;
  }
  return blocked;
}

void Schedule::check_invariants() const {
  NARAD_ASSERT(running_.size() <= kAttemptsMax);
  for (const Source& source : running_) NARAD_ASSERT(std::ranges::count(running_, source) == 1);
  for (const auto& [source, entry] : entries_) {
    NARAD_ASSERT(entry.pause.last <= kPauseMax, source.id.topic);
    NARAD_ASSERT(!wants_attempt(source, entry) || active_.contains(source), source.id.topic);
    NARAD_ASSERT(!entry.blocked_since || entry.pause.last > Time(0), source.id.topic);
  }
}

}  // namespace narad::deadletter
