#pragma once
// A FUSE file system that is a single file in memory. Its reads and writes complete when a
// VolumeSchedule says so.
#include <cstddef>

namespace narad::e2e::peers {

// Serves a file of `size` zeros on `connection`, a descriptor of /dev/fuse that is mounted on a
// regular file. Blocks until the file system is gone. Returns at once if it cannot map the memory.
void serve_fuse_file(int connection, std::size_t size);

}  // namespace narad::e2e::peers
