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

std::string code(std::string_view text) { return cat("`", text, "`"); }

std::string settings_reference() {
  std::string out;
  std::string section;
  std::vector<std::string> for_tests;
  for (const SettingInfo& setting : describe_settings()) {
    if (setting.path.starts_with("timing.")) {
      for_tests.push_back(code(setting.path));
      continue;
    }
    if (const std::string own = setting.path.substr(0, setting.path.find('.')); own != section) {
      section = own;
      out += cat("\n## ", section, "\n\n");
    }
    std::vector<std::string> details;
    if (!setting.env.empty()) details.push_back(code(setting.env));
    if (!setting.default_value.empty()) details.push_back("default " + code(setting.default_value));
    out += cat("- ", code(setting.path), details.empty() ? "" : cat(" (", joined(details), ")"),
               ": ", escape_markdown(setting.meaning), "\n");
  }
  return cat(
      out,
      "\n## timing\n\nThese settings are for tests. The node refuses them unless it runs with "
      "`--dev` or `NARAD_TESTING=1`, and `man narad.json` describes them:\n",
      joined(for_tests), ".\n");
}

std::string_view name_of(metrics::Type type) {
  if (type == metrics::Type::counter) return "counter";
  return type == metrics::Type::gauge ? "gauge" : "histogram";
}

std::string metrics_reference() {
  std::vector<metrics::Family> families = metrics::narad_families();
  std::ranges::sort(families, {}, &metrics::Family::name);
  std::string out = "\n";
  for (const metrics::Family& family : families) {
    std::string labels;
    for (const std::string_view label : family.labels) {
      labels += cat(labels.empty() ? "{" : ",", label);
    }
    out += cat("- `", family.name, labels, labels.empty() ? "" : "}", "` (", name_of(family.type),
               "): ", escape_markdown(family.help), "\n");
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
