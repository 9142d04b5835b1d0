#pragma once
// Budget limits the amount of a resource, such as memory, that all cursors of a node hold together.
// Waiting tasks are served in order of arrival. It runs on the node's loop, and must outlive its
// shares.
#include <cstdint>
#include <optional>
#include <utility>

#include "pkg/async/event.h"

namespace narad::fanout {

class Budget {
 public:
  Budget(Env& env, std::uint64_t capacity) : capacity_(capacity), turn_(env), released_(env) {}

  // An amount that is returned to the budget when the share is destroyed. Movable.
  class [[nodiscard]] Share {
   public:
    Share() = default;
    Share(Share&& other) noexcept
        : budget_(other.budget_), amount_(std::exchange(other.amount_, 0)) {}
    Share& operator=(Share&& other) noexcept;
    ~Share() { shrink_to(0); }
    void shrink_to(std::uint64_t amount);

   private:
    friend class Budget;
    Share(Budget& budget, std::uint64_t amount);
    Budget* budget_ = nullptr;
    std::uint64_t amount_ = 0;
  };

  // Waits until `amount` is free. A request for more than the capacity gets the whole budget.
  Task<Share> take(std::uint64_t amount);
  // Returns nothing unless `amount` is free now.
  std::optional<Share> try_take(std::uint64_t amount);
  std::uint64_t used() const { return used_; }

 private:
  const std::uint64_t capacity_;
  std::uint64_t used_ = 0;
  Mutex turn_;  // held by the first waiting task
  Event released_;
};

}  // namespace narad::fanout
