#include "internal/storage/partitions/stall_detector.h"

#include <gmock/gmock.h>

namespace narad::storage {
namespace {

// Directories 0 and 1 share a volume. Directory 2 has its own, and its probes end at once.
class TwoVolumes : public testing::Test {
 protected:
  TwoVolumes() {
    for (std::size_t i = 0; i < 3; ++i) {
      detector.add();
      detector.on_probe_ended(i, i / 2);
    }
  }
  void pass(int ticks) {
    for (int i = 0; i < ticks; ++i) {
      for (const std::size_t due : detector.tick()) {
        due == 2 ? detector.on_probe_ended(2, 1) : probes.push_back(due);
      }
      detector.check_invariants();
    }
  }
  void start_probe() {
    pass(StallDetector::kTicksToProbe);
    detector.on_probe_started(0);
  }

  StallDetector detector;
  std::vector<std::size_t> probes;  // of the shared volume
};

TEST_F(TwoVolumes, HungProbe_StallsOnlyItsVolumeAndIsNotRepeated) {
  start_probe();
  pass(StallDetector::kTicksToStall - 1);
  EXPECT_FALSE(detector.is_stalled(0));
  pass(1);
  EXPECT_TRUE(detector.is_stalled(0) && detector.is_stalled(1));
  pass(100);
  EXPECT_FALSE(detector.is_stalled(2));
  EXPECT_THAT(probes, testing::ElementsAre(0));
}

TEST_F(TwoVolumes, SlowProbeWhileOtherWritesFinish_IsNoStall) {
  start_probe();
  for (int i = 0; i < 10; ++i) {
    pass(StallDetector::kTicksToStall - 1);
    detector.on_written(1);
  }
  EXPECT_FALSE(detector.is_stalled(0));
}

TEST_F(TwoVolumes, ProbeWithoutAThread_IsAStallOnlyIfNothingElseEnds) {
  pass(100);
  EXPECT_FALSE(detector.is_stalled(0));
  for (int i = 0; i < StallDetector::kTicksToStall; ++i) detector.tick();
  EXPECT_TRUE(detector.is_stalled(0));
}

TEST_F(TwoVolumes, Stall_EndsOnlyWithAProbeThatIsInTime) {
  start_probe();
  pass(100);
  detector.on_written(0);
  detector.on_probe_ended(0, 0);
  pass(1);
  EXPECT_TRUE(detector.is_stalled(0));
  ASSERT_EQ(probes.size(), 2u);
  detector.on_probe_ended(0, 0);
  EXPECT_FALSE(detector.is_stalled(0));
}

}  // namespace
}  // namespace narad::storage
