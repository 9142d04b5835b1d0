#include "cmd/narad/messages/line_splitter.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/base/text_file.h"

namespace narad::cli {
namespace {

using namespace std::string_view_literals;

// In these encodings a newline has several bytes, so splitting at LF would damage every message.
bool has_wide_mark(std::string_view text) {
  return text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
         text.starts_with("\0\0\xfe\xff"sv);
}

}  // namespace

void LineSplitter::feed(std::string_view bytes) {
  buffer_.erase(0, start_);
  start_ = 0;
  buffer_ += bytes;
}

Result<std::optional<Line>> LineSplitter::next() {
  while (start_ < buffer_.size()) {
    const std::size_t end = std::min(buffer_.find('\n', start_), buffer_.size());
    std::string_view text = std::string_view(buffer_).substr(start_, end - start_);
    if (lines_ == 0 && has_wide_mark(text)) {
      return Error(Errc::invalid_argument,
                   "the input is UTF-16 or UTF-32; convert it to UTF-8, for example with iconv");
    }
    if (lines_ == 0) text = without_byte_order_mark(text);
    if (text.ends_with('\r')) text.remove_suffix(1);
    if (text.size() > line_bytes_max_) {
      return Error(Errc::too_large, cat("line ", lines_ + 1, " is longer than ", line_bytes_max_,
                                        " bytes, the limit for a message"));
    }
    if (end == buffer_.size() && !finished_) break;
    if (lines_ == 0 && end == buffer_.size() && text.find('\r') != std::string_view::npos) {
      return Error(Errc::invalid_argument,
                   "the input's lines end with CR alone; convert them with tr '\\r' '\\n'");
    }
    start_ = std::min(end + 1, buffer_.size());
    ++lines_;
    if (!text.empty()) return std::optional(Line{lines_, std::string(text)});
    ++empty_lines_;
  }
  return std::optional<Line>();
}

}  // namespace narad::cli
