#pragma once
// ReadAhead buffers records of one partition that were read beyond those requested, so that
// consuming single records does not cost one read each. Its memory is charged to a budget shared by
// the node's deliveries. It cannot be stale: records below the high watermark never change, and
// records that retention deleted are no longer requested. A Delivery owns it and uses it on the
// loop.
#include <memory>
#include <optional>
#include <vector>

#include "internal/core/model/messages/message.h"

namespace narad::delivery {

// The remaining bytes that all deliveries of a node may use for read-ahead.
struct ReadAheadBudget {
  explicit ReadAheadBudget(std::uint64_t bytes) : bytes_left(bytes) {}
  std::uint64_t bytes_left;
};

class ReadAhead {
 public:
  // Without a budget nothing is kept.
  explicit ReadAhead(std::shared_ptr<ReadAheadBudget> budget) : budget_(std::move(budget)) {}
  ~ReadAhead() { clear(); }
  ReadAhead(const ReadAhead&) = delete;

  bool has_capacity(std::uint64_t bytes) const {
    return budget_ && budget_->bytes_left + charged_ >= bytes;
  }
  // Removes and returns the record at `offset`, if it is buffered.
  std::optional<StoredRecord> take(Offset offset);
  // Replaces the buffer with `records` (ascending) from index `first` onwards. Does nothing if the
  // buffer already reaches at least as far, or if the budget is too small.
  void put(std::vector<StoredRecord> records, std::size_t first);
  void clear();

 private:
  std::vector<StoredRecord> records_;
  std::vector<bool> taken_;
  std::size_t first_ = 0;  // those before it are taken
  std::uint64_t charged_ = 0;
  std::shared_ptr<ReadAheadBudget> budget_;
};

}  // namespace narad::delivery
