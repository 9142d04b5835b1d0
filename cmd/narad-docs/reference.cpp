#include "cmd/narad-docs/reference.h"

#include <algorithm>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/spec.h"
#include "internal/core/config/config.h"
#include "internal/core/metrics/narad_metrics.h"
#include "pkg/base/text.h"

namespace narad::docs {
namespace {

std::string code_cell(std::string_view text) {
  if (text.empty()) return "";
  std::string out = "`";
  for (const char c : text) out += c == '|' ? std::string("\\|") : std::string(1, c);
  return out + "`";
}

std::string settings_reference() {
  std::string out;
  std::string section;
  for (const SettingInfo& setting : describe_settings()) {
    if (const std::string own = setting.path.substr(0, setting.path.find('.')); own != section) {
      section = own;
      out += cat("\n## ", section, "\n\n| Key and variable | Default | Meaning |\n|---|---|---|\n");
    }
    out += cat("| ", code_cell(setting.path), setting.env.empty() ? "" : "<br>",
               code_cell(setting.env), " | ", code_cell(setting.default_value), " | ",
               escape_markdown(setting.meaning), " |\n");
  }
  return out;
}

std::string_view name_of(metrics::Type type) {
  if (type == metrics::Type::counter) return "counter";
  return type == metrics::Type::gauge ? "gauge" : "histogram";
}

std::string metrics_reference() {
  std::vector<metrics::Family> families = metrics::narad_families();
  std::ranges::sort(families, {}, &metrics::Family::name);
  std::string out = "\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n";
  for (const metrics::Family& family : families) {
    std::string labels;
    for (const std::string_view label : family.labels) {
      labels += cat(labels.empty() ? "" : ", ", code_cell(label));
    }
    out += cat("| ", code_cell(family.name), " | ", name_of(family.type), " | ", labels, " | ",
               escape_markdown(family.help), " |\n");
  }
  return out;
}

std::string flag_table(const std::vector<cli::FlagSpec>& flags) {
  if (flags.empty()) return "";
  std::string out = "\n| Flag | Default | Meaning |\n|---|---|---|\n";
  for (const cli::FlagSpec& flag : flags) {
    std::string usage = flag.short_name != 0 ? cat("-", flag.short_name, ", ") : "";
    usage += cat("--", flag.name, flag.value_name.empty() ? "" : " ", flag.value_name);
    out += cat("| ", code_cell(usage), " | ", code_cell(flag.default_value), " | ",
               escape_markdown(flag.help), " |\n");
  }
  return out;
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

// Appends one row to `index` and one section to `sections` for each command below `path`.
void add_commands(const cli::CommandPath& path, std::string& index, std::string& sections) {
  for (const cli::CommandSpec& command : path.leaf().children) {
    cli::CommandPath own = path;
    own.steps.push_back(&command);
    const std::string name = own.text();
    std::string anchor = name;
    std::ranges::replace(anchor, ' ', '-');
    const std::string summary = escape_markdown(command.summary);
    index += cat("| [", name, "](#", anchor, ") | ", summary, " |\n");
    sections += cat("\n## ", name, "\n\n", summary, ".");
    if (!command.alias.empty()) sections += cat(" Alias: `", command.alias, "`.");
    sections += "\n";
    if (command.run != nullptr) {
      const bool has_flags = command.connects || !command.flags.empty();
      sections += cat("\n```\n", name, command.operands.empty() ? "" : " ", command.operands,
                      has_flags ? " [flags]" : "", "\n```\n");
    }
    sections += details_of(command.details) + flag_table(command.flags);
    if (command.connects && command.run != nullptr) {
      sections += "\nAccepts the [connection flags](#connection-flags).\n";
    }
    add_commands(own, index, sections);
  }
}

std::string cli_reference() {
  std::string index = "\n## Commands\n\n| Command | Purpose |\n|---|---|\n";
  std::string sections;
  add_commands({{&cli::root_command()}}, index, sections);
  return cat(index, "\n## Connection flags\n", flag_table(cli::connection_flags()), sections);
}

}  // namespace

std::string escape_markdown(std::string_view text) {
  std::string out;
  bool in_code = false;
  for (const char c : text) {
    if (c == '`') in_code = !in_code;
    if (c == '|' || (!in_code && std::string_view("\\*<[").find(c) != std::string_view::npos)) {
      out += '\\';
    }
    out += c;
  }
  return out;
}

std::vector<Page> reference_pages() {
  return {{"docs/cli.md", cli_reference()},
          {"docs/configuration.md", settings_reference()},
          {"docs/metrics.md", metrics_reference()},
          {"man/narad.1", cli::manual_page()}};
}

Result<std::string> updated(const Page& page, std::string_view current) {
  if (!page.path.ends_with(".md")) return page.generated;
  const std::size_t marker = current.find(kMarker);
  if (marker == std::string_view::npos) {
    return Error(Errc::invalid_argument,
                 cat(page.path, " has no marker line. Add this after its introduction: ", kMarker));
  }
  return cat(current.substr(0, marker), kMarker, page.generated);
}

}  // namespace narad::docs
