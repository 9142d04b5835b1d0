#pragma once
// A blocking helper that reads a whole file into memory.
#include <string>

#include "pkg/base/result.h"

namespace narad::cli {

// Returns the file's contents. Fails with Error::system ("read PATH") if the file cannot be opened
// or read, and with too_large if it exceeds `limit` bytes.
Result<std::string> read_whole(const std::string& path, std::size_t limit);

}  // namespace narad::cli
