#pragma once
// Adapts a partition log to delivery::RecordSource, the interface that delivery reads from.
#include <algorithm>
#include <memory>

#include "internal/core/model/clock_setback.h"
#include "internal/storage/delivery/record_source.h"
#include "internal/storage/partition_log/partition.h"

namespace narad::storage {

class PartitionSource final : public delivery::RecordSource {
 public:
  // `clock` may be null, and otherwise outlives this.
  PartitionSource(std::shared_ptr<Partition> log, ClockGuard* clock)
      : log_(std::move(log)), clock_(clock) {}
  delivery::LogBounds bounds() const override {
    const LogExtent log = log_->extent();
    return {std::max(log.oldest, hidden_below_), log_->hwm(), std::max(log.local, hidden_below_),
            log.first.base, log.settled_below};
  }
  // Makes records count as deleted before they are. REQUIRES (proof): they have expired.
  void hide_below(Offset end) { hidden_below_ = end; }
  Result<void> try_prefetch(Offset offset) override { return log_->try_prefetch(offset); }
  Task<Result<void>> prefetch(Offset offset, Deadline deadline) override {
    return log_->prefetch(offset, deadline);
  }
  Task<Result<delivery::ReadBatch>> read(Offset from, std::uint32_t records_max,
                                         std::uint64_t bytes_max) override;
  void scan_cached(KeyScan& scan) const override { log_->scan_cached(scan); }
  Task<Result<KeyScan>> scan(Offset from) override;
  UnixMillis committed_at(const StoredRecord& record) const override {
    return log_->committed_at(record);
  }
  std::vector<delivery::OffsetRun> take_absent() override;
  bool clock_is_trusted() const override { return log_->clock_is_trusted(); }
  ClockSetback setback() override { return clock_ != nullptr ? clock_->setback() : ClockSetback(); }
  Event& committed() override { return log_->committed(); }

 private:
  std::shared_ptr<Partition> log_;
  ClockGuard* clock_;
  Offset hidden_below_{0};
  Offset absent_taken_{0};  // the high watermark at the last take_absent() that knew the stragglers
};

}  // namespace narad::storage
