#include "internal/messages/backlog/growth_history.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

namespace narad::backlog {
namespace {

using namespace std::chrono_literals;
using std::chrono::days;

constexpr double kWeekSeconds = 604'800;

// A partition of a topic that was created at time 0, with a retention of a week.
class GrowingPartition : public ::testing::Test {
 protected:
  GrowingPartition() {
    topic.partitions = 1;
    topic.retention_ms = 604'800'000;
  }
  // Writes that many bytes a second, of which consumers settle `settled`.
  void run(std::chrono::minutes span, std::uint64_t written, std::uint64_t settled = 0) {
    for (; span > 0min; --span) {
      now += 1min;
      sizes.written += 60 * written;
      kept.push_back(60 * (topic.freed_after_ms() ? written - settled : written));
      sizes.counted += kept.back();
      if (now > days(7)) {
        sizes.counted -= kept.front();
        kept.pop_front();
      }
      history.sample(now, sizes);
    }
  }
  Growth growth() const {
    return history.project(now, topic, {sizes.counted, sizes.counted / 100, UnixMillis(now / 1ms)});
  }
  double within_a_week() const { return static_cast<double>(growth()[2]); }

  Topic topic;
  GrowthHistory::Time now{0};
  GrowthHistory::Sizes sizes;
  std::deque<std::uint64_t> kept;  // by minute
  GrowthHistory history{now, sizes};
};

TEST_F(GrowingPartition, SteadyTraffic_IsProjectedFurtherTheLongerItLasts) {
  run(2min, 1000);
  EXPECT_EQ(growth(), Growth{});
  run(1min, 1000);
  EXPECT_EQ(growth(), (Growth{1'800'000, 0, 0, 0}));
  run(42min, 1000);
  EXPECT_EQ(growth(), (Growth{1'800'000, 43'200'000, 0, 0}));
  run(days(1) - 45min, 1000);
  EXPECT_NEAR(within_a_week(), 6 * 86'400'000.0, 1e3) << "until retention begins to delete";
}

TEST_F(GrowingPartition, BurstAcrossTwoIntervals_IsNoTrend) {
  run(12h - 5min, 1);
  run(10min, 1'000'000);
  run(1min, 1);
  for (int minute = 0; minute < 24 * 60; ++minute) {
    ASSERT_LE(std::ranges::max(growth()), kWeekSeconds) << minute;
    run(1min, 1);
  }
}

TEST_F(GrowingPartition, WorkingDaysThatRetentionKeepsUpWith_AddLittle) {
  for (int hour = 0; hour < 24 * 14; ++hour) {
    run(1h, hour % 24 >= 8 && hour % 24 < 16 ? 3000 : 0);
    if (now > days(7)) ASSERT_LT(std::ranges::max(growth()), sizes.counted / 6) << hour;
  }
}

TEST_F(GrowingPartition, TrafficThatDoubles_GrowsAnOldTopic) {
  run(days(8), 1000);
  EXPECT_NEAR(within_a_week(), 0, 1e3);
  run(12h, 2000);
  EXPECT_NEAR(within_a_week(), 6.5 * 86'400'000, 1e3);
}

TEST_F(GrowingPartition, TopicThatFrees_GrowsOnlyByItsBacklog) {
  topic.keep_acked = kKeepAckedAsRetention;
  run(12h, 1000, 1000);
  EXPECT_EQ(growth(), Growth{});
  run(12h, 1000, 900);
  EXPECT_NEAR(within_a_week(), 100 * kWeekSeconds, 1e3);
}

TEST_F(GrowingPartition, LimitsAndTiering_BoundTheGrowth) {
  topic.keep_acked = kKeepAckedNone;
  run(12h, 1000);
  topic.max_size_bytes = 50'000'000;
  EXPECT_EQ(within_a_week(), 6'800'000);
  topic.max_backlog_messages = 440'000;
  EXPECT_EQ(within_a_week(), 800'000);
  topic.max_size_bytes = topic.max_backlog_messages = topic.keep_acked = 0;
  topic.local_retention_ms = 86'400'000;
  EXPECT_NEAR(within_a_week(), 43'200'000, 1e3);
}

TEST_F(GrowingPartition, ReopeningGoesOn_ButAnIdlePartitionStopsGrowing) {
  run(5min, 1000);
  sizes.written = 0;
  run(1min, 1000);
  EXPECT_EQ(growth()[0], 1'800'000u);
  now += 3min;
  EXPECT_EQ(growth(), Growth{});
}

}  // namespace
}  // namespace narad::backlog
