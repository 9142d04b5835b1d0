#include "cmd/narad/cluster/verify_report.h"

#include <gmock/gmock.h>

namespace narad::cli {
namespace {

using testing::HasSubstr;

TEST(VerifyReport, SkippedReplica_IsListedOnceAndLeavesTheResultEqual) {
  VerifyReport report;
  report.begin("t", 1);
  const std::string page = R"({"bytes":5,"differences":[],"unchecked":[],
    "skipped":[{"node":"n3","reason":"it is out of sync"}],"next_page_token":"x"})";
  EXPECT_EQ(report.add_page(page).value(), "x");
  EXPECT_EQ(report.add_page(page).value(), "x");
  EXPECT_THAT(report.text(), HasSubstr("t/1        n3     skipped  it is out of sync\n\n"));
  EXPECT_THAT(report.json(), HasSubstr(R"("result":"equal","partitions":1,"bytes":10,)"));
}

TEST(VerifyReport, Difference_OutranksAFailureAndNamesTheRemedy) {
  VerifyReport report;
  report.begin("t", 0);
  report.add_failure(report.add_page("{}").error());
  EXPECT_THAT(report.json(), HasSubstr(R"("result":"incomplete")"));
  report.begin("t", 1);
  ASSERT_TRUE(report.add_page(R"({"skipped":[],"unchecked":[],"differences":[{"kind":"damaged",
    "nodes":["n2"],"segment":4,"from_offset":6,"to_offset":9}]})"));
  EXPECT_THAT(report.json(), HasSubstr(R"("result":"different")"));
  EXPECT_THAT(report.text(), HasSubstr("t/1        n2     damaged    segment 4, offsets 6 to 8\n"));
  EXPECT_THAT(report.text(), HasSubstr("Check its disk"));
  EXPECT_THAT(report.text(), HasSubstr("1 difference, 1 could not be compared.\n"));
}

}  // namespace
}  // namespace narad::cli
