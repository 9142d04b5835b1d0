#include "internal/node/disk_room.h"

#include <gtest/gtest.h>

#include "pkg/sim/sim_fs.h"

namespace narad::node {
namespace {

constexpr std::uint64_t kMiB = 1u << 20;

TEST(DiskRoom, Trap66_WhatIsPromisedAndWhatStaysFree_IsNoRoom) {
  const std::vector<FreeDisk> disks{{"d1", {1000 * kMiB, 500 * kMiB}},
                                    {"d2", {1000 * kMiB, 60 * kMiB}}};
  const std::vector<moves::Promise> promises{{RaftIndex(7), "d1", 100 * kMiB},
                                             {RaftIndex(8), "d1", 50 * kMiB},
                                             {RaftIndex(9), "d2", 20 * kMiB}};
  const wire::MemberRoom room = room_of(disks, promises, 100);
  ASSERT_EQ(room.disks.size(), 2u);
  EXPECT_EQ(room.disks[0], (wire::DiskRoom{"d1", 1000 * kMiB, 300 * kMiB}));
  EXPECT_EQ(room.disks[1], (wire::DiskRoom{"d2", 1000 * kMiB, 0})) << "never less than nothing";
  EXPECT_EQ(room.moves, (std::vector<RaftIndex>{RaftIndex(7), RaftIndex(8), RaftIndex(9)}));
  EXPECT_EQ(room_of(disks, promises, 90).disks[0], (wire::DiskRoom{"d1", 1000 * kMiB, 250 * kMiB}));
}

TEST(DiskRoom, DisksThatAreNotThere_AreLeftOut) {
  sim::SimFs fs(1);
  ASSERT_TRUE(fs.mkdir("/topics"));
  Disk there, missing;
  there.id = "d1";
  there.path = "/";
  missing.id = "d2";
  missing.path = "/e";
  missing.missing = "it is not mounted";
  const auto found = free_space(fs, {there, missing});
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].id, "d1");
  EXPECT_GT(found[0].space.available, 0u);
}

}  // namespace
}  // namespace narad::node
