#include "internal/messages/backlog/consumer_table.h"

#include <gtest/gtest.h>

#include "internal/messages/backlog/flow_rates.h"
#include "pkg/base/text.h"

namespace narad::backlog {
namespace {

using namespace std::chrono_literals;

constexpr Incarnation kPolled{1};

TEST(ConsumerTable, EverNewNames_FillItWithoutHidingOtherTopics) {
  ConsumerTable table(3);
  for (int n = 0; n < 10; ++n)
    table.end_poll(1s, kPolled, table.begin_poll(1s, kPolled, "u", cat(n), "host", false), 1);
  EXPECT_EQ(table.of(1s, kPolled).size(), 3u);
  EXPECT_TRUE(table.is_incomplete(1s, kPolled));
  table.begin_poll(1s, Incarnation(2), "u", "c", "host", false);
  table.forget_old(302s);
  EXPECT_EQ(table.counts(), (std::map<Incarnation, std::size_t>{{Incarnation(2), 1}}));
  EXPECT_FALSE(table.is_incomplete(302s, kPolled));
}

TEST(ConsumerTable, ClientName_IsShortenedAndMadePrintable) {
  ConsumerTable table;
  table.end_poll(
      2s, kPolled,
      table.begin_poll(1s, kPolled, "", "a\t\xff" + std::string(500, 'x') + "app", "h", false), 3);
  const SeenConsumer expected{
      "", "a??" + std::string(59, 'x') + "..." + std::string(59, 'x') + "app", "h", 1000, 0, 3};
  EXPECT_EQ(table.of(3s, kPolled), std::vector{expected});
}

TEST(FlowRates, SteadyFlowThatEnds_IsShownAndThenFallsToZero) {
  FlowRates rates(100s, {7, 7});
  for (std::uint64_t s = 2; s <= 20; s += 2) rates.sample(100s + s * 1s, {7 + 10 * s, 7 + s});
  EXPECT_EQ(rates.per_ks(120s, {207, 27}).produced, 10'000u);
  EXPECT_EQ(rates.per_ks(120s, {207, 27}).settled, 1'000u);
  for (auto now = 122s; now <= 132s; now += 2s) rates.sample(now, {207, 27});
  EXPECT_EQ(rates.per_ks(132s, {207, 27}).produced, 0u);
}

}  // namespace
}  // namespace narad::backlog
