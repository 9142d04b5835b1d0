// The count of the unsettled messages that a shorter retention deletes, against what it then does.
#include <gmock/gmock.h>

#include "internal/testing/nodetest/queue_for_test.h"
#include "internal/testing/nodetest/tiering_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kShorterRetentionMs = 120'000;

class ShorterRetention : public QueueTest {
 protected:
  messages::ExpiringReport expiring(std::int64_t retention_ms = kShorterRetentionMs) {
    return c.on(1, queues().expiring(row_of(parent), retention_ms));
  }
};

TEST_F(ShorterRetention, Count_IsWhatThenExpires) {
  begin(3);
  set(parent, &metastore::TopicPatch::retention_ms, 10 * kShorterRetentionMs);
  accept(parent, 10);
  const auto leased = take(parent, 4, 1h);
  ASSERT_TRUE(settle(parent, leased.at(0), SettleMode::ack));
  ASSERT_TRUE(settle(parent, leased.at(2), SettleMode::ack));
  c.sim.run_for(3min);
  accept(parent, 5);
  c.sim.run_for(1s);
  accept(parent, 1, delayed_by(10min));
  c.sim.run_for(1s);
  EXPECT_EQ(expiring(15 * 60'000).count, ExpiringCount());
  const messages::ExpiringReport report = expiring();
  EXPECT_THAT(report.uncounted, ::testing::IsEmpty());
  EXPECT_EQ(report.count, (ExpiringCount{.overdue = 8, .delayed = 1}));
  ASSERT_EQ(progress(parent).backlog, 14u);
  set(parent, &metastore::TopicPatch::retention_ms, kShorterRetentionMs);
  c.sim.run_for(20s);
  EXPECT_EQ(progress(parent).backlog, 6u);
}

TEST_F(ShorterRetention, OwnerThatDoesNotAnswer_IsNamedWithinSeconds) {
  begin(3);
  accept(parent, 1);
  c.sim.run_for(1s);
  cut_off(2);
  const Nanos start = c.machine(1).clock().mono();
  const messages::ExpiringReport report = expiring();
  ASSERT_EQ(report.uncounted.size(), 1u);
  EXPECT_EQ(report.uncounted[0].first, PartitionId(0));
  EXPECT_LT(c.machine(1).clock().mono() - start, 4s);
}

using ShorterTieredRetention = Tiering;

TEST_F(ShorterTieredRetention, Count_IncludesTheObjectsThatThenExpire) {
  ASSERT_NO_FATAL_FAILURE(create_tiered({"n2"}));
  sim.run_for(3min);
  produce(40);
  const messages::ExpiringReport report = on(
      1, running(1).node.queues().expiring(broker(1).view()->topics.get("t"), kShorterRetentionMs));
  EXPECT_GT(report.count.overdue, 40u);
  ASSERT_TRUE(alter(1000, kShorterRetentionMs));
  sim.run_for(20s);
  EXPECT_EQ(row().remote.start, Offset(report.count.overdue));
}

}  // namespace
}  // namespace narad::node
