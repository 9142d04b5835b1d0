#pragma once
// AckWriter stores which records of a partition are settled. It appends those of one journal tick
// to `consumer.acks`, and now and then replaces `consumer.offset`. Part of a Delivery.
#include <memory>
#include <optional>
#include <vector>

#include "internal/storage/delivery/delivery.h"
#include "internal/storage/delivery/leases.h"
#include "internal/storage/delivery/write_behind.h"

namespace narad::delivery {

class AckWriter final : public WriteBehind {
 public:
  // The references must outlive the writer.
  AckWriter(Env& env, const DeliveryConfig& config, const LeaseTable& table,
            std::unique_ptr<ConsumerFiles> files)
      : WriteBehind(env), env_(env), config_(config), table_(table), files_(std::move(files)) {
    files_->pad_with(config.padding);
  }

  // Stores that the table has settled these records. `acks` of them count for unsaved_acks().
  void add(OffsetRun records, std::uint64_t acks);
  // Makes the next write a snapshot, because the files or the acks added so far are invalid.
  void rewrite();

  std::uint64_t unsaved_acks() const { return unsaved_acks_; }
  std::uint64_t failures() const { return failures_; }

 private:
  Nanos delay() const override { return is_failing() ? kJournalRetry : config_.journal_tick; }
  bool needs_last_write() const override { return files_->journal_bytes() > 0; }
  Task<Result<void>> write(bool last) override;
  bool is_snapshot_due() const;

  Env& env_;
  const DeliveryConfig& config_;
  const LeaseTable& table_;
  const std::shared_ptr<ConsumerFiles> files_;  // shared with its job, and read between jobs
  std::vector<OffsetRun> pending_;              // not yet passed to a job
  bool must_rewrite_ = false;
  std::optional<Nanos> last_snapshot_;
  std::uint64_t unsaved_acks_ = 0;
  std::uint64_t failures_ = 0;
};

}  // namespace narad::delivery
