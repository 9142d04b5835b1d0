#pragma once
// Recognises intact directories that the configuration names in the wrong role, and says how to
// correct that. Such a directory must not be reported as damaged, because no repair would help.
// The calls block, and change nothing.
#include <string>

#include "internal/storage/datadir/data_dir.h"

namespace narad::datadir {

// Returns true if the directory has node.json, or an ingress WAL or a metastore.
bool is_first_disk(FileSystem& fs, const std::string& directory);

// Fails with conflict if the node's own data directory is among `options.more_dirs`.
// REQUIRES: `options.data_dir` has no node.json, or that of another node.
Result<void> check_not_swapped(FileSystem& fs, const DataDirOptions& options);

// Fails with conflict if `options.data_dir` is an additional disk.
Result<void> check_not_additional(FileSystem& fs, const DataDirOptions& options);

// Returns Disk::missing for an additional disk whose id node.json does not list. `repair` is the
// command that repairs the node.
std::string why_unlisted(FileSystem& fs, const Disk& disk, const std::string& repair);

}  // namespace narad::datadir
