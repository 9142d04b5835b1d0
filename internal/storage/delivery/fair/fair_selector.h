#pragma once
// FairSelector is the selector of a partition whose topic is fair, or has been since the partition
// was opened. It scans the log for keys and priorities as soon as they are committed, and leases in
// the order of a FairTable. It has no such table while all unsettled records are plain, with
// neither a key nor a priority, and then leases as an ordinary topic does. It stores nothing.
#include <memory>

#include "internal/core/model/memory_budget.h"
#include "internal/storage/delivery/fair/fair_table.h"
#include "internal/storage/delivery/selector.h"
#include "pkg/async/event.h"

namespace narad::delivery {

class FairSelector final : public Selector {
 public:
  // `state` must outlive the selector.
  explicit FairSelector(DeliveryState& state);
  const FairRules& rules() const { return rules_; }
  void set_rules(const FairRules& rules);
  // Catches up with the clock and the log.
  void catch_up();

  std::uint64_t ready() override;
  bool needs_preparing() override;
  Task<Result<void>> prepare(std::size_t records_max) override;
  ReserveOutcome select(const ConsumeOptions& options, Selection& out) override;
  void follow(std::span<const TableChange> changes) override;
  void follow_log() override;
  std::optional<Nanos> next_timer() const override;
  void note_held(const StoredRecord& record) override;
  void forget_log() override;

  // These serve Delivery::fair_offer(), is_at_lease_limit(), list_keys() and stats().
  FairOffer offer();
  Task<Result<bool>> is_at_lease_limit(std::uint64_t key);
  Task<Result<KeyList>> list_keys(std::uint32_t most, KeyOrder order, Deadline deadline);
  std::uint64_t unscanned() const;

 private:
  // Returns how many more leases the partition's cap allows.
  std::uint64_t room() const;
  LogBounds scanned_bounds() const;
  // Whether the partition is at a limit that only its first free record may pass.
  std::optional<ReserveOutcome> blockage() const;
  bool goes_by_offset() const;
  // Returns the caps for the records of one key.
  LeaseCaps plain_caps() const;
  // Returns the next record by offset, if goes_by_offset().
  std::optional<FairTable::Choice> lowest_choice();
  std::optional<FairTable::Choice> best_choice();
  std::optional<FairTable::Choice> next_choice(const FairTerms& terms);
  ReserveOutcome select_plain(const ConsumeOptions& options, Selection& out);
  ReserveOutcome select_by_key(const ConsumeOptions& options, Selection& out);
  void start_table();
  void drop_table();

  // These are in fair_scan.cpp.
  bool has_memory() const;
  void count_memory();
  // Notes that a client needs the keys, so that the scan reads the object store for a while.
  void want_keys();
  // Moves the scan past the settled records, and returns whether it may go on from there.
  bool may_scan();
  void accept(const KeyScan& scan);
  // Scans what takes no read. That may be nothing.
  KeyScan scan_without_reading() const;
  Task<Result<KeyScan>> scan_next();
  Task<void> scan_backlog();
  // Reads whole records, as a consumer does. Errors: those of the source.
  Task<Result<KeyScan>> read_tenants(Offset from, std::uint32_t records_max);
  bool has_ready() const;
  bool awaits_scan() const;
  // Waits for the rest of the scan's head start. Errors: those that keep it from finding a record.
  Task<Result<void>> await_scan(Deadline deadline);
  std::optional<Offset> next_to_identify() const;
  bool knows_all_keys() const { return unscanned() == 0 && !(keys_ && keys_->has_unread()); }
  std::vector<Offset> unidentified_leases() const;
  // Fails if the next keys all wait for the object store. A selection would then lease nothing, but
  // wake the waiting consumers, which would try again without end.
  Result<void> check_fetched();
  Task<Result<void>> learn_keys(std::size_t records_max);
  Task<Result<void>> identify(Offset from, std::uint32_t records_max);

  DeliveryState& state_;
  OffsetSelector by_offset_;
  FairRules rules_;
  KeyBucket first_bucket_;
  // Until then, tokens may have been used before the partition was opened.
  std::optional<Nanos> inherited_at_;

  std::unique_ptr<FairTable> keys_;  // null while all scanned records are plain
  MemoryShare memory_;
  std::uint64_t plain_leases_ = 0;  // since the table last had tenants
  std::optional<Nanos> plain_served_at_;

  Offset scanned_{0};
  std::uint64_t scans_ = 0;  // counts forget_log(), which makes a read in progress outdated
  bool is_scanning_ = false;
  Nanos scan_began_at_{0};
  Nanos head_start_until_{0};
  Nanos keys_wanted_until_{0};
  std::optional<Error> scan_failure_;  // of its last read
  Event scan_advanced_;
  Mutex identifying_;
  std::optional<Nanos> identifying_since_;  // while some free records are unread
  Nanos table_began_at_{0};
  Nanos identifies_leases_at_{0};  // not before, because a read has failed
};

}  // namespace narad::delivery
