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
  ReserveOutcome select(const ConsumeOptions& options, Selection& out) override;
  void follow(std::span<const TableChange> changes) override;
  Task<Result<bool>> read_keys(Offset end, KeyReader reader, Deadline deadline) override;
  bool may_hold(const StoredRecord& record, const MayPass& may_pass) const override {
    return keys_.may_redrive(record.offset, key_hash(record), may_pass);
  }
  void note_held(const StoredRecord& record) override {
    keys_.lock_for_redrive(record.offset, key_hash(record));
  }
  bool is_behind_key(const StoredRecord& ready_record) const override {
    return keys_.is_held_back(key_hash(ready_record));
  }
  std::uint64_t behind_keys() override { return keys_.count_held_back(); }
  void forget_log() override { keys_.scan_again(); }

 private:
  // Catches up with the clock and the log, and returns how many more leases the caps allow.
  std::uint64_t room();
  bool scan_is_full() const;
  // Whether scanning on towards `end` might let one key fill the batch.
  bool may_fill_batch(std::size_t records_max, Offset end) const;
  // Whether scanning on might find a key that waits behind the others' backlog.
  bool may_find_key(Offset end) const;
  Task<Result<void>> scan();

  DeliveryState& state_;
  KeyTable keys_;
  std::uint64_t record_bytes_max_ = 0;  // since the queues were last empty
  MemoryShare memory_;
  Mutex scan_lock_;
};

}  // namespace narad::delivery
