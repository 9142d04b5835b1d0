#pragma once
// RetryIndex holds the delivery count and the due time of each unsettled record that has one and
// that no consumer holds. A delayed record takes about 36 bytes. A part of LeaseTable. Pure.
#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <optional>
#include <utility>

#include "internal/storage/delivery/lease_types.h"

namespace narad::delivery {

class RetryIndex {
 public:
  // A count stays at this value once it has reached it.
  static constexpr std::uint32_t kDeliveriesMax = (1u << 21) - 1;

  struct Entry {
    std::uint32_t deliveries = 0;
    std::optional<Nanos> due = {};  // set while the record is delayed; a whole millisecond
    bool ran_out = false;  // its last lease is known to have expired, and was not given back
  };

  // Does nothing for an entry without a count and a due time. REQUIRES: `offset` has no entry.
  void put(Offset offset, Entry entry);
  std::optional<Entry> find(Offset offset) const;
  void erase(OffsetRun range);
  // Ends the delay that is due first, if it is due at `now`, and returns its record.
  std::optional<Offset> pop_due(Nanos now);
  std::optional<Nanos> next_due() const;
  std::optional<Nanos> last_due() const;
  // Returns the first offset from `at` on that is not delayed.
  Offset delayed_end(Offset at) const;

  // Calls `visit(offset, entry)` for the entries in `range`, ascending.
  template <class Visit>
  void for_each(OffsetRun range, Visit visit) const {
    for (auto it = entries_.lower_bound(range.begin); it != entries_.end() && it->first < range.end;
         ++it) {
      visit(it->first, unpack(it->second));
    }
  }

  bool empty() const { return entries_.empty(); }
  std::size_t size() const { return entries_.size(); }
  // Returns one past the highest offset, or 0.
  Offset end() const { return empty() ? Offset(0) : entries_.rbegin()->first.next(); }
  std::uint64_t delayed() const { return by_due_.size(); }
  // Returns how many of the delayed records have been delivered before.
  std::uint64_t backing_off() const { return backing_off_; }

  void check_invariants() const;

 private:
  struct Packed {
    std::uint64_t due_ms : 42;  // of the monotonic clock; 0 if the record is not delayed
    std::uint64_t deliveries : 21;
    std::uint64_t ran_out : 1;
  };
  static Entry unpack(Packed packed);

  absl::btree_map<Offset, Packed> entries_;
  absl::btree_set<std::pair<std::uint64_t, Offset>> by_due_;
  std::uint64_t backing_off_ = 0;
};

}  // namespace narad::delivery
