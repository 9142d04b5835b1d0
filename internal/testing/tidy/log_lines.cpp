#include <algorithm>
#include <set>
#include <utility>

#include "internal/testing/tidy/tidy.h"
#include "pkg/base/text.h"

namespace narad::tidy {
namespace {

constexpr std::string_view kExplanationMarker = "// Operator:";

// The text that starts a log call, and the call's level. The message follows the next comma.
constexpr std::pair<std::string_view, std::string_view> kLogForms[] = {
    {"NARAD_LOG_WARN(", "WARN"},
    {"NARAD_LOG_ERROR(", "ERROR"},
    {"{LogLevel::warn,", "WARN"},
    {"{LogLevel::error,", "ERROR"},
    {"NARAD_LOG(", ""}};

bool is_node_source(std::string_view path) {
  const bool in_node =
      path.starts_with("pkg/") || path.starts_with("internal/") || path.starts_with("cmd/narad/");
  return in_node && is_cpp(path) && !is_test(path);
}

// Joins the adjacent string literals at `at`. REQUIRES: none is raw, and no comment separates them.
std::string literals_at(std::string_view text, std::size_t at) {
  std::string out;
  for (;;) {
    at = text.find_first_not_of(" \t\n", at);
    if (at == std::string_view::npos || text[at] != '"') return out;
    for (++at; at < text.size() && text[at] != '"'; ++at) {
      if (text[at] == '\\') ++at;
      out += text[at];
    }
    ++at;
  }
}

// Reads the explanation from the comment lines directly above the call, if they have one.
void read_explanation(const std::vector<std::string_view>& lines, LogCall& call) {
  std::string rest;
  for (std::size_t number = call.line - 1; number > 0; --number) {
    const std::string_view line = unindented(lines[number - 1]);
    if (!line.starts_with("// ")) return;
    if (line.starts_with(kExplanationMarker)) {
      call.explanation = unindented(cat(line.substr(kExplanationMarker.size()), rest));
      call.explanation_line = number;
      return;
    }
    rest.insert(0, line.substr(2));
  }
}

void add_log_calls(const SourceFile& file, std::vector<LogCall>& out) {
  const std::string code = code_only(file.text);  // has the same offsets as the text
  const std::vector<std::string_view> lines = lines_of(file.text);
  std::map<std::size_t, std::string_view> levels;  // by offset
  for (const auto& [start, level] : kLogForms) {
    for (std::size_t at = code.find(start); at != code.npos; at = code.find(start, at + 1)) {
      levels[at] = level;
    }
  }
  for (const auto& [at, level] : levels) {
    LogCall call;
    call.path = file.path;
    call.line = 1 + static_cast<std::size_t>(std::ranges::count(code.substr(0, at), '\n'));
    if (lines[call.line - 1].starts_with("#define")) continue;
    call.level = level;
    const std::size_t comma = code.find(',', at);
    if (comma != code.npos) call.message = literals_at(file.text, comma + 1);
    read_explanation(lines, call);
    out.push_back(std::move(call));
  }
}

void find_stray_explanations(const SourceFile& file, const std::vector<LogCall>& calls,
                             Findings& out) {
  std::size_t number = 0;
  for (const std::string_view line : lines_of(file.text)) {
    ++number;
    if (!unindented(line).starts_with(kExplanationMarker)) continue;
    const bool used = std::ranges::any_of(calls, [&](const LogCall& call) {
      return call.explanation_line == number && call.path == file.path;
    });
    if (!used) out.push_back({file.path, number, "log-line", "no log call follows this comment"});
  }
}

}  // namespace

std::vector<LogCall> log_calls_of(const Tree& tree) {
  std::vector<LogCall> calls;
  for (const SourceFile& file : tree) {
    if (is_node_source(file.path)) add_log_calls(file, calls);
  }
  return calls;
}

Findings check_log_lines(const Tree& tree) {
  const std::vector<LogCall> calls = log_calls_of(tree);
  Findings out;
  const auto complain = [&out](const LogCall& call, std::string text) {
    out.push_back({call.path, call.line, "log-line", std::move(text)});
  };
  std::set<std::pair<std::string_view, std::string>> explained;
  for (const LogCall& call : calls) {
    if (!call.explanation.empty() && !explained.emplace(call.level, call.message).second) {
      complain(call, cat("\"", call.message, "\" is already explained at another call"));
    }
  }
  for (const LogCall& call : calls) {
    if (call.level.empty()) {
      complain(call, "use the macro of one level, such as NARAD_LOG_WARN");
    } else if (call.message.empty()) {
      complain(call, "the message of a warning must be a literal");
    } else if (!explained.contains({call.level, call.message})) {
      complain(call, cat("say what \"", call.message, "\" means and what to do, in a comment \"",
                         kExplanationMarker, " ...\" directly above the call"));
    }
  }
  for (const SourceFile& file : tree) {
    if (is_node_source(file.path)) find_stray_explanations(file, calls, out);
  }
  return out;
}

}  // namespace narad::tidy
