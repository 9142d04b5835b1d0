#pragma once
// HistoryWriter stores a partition's delivery counts and delays in `consumer.deliveries`, which it
// replaces as a whole. Part of a Delivery.
#include <optional>

#include "internal/storage/delivery/ack_writer.h"
#include "internal/storage/delivery/history_file.h"

namespace narad::delivery {

class HistoryWriter final : public WriteBehind {
 public:
  // Restores the `loaded` history in the table. The references must outlive the writer.
  HistoryWriter(Env& env, const DeliveryConfig& config, LeaseTable& table, AckWriter& acks,
                const LoadedHistory& loaded);

  // Returns the table's history, with at most what the feature level allows.
  DeliveryHistory current(HistoryScope scope = HistoryScope::full);
  // Writes the file again, because it was found damaged.
  void rewrite();

 private:
  Nanos delay() const override;
  bool needs_last_write() const override { return true; }  // acks alone cause no other write
  Task<Result<void>> write(bool last) override;
  void remember(DeliveryHistory stored);

  Env& env_;
  const DeliveryConfig& config_;
  LeaseTable& table_;
  AckWriter& acks_;
  std::optional<DeliveryHistory> stored_;  // nullopt: unknown, or too large to keep
  bool file_exists_;
  bool stores_due_times_ = false;  // the file has a rescheduled message
};

}  // namespace narad::delivery
