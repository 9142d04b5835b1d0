#pragma once
// Blocking helpers that read and write whole files.
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::cli {

// Returns the file's contents. Fails with Error::system ("read PATH") if the file cannot be opened
// or read, and with too_large if it exceeds `limit` bytes.
Result<std::string> read_whole(const std::string& path, std::size_t limit);

// Replaces the file atomically and durably with one that has mode 0600.
Result<void> write_private_file(const std::string& path, std::string_view content);

}  // namespace narad::cli
