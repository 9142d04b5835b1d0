#include "internal/storage/delivery/ordered/key_table.h"

#include <algorithm>
#include <utility>

#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"

namespace narad::delivery {

std::uint64_t key_hash(const StoredRecord& record) {
  return xxh3(as_bytes(record.key), record.key.empty() ? record.offset.value() : 0);
}

void KeyTable::unlock(Offset offset) {
  const std::uint64_t hash = locks_.extract(offset).mapped();
  if (Key& key = keys_.at(hash); --key.locks == 0) key.redriven = false;
  if (!unscanned_.empty() && table_.is_settled(offset)) unscanned_.erase({hash, offset});
  followers_.erase({hash, offset});
  // The record may be a dead letter by the time that its consumer gives back the rest of the batch.
  if (!table_.was_acked(offset)) {
    for (auto later = followers_.upper_bound({hash, offset});
         later != followers_.end() && later->first == hash; later = followers_.erase(later))
      table_.excuse(later->second);
  }
  classify(hash, offset);
  just_unlocked_ = offset;
  refresh(hash, !table_.is_settled(offset));
}

void KeyTable::follow(const TableChange& change) {
  if (change.kind == TableChange::Kind::lease_ended) return unlock(change.records.begin);
  if (change.kind == TableChange::Kind::resumed) return;  // lock() is called for it
  // The end of a lease is followed by the record's new state, which unlock() has seen already.
  const std::optional<Offset> unlocked = std::exchange(just_unlocked_, std::nullopt);
  if (unlocked == change.records.begin && change.records.count() == 1) return;
  classify_changed(change.records);
  for (Offset from = change.records.begin;;) {
    const auto head = heads_.lower_bound(from);
    if (head == heads_.end() || head->first >= change.records.end) return;
    from = head->first.next();
    refresh(head->second);
  }
}

void KeyTable::add(Offset offset, std::uint64_t hash) {
  if (offset < scanned_) return;
  scanned_ = offset.next();
  if (!unscanned_.empty()) unscanned_.erase({hash, offset});
  if (table_.is_settled(offset)) return;
  Key& key = keys_[hash];
  const bool was_empty = key.empty();
  key.queue.push_back(offset);
  ++queued_;
  if (key.deliverable > 0) {
    ++key.deliverable;
    ++deliverable_;
  }
  classify(hash, offset);
  if (!was_empty) return;
  refresh(hash);
  newest_key_turn_ = turns_;
}

void KeyTable::scan_again() {
  keys_.clear();
  for (const auto& [offset, hash] : locks_) ++keys_[hash].locks;
  heads_.clear();
  fresh_.clear();
  returned_.clear();
  unready_.clear();
  unclassified_.reset();
  scanned_ = Offset(0);
  queued_ = deliverable_ = held_back_ = 0;
}

void KeyTable::lock(Offset offset, std::uint64_t hash) {
  locks_.emplace(offset, hash);
  if (offset >= scanned_) unscanned_.emplace(hash, offset);
  if (++keys_[hash].locks > 1) followers_.emplace(hash, offset);
  classify(hash, offset);
  refresh(hash);
}

void KeyTable::lock_for_redrive(Offset offset, std::uint64_t hash) {
  lock(offset, hash);
  keys_.at(hash).redriven = true;
}

bool KeyTable::may_redrive(Offset offset, std::uint64_t hash,
                           const std::function<bool(Offset)>& may_pass) const {
  // If the scan has reached a limit, any record beyond it may have this key.
  if (const Offset unknown = scan_position();
      unknown < offset && (!may_pass(unknown) || table_.delayed() + table_.exhausted() > 0))
    return false;
  const auto found = keys_.find(hash);
  if (found == keys_.end()) return true;
  const Key& key = found->second;
  if (!key.redriven && is_held_back(hash)) return false;
  const auto first = key.queue.begin() + key.first;
  for (auto at = std::lower_bound(first, key.queue.end(), offset); at != first;) {
    const Offset earlier = *--at;
    if (locks_.contains(earlier)) break;  // which has passed this check
    if (!table_.is_settled(earlier) && (table_.is_waiting(earlier) || !may_pass(earlier)))
      return false;
  }
  return true;
}

bool KeyTable::is_held_back(std::uint64_t hash) const {
  const auto found = keys_.find(hash);
  return found != keys_.end() && found->second.deliverable == 0;
}

std::uint64_t KeyTable::count_held_back() {
  const std::optional<OffsetRun> range = std::exchange(unclassified_, std::nullopt);
  if (!range) return held_back_;
  for (const auto& [hash, key] : keys_) {
    auto at = std::lower_bound(key.queue.begin() + key.first, key.queue.end(), range->begin);
    for (; at != key.queue.end() && *at < range->end; ++at) classify(hash, *at);
  }
  return held_back_;
}

void KeyTable::classify(std::uint64_t hash, Offset offset) {
  Key& key = keys_.at(hash);
  if (!std::binary_search(key.queue.begin() + key.first, key.queue.end(), offset)) return;
  if (locks_.contains(offset) || table_.is_settled(offset) || table_.is_waiting(offset)) {
    if (unready_.emplace(offset, hash).second) ++key.unready;
  } else if (unready_.erase(offset) > 0) {
    --key.unready;
  }
  update_held_back(key);
}

void KeyTable::classify_changed(OffsetRun records) {
  // The records below the frontier are about to leave their queues.
  records = {std::max(records.begin, table_.frontier()), std::min(records.end, scanned_)};
  if (records.begin >= records.end) return;
  for (const auto* known : {&unready_, &heads_}) {
    const auto found = records.count() == 1 ? known->find(records.begin) : known->end();
    if (found != known->end()) return classify(found->second, records.begin);
  }
  const OffsetRun earlier = unclassified_.value_or(records);
  unclassified_ = {std::min(earlier.begin, records.begin), std::max(earlier.end, records.end)};
}

void KeyTable::dequeue(Key& key, Offset offset) {
  --queued_;
  if (unready_.erase(offset) > 0) --key.unready;
}

void KeyTable::update_held_back(Key& key) {
  const auto length = static_cast<std::uint32_t>(key.queue.size()) - key.first;
  held_back_ -= std::exchange(key.held_back, key.deliverable > 0 ? 0 : length - key.unready);
  held_back_ += key.held_back;
}

std::size_t KeyTable::next_queue_length() const {
  const std::optional<Offset> head = next();
  return head ? keys_.at(heads_.find(*head)->second).deliverable : 0;
}

void KeyTable::refresh(std::uint64_t hash, bool goes_first) {
  Key& key = keys_.at(hash);
  deliverable_ -= std::exchange(key.deliverable, 0);
  if (!key.empty()) {
    heads_.erase(key.queue[key.first]);
    fresh_.erase({key.turn, key.queue[key.first]});
    returned_.erase(std::exchange(key.turn, 0));
  }
  for (; !key.empty() && table_.is_settled(key.queue[key.first]); ++key.first)
    dequeue(key, key.queue[key.first]);
  update_held_back(key);
  if (key.first > key.queue.size() / 2) {
    key.queue = std::vector(key.queue.begin() + key.first, key.queue.end());
    key.first = 0;
  }
  if (key.empty()) {
    if (key.locks == 0) keys_.erase(hash);
    return;
  }
  const Offset head = key.queue[key.first];
  heads_.emplace(head, hash);
  if (key.locks > 0 || table_.is_waiting(head)) return;
  key.deliverable = static_cast<std::uint32_t>(key.queue.size()) - key.first;
  deliverable_ += key.deliverable;
  update_held_back(key);
  if (table_.came_back(head)) {
    key.turn = ++turns_;
    returned_.emplace(key.turn, head);
  } else {
    key.turn = goes_first ? 0 : ++turns_;
    fresh_.emplace(key.turn, head);
  }
}

bool KeyTable::is_behind(Offset offset) const {
  const auto lock = locks_.find(offset);
  if (lock == locks_.end()) return false;
  const Key& key = keys_.at(lock->second);
  for (std::size_t i = key.first; i < key.queue.size() && key.queue[i] < offset; ++i) {
    if (!table_.is_settled(key.queue[i])) return true;
  }
  return std::any_of(unscanned_.lower_bound({lock->second, Offset(0)}),
                     unscanned_.lower_bound({lock->second, offset}),
                     [this](const auto& earlier) { return !table_.is_settled(earlier.second); });
}

std::optional<Offset> KeyTable::next() const {
  if (returned_is_next()) return returned_.begin()->second;
  return fresh_.empty() ? std::nullopt : std::optional(fresh_.begin()->second);
}

void KeyTable::reserve(Nanos expiry, std::size_t count, std::vector<Lease>& out) {
  const std::size_t end = out.size() + count;
  for (auto head = next(); head && out.size() < end; head = next()) {
    returned_turn_ = !returned_is_next();
    reserve_of(heads_.find(*head)->second, expiry, end - out.size(), out);
  }
}

void KeyTable::reserve_of(std::uint64_t hash, Nanos expiry, std::size_t count,
                          std::vector<Lease>& out) {
  Key& key = keys_.at(hash);
  const std::size_t before = out.size();
  std::size_t end = key.first;
  for (; end < key.queue.size() && out.size() - before < count; ++end) {
    const Offset offset = key.queue[end];
    if (table_.is_settled(offset)) {
      dequeue(key, offset);
      continue;
    }
    if (table_.is_waiting(offset)) break;
    table_.lease_chosen(offset, expiry, out);
    locks_.emplace(offset, hash);
    if (++key.locks > 1) followers_.emplace(hash, offset);
    classify(hash, offset);
  }
  // The records that were settled behind the first leave the queue, so that no batch passes them
  // again.
  const std::size_t first = end - (out.size() - before);
  for (std::size_t i = first; i < end; ++i) key.queue[i] = out[before + i - first].offset;
  key.first = static_cast<std::uint32_t>(first);
  refresh(hash);
}

}  // namespace narad::delivery
