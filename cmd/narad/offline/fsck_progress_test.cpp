#include "cmd/narad/offline/fsck_progress.h"

#include <gtest/gtest.h>

namespace narad::cli {
namespace {

constexpr std::uint64_t kGiB = std::uint64_t{1} << 30;

TEST(FsckProgress, SkippedBytes_CountAsDoneButNotForTheRate) {
  EXPECT_EQ(progress_line({10 * kGiB, 4 * kGiB, 2 * kGiB, std::chrono::seconds(2)}),
            "[########............]  40%  4.0 GiB of 10.0 GiB, 1.0 GiB/s, 6s left");
}

TEST(FsckProgress, NothingReadYet_ShowsNoRate) {
  EXPECT_EQ(progress_line({kGiB, 0, 0, std::chrono::seconds(1)}),
            "[....................]   0%  0 B of 1.0 GiB");
  EXPECT_EQ(progress_line({}), "[####################] 100%  0 B of 0 B");
}

}  // namespace
}  // namespace narad::cli
