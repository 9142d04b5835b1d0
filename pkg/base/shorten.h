#pragma once
// Truncation of UTF-8 text, for fields and messages with a size limit.
#include <string>
#include <string_view>

#include "pkg/base/utf8.h"

namespace narad {

// Returns at most `bytes_max` bytes of `text`, cut at a character boundary. If anything was cut,
// `mark` is appended; it does not count towards the limit.
inline std::string shortened(std::string_view text, std::size_t bytes_max,
                             std::string_view mark = {}) {
  if (text.size() <= bytes_max) return std::string(text);
  std::size_t end = bytes_max;
  while (end > 0 && continues_character(text[end])) --end;
  return std::string(text.substr(0, end)).append(mark);
}

// Like shortened(), but replaces the middle with "...". This suits a message that quotes long
// input, because the reason and the advice usually follow the quotation.
inline std::string abridged(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return std::string(text);
  std::size_t tail = text.size() - bytes_max / 2;
  while (tail < text.size() && continues_character(text[tail])) ++tail;
  return shortened(text, bytes_max / 2, "...").append(text.substr(tail));
}

}  // namespace narad
