#include "pkg/sqlite/frame_writer.h"

#include <algorithm>
#include <utility>

#include "pkg/base/text.h"

namespace narad::sqlite {

Result<void> FrameWriter::write(File& log, ByteView bytes, std::uint64_t offset) {
  if (offset + bytes.size() <= kLogHeaderBytes) {
    collected_ = 0;
    sum_precedes_.reset();
    return write_all(log, bytes, offset);
  }
  if (offset >= kLogHeaderBytes && (offset - kLogHeaderBytes) % kFrameBytes == 0) {
    frame_at_ = offset;
    collected_ = 0;
  }
  if (offset != frame_at_ + collected_ || bytes.size() > kFrameBytes - collected_) {
    collected_ = 0;
    return Error(Errc::internal, cat("SQLite wrote ", bytes.size(), " bytes at ", offset,
                                     " of its log, which does not continue a frame"));
  }
  std::ranges::copy(bytes, frame_.begin() + collected_);
  collected_ += bytes.size();
  return collected_ == kFrameBytes ? write_frame(log) : ok();
}

Result<void> FrameWriter::write_frame(File& log) {
  collected_ = 0;
  if (std::exchange(sum_precedes_, std::nullopt) != frame_at_) {
    const std::uint64_t at = frame_at_ == kLogHeaderBytes ? kLogHeaderBytes - kLogSumBytes
                                                          : frame_at_ - kFrameBytes + kFrameSumAt;
    NARAD_TRY(read_exact(log, sum_, at));
  }
  put_frame_checksums(frame_, sum_);
  NARAD_TRY(write_all(log, frame_, frame_at_));
  std::copy_n(frame_.begin() + kFrameSumAt, kLogSumBytes, sum_.begin());
  sum_precedes_ = frame_at_ + kFrameBytes;
  return ok();
}

}  // namespace narad::sqlite
