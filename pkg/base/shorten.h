#pragma once
// Text of any length where there is room for some of it only.
#include <string>
#include <string_view>

namespace narad {

// At most `bytes_max` bytes of it, cut between characters, and then `mark` if anything was cut.
inline std::string shortened(std::string_view text, std::size_t bytes_max,
                             std::string_view mark = {}) {
  if (text.size() <= bytes_max) return std::string(text);
  std::size_t end = bytes_max;
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;
  return std::string(text.substr(0, end)).append(mark);
}

}  // namespace narad
