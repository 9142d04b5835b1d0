#pragma once
// Checks, measures and encodes UTF-8, with the codec of Boost.Nowide. Well-formed text has no
// surrogates, no overlong forms and nothing above U+10FFFF. Pure.
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace narad {

// Returns the size of the longest well-formed start of `text`.
std::size_t utf8_prefix_size(std::string_view text);
inline bool is_utf8(std::string_view text) { return utf8_prefix_size(text) == text.size(); }

// Returns the size of the first character, or 0 if it is malformed or `text` is empty.
std::size_t first_character_size(std::string_view text);

// Returns whether `byte` is the second, third or fourth byte of a character.
constexpr bool continues_character(char byte) { return (byte & 0xc0) == 0x80; }
// Returns the number of code points in well-formed text.
std::size_t count_characters(std::string_view text);

// REQUIRES: `code_point` is at most U+10FFFF.
void append_utf8(std::string& out, char32_t code_point);
// Returns the code point for two UTF-16 code units, or nullopt if they are not a surrogate pair.
std::optional<char32_t> join_surrogates(char16_t high, char16_t low);

}  // namespace narad
