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

using Offsets = std::vector<std::uint64_t>;

}  // namespace narad::delivery
