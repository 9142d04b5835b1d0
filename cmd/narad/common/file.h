#pragma once
// Blocking helpers that read and write whole files.
#include <sys/types.h>

#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::cli {

// Returns the file's contents. Fails with Error::system ("read PATH") if the file cannot be opened
// or read, and with too_large if it exceeds `limit` bytes.
Result<std::string> read_whole(const std::string& path, std::size_t limit);

// The mode and the owner of a new file. An id of -1 leaves that of the process.
struct FileAccess {
  mode_t mode = 0600;
  uid_t owner = static_cast<uid_t>(-1);
  gid_t group = static_cast<gid_t>(-1);
};

// Creates the file durably. Fails if the name is taken, even by a symbolic link.
Result<void> create_file(const std::string& path, std::string_view content, FileAccess access);
// Replaces the file atomically and durably.
Result<void> replace_file(const std::string& path, std::string_view content, FileAccess access);
// Makes the name of a new file or directory durable.
Result<void> sync_parent_directory(const std::string& path);

// Replaces the file atomically and durably with one that has mode 0600.
Result<void> write_private_file(const std::string& path, std::string_view content);

}  // namespace narad::cli
