#pragma once
// Turns the text of any error into valid UTF-8 of a limited length. Pure.
#include <string>
#include <string_view>

namespace narad {

// Stands for the part that mended() has left out.
inline constexpr std::string_view kOmissionMark = " [...] ";

// Replaces each byte that is not valid UTF-8 with '?'. If the text exceeds `bytes_max`, it keeps
// the beginning and the end: a Java stack trace names its exception first, and a Python traceback
// last. REQUIRES: `bytes_max` exceeds the size of kOmissionMark.
std::string mended(std::string_view text, std::size_t bytes_max);

}  // namespace narad
