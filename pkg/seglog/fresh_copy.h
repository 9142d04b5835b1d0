#pragma once
// Functions that replace a file with a new, synced one. After a failed sync, or after a process
// crash, the page cache can hold bytes that are not on the disk and that no later sync will write.
// Only writing them again makes them durable, and a new file puts no old byte at risk. These
// functions block.
#include <memory>
#include <string>

#include "pkg/env/fs.h"
#include "pkg/seglog/digest.h"

namespace narad::seglog {

// Writes bytes [begin, end) of `source` to `temporary` (replacing it if present), sets `mtime`,
// syncs, verifies by reading back, renames it to `path` and syncs the directory. On success the
// copy is durable, and its digests are returned. On an error `path` is either the complete old file
// or the complete new one.
Result<BlockDigester> copy_fresh(FileSystem& fs, File& source, std::uint64_t begin,
                                 std::uint64_t end, const std::string& temporary,
                                 const std::string& path, UnixMillis mtime, LogId seed);

// Durably creates `path` with `content`: writes `temporary`, syncs, renames, syncs the directory.
Result<void> create_fresh(FileSystem& fs, ByteView content, const std::string& temporary,
                          const std::string& path);

}  // namespace narad::seglog
