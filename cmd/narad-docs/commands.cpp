// Renders docs/cli.md. What many commands share is explained once.
#include <algorithm>

#include "cmd/narad-docs/reference.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/parsing/help_parts.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::docs {
namespace {

using cli::CommandPath;
using cli::CommandSpec;
using cli::FlagSpec;

// A command refers to an earlier one for the flags that they share, if that replaces descriptions
// of this many characters.
constexpr std::size_t kSharedHelpMin = 64;

bool same_flag(const FlagSpec& a, const FlagSpec& b) {
  return cli::flag_column(a) == cli::flag_column(b) && cli::flag_help(a) == cli::flag_help(b);
}

bool has_flag(const std::vector<FlagSpec>& flags, const FlagSpec& flag) {
  return std::ranges::any_of(flags, [&](const FlagSpec& other) { return same_flag(other, flag); });
}

// Returns how a usage line shows a flag that the page's introduction explains: -y, or a common form
// of -o. Returns nothing for any other flag.
std::string_view usage_of(const FlagSpec& flag) {
  if (same_flag(flag, cli::kYes)) return " [-y]";
  if (same_flag(flag, cli::kTextOutput)) return " [-o text|json]";
  if (same_flag(flag, cli::kJsonOutput)) return " [-o json|text]";
  return same_flag(flag, cli::kOutput) ? " [-o FORMAT]" : "";
}

std::string link_to(const CommandPath& path, std::string_view label) {
  std::string anchor = path.text();
  std::ranges::replace(anchor, ' ', '-');
  return cat("[", label, "](#", anchor, ")");
}

// Returns the name of a command without the first `steps` words.
std::string name_below(CommandPath path, std::ptrdiff_t steps) {
  path.steps.erase(path.steps.begin(), path.steps.begin() + steps);
  return path.text();
}

std::string flag_list(const std::vector<FlagSpec>& flags) {
  if (flags.empty()) return "";
  std::string out = "\nFlags:\n\n";
  for (const FlagSpec& flag : flags) {
    const std::string column = cli::flag_column(flag);
    out += cat("- `", column.substr(column.find('-')), "`: ", escape_markdown(cli::flag_help(flag)),
               "\n");
  }
  return out;
}

// Describes `flags`. Those that an earlier command of the same group has too are only named.
std::string flags_of(const CommandPath& path, std::vector<FlagSpec> flags) {
  CommandPath earlier = path;
  for (const CommandSpec& sibling : path.steps[path.steps.size() - 2]->children) {
    if (&sibling == &path.leaf()) break;
    std::vector<std::string> shared;
    std::size_t help_size = 0;
    for (const FlagSpec& flag : flags) {
      if (!has_flag(sibling.flags, flag)) continue;
      shared.push_back(cat("`--", flag.name, "`"));
      help_size += cli::flag_help(flag).size();
    }
    if (help_size < kSharedHelpMin) continue;
    std::erase_if(flags, [&](const FlagSpec& flag) { return has_flag(sibling.flags, flag); });
    earlier.steps.back() = &sibling;
    return cat(flag_list(flags), flags.empty() ? "\nTakes " : "\nAlso takes ", joined(shared),
               ", as ", link_to(earlier, earlier.text()), " does.\n");
  }
  return flag_list(flags);
}

// Converts a command's details: paragraphs, list items ("- "), and preformatted lines, which are
// indented by two spaces. An indented line directly after a list item continues that item.
std::string details_of(std::string_view text) {
  enum class Block : std::uint8_t { none, paragraph, list, code };
  std::string out;
  Block previous = Block::none;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    Block block = line.empty() ? Block::none : Block::paragraph;
    if (line.starts_with("- ")) block = Block::list;
    if (line.starts_with("  ")) block = previous == Block::list ? Block::list : Block::code;
    if (block != previous) {
      if (previous == Block::code) out += "```\n";
      if (block != Block::none) out += block == Block::code ? "\n```\n" : "\n";
    }
    if (block == Block::code) {
      out += cat(line.substr(2), "\n");
    } else if (block != Block::none) {
      out += escape_markdown(line) + "\n";
    }
    previous = block;
  }
  return previous == Block::code ? out + "```\n" : out;
}

std::string command_section(const CommandPath& path) {
  const CommandSpec& command = path.leaf();
  std::string usage = command.operands.empty() ? "" : cat(" ", command.operands);
  std::vector<FlagSpec> flags;
  for (const FlagSpec& flag : command.flags) {
    if (const std::string_view shown = usage_of(flag); !shown.empty()) {
      usage += shown;
    } else {
      flags.push_back(flag);
    }
  }
  std::string out = cat("\n## ", path.text(), "\n");
  if (command.run != nullptr && !usage.empty()) out += cat("\n`", path.text(), usage, "`\n");
  out += cat("\n", escape_markdown(command.summary), ".");
  if (!command.alias.empty()) out += cat(" Alias: `", command.alias, "`.");
  return cat(out, "\n", details_of(command.details), flags_of(path, std::move(flags)));
}

}  // namespace

std::string commands_reference(const CommandSpec& root) {
  std::string index;
  std::string sections;
  std::vector<std::string> offline;
  cli::for_each_path(CommandPath{{&root}}, [&](const CommandPath& path) {
    const CommandSpec& command = path.leaf();
    if (&command == &root) return;
    if (path.steps.size() == 2) {
      index += cat("\n- ", link_to(path, path.text()));
    } else {
      const bool first = &command == &path.steps[1]->children.front();
      index += cat(first ? ": " : ", ", link_to(path, name_below(path, 2)));
    }
    if (command.run != nullptr && !command.connects) {
      offline.push_back(cat("`", name_below(path, 1), "`"));
    }
    sections += command_section(path);
  });
  return cat("\n## Commands\n", index,
             "\n\n## Connection flags\n\nEvery command takes these flags, except ", joined(offline),
             ".\n", flag_list(cli::connection_flags()), sections);
}

}  // namespace narad::docs
