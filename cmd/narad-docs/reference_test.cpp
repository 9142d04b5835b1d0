#include "cmd/narad-docs/reference.h"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "cmd/narad/spec.h"
#include "internal/core/config/config.h"
#include "internal/core/metrics/narad_metrics.h"
#include "pkg/base/text.h"

namespace narad::docs {
namespace {

TEST(Reference, GeneratedPages_AreCurrent) {
  for (const Page& page : reference_pages()) {
    std::ostringstream current;
    current << std::ifstream(page.path, std::ios::binary).rdbuf();
    const auto expected = updated(page, current.str());
    ASSERT_TRUE(expected) << expected.error().text();
    EXPECT_TRUE(expected.value() == current.str())
        << page.path << " is out of date: run ./dev docs";
  }
}

void expect_described(const cli::CommandSpec& command) {
  EXPECT_FALSE(command.summary.empty()) << command.name;
  for (const cli::FlagSpec& flag : command.flags) {
    EXPECT_FALSE(flag.help.empty()) << command.name << " --" << flag.name;
  }
  for (const cli::CommandSpec& child : command.children) expect_described(child);
}

TEST(Reference, EveryEntry_HasAMeaning) {
  for (const SettingInfo& setting : describe_settings()) {
    EXPECT_FALSE(setting.meaning.empty())
        << "add " << setting.path << " to internal/core/config/meanings.cpp";
  }
  for (const metrics::Family& family : metrics::narad_families()) {
    EXPECT_FALSE(family.help.empty()) << family.name;
  }
  for (const cli::CommandSpec& command : cli::root_command().children) expect_described(command);
}

TEST(Reference, Update_KeepsTheIntroductionAndReplacesTheRest) {
  const auto text = updated({"a.md", "new\n"}, cat("# Title\n", kMarker, "old\n"));
  ASSERT_TRUE(text);
  EXPECT_EQ(text.value(), cat("# Title\n", kMarker, "new\n"));
}

TEST(Reference, PageWithoutMarker_IsRefused) {
  const auto text = updated({"a.md", "new\n"}, "# Title\n");
  ASSERT_FALSE(text);
  EXPECT_EQ(text.error().code(), Errc::invalid_argument);
}

TEST(Reference, MarkdownCharacters_StayText) {
  EXPECT_EQ(escape_markdown("<b> a|b [x] refunds-* `<c>*`"), R"(\<b> a\|b \[x] refunds-\* `<c>*`)");
}

}  // namespace
}  // namespace narad::docs
