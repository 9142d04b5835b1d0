#include "cmd/narad-docs/reference.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "cmd/narad/spec.h"
#include "internal/core/config/config.h"
#include "internal/core/config/meanings.h"
#include "internal/core/metrics/narad_metrics.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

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
  std::vector<std::string> ignored;
  for (const SettingInfo& setting : describe_settings()) {
    if (is_ignored_setting(setting.path)) {
      ignored.push_back(code_cell(setting.path));
      continue;
    }
    if (const std::string own = setting.path.substr(0, setting.path.find('.')); own != section) {
      section = own;
      out += cat("\n## ", section, "\n\n| Key and variable | Default | Meaning |\n|---|---|---|\n");
    }
    out += cat("| ", code_cell(setting.path), setting.env.empty() ? "" : "<br>",
               code_cell(setting.env), " | ", code_cell(setting.default_value), " | ",
               escape_markdown(setting.meaning), " |\n");
  }
  return cat(out,
             "\n## Ignored settings\n\nThese settings and their variables are accepted for "
             "compatibility and ignored, with a warning:\n",
             joined(ignored), ".\n");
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

tidy::Tree read_sources() {
  tidy::Tree tree;
  for (const char* top : {"pkg", "internal", "cmd/narad"}) {
    std::error_code ec;  // outside the repository, main() reports the first page as missing
    for (const auto& entry : std::filesystem::recursive_directory_iterator(top, ec)) {
      const std::string path = entry.path().generic_string();
      if (tidy::is_cpp(path)) tree.push_back({path, read_file(path)});
    }
  }
  return tree;
}

}  // namespace

std::string read_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path, std::ios::binary).rdbuf();
  return std::move(text).str();
}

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
  return {{"docs/alerts.md", alerts_reference(read_file("packaging/monitoring/alerts.yml"))},
          {"docs/cli.md", commands_reference(cli::root_command())},
          {"docs/configuration.md", settings_reference()},
          {"docs/log-messages.md", log_messages_reference(read_sources())},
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
