#include "internal/messages/fanout/budget.h"

#include <algorithm>

namespace narad::fanout {

Budget::Share::Share(Budget& budget, std::uint64_t amount) : budget_(&budget), amount_(amount) {
  budget.used_ += amount;
}

Budget::Share& Budget::Share::operator=(Share&& other) noexcept {
  shrink_to(0);
  budget_ = other.budget_;
  amount_ = std::exchange(other.amount_, 0);
  return *this;
}

void Budget::Share::shrink_to(std::uint64_t amount) {
  if (amount >= amount_) return;
  budget_->used_ -= std::exchange(amount_, amount) - amount;
  budget_->released_.notify_all();
}

Task<Budget::Share> Budget::take(std::uint64_t amount) {
  amount = std::min(amount, capacity_);
  const auto turn = co_await turn_.lock();
  while (used_ + amount > capacity_) co_await released_.wait();
  co_return Share(*this, amount);
}

std::optional<Budget::Share> Budget::try_take(std::uint64_t amount) {
  if (turn_.locked() || used_ + amount > capacity_) return std::nullopt;
  return Share(*this, amount);
}

}  // namespace narad::fanout
