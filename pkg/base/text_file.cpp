#include "pkg/base/text_file.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/base/utf8.h"

namespace narad {

Result<std::string_view> text_of_file(std::string_view bytes) {
  const std::string_view text = without_byte_order_mark(bytes);
  const std::string_view readable =
      text.substr(0, std::min(utf8_prefix_size(text), text.find('\0')));
  if (readable.size() == text.size()) return text;
  return bad_input(
      cat("line ", 1 + std::ranges::count(readable, '\n'),
          ": this is not UTF-8 text (it may be UTF-16, Windows-1252 or binary); save it as UTF-8"));
}

std::string_view without_byte_order_mark(std::string_view bytes) {
  constexpr std::string_view kMark = "\xef\xbb\xbf";
  return bytes.starts_with(kMark) ? bytes.substr(kMark.size()) : bytes;
}

}  // namespace narad
