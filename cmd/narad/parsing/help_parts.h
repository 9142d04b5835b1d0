#pragma once
// What the help texts (help.cpp) and the manual pages (manual_pages.cpp) have in common.
#include "cmd/narad/spec.h"

namespace narad::cli {

// The markup of CommandSpec::details.
inline constexpr std::string_view kListItem = "- ";
inline constexpr std::string_view kPreformatted = "  ";

std::vector<std::string_view> lines_of(std::string_view text);
// Returns a flag's names and placeholder, such as "  -o, --output text|json".
std::string flag_column(const FlagSpec& f);
// Returns a flag's description, with its default.
std::string flag_help(const FlagSpec& f);
std::string usage_line(const CommandPath& path);

inline CommandPath root_path() { return {{&root_command()}}; }

// Calls `visit` for the command or group and all below it, in the order of the table.
template <class F>
void for_each_path(const CommandPath& path, const F& visit) {
  visit(path);
  for (const CommandSpec& child : path.leaf().children) {
    CommandPath next = path;
    next.steps.push_back(&child);
    for_each_path(next, visit);
  }
}

}  // namespace narad::cli
