#pragma once
// KeyTable chooses the records to lease in an ordered partition. A scan of the log appends each
// unsettled record to the queue of its key. A key is ready if none of its records is leased, and
// the first does not wait. A batch is a prefix of a queue. Pure.
//
// Keys are 64-bit hashes, so a collision only makes two keys wait for each other. Keys take turns
// in the order in which they became ready. Those whose first record has come back have a line of
// their own, which gets every second turn, so that a failing message holds back only its own key.
#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <optional>
#include <unordered_map>
#include <vector>

#include <algorithm>
#include "internal/storage/delivery/leases.h"

namespace narad::delivery {

// The journal stores it, so it must not change. A record without a key is a key of its own.
std::uint64_t key_hash(const StoredRecord& record);

class KeyTable {
 public:
  // `table` must outlive this object. Pass each of its changes to follow() before any other call.
  explicit KeyTable(LeaseTable& table) : table_(table) {
    table.excuse_failures([this](Offset offset) { return is_behind(offset); });
  }
  KeyTable(const KeyTable&) = delete;
  void follow(const TableChange& change);

  // Returns the first unsettled record that has not been scanned.
  Offset scan_position() const { return table_.next_unsettled(scanned_); }
  // Queues the record, unless it is settled or was scanned before.
  void add(Offset offset, std::uint64_t key);
  // Passes over unreadable records.
  void skip_to(Offset end) { scanned_ = std::max(scanned_, end); }
  // Forgets all queues, and keeps the locks.
  void scan_again();
  // Locks the key for a lease that the table has restored. The scan need not have reached it.
  void lock(Offset offset, std::uint64_t key);

  // Whether a redrive may take the record: no consumer holds its key, and each earlier record is
  // settled, or the redrive has it, or it is ready and `may_pass` accepts it.
  bool may_redrive(Offset offset, std::uint64_t key,
                   const std::function<bool(Offset)>& may_pass) const;
  // Like lock(), for a record that a redrive has taken.
  void lock_for_redrive(Offset offset, std::uint64_t key);

  // Leases up to `count` records of ready keys, and appends them to `out`.
  void reserve(Nanos expiry, std::size_t count, std::vector<Lease>& out);
  // Returns the first record that reserve() would lease.
  std::optional<Offset> next() const;
  // REQUIRES: a consumer holds the record.
  std::uint64_t key_of(Offset offset) const { return locks_.at(offset); }

  // Whether a record of the key is leased, or its first one waits.
  bool is_held_back(std::uint64_t key) const;
  // Returns how many ready records such keys have. It visits the keys only after a record inside a
  // queue has changed without a lease, as when a user deletes it.
  std::uint64_t count_held_back();
  // Return the lengths of the queue from which reserve() would begin, and of all ready keys'
  // queues.
  std::size_t next_queue_length() const;
  std::uint64_t deliverable() const { return deliverable_; }
  std::size_t ready_keys() const { return fresh_.size() + returned_.size(); }
  bool has_fresh_key() const { return !fresh_.empty(); }
  // Whether a key that the scan has found is still waiting for its first turn.
  bool has_new_key() const { return has_fresh_key() && fresh_.begin()->first <= newest_key_turn_; }
  std::uint64_t queued() const { return queued_; }
  // An estimate of its memory.
  std::uint64_t bytes() const { return 12 * queued_ + 160 * keys_.size(); }

 private:
  struct Key {
    std::vector<Offset> queue;
    std::uint32_t first = 0;  // the queue begins here
    std::uint32_t locks = 0;
    std::uint64_t turn = 0;  // its place in `fresh_` or `returned_`, while it is ready

    std::uint32_t deliverable = 0;  // its part of `deliverable_`; 0 unless it is ready
    std::uint32_t unready = 0;      // its records in `unready_`
    std::uint32_t held_back = 0;    // its part of `held_back_`; 0 if it is ready
    bool redriven = false;          // its locks, if any, are those of a redrive
    bool empty() const { return first == queue.size(); }
  };

  // Drops the settled records at the front of the key's queue, and decides whether it is ready. If
  // it `goes_first`, and no consumer has seen its first record, it does not wait for a turn.
  void refresh(std::uint64_t hash, bool goes_first = false);
  void unlock(Offset offset);
  // Updates `unready_` for a record, if it is in the key's queue.
  void classify(std::uint64_t hash, Offset offset);
  // The same for records whose keys the caller does not know.
  void classify_changed(OffsetRun records);
  // Takes a record that leaves the key's queue out of the totals.
  void dequeue(Key& key, Offset offset);
  void update_held_back(Key& key);
  // Whether an earlier record of a leased one's key is known to be unsettled.
  bool is_behind(Offset offset) const;
  bool returned_is_next() const { return !returned_.empty() && (fresh_.empty() || returned_turn_); }
  void reserve_of(std::uint64_t hash, Nanos expiry, std::size_t count, std::vector<Lease>& out);

  LeaseTable& table_;
  std::unordered_map<std::uint64_t, Key> keys_;
  std::unordered_map<Offset, std::uint64_t> locks_;  // the keys of the leased records
  absl::btree_map<Offset, std::uint64_t> heads_;     // the keys, by their first records
  // The turns and the first records of some ready keys.
  absl::btree_set<std::pair<std::uint64_t, Offset>> fresh_;
  absl::btree_map<std::uint64_t, Offset> returned_;  // those of the others, by their turns
  absl::btree_set<std::pair<std::uint64_t, Offset>> unscanned_;  // were locked before their scan
  // The leases that may follow another of their key, and are not excused.
  absl::btree_set<std::pair<std::uint64_t, Offset>> followers_;
  // The keys of the queued records that are leased, waiting or settled.
  absl::btree_map<Offset, std::uint64_t> unready_;
  // Covers the records for which that may be outdated, because their keys were not known.
  std::optional<OffsetRun> unclassified_;
  std::optional<Offset> just_unlocked_;  // by the last change
  std::uint64_t held_back_ = 0;
  std::uint64_t deliverable_ = 0;
  std::uint64_t turns_ = 0;
  std::uint64_t newest_key_turn_ = 0;
  bool returned_turn_ = false;
  Offset scanned_{0};
  std::uint64_t queued_ = 0;
};

}  // namespace narad::delivery
