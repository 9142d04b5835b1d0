#pragma once
// Reads segments that were downloaded from the object store, as if they were a copy of their
// partition. Blocking and read-only.
//
// A file is recognised by its index, or else by its object name, or else by its first frame. So a
// download may be renamed, truncated or damaged.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/offline/salvage/copy_reader.h"

namespace narad::salvage {

// Describes one file, or returns nothing if it is not a download.
Result<std::optional<Copy>> describe_download(FileSystem& fs, const std::string& path);

// Describes the downloads among `names`, the entries of `directory`. Returns nothing if there are
// none. Fails with invalid_argument if segments of different logs have the same offsets.
Result<std::optional<Copy>> describe_downloads(FileSystem& fs, const std::string& directory,
                                               const std::vector<std::string>& names);

// The part of read_copy() for a copy that has Copy::downloads. Where files overlap, a record comes
// from the first one in which it is intact. Other records with the same offsets follow as detached
// ones.
std::unique_ptr<Reader> read_downloads(FileSystem& fs, Copy copy, CopyReadOptions options);

}  // namespace narad::salvage
