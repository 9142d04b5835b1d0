#include "internal/frontend/sqs/recent_messages.h"

#include <gtest/gtest.h>

namespace narad::sqs {
namespace {

using namespace std::chrono_literals;

TEST(ExpectedArrivals, ReceivesWaitOnlyBrieflyAfterASend_AndNotForAStuckQueue) {
  ExpectedArrivals sends;
  const Incarnation queue(1);
  sends.expect(queue, 1s);
  EXPECT_TRUE(sends.should_wait(queue, 1999ms));
  EXPECT_FALSE(sends.should_wait(queue, 2s));
  EXPECT_FALSE(sends.should_wait(Incarnation(2), 1s));
  sends.wait_timed_out(queue, 2s);
  sends.expect(queue, 11'500ms);
  EXPECT_FALSE(sends.should_wait(queue, 11'999ms));
  EXPECT_TRUE(sends.should_wait(queue, 12s));
}

TEST(ExpectedArrivals, QuietQueues_AreForgotten) {
  ExpectedArrivals sends;
  for (std::uint64_t n = 1; n <= 1000; ++n) sends.expect(Incarnation(n), std::chrono::seconds(n));
  EXPECT_LE(sends.size(), 64u);
}

TEST(FirstReceives, NeverReturnsTheTimeOfAnotherMessage) {
  FirstReceives times;
  MessageIdSource source(1, 2);
  std::vector<MessageId> ids;
  for (std::int64_t n = 0; n < 40'000; ++n) {
    times.note(ids.emplace_back(source.next(UnixMillis(1))), UnixMillis(n));
  }
  EXPECT_EQ(times.find(ids.back()), UnixMillis(39'999));
  for (std::size_t n = 0; n < ids.size(); ++n) {
    const UnixMillis own(static_cast<std::int64_t>(n));
    ASSERT_EQ(times.find(ids[n]).value_or(own), own);
  }
}

}  // namespace
}  // namespace narad::sqs
