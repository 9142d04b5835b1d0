#include "internal/storage/partitions/record_source.h"

#include <utility>

namespace narad::storage {
namespace {

std::vector<delivery::OffsetRun> as_runs(const std::vector<LostRecords>& ranges) {
  std::vector<delivery::OffsetRun> runs;
  runs.reserve(ranges.size());
  for (const LostRecords& range : ranges) runs.push_back({range.from, range.to});
  return runs;
}

}  // namespace

std::vector<delivery::OffsetRun> PartitionSource::take_absent() {
  if (!log_->knows_stragglers()) {
    absent_taken_ = Offset(0);
    return {};
  }
  return as_runs(log_->absent_from(std::exchange(absent_taken_, log_->hwm())));
}

Task<Result<delivery::ReadBatch>> PartitionSource::read(Offset from, std::uint32_t records_max,
                                                        std::uint64_t bytes_max) {
  auto log = log_;  // outlives the read even if the partition is closed meanwhile
  NARAD_CO_TRY(auto batch,
               co_await log->read(from, records_max, static_cast<std::size_t>(bytes_max)));
  delivery::ReadBatch out;
  out.records = std::move(batch.records);
  out.lost = as_runs(batch.lost);
  out.absent = as_runs(batch.absent);
  out.next = batch.next;
  co_return out;
}

Task<Result<KeyScan>> PartitionSource::scan(Offset from) {
  auto log = log_;
  co_return co_await log->scan(from);
}

}  // namespace narad::storage
