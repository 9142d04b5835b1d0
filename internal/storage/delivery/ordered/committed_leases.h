#pragma once
// CommittedLeases stores the leases of an ordered partition. Each lease and each settlement goes to
// the journal at once, and is committed before a consumer learns of it. It also repeats the
// response to a named attempt.
#include "internal/storage/delivery/journal/stored_leases.h"
#include "internal/storage/delivery/ordered/attempts.h"
#include "internal/storage/delivery/ordered/key_table.h"

namespace narad::delivery {

class CommittedLeases final : public StoredLeases {
 public:
  // The references must outlive this object.
  CommittedLeases(DeliveryState& state, LeaseVersion stored, KeyTable& keys)
      : StoredLeases(state, stored), keys_(keys) {}

  void follow(std::span<const TableChange> changes) override;
  // Call for the leases that a consume has just taken.
  void note_taken(std::span<const Lease> leases, const ConsumeOptions& options);
  // Returns once the leases are committed, so that a consumer may get the records.
  Task<Result<void>> grant(std::span<const LeasedRecord> records);
  // Extends and returns the leases that were granted to the attempt in `options`.
  Task<Result<ConsumeResult>> repeat_attempt(ConsumeOptions options);
  // Whether the record's lease may have been in two responses.
  bool was_repeated(Offset offset) const { return attempts_.is_repeated(offset); }

 private:
  bool grants_unstored() const override { return false; }
  std::optional<Resumed> on_stored(const StoredLease& lease, bool is_final) override;
  void on_resumed(const StoredLease& lease) override;
  void on_leases_lost() override;
  bool write_settled(Offset, bool) override { return false; }
  void complete(StoredLease& lease) const override;
  void complete_state(LeaseState& state) const override;

  KeyTable& keys_;
  Attempts attempts_;
};

}  // namespace narad::delivery
