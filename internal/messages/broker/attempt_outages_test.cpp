#include "internal/messages/broker/attempt_outages.h"

#include <gtest/gtest.h>

#include <set>

namespace narad::broker {
namespace {

using namespace std::chrono_literals;

TEST(AttemptOutages, ALastingFailure_IsAwaitedOnceForEachOwner) {
  AttemptOutages outages;
  EXPECT_EQ(outages.failed("n1", 0s), 5s);
  EXPECT_EQ(outages.failed("n1", 7s), 5s);
  EXPECT_EQ(outages.failed("n2", 7s), 12s);
  EXPECT_EQ(outages.failed("n1", 16s), 5s);
  EXPECT_EQ(outages.failed("n1", 26s), 31s);
}

TEST(AttemptOutages, AnOwnerAnswersOrIsReplaced_ItsNextFailureIsAwaitedAgain) {
  AttemptOutages outages;
  for (const char* owner : {"n1", "n2", "n3"}) outages.failed(owner, 0s);
  outages.answered("n1");
  outages.keep_only(std::set<std::string>{"n1", "n3"});
  EXPECT_EQ(outages.failed("n1", 7s), 12s);
  EXPECT_EQ(outages.failed("n2", 7s), 12s);
  EXPECT_EQ(outages.failed("n3", 7s), 5s);
}

}  // namespace
}  // namespace narad::broker
