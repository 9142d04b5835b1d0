// Visits every crash point of a scripted run of one node. The disk calls are counted once; then the
// power is cut before each of them, and in the middle of each.
#include <gtest/gtest.h>

#include "internal/testing/simtest/world/world.h"

namespace narad::simtest {
namespace {

// One for all points: another seed makes other disk calls, so that some would never be met.
constexpr std::uint64_t kSeed = 1;

// Every run ends with a power cut of its own.
bool was_cut(const RunResult& r) { return r.outcome.reach.count("power cuts") > 1; }

std::uint64_t calls_of_the_script() {
  const RunResult whole = run(scripted_plan(kSeed));
  EXPECT_EQ(whole.outcome.violation, "");
  EXPECT_EQ(whole.counts.accepted, 36u);
  EXPECT_EQ(whole.counts.topics_deleted, 1u);
  // Its two partitions begin with a segment each: any further one that expires came of a roll.
  EXPECT_GT(whole.outcome.reach.count("segment expired"), 2u);
  EXPECT_FALSE(was_cut(whole));
  return whole.disk_calls;
}

void sweep(bool torn) {
  const std::uint64_t calls = calls_of_the_script();
  ASSERT_GT(calls, 100u);
  std::uint64_t broken = 0;
  for (std::uint64_t call = 1; call <= calls && broken < 3; ++call) {
    const RunResult r = run(scripted_plan(kSeed, call, torn));
    EXPECT_EQ(r.outcome.violation, "") << "crash at disk call " << call << " of " << calls;
    EXPECT_TRUE(was_cut(r)) << "no crash at disk call " << call << " of " << r.disk_calls;
    if (!r.outcome.violation.empty()) ++broken;
  }
  std::printf("%llu crash points\n", static_cast<unsigned long long>(calls));
}

TEST(CrashPoints, BeforeEveryDiskCall_NothingAcknowledgedIsLost) { sweep(false); }
TEST(CrashPoints, InTheMiddleOfEveryDiskCall_NothingAcknowledgedIsLost) { sweep(true); }

}  // namespace
}  // namespace narad::simtest
