#include "cmd/narad/cluster/doctor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli::doctor {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::vector<std::string> diagnosis(const Facts& facts) {
  std::vector<std::string> lines;
  for (const Finding& f : findings::diagnose(facts)) {
    lines.push_back(cat(f.severity == findings::Severity::critical ? "! " : "", f.check, " [",
                        joined(f.affected, "; "), "]"));
  }
  return lines;
}

TEST(Doctor, Responses_BecomeFindings) {
  Facts facts;
  ASSERT_TRUE(read_member_facts(
      R"({"leader":"n1","members":[{"id":"n1","status":"alive","voter":true,"previous_secret":true,)"
      R"("clock_offset_ms":0,"node_status":{"quarantine":{"copies":2}}},)"
      R"({"id":"n2","status":"alive","clock_offset_ms":-3000,"partitions_data_missing":1,)"
      R"("certificates":[{"subject":"CN=n2","expires_at":1}]},)"
      R"({"id":"n3","status":"alive","status_error":"late\u001b"}]})",
      facts));
  ASSERT_TRUE(
      read_disk_facts(R"({"disks":[{"node":"n1","id":"d1","state":"unavailable"}]})", facts));
  EXPECT_THAT(diagnosis(facts),
              ElementsAre(HasSubstr("n1: d1 was unmounted"), "! disk_fault [n2: 1 partition]",
                          HasSubstr("CN=n2 expires"), "node_silent [n3: late\\x1b]",
                          "clock_skew [n1: 3 s ahead; n2: 3 s behind]",
                          "quarantined_copies [n1: 2 copies]", HasSubstr("n2: accepts one")));
  for (findings::MemberFacts& m : facts.members) m.previous_secret = true;
  EXPECT_THAT(findings::diagnose(facts).back().remedy, HasSubstr("--finish-rotation"));
  EXPECT_EQ(read_member_facts("{}", facts).error().code(), Errc::data_loss);
}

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
