#pragma once
// NackReasons keeps the reason of the last nack of a partition's unsettled records. Beyond its
// limits it forgets the oldest reasons. Pure.
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/memory_budget.h"
#include "internal/storage/delivery/lease_types.h"

namespace narad::delivery {

class NackReasons {
 public:
  static constexpr std::size_t kReasonsMax = 8192;
  // A partition keeps this many even if the budget is used up.
  static constexpr std::size_t kOwnReasons = 128;

  // A null budget has no limit.
  explicit NackReasons(std::shared_ptr<MemoryBudget> budget) : memory_(std::move(budget)) {}

  void put(Offset offset, std::string_view reason);
  void erase(OffsetRun records);
  // Returns an empty text if there is none.
  std::string_view find(Offset offset) const;
  bool empty() const { return reasons_.empty(); }
  // Returns them by ascending offset.
  std::vector<Rejection> all() const;

 private:
  struct Entry {
    std::uint64_t number = 0;  // its place in `by_age_`
    std::string text;
  };

  std::map<Offset, Entry> reasons_;
  std::map<std::uint64_t, Offset> by_age_;
  std::uint64_t numbers_ = 0;
  std::uint64_t bytes_ = 0;
  MemoryShare memory_;
};

}  // namespace narad::delivery
