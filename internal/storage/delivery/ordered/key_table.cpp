#include "internal/storage/delivery/ordered/key_table.h"

#include <algorithm>
#include <utility>

#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"

namespace narad::delivery {

std::uint64_t key_hash(const StoredRecord& record) {
  return xxh3(as_bytes(record.key), record.key.empty() ? record.offset.value() : 0);
}

void KeyTable::follow(const TableChange& change) {
  if (change.kind == TableChange::Kind::lease_ended) {
    const std::uint64_t hash = locks_.extract(change.records.begin).mapped();
    --keys_.at(hash).locks;
    return refresh(hash);
  }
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
  if (table_.is_settled(offset)) return;
  Key& key = keys_[hash];
  const bool was_empty = key.empty();
  key.queue.push_back(offset);
  ++queued_;
  if (was_empty) refresh(hash);
}

void KeyTable::scan_again() {
  keys_.clear();
  for (const auto& [offset, hash] : locks_) ++keys_[hash].locks;
  heads_.clear();
  fresh_.clear();
  returned_.clear();
  scanned_ = Offset(0);
  queued_ = 0;
}

void KeyTable::lock(Offset offset, std::uint64_t hash) {
  locks_.emplace(offset, hash);
  ++keys_[hash].locks;
  refresh(hash);
}

void KeyTable::refresh(std::uint64_t hash) {
  Key& key = keys_.at(hash);
  if (!key.empty()) {
    heads_.erase(key.queue[key.first]);
    fresh_.erase(key.queue[key.first]);
    returned_.erase(std::exchange(key.turn, 0));
  }
  for (; !key.empty() && table_.is_settled(key.queue[key.first]); ++key.first) --queued_;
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
  if (table_.came_back(head)) {
    key.turn = ++turns_;
    returned_.emplace(key.turn, head);
  } else {
    fresh_.insert(head);
  }
}

bool KeyTable::is_behind(Offset offset) const {
  const auto lock = locks_.find(offset);
  if (lock == locks_.end()) return false;
  const Key& key = keys_.at(lock->second);
  for (std::size_t i = key.first; i < key.queue.size() && key.queue[i] < offset; ++i) {
    if (!table_.is_settled(key.queue[i])) return true;
  }
  return false;
}

std::optional<Offset> KeyTable::next() const {
  if (returned_is_next()) return returned_.begin()->second;
  return fresh_.empty() ? std::nullopt : std::optional(*fresh_.begin());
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
    if (table_.is_settled(offset)) continue;
    if (table_.is_waiting(offset)) break;
    table_.lease_chosen(offset, expiry, out);
    locks_.emplace(offset, hash);
    ++key.locks;
  }
  // The records that were settled behind the first leave the queue, so that no batch passes them
  // again.
  const std::size_t first = end - (out.size() - before);
  for (std::size_t i = first; i < end; ++i) key.queue[i] = out[before + i - first].offset;
  queued_ -= first - key.first;
  key.first = static_cast<std::uint32_t>(first);
  refresh(hash);
}

}  // namespace narad::delivery
