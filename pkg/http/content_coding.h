#pragma once
// Decompression of message bodies that have a Content-Encoding. These are pure functions that
// accept arbitrary bytes, and they may run on any thread.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"
#include "pkg/http/message.h"

namespace narad::http {

enum class Coding : std::uint8_t { identity, gzip, zstd };

// Returns the coding that the Content-Encoding fields name, or identity if there are none. Returns
// nullopt for an unknown coding, and for a body that was compressed more than once.
std::optional<Coding> content_coding(const Headers& headers);

// Decompresses `body`, which is one or more gzip members or zstd frames. The memory used is
// proportional to the result, whatever sizes the input declares. The time is linear in the sizes of
// the input and the result. Errors: too_large (the result would exceed `bytes_max`),
// invalid_argument (the input is damaged, truncated or followed by other bytes).
Result<std::string> decompress(Coding coding, std::string_view body, std::size_t bytes_max);

}  // namespace narad::http
