#pragma once
// Reads the records of a partition copy, and continues after damage. Blocking and read-only.
#include <functional>
#include <memory>

#include "internal/offline/salvage/copy.h"
#include "internal/offline/salvage/record.h"

namespace narad::seglog {
struct FrameHeader;
}

namespace narad::salvage {

struct CopyReadOptions {
  // Earlier records are skipped. Use {0, offset} to begin at an offset of the log.
  Position from{};
  // Whether the records of Copy::detached follow those of the log. Without them, the gaps for a
  // torn tail are left out too.
  bool detached = true;
  // If set, it is called for each verified frame, including control frames, before the frame's
  // records are returned. `at` is the frame's byte position in the file `path`.
  std::function<void(const std::string& path, std::uint64_t at, const seglog::FrameHeader&)>
      on_frame{};
  // If set, it is called before `on_frame` for a frame that is an epoch marker.
  std::function<void(const seglog::Marker&)> on_marker{};
  // The frame that holds the offset of `from`, if it is known. That spares a scan of its segment.
  std::optional<seglog::Position> frame{};
};

// Returns a reader of the log's records in offset order, followed by the detached records in file
// order. Each offset in [copy.first, copy.end) appears once, as a record or in a gap. An unfinished
// copy has an `uncopied` gap up to the source's high watermark. A stand-in has its own offset, as
// it is stored. `fs` must outlive the reader.
std::unique_ptr<Reader> read_copy(FileSystem& fs, Copy copy, CopyReadOptions options = {});

}  // namespace narad::salvage
