#pragma once
// AgedLeases stores the leases of an ordinary partition once they are a second old, so that quick
// jobs cause no write. No consume and no ack waits for it.
#include <vector>

#include "internal/storage/delivery/journal/stored_leases.h"

namespace narad::delivery {

class AgedLeases final : public StoredLeases {
 public:
  static constexpr Nanos kAge = std::chrono::seconds(1);
  static constexpr Nanos kTick = std::chrono::milliseconds(250);
  static constexpr std::uint64_t kStoredMax = 262'144;

  using StoredLeases::StoredLeases;
  void follow(std::span<const TableChange> changes) override;
  void note_granted(Lease lease) override;

 private:
  struct Young {
    Lease lease;
    Nanos granted_at;  // to within a tick
  };
  bool grants_unstored() const override { return true; }
  void store_all() override { store_granted_by(Nanos::max()); }
  std::optional<Resumed> on_stored(const StoredLease& lease, bool is_final) override;
  void on_resumed_all(const LeaseState& stored) override;
  bool write_settled(Offset offset, bool acked) override;
  void complete(StoredLease& lease) const override;

  void store_granted_by(Nanos time);
  void start_ticking();
  Task<void> tick();

  std::vector<Young> young_;  // the oldest first; some have ended
  Nanos next_tick_{0};
  bool ticking_ = false;
};

}  // namespace narad::delivery
