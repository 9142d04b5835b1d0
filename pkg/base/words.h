#pragma once
// Counts, lists and suggestions in messages for people. Pure.
#include <cstdint>
#include <string>
#include <string_view>

namespace narad {

// Returns "1 move" or "4001 moves". `plural` is needed only if it is not the noun with an "s".
std::string counted(std::uint64_t count, std::string_view noun, std::string_view plural = {});
// The same with thousands separators: "4,001 moves".
std::string counted_with_commas(std::uint64_t count, std::string_view noun,
                                std::string_view plural = {});
// Returns "4,001".
std::string with_commas(std::uint64_t number);

// Counts the insertions, deletions, substitutions and swaps of adjacent bytes that turn one word
// into the other, ignoring case. The cost is the product of their sizes, so limit what users typed.
std::size_t edit_distance(std::string_view a, std::string_view b);

// Returns "a, b, c" for a range of strings. Empty strings at the start of the range are skipped.
template <class Strings>
std::string joined(const Strings& words, std::string_view separator = ", ") {
  std::string out;
  for (const auto& word : words) {
    if (!out.empty()) out += separator;
    out += word;
  }
  return out;
}

}  // namespace narad
