// Runs the commands of docs/getting-started.md as they are written, with other ports and
// directories.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/manual_page.h"

namespace narad::e2e {
namespace {

using ::testing::HasSubstr;

TEST(GettingStarted, EveryCommandOfTheTour_Works) {
  const Ran ran = run_page("docs/getting-started.md");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("{\"order\":1}"));
  EXPECT_THAT(ran.out, HasSubstr("key=customer-42"));
  EXPECT_THAT(ran.out, HasSubstr("{\"invoice\":1}"));
  EXPECT_THAT(ran.out, HasSubstr("events/0 is on n2"));
  EXPECT_THAT(ran.out, HasSubstr("n3 exited with status 77"));
  EXPECT_THAT(ran.err, HasSubstr("verify: 20000 accepted, 20000 delivered, 0 lost"));
}

}  // namespace
}  // namespace narad::e2e
