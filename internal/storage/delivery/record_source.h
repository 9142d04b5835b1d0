#pragma once
// RecordSource is the interface through which a Delivery reads a partition's log.
// internal/storage/partitions implements it over internal/storage/partition_log. It is used on the
// Delivery's loop.
#include <cstdint>
#include <vector>

#include "internal/core/model/clock_setback.h"
#include "internal/core/model/messages/message.h"
#include "internal/core/model/queues/key_scan.h"
#include "internal/storage/delivery/lease_types.h"
#include "pkg/async/task.h"
#include "pkg/async/timeout.h"

namespace narad {
class Event;
}

namespace narad::delivery {

// The result of a read. Every offset of [from, next) is in `records`, `lost` or `absent`. All are
// ascending.
struct ReadBatch {
  std::vector<StoredRecord> records;
  std::vector<OffsetRun> lost;    // permanently unreadable: damaged or missing
  std::vector<OffsetRun> absent;  // offsets without a message, which count as settled
  Offset next{0};
};

class RecordSource {
 public:
  virtual ~RecordSource() = default;
  // Returns the offsets that exist, [oldest, hwm), which may be an empty range. The HWM never
  // decreases while a Delivery is open on the source.
  virtual LogBounds bounds() const = 0;
  // Reads from `from`, which must be below the HWM. Returns at least one offset, and at most about
  // `records_max` records or `bytes_max` bytes of keys and payloads (one record may exceed that).
  // Permanently unreadable offsets are part of the result. An error is transient, and the same read
  // may succeed later, except for `gone`: `from` is below the oldest record.
  virtual Task<Result<ReadBatch>> read(Offset from, std::uint32_t records_max,
                                       std::uint64_t bytes_max) = 0;
  // Succeeds if read() from this offset would not wait for the object store. Otherwise it begins to
  // fetch the record, and fails with busy, or with unavailable if the store has failed.
  virtual Result<void> try_prefetch(Offset offset) { return ok(); }
  // The same, but it waits for the fetch, and fails with busy only once the deadline has passed.
  virtual Task<Result<void>> prefetch(Offset offset, Deadline deadline) { co_return ok(); }
  // Extends the scan up to the HWM, if those records are in memory.
  virtual void scan_cached(KeyScan& scan) const {}
  // Scans some records, or none if only read() can. REQUIRES: `from` is local, and below the HWM.
  virtual Task<Result<KeyScan>> scan(Offset from) = 0;

  // Returns absent offsets that no earlier call has returned, ascending. Reads may find more.
  virtual std::vector<OffsetRun> take_absent() { return {}; }
  // Returns the record's commit time, or an earlier one if that is too late by this node's clock.
  virtual UnixMillis committed_at(const StoredRecord& record) const { return record.commit_time; }
  virtual bool clock_is_trusted() const { return true; }
  virtual ClockSetback setback() { return {}; }

  // Notified whenever the HWM rises, or take_absent() has news. Lives as long as the source.
  virtual Event& committed() = 0;
};

}  // namespace narad::delivery
