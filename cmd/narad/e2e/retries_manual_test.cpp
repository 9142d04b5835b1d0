// Runs the commands of docs/retries.md and docs/failures.md.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/manual_page_for_test.h"

namespace narad::e2e {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

TEST(RetriesPage, EveryCommand_Works) {
  const Ran ran = run_on_manual_cluster("docs/retries.md");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, ContainsRegex(R"("topic":"jobs",.*"delivery_count":3)"));
  EXPECT_THAT(ran.out, ContainsRegex(R"("topic":"jobs-dead",.*"key":"user-7","payload":."job":1)"));
  EXPECT_THAT(ran.out, HasSubstr("moved 1 message from jobs-dead"));
  EXPECT_THAT(ran.out, HasSubstr(R"("topic":"jobs","partition":0,"offset":1,"key":"user-7")"));
}

TEST(FailuresPage, EveryCommand_Works) {
  const Ran ran = run_on_manual_cluster("docs/failures.md");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, ContainsRegex("1 +mails +max_deliveries .* bad address"));
  EXPECT_THAT(ran.out, HasSubstr("would move 2 messages from mails-dead"));
  EXPECT_THAT(ran.out, HasSubstr("moved 2 messages from mails-dead"));
  EXPECT_THAT(ran.out, HasSubstr("discarded 1 message from mails-dead"));
}

}  // namespace
}  // namespace narad::e2e
