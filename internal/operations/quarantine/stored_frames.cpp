#include "internal/operations/quarantine/stored_frames.h"

#include <algorithm>

#include "pkg/seglog/scan.h"

namespace narad::quarantine {
namespace {

Result<std::vector<seglog::FrameHeader>> intact_frames(const RemoteFrames& frames) {
  seglog::MemorySource source(as_bytes(*frames.bytes));
  seglog::SegmentScanner scanner(source, {.log = frames.log,
                                          .expected = frames.base,
                                          .bytes = frames.bytes->size(),
                                          .end = frames.end,
                                          .name = "an object"});
  std::vector<seglog::FrameHeader> headers;
  for (;;) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) return headers;
    const seglog::ScanItem& item = scanner.item();
    if (item.verified && item.from < item.to) headers.push_back(item.header);
  }
}

}  // namespace

Task<Result<bool>> StoredFrames::holds(LogId log, seglog::FrameHeader frame) {
  const RemoteRange range = remote_ ? remote_->range().value_or(RemoteRange{}) : RemoteRange{};
  if (frame.base < range.start || frame.end() > range.end) co_return false;
  if (frame.base < fetched_.base || frame.base >= fetched_.end) {
    NARAD_CO_TRY(RemoteFrames frames, co_await remote_->fetch(frame.base));
    auto scan = [frames] { return intact_frames(frames); };
    NARAD_CO_TRY(intact_, co_await blocking(env_, "verify frames of the store", std::move(scan)));
    fetched_ = std::move(frames);
  }
  // The header has the commit time and the payload's checksum, so equal headers mean equal records.
  const auto at = std::ranges::lower_bound(intact_, frame.base, {}, &seglog::FrameHeader::base);
  co_return fetched_.log == log&& at != intact_.end() && *at == frame;
}

}  // namespace narad::quarantine
