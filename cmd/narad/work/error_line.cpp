#include "cmd/narad/work/error_line.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "internal/core/model/queues/receipt.h"

namespace narad::cli::work {
namespace {

constexpr std::string_view kBlanks = " \t\r\n", kLineEnds = "\r\n";
constexpr std::size_t kTraceBytesMax = 32U << 10U;

std::string without_colours(std::string text) {
  for (std::size_t at = 0; (at = text.find("\x1b[", at)) != text.npos;) {
    const std::size_t end = text.find_first_not_of("0123456789;", at + 2);
    text.erase(at, end == text.npos ? end : end + 1 - at);
  }
  return text;
}

std::vector<std::string_view> filled_lines(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    if (!without_blanks(line).empty()) lines.push_back(line);
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
  return lines;
}

bool is_frame(std::string_view line) {
  const std::string_view text = without_blanks(line);
  return text.data() != line.data() && (text.starts_with("at ") || text.starts_with("... "));
}

// Returns an empty line unless the output ends with a stack trace.
std::string_view head_of_trace(std::string_view output) {
  const std::vector<std::string_view> lines = filled_lines(output);
  if (lines.empty()) return {};
  const auto backwards = std::views::reverse(lines);
  auto head = backwards.end();
  if (lines.back().starts_with('\t') && lines.back().find(".go:") != std::string_view::npos) {
    head = std::ranges::find_if(backwards, [](std::string_view line) {
      return line.starts_with("panic: ") || line.starts_with("fatal error: ");
    });
  } else if (is_frame(lines.back()) || lines.back().starts_with("Node.js v")) {
    head = std::find_if_not(std::ranges::find_if(backwards, is_frame), backwards.end(), is_frame);
  }
  return head == backwards.end() ? std::string_view() : *head;
}

}  // namespace

std::string_view without_blanks(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

void LastLine::add(std::string_view output) {
  tail_ += output.substr(output.size() - std::min(output.size(), kTraceBytesMax));
  if (tail_.size() > 2 * kTraceBytesMax) tail_.erase(0, tail_.size() - kTraceBytesMax);
  const std::size_t text_end = output.find_last_not_of(kBlanks) + 1;
  const std::size_t line_end = std::min(output.find_first_of(kLineEnds, text_end), output.size());
  if (text_end > 0) {
    const std::size_t start = output.find_last_of(kLineEnds, text_end - 1) + 1;
    if (has_ended_ || start > 0) line_.clear();
    line_ += output.substr(start, line_end - start);
    has_ended_ = false;
  } else if (!has_ended_) {
    line_ += output.substr(0, line_end);
  }
  has_ended_ = has_ended_ || line_end < output.size();
  if (line_.size() > 2 * kRejectReasonBytesMax)
    line_.erase(kRejectReasonBytesMax, line_.size() - 2 * kRejectReasonBytesMax);
}

std::string LastLine::text() const {
  const std::string_view head = head_of_trace(tail_);
  return without_colours(head.empty() ? line_ : std::string(head));
}

std::string first_line_of_body(std::string_view body) {
  body = without_blanks(body);
  const std::string_view first = without_blanks(body.substr(0, body.find_first_of(kLineEnds)));
  if (first != "{" && first != "[") return std::string(first);
  std::string joined;
  for (const std::string_view line : filled_lines(body.substr(0, kTraceBytesMax)))
    joined += without_blanks(line);
  return joined;
}

}  // namespace narad::cli::work
