#pragma once
// StoredLeases makes the leases of an ordered partition outlast its owner. It writes each lease and
// settlement of the table to the journal, resumes the leases of an earlier owner, and repeats the
// response to a named attempt. Part of a Delivery.
#include <span>
#include <string_view>

#include "internal/storage/delivery/delivery.h"
#include "internal/storage/delivery/ordered/attempts.h"
#include "internal/storage/delivery/ordered/key_table.h"
#include "internal/storage/delivery/ordered/lease_journal.h"

namespace narad::delivery {

class StoredLeases {
 public:
  // Resumes the `stored` leases. The references must outlive this object. REQUIRES: the table has
  // adopted the stored positions.
  StoredLeases(DeliveryState& state, KeyTable& keys, const DecodedLeases& stored);
  LeaseJournal& journal() { return journal_; }

  // See Delivery::begin_lease_epoch().
  void begin_epoch(std::uint64_t epoch, std::string_view offer);
  void follow(std::span<const TableChange> changes);
  // Call for the leases that a consume has just taken.
  void note_taken(std::span<const Lease> leases, const ConsumeOptions& options);
  // Call for a lease that now lasts for `length`.
  void note_held(Lease lease, Nanos length);
  // Returns once the leases are committed, so that a consumer may get the records.
  Task<Result<void>> grant(std::span<const LeasedRecord> records);
  // Extends and returns the leases that were granted to the attempt in `options`.
  Task<Result<ConsumeResult>> repeat_attempt(ConsumeOptions options);
  // Whether the record's lease may have been in two responses.
  bool was_repeated(Offset offset) const { return attempts_.is_repeated(offset); }

 private:
  void resume(const LeaseState& stored);
  LeaseState describe();
  StoredLease describe(Lease lease, std::uint32_t deliveries, Nanos length) const;

  DeliveryState& state_;
  LeaseTable& table_;
  KeyTable& keys_;
  Attempts attempts_;
  LeaseJournal journal_;
};

}  // namespace narad::delivery
