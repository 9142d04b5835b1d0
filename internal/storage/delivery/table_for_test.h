#pragma once
// For the tests of LeaseTable.
#include <gtest/gtest.h>

#include "internal/storage/delivery/leases.h"

namespace narad::delivery {

inline constexpr Nanos kVisibility = std::chrono::seconds(30);

// A table over the log [oldest, hwm), with a clock of its own.
struct Bench {
  explicit Bench(std::uint64_t hwm, ConsumerPositions start = {}) : table(start, LeaseNonce(1000)) {
    bounds.hwm = Offset(hwm);
  }
  LeaseTable table;
  LogBounds bounds;
  LeaseCaps caps;
  Nanos now{0};
  ReserveOutcome last = ReserveOutcome::leased;

  std::vector<Lease> take(std::size_t count, Nanos visibility = kVisibility) {
    std::vector<Lease> out;
    last = table.reserve(now, bounds, caps, visibility, count, out);
    table.check_invariants();
    EXPECT_EQ(out.empty(), last != ReserveOutcome::leased);
    return out;
  }
  Lease one() {
    auto out = take(1);
    EXPECT_EQ(out.size(), 1u) << to_string(last);
    return out.empty() ? Lease{} : out.front();
  }
  std::vector<std::uint64_t> offsets(std::size_t count) {
    std::vector<std::uint64_t> out;
    for (const Lease& lease : take(count)) out.push_back(lease.offset.value());
    return out;
  }
  SettleStatus ack(Lease lease) {
    const SettleStatus status = table.ack(now, lease);
    table.check_invariants();
    return status;
  }
};

// A model of the turns. `free` has the earlier deliveries of each record that could be leased.
class TurnModel {
 public:
  using Free = std::map<std::uint64_t, std::uint32_t>;

  std::uint64_t next(const Free& free) const {
    const auto unseen = lowest(free, 0), first = lowest(free, 1), repeated = lowest(free, 2);
    if (unseen && (last_ > 0 || (!first && !repeated))) return *unseen;
    if (first && (!repeated || last_retry_ != 1)) return *first;
    const auto in_round = lowest(free, 2, round_at_);
    return in_round && *in_round < round_end_ ? *in_round : *repeated;
  }
  void take(const Free& free, std::uint64_t at) {
    last_ = std::min(free.at(at), 2u);
    if (last_ > 0) last_retry_ = last_;
    if (last_ < 2) return;
    if (at < round_at_ || at >= round_end_) {
      for (const auto& [offset, deliveries] : free) {
        if (deliveries >= 2) round_end_ = offset + 1;
      }
    }
    round_at_ = at + 1;
  }

 private:
  static std::optional<std::uint64_t> lowest(const Free& free, std::uint32_t kind,
                                             std::uint64_t from = 0) {
    for (const auto& [at, deliveries] : free) {
      if (at >= from && std::min(deliveries, 2u) == kind) return at;
    }
    return std::nullopt;
  }

  std::uint32_t last_ = 0, last_retry_ = 0;  // earlier deliveries, up to 2
  std::uint64_t round_at_ = 0, round_end_ = 0;
};

using Offsets = std::vector<std::uint64_t>;

}  // namespace narad::delivery
