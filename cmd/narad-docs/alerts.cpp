// Renders docs/alerts.md from the Prometheus rules.
#include <algorithm>
#include <cctype>

#include "cmd/narad-docs/reference.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::docs {
namespace {

struct AlertRule {
  std::string_view group;
  std::string_view name;
  std::string_view severity = {};
  std::string_view pending_for = {};
  std::string_view summary = {};
  std::vector<std::string> description = {};  // its lines
  std::vector<std::string> links = {};
};

std::vector<AlertRule> parse_rules(std::string_view text) {
  std::vector<AlertRule> rules;
  std::string_view group;
  std::size_t description_indent = std::string_view::npos;  // of the key, while inside its block
  for (std::string_view line : tidy::lines_of(text)) {
    const std::size_t indent = std::min(line.find_first_not_of(' '), line.size());
    line.remove_prefix(indent);
    if (indent > description_indent) {
      rules.back().description.emplace_back(line);
      continue;
    }
    description_indent = std::string_view::npos;
    const std::size_t colon = line.find(": ");
    if (colon == std::string_view::npos) continue;
    const std::string_view key = line.substr(0, colon);
    const std::string_view value = line.substr(colon + 2);
    if (key == "- name") group = value.substr(value.find('-') + 1);  // without "narad-"
    if (key == "- alert") rules.push_back({.group = group, .name = value});
    if (rules.empty()) continue;
    AlertRule& rule = rules.back();
    if (key == "severity") rule.severity = value;
    if (key == "for") rule.pending_for = value;
    if (key == "summary") rule.summary = value.substr(1, value.size() - 2);  // without the quotes
    if (key == "description") description_indent = indent;
    if (key == "# See") rule.links.emplace_back(value);
  }
  return rules;
}

// Replaces each variable of a Prometheus template by its name in italics. Of a condition, it keeps
// the last branch.
std::string without_template(std::string_view text) {
  constexpr std::string_view kLabel = "$labels.";
  std::string out;
  std::size_t branch = 0;  // where the current condition starts in `out`
  for (;;) {
    const std::size_t open = text.find("{{ ");
    const std::size_t close = text.find(" }}", open);
    if (close == std::string_view::npos) return out + escape_markdown(text);
    out += escape_markdown(text.substr(0, open));
    const std::string_view action = text.substr(open + 3, close - open - 3);
    text.remove_prefix(close + 3);
    if (action.starts_with("if ")) branch = out.size();
    if (action == "else") out.resize(branch);
    if (action.starts_with("$value")) out += "*value*";
    if (action.starts_with(kLabel)) out += cat("*", action.substr(kLabel.size()), "*");
  }
}

std::string capitalised(std::string_view word) {
  std::string out(word);
  if (!out.empty()) out[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(out[0])));
  return out;
}

}  // namespace

std::string alerts_reference(std::string_view rules) {
  std::string out;
  std::string_view group;
  for (const AlertRule& rule : parse_rules(rules)) {
    if (rule.group != group) out += cat("\n## ", capitalised(rule.group), "\n");
    group = rule.group;
    out +=
        cat("\n### ", rule.name, "\n\n", capitalised(rule.severity),
            rule.pending_for.empty() ? "" : " after ", rule.pending_for, ": ",
            without_template(rule.summary), "\n\n", escape_markdown(joined(rule.description, " ")));
    if (!rule.links.empty()) out += cat(" See ", joined(rule.links), ".");
    out += "\n";
  }
  return out;
}

}  // namespace narad::docs
