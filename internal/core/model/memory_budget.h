#pragma once
// A limit on memory that the partitions of a node share. It only counts: a holder asks how much is
// left before it grows, and may exceed the limit where it must. For one event loop.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

namespace narad {

struct MemoryBudget {
  std::uint64_t limit = UINT64_MAX;
  std::uint64_t used = 0;
};

// The part of a budget that one holder uses. It is returned on destruction.
class MemoryShare {
 public:
  // A null budget has no limit.
  explicit MemoryShare(std::shared_ptr<MemoryBudget> budget)
      : budget_(budget ? std::move(budget) : std::make_shared<MemoryBudget>()) {}
  MemoryShare(const MemoryShare&) = delete;
  ~MemoryShare() { set(0); }

  void set(std::uint64_t bytes) {
    budget_->used = budget_->used - std::exchange(bytes_, bytes) + bytes;
  }
  bool is_half_free() const { return left() > budget_->limit / 2; }
  std::uint64_t left() const { return budget_->limit - std::min(budget_->limit, budget_->used); }

 private:
  const std::shared_ptr<MemoryBudget> budget_;
  std::uint64_t bytes_ = 0;
};

}  // namespace narad
