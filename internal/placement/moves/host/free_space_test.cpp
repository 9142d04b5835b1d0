#include "internal/placement/moves/host/free_space.h"

#include <gtest/gtest.h>

namespace narad::moves::host {
namespace {

constexpr std::uint64_t kMiB = 1u << 20;

TEST(DiskCapacity, WhatIsPromisedAndWhatStaysFree_IsNoRoom) {
  const std::vector<datadir::FreeDisk> disks{{"d1", {1000 * kMiB, 500 * kMiB}},
                                             {"d2", {1000 * kMiB, 60 * kMiB}}};
  const std::vector<Promise> promises{{RaftIndex(7), "d1", 100 * kMiB},
                                      {RaftIndex(8), "d1", 50 * kMiB},
                                      {RaftIndex(9), "d2", 20 * kMiB}};
  const wire::MemberCapacity capacity = capacity_of(disks, promises, 100);
  ASSERT_EQ(capacity.disks.size(), 2u);
  EXPECT_EQ(capacity.disks[0], (wire::DiskCapacity{"d1", 1000 * kMiB, 300 * kMiB}));
  EXPECT_EQ(capacity.disks[1], (wire::DiskCapacity{"d2", 1000 * kMiB, 0}))
      << "never less than nothing";
  EXPECT_EQ(capacity.moves, (std::vector<RaftIndex>{RaftIndex(7), RaftIndex(8), RaftIndex(9)}));
  EXPECT_EQ(capacity_of(disks, promises, 90).disks[0],
            (wire::DiskCapacity{"d1", 1000 * kMiB, 250 * kMiB}));
}

}  // namespace
}  // namespace narad::moves::host
