#pragma once
// Reads the messages of a partition copy as a consumer would get them: first the stragglers, under
// the offsets of their messages, and then the records of the log without its stand-ins. Blocking
// and read-only. It holds about 50 bytes for each straggler.
#include <memory>

#include "internal/offline/salvage/copy_reader.h"

namespace narad::salvage {

// Like read_copy(), whose positions it extends below the first segment. A detached stand-in is
// returned only if the log has no record of its message. Before a straggler, `on_frame` is called
// for the frame of its stand-in.
std::unique_ptr<Reader> read_messages(FileSystem& fs, Copy copy, CopyReadOptions options = {});

}  // namespace narad::salvage
