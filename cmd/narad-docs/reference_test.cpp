#include "cmd/narad-docs/reference.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/spec.h"
#include "internal/core/config/config.h"
#include "internal/core/metrics/narad_metrics.h"
#include "pkg/base/text.h"

namespace narad::docs {
namespace {

using ::testing::HasSubstr;

TEST(Reference, GeneratedPages_AreCurrent) {
  for (const Page& page : reference_pages()) {
    const std::string current = read_file(page.path);
    const auto expected = updated(page, current);
    ASSERT_TRUE(expected) << expected.error().text();
    EXPECT_TRUE(expected.value() == current) << page.path << " is out of date: run ./dev docs";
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

TEST(Reference, LogMessages_AreListedOnceUnderTheClosestSubject) {
  const std::string call = "NARAD_LOG_WARN(log, \"late\");\n";
  const std::string page = log_messages_reference(
      {{"internal/new/x.cpp", "// Operator: B.\nNARAD_LOG_ERROR(log, \"odd\");\n" + call},
       {"internal/storage/partitions/clock_watch.cpp", "// Operator: A.\n" + call}});
  EXPECT_EQ(page,
            "\n## Clocks\n\n- `late`: A.\n"
            "\n## Other errors\n\n- `odd` (ERROR): B.\n");
}

TEST(Reference, LogMessagesWithOneExplanation_ShareAnEntry) {
  const std::string page = log_messages_reference(
      {{"internal/new/x.cpp", "// Operator: A.\nNARAD_LOG_ERROR(log, \"odd\");\n"},
       {"internal/new/y.cpp", "// Operator: A.\nNARAD_LOG_WARN(log, \"late\");\n"}});
  EXPECT_EQ(page, "\n## Other errors\n\n- `late`,\n  `odd` (ERROR): A.\n");
}

TEST(Reference, AlertRule_BecomesASection) {
  const std::string page = alerts_reference(R"(groups:
  - name: narad-nodes
    rules:
      - alert: NaradDown
        expr: >-
          up == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanize }} {{ if eq $value 1.0 }}is{{ else }}are{{ end }} in {{ $labels.job }}."
          description: >-
            Start them
            for: good.
          # See: [A](a.md)
          # See: [B](b.md)
          runbook_url: file:///alerts.md#naraddown
)");
  EXPECT_EQ(page,
            "\n## Nodes\n\n### NaradDown\n\nCritical after 2m: *value* are in *job*.\n\n"
            "Start them for: good. See [A](a.md), [B](b.md).\n");
}

int run_nothing(const cli::Arguments&, cli::Terminal&) { return 0; }

TEST(Reference, SharedFlags_AreExplainedOnceAndNamedEverywhere) {
  const std::string long_help(64, 'C');
  const std::vector<cli::FlagSpec> flags = {
      {.name = "a", .kind = cli::FlagKind::boolean, .help = "A"},
      {.name = "b", .kind = cli::FlagKind::boolean, .help = "B"},
      {.name = "c", .kind = cli::FlagKind::boolean, .help = long_help},
      cli::kYes,
      cli::kJsonOutput};
  const cli::CommandSpec root = {
      .name = "x",
      .children = {
          {.name = "add", .summary = "Add", .flags = flags, .connects = true, .run = run_nothing},
          {.name = "edit", .summary = "Edit", .flags = flags, .run = run_nothing}}};
  const std::string page = commands_reference(root);
  EXPECT_THAT(page, HasSubstr("\n`x add [-y] [-o json|text]`\n"));
  EXPECT_THAT(page, HasSubstr("Takes `--a`, `--b`, `--c`, as [x add](#x-add) does."));
  EXPECT_THAT(page, HasSubstr("- `--a`: A\n"));
  EXPECT_EQ(page.find("- `--a`: A\n"), page.rfind("- `--a`: A\n"));
  EXPECT_THAT(page, HasSubstr("except `edit`."));
}

TEST(Reference, MarkdownCharacters_StayText) {
  EXPECT_EQ(escape_markdown("<b> a|b [x] refunds-* `<c>*`"), R"(\<b> a\|b \[x] refunds-\* `<c>*`)");
}

}  // namespace
}  // namespace narad::docs
