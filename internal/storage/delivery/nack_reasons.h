#pragma once
// NackReasons keeps the reason of the last nack of a partition's unsettled records. Equal texts are
// kept once, because an outage fails very many jobs alike. Beyond its limits it forgets the reasons
// of the oldest records. Pure.
#include <absl/container/btree_map.h>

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
  static constexpr std::uint64_t kBytesMax = 8U << 20U;
  // A partition keeps this many even if the budget is used up.
  static constexpr std::size_t kOwnReasons = 128;

  // A null budget has no limit.
  explicit NackReasons(std::shared_ptr<MemoryBudget> budget) : memory_(std::move(budget)) {}

  void put(Offset offset, std::string_view reason);
  void erase(OffsetRun records);
  // Returns an empty text if there is none.
  std::string_view find(Offset offset) const;
  bool empty() const { return reasons_.empty(); }
  // Whether it has ever had a reason, which a stored copy may still have.
  bool was_used() const { return was_used_; }
  // Returns them by ascending offset.
  std::vector<Rejection> all() const;

 private:
  using Texts = std::map<std::string, std::uint64_t, std::less<>>;  // with their numbers of records

  Texts texts_;
  absl::btree_map<Offset, Texts::iterator> reasons_;
  std::uint64_t bytes_ = 0;
  bool was_used_ = false;
  MemoryShare memory_;
};

}  // namespace narad::delivery
