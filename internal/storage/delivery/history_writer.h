#pragma once
// HistoryWriter stores a partition's delivery counts and delays in `consumer.deliveries`, which it
// replaces as a whole. Part of a Delivery.
#include <optional>

#include "internal/storage/delivery/ack_writer.h"
#include "internal/storage/delivery/clock_steps.h"
#include "internal/storage/delivery/history_file.h"

namespace narad::delivery {

class HistoryWriter final : public WriteBehind {
 public:
  // Restores the history that was `loaded` at `read` in the table. The references must outlive the
  // writer.
  HistoryWriter(Env& env, const DeliveryConfig& config, LeaseTable& table, AckWriter& acks,
                const LoadedHistory& loaded, ClockSteps::Reading read);

  DeliveryHistory current(HistoryScope scope = HistoryScope::full);
  // Writes the file again, because it was found damaged.
  void rewrite();
  // Call if the loaded history had more than the file has.
  void forget_file() { stored_.reset(); }
  // Whether the wall clock has stepped since the file was dated.
  bool is_misdated() const {
    return file_exists_ && std::chrono::abs(now().offset() - dated_offset_) > ClockSteps::kStepMin;
  }
  // Whether the file is a minute old. If it is dated by a fast clock, and read after the
  // correction, its waits end late by its age.
  bool is_old() const { return file_exists_ && now().mono - dated_at_ > std::chrono::minutes(1); }
  ClockSteps& steps() { return steps_; }
  ClockSteps::Reading now() const { return {env_.clock.mono(), env_.clock.wall()}; }

 private:
  Nanos delay() const override;
  bool needs_last_write() const override { return true; }  // acks alone cause no other write
  Task<Result<void>> write(bool last) override;
  void remember(DeliveryHistory stored);

  Env& env_;
  const DeliveryConfig& config_;
  LeaseTable& table_;
  AckWriter& acks_;
  ClockSteps steps_;
  Nanos dated_offset_;  // the ClockSteps::Reading::offset() with which the file's time is right
  Nanos dated_at_ = now().mono;
  std::optional<DeliveryHistory> stored_;  // nullopt: unknown, or too large to keep
  bool file_exists_;
  bool stores_due_times_ = false;  // the file has a rescheduled message
};

}  // namespace narad::delivery
