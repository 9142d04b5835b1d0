#include "internal/messages/ingress/compaction.h"

#include <algorithm>

#include "pkg/base/assert.h"

namespace narad::ingress {

BacklogBytes bytes_in_wal(const Backlog& backlog) {
  BacklogBytes out;
  for (const auto& [home, waiting] : backlog.homes) {
    const std::uint64_t each = kFrameOverheadBytesMax + std::get<std::string>(home).size();
    const std::uint64_t bytes = waiting.bytes + waiting.records * each;
    out.all += bytes;
    if (waiting.stalled) out.stalled += bytes;
  }
  return out;
}

bool worth_compacting(const std::deque<SegmentInfo>& sealed, const Backlog& backlog,
                      std::uint64_t gain_bytes_min) {
  if (backlog.homes.empty()) return false;  // the checkpoint frees all dispatched records
  std::uint64_t known = 0;
  for (const SegmentInfo& segment : sealed) {
    if (segment.end <= backlog.end) known += segment.bytes - kSegmentHeaderBytes;
  }
  const std::uint64_t kept = bytes_in_wal(backlog).all;
  return known > kept + std::max(gain_bytes_min, kept / 4);
}

std::vector<SegmentInfo> next_run(const std::deque<SegmentInfo>& sealed, const Backlog& backlog,
                                  Sequence from, std::uint64_t bytes_max) {
  std::vector<SegmentInfo> run;
  std::uint64_t bytes = 0;
  for (const SegmentInfo& segment : sealed) {
    if (segment.end <= from) continue;
    if (segment.end > backlog.end || bytes >= bytes_max) break;
    if (!run.empty() && segment.origin != run.front().origin) break;
    run.push_back(segment);
    bytes += segment.bytes;
  }
  return run;
}

bool Compactor::add(const SegmentInfo& segment, ByteView file) {
  NARAD_ASSERT(added_ == 0 || (segment.first == segment_.end && segment.origin == segment_.origin));
  const std::size_t before = file_.size();
  const SegmentScan scan = scan_segment(file, [&](const Frame& frame, ByteView bytes) {
    if (backlog_.dispatched(frame.sequence, frame.message)) return;
    file_.insert(file_.end(), bytes.begin(), bytes.end());
  });
  const SegmentHeader& found = scan.header.header;
  if (found.origin != segment.origin || found.first != segment.first || scan.end != segment.end) {
    file_.resize(before);
    return false;
  }
  if (added_++ == 0) segment_ = segment;
  added_bytes_ += segment.bytes - kSegmentHeaderBytes;
  segment_.end = segment.end;
  segment_.bytes = file_.size();
  const SegmentHeader::Compacted extent{segment_.end, segment_.bytes};
  std::ranges::copy(encode_header({segment_.origin, segment_.first, extent}), file_.begin());
  return true;
}

bool Compactor::gains() const {
  return added_ > 1 || (file_.size() - kSegmentHeaderBytes) * 8 < added_bytes_ * 7;
}

}  // namespace narad::ingress
