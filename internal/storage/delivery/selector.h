#pragma once
// A Selector chooses the records that consumers get next. Each Delivery has one, which takes its
// leases in the Delivery's LeaseTable. Reading, settling and storing do not depend on it. To add a
// way of choosing, implement this interface and construct it in Delivery::open().
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "internal/storage/delivery/delivery.h"
#include "internal/storage/delivery/leases.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"

namespace narad::delivery {

struct DeliveryState;

struct Selection {
  std::vector<Lease> leases;  // in the order in which they are read
  // Empty, or the key of each lease. A record is then delivered only with all earlier ones of its
  // key in the selection.
  std::vector<std::uint64_t> keys;
  bool keeps_order = false;  // the consumer gets them in that order, and not by offset
  // These say why there is no lease, in addition to the outcome.
  DeliveryLimits limits = 0;
  std::optional<Error> obstacle;  // fails the consume
};

class Selector {
 public:
  virtual ~Selector() = default;

  // Returns an upper bound on the consumers that would find a record.
  virtual std::uint64_t ready() = 0;
  // Returning false spares each consume the coroutine frame of prepare().
  virtual bool needs_preparing() { return true; }
  // Returns once select() is worth calling. No lease may run while its record comes from the object
  // store, so this fails with busy until the next one is here. Errors: also those of the source.
  virtual Task<Result<void>> prepare(std::size_t records_max) = 0;
  // Leases records within the caps. REQUIRES: `out` is empty.
  virtual ReserveOutcome select(const ConsumeOptions& options, Selection& out) = 0;
  // Receives the table's changes, if LeaseTable::report_to() was called with
  // DeliveryState::table_changes.
  virtual void follow(std::span<const TableChange> changes) {}
  // Called when records have been committed.
  virtual void follow_log() {}
  // Returns when ready() may grow without a change to the table or the log.
  virtual std::optional<Nanos> next_timer() const { return std::nullopt; }
  // These serve Delivery::read_keys(), hold(), peek() and stats().
  virtual Task<Result<bool>> read_keys(Offset end, KeyReader reader, Deadline deadline) {
    co_return true;
  }
  virtual bool may_hold(const StoredRecord& record, const MayPass& may_pass) const { return true; }
  virtual void note_held(const StoredRecord& record) {}
  virtual bool is_behind_key(const StoredRecord& ready_record) const { return false; }
  virtual std::uint64_t behind_keys() { return 0; }
  // Forgets what it has read from the log, because other records will get some of those offsets.
  virtual void forget_log() {}
};

// The selector of an ordinary topic. New records go by their offsets, and take turns with those
// that came back.
class OffsetSelector final : public Selector {
 public:
  explicit OffsetSelector(DeliveryState& state) : state_(state) {}
  std::uint64_t ready() override;
  bool needs_preparing() override;
  Task<Result<void>> prepare(std::size_t records_max) override;
  ReserveOutcome select(const ConsumeOptions& options, Selection& out) override;

 private:
  DeliveryState& state_;
};

}  // namespace narad::delivery
