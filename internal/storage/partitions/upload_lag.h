#pragma once
// How far the uploads of a tiered partition are behind. Pure.
#include <algorithm>
#include <cstdint>

#include "internal/core/model/topics/topic.h"
#include "pkg/seglog/view.h"

namespace narad::storage {

struct UploadLag {
  std::uint64_t bytes = 0;  // of the sealed segments that are not uploaded yet
  std::uint64_t ms = 0;     // since the oldest of them was last written
};

inline UploadLag upload_lag(const Topic& topic, const RemoteLog& remote, const seglog::LogView& log,
                            UnixMillis now) {
  UploadLag lag;
  if (!topic.tiered()) return lag;
  for (const seglog::SegmentInfo& segment : *log.sealed) {
    if (segment.end <= remote.end) continue;
    lag.bytes += segment.bytes;
    if (segment.mtime < now)
      lag.ms = std::max(lag.ms, static_cast<std::uint64_t>(now.minus(segment.mtime)));
  }
  return lag;
}

}  // namespace narad::storage
