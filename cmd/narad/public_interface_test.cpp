// Checks that no route, command, flag, setting or metric recorded in testdata/compat/interface.txt
// disappears, unless that file retires it.
#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <set>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/spec.h"
#include "internal/core/config/config.h"
#include "internal/core/config/retired_settings.h"
#include "internal/core/metrics/narad_metrics.h"
#include "internal/frontend/api/routes.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

using Lines = std::set<std::string>;

constexpr const char* kRecord = "testdata/compat/interface.txt";

void add_flags(const std::string& path, const std::vector<FlagSpec>& flags, Lines& lines) {
  for (const FlagSpec& flag : flags) {
    lines.insert(cat("flag ", path, " --", flag.name));
    if (flag.short_name != 0) lines.insert(cat("flag ", path, " -", flag.short_name));
  }
}

void add_command(const std::string& parent, const CommandSpec& command, Lines& lines) {
  const std::string path = cat(parent, command.name);
  lines.insert("command " + path);
  if (!command.alias.empty()) lines.insert(cat("command ", parent, command.alias));
  if (command.connects) lines.insert(cat("flag ", path, " <connection>"));
  add_flags(path, command.flags, lines);
  add_flags(path, command.retired_flags, lines);
  for (const CommandSpec& child : command.children) add_command(path + " ", child, lines);
}

// Includes the retired flags and settings that are still accepted.
Lines offered() {
  Lines lines;
  for (const api::RouteSpec& route : api::route_table({}))
    lines.insert(cat("route ", route.pattern));
  add_command("", root_command(), lines);
  add_flags("<connection>", connection_flags(), lines);
  for (const SettingInfo& setting : describe_settings()) {
    if (!setting.path.empty()) lines.insert("setting " + setting.path);
    if (!setting.env.empty()) lines.insert("variable " + setting.env);
  }
  for (const RetiredSetting& setting : retired_settings()) {
    lines.insert(cat("setting ", setting.path));
    if (!setting.env.empty()) lines.insert(cat("variable ", setting.env));
  }
  for (const metrics::Family& family : metrics::narad_families()) {
    std::string line = cat("metric ", family.name);
    for (const std::string_view label : family.labels) line += cat(" ", label);
    lines.insert(std::move(line));
  }
  return lines;
}

struct InterfaceRecord {
  Lines entries;
  std::map<std::string, std::string> retired;  // with the upgrade step of each
};

InterfaceRecord recorded() {
  constexpr std::string_view kRetired = "retired ", kArrow = " => ";
  InterfaceRecord record;
  std::ifstream in(kRecord);
  for (std::string line; std::getline(in, line);) {
    if (line.starts_with(kRetired)) {
      const std::size_t arrow = line.find(kArrow);
      record.retired[line.substr(0, arrow).substr(kRetired.size())] =
          arrow == line.npos ? "" : line.substr(arrow + kArrow.size());
    } else if (!line.empty() && line[0] != '#') {
      record.entries.insert(line);
    }
  }
  return record;
}

std::string only_in(const Lines& these, const Lines& others) {
  std::string text;
  for (const std::string& line : these) {
    if (!others.contains(line)) text += line + "\n";
  }
  return text;
}

TEST(PublicInterface, EverythingRecorded_IsStillOfferedOrRetired) {
  InterfaceRecord record = recorded();
  ASSERT_FALSE(record.entries.empty());
  for (const auto& [entry, step] : record.retired) record.entries.erase(entry);
  const std::string gone = only_in(record.entries, offered());
  EXPECT_TRUE(gone.empty()) << "programs rely on these, so restore or retire them:\n" << gone;
}

TEST(PublicInterface, EverythingRetired_WasRecordedAndHasAnUpgradeStep) {
  const InterfaceRecord record = recorded();
  for (const auto& [entry, step] : record.retired) {
    // released_openapi_test.cpp checks the parts of the OpenAPI document.
    EXPECT_TRUE(record.entries.contains(entry) || entry.starts_with("openapi ")) << entry;
    EXPECT_NE(step, "") << entry;
  }
}

TEST(PublicInterface, EverythingOffered_IsRecorded) {
  const std::string added = only_in(offered(), recorded().entries);
  EXPECT_TRUE(added.empty()) << "add these lines to " << kRecord << ":\n" << added;
}

}  // namespace
}  // namespace narad::cli
