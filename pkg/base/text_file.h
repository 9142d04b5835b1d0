#pragma once
// Turns the bytes of a file that a user wrote into text. Narad reads such files as UTF-8, and
// guesses no other encoding. Line ends are left to the parser of each format. Pure.
#include <string_view>

#include "pkg/base/result.h"

namespace narad {

// Returns the text of a file, without its byte order mark. Returns invalid_argument with the first
// line that is not UTF-8 or has a zero byte. The error does not quote the file.
Result<std::string_view> text_of_file(std::string_view bytes);

// Drops a UTF-8 byte order mark and checks nothing. It is for secrets and messages, which may hold
// any bytes.
std::string_view without_byte_order_mark(std::string_view bytes);

}  // namespace narad
