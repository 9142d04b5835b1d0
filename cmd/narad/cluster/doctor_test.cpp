#include "cmd/narad/cluster/doctor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/text.h"

namespace narad::cli::doctor {
namespace {

using ::testing::HasSubstr;

TEST(Doctor, ManyAffected_AreShortenedOnlyInText) {
  EXPECT_EQ(findings_text({}), "No problems found.\n");
  Finding finding{
      findings::Severity::warning, "one_copy", "A problem.", {}, "Run narad topic edit"};
  for (int i = 0; i < 10; ++i) finding.affected.push_back(cat("t", i));
  const std::string json = findings::findings_json({finding});
  EXPECT_THAT(json, HasSubstr(R"("t9"],"remedy":)"));
  EXPECT_THAT(
      findings_text(read_findings(json).value()),
      HasSubstr("    t7\n    and 2 more, which -o json lists\n  Remedy: Run narad topic edit"));
  EXPECT_EQ(read_findings("{}").error().code(), Errc::data_loss);
}

}  // namespace
}  // namespace narad::cli::doctor
