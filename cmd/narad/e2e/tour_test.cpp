// Runs the commands of docs/getting-started.md and of the page on moves as they are written, with
// other ports and directories.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/manual_page_for_test.h"
#include "pkg/base/text.h"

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

TEST(MovingPartitions, ThrottleCommandsOfTheManual_Work) {
  const TempDir directory;
  Broker node(directory / "data");
  ASSERT_TRUE(node.start()) << node.why();
  PageOptions options;
  options.env["NARAD_ADDR"] = cat("http://127.0.0.1:", node.port());
  const Ran ran = run_page("docs/operate/move-partitions.md", options);
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("gentle"));
}

TEST(Schemas, CommandsOfTheManual_Work) {
  const Ran ran = run_page("docs/schemas.md");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.err, HasSubstr(R"(at /email: is "ada", which does not have the format "email")"));
  EXPECT_THAT(ran.err, HasSubstr(R"(/properties/id/type ("integer") allows fewer values)"));
  EXPECT_THAT(ran.out, HasSubstr("\"strict\""));
}

}  // namespace
}  // namespace narad::e2e
