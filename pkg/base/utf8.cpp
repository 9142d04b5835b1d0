#include "pkg/base/utf8.h"

#include <algorithm>
#include <boost/nowide/utf/utf.hpp>
#include <cstdint>
#include <cstring>
#include <iterator>

namespace narad {
namespace {

using Utf8Codec = boost::nowide::utf::utf_traits<char>;
using Utf16Codec = boost::nowide::utf::utf_traits<char16_t>;

// Most text is ASCII, so it is skipped eight bytes at a time.
void skip_ascii(std::string_view& text) {
  for (std::uint64_t word = 0; text.size() >= sizeof word; text.remove_prefix(sizeof word)) {
    std::memcpy(&word, text.data(), sizeof word);
    if ((word & 0x8080808080808080U) != 0) return;
  }
}

}  // namespace

std::size_t first_character_size(std::string_view text) {
  const auto* at = text.begin();
  // Boost's two error values are above every code point.
  const bool valid = Utf8Codec::decode(at, text.end()) < boost::nowide::utf::incomplete;
  return valid ? static_cast<std::size_t>(at - text.begin()) : 0;
}

std::size_t utf8_prefix_size(std::string_view text) {
  std::string_view rest = text;
  for (std::size_t size = 1; size != 0; rest.remove_prefix(size)) {
    skip_ascii(rest);
    size = first_character_size(rest);
  }
  return text.size() - rest.size();
}

std::size_t count_characters(std::string_view text) {
  return static_cast<std::size_t>(
      std::ranges::count_if(text, [](char c) { return !continues_character(c); }));
}

void append_utf8(std::string& out, char32_t code_point) {
  Utf8Codec::encode(code_point, std::back_inserter(out));
}

std::optional<char32_t> join_surrogates(char16_t high, char16_t low) {
  if (!Utf16Codec::is_first_surrogate(high) || !Utf16Codec::is_second_surrogate(low))
    return std::nullopt;
  return Utf16Codec::combine_surrogate(high, low);
}

}  // namespace narad
