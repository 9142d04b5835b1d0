// Runs the commands of docs/fan-out.md.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/manual_page.h"

namespace narad::e2e {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

TEST(FanoutPage, EveryCommand_Works) {
  const Ran ran = run_page("docs/fan-out.md");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  // Expects that the first message of a partition of the topic was consumed, and is that order.
  const auto first_is = [](const std::string& topic, const std::string& order) {
    return ContainsRegex("\"topic\":\"" + topic + R"(","partition":.,"offset":0,"key":"[^"]*",)" +
                         R"("payload":."order":)" + order);
  };
  EXPECT_THAT(ran.out, first_is("billing", "2"));
  EXPECT_THAT(ran.out, first_is("reminders", "2"));
  EXPECT_THAT(ran.out, first_is("orders-copy", "1"));
  EXPECT_THAT(ran.out, HasSubstr("child of orders (delay 2s)"));
  EXPECT_THAT(ran.out, HasSubstr("replica of orders"));
  EXPECT_THAT(ran.out, HasSubstr("lag_complete"));
  EXPECT_THAT(ran.out, HasSubstr("copies"));
  EXPECT_THAT(ran.err, HasSubstr("the replica orders-copy keeps messages for only 168h"));
}

}  // namespace
}  // namespace narad::e2e
