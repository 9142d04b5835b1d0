// Checks that no route, command, flag, setting or metric recorded in testdata/compat/interface.txt
// disappears.
#include <gtest/gtest.h>

#include <fstream>
#include <set>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/spec.h"
#include "internal/core/config/config.h"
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
  for (const CommandSpec& child : command.children) add_command(path + " ", child, lines);
}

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
  for (const metrics::Family& family : metrics::narad_families()) {
    std::string line = cat("metric ", family.name);
    for (const std::string_view label : family.labels) line += cat(" ", label);
    lines.insert(std::move(line));
  }
  return lines;
}

Lines recorded() {
  Lines lines;
  std::ifstream in(kRecord);
  for (std::string line; std::getline(in, line);) {
    if (!line.empty() && line[0] != '#') lines.insert(line);
  }
  return lines;
}

std::string only_in(const Lines& these, const Lines& others) {
  std::string text;
  for (const std::string& line : these) {
    if (!others.contains(line)) text += line + "\n";
  }
  return text;
}

TEST(PublicInterface, EverythingRecorded_IsStillOffered) {
  ASSERT_FALSE(recorded().empty());
  const std::string gone = only_in(recorded(), offered());
  EXPECT_TRUE(gone.empty()) << "programs rely on these, so they must come back:\n" << gone;
}

TEST(PublicInterface, EverythingOffered_IsRecorded) {
  const std::string added = only_in(offered(), recorded());
  EXPECT_TRUE(added.empty()) << "add these lines to " << kRecord << ":\n" << added;
}

}  // namespace
}  // namespace narad::cli
