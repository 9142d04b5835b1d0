#pragma once
// KeySelector is the selector of an ordered topic. It scans the log for keys, and leases a key's
// records only while no consumer holds an earlier one. KeyTable has the rules.
#include "internal/core/model/memory_budget.h"
#include "internal/storage/delivery/ordered/key_table.h"
#include "internal/storage/delivery/selector.h"
#include "pkg/async/event.h"

namespace narad::delivery {

class KeySelector final : public Selector {
 public:
  // `state` must outlive the selector.
  explicit KeySelector(DeliveryState& state);
  KeyTable& keys() { return keys_; }

  std::uint64_t ready() override;
  Task<Result<void>> prepare(std::size_t records_max) override;
  ReserveOutcome select(std::size_t records_max, Nanos visibility, Selection& out) override;
  void follow(std::span<const TableChange> changes) override;
  void forget_log() override { keys_.scan_again(); }

 private:
  // Catches up with the clock and the log, and returns how many more leases the caps allow.
  std::uint64_t room();
  bool scan_is_full() const;
  Task<Result<void>> scan();

  DeliveryState& state_;
  KeyTable keys_;
  MemoryShare memory_;
  Mutex scan_lock_;
};

}  // namespace narad::delivery
