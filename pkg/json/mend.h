#pragma once
// Makes the strings of a JSON text valid Unicode. Pure.
#include <string>
#include <string_view>

namespace narad::json {

// Replaces each byte that is not UTF-8, and each escape that names half of a surrogate pair, with
// '?'. Python and JavaScript write such escapes for undecodable bytes and for a cut character.
std::string with_mended_strings(std::string_view text);

}  // namespace narad::json
