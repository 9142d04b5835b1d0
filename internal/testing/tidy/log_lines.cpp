#include <algorithm>
#include <array>

#include "internal/testing/tidy/tidy.h"
#include "pkg/base/text.h"

namespace narad::tidy {
namespace {

struct LogLine {
  std::string message;  // empty: it is put together at run time
  std::size_t line = 0;
};

// The string literals that stand one behind the other at `at`, as one. REQUIRES: no comment between
// them, no raw ones.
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

std::vector<LogLine> warnings_of(std::string_view text) {
  constexpr std::array<std::string_view, 2> kMacros{"NARAD_LOG_WARN(", "NARAD_LOG_ERROR("};
  const std::string code = code_only(text);  // as long as the text
  std::vector<LogLine> out;
  for (const std::string_view macro : kMacros) {
    for (std::size_t at = code.find(macro); at != code.npos; at = code.find(macro, at + 1)) {
      const std::size_t comma = code.find(',', at);  // behind the sink
      const auto line = 1 + std::count(code.begin(), code.begin() + static_cast<long>(at), '\n');
      out.push_back(
          {comma == code.npos ? "" : literals_at(text, comma + 1), static_cast<std::size_t>(line)});
    }
  }
  return out;
}

// What a page sets in backticks, up to an ellipsis.
std::vector<std::string_view> quoted_in(std::string_view page) {
  std::vector<std::string_view> out;
  for (std::size_t at = page.find('`'); at != page.npos; at = page.find('`', at)) {
    const std::size_t end = page.find_first_of("`\n", at + 1);
    if (end == page.npos) break;
    std::string_view quoted = page.substr(at + 1, end - at - 1);
    quoted = quoted.substr(0, quoted.find("…"));
    while (quoted.ends_with(' ')) quoted.remove_suffix(1);
    if (!quoted.empty()) out.push_back(quoted);
    at = end + 1;
  }
  return out;
}

bool names(std::string_view quoted, std::string_view message) {
  constexpr long kWordsMin = 3;
  if (quoted == message) return true;
  return message.starts_with(quoted) &&
         std::count(quoted.begin(), quoted.end(), ' ') + 1 >= kWordsMin;
}

}  // namespace

Findings check_log_lines(const Tree& tree, std::string_view page) {
  const std::vector<std::string_view> quoted = quoted_in(page);
  Findings out;
  for (const SourceFile& file : tree) {
    if (!file.path.starts_with("internal/") || !is_cpp(file.path) || is_test(file.path)) continue;
    for (const LogLine& l : warnings_of(file.text)) {
      const bool known = std::any_of(quoted.begin(), quoted.end(), [&](std::string_view q) {
        return !l.message.empty() && names(q, l.message);
      });
      if (known) continue;
      out.push_back({file.path, l.line, "log-line",
                     l.message.empty() ? std::string("a warning begins with fixed words")
                                       : cat("operators find no \"", l.message,
                                             "\": say what it means and what to do")});
    }
  }
  return out;
}

}  // namespace narad::tidy
