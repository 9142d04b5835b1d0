#include "internal/operations/quarantine/rules.h"

#include <algorithm>

#include "internal/core/model/operations/presumed_note.h"
#include "pkg/base/shorten.h"

namespace narad::quarantine {
namespace {

bool is_all_at_owner(const PartReport& part) {
  return part.stranded == 0 && part.acked == 0 && part.unreadable.empty();
}

}  // namespace

std::optional<SegmentExtent> segment_at_owner(const Listing& owner, LogId log, Offset base) {
  if (log == LogId(0) || owner.log != log) return std::nullopt;
  const auto at = std::ranges::lower_bound(owner.segments, base, {}, &ListedSegment::base);
  if (at == owner.segments.end() || at->base != base) return std::nullopt;
  const auto next = std::next(at);
  return SegmentExtent{base, next == owner.segments.end() ? owner.hwm : next->base, at->bytes};
}

bool holds_segment(const SegmentExtent& there, const SegmentDigests& digests_there,
                   const SegmentExtent& here, const BlockDigests& digests_here) {
  const auto is_known = [](const std::optional<std::uint64_t>& digest) {
    return digest.has_value();
  };
  return there.base == here.base && there.end >= here.end &&
         digests_there.segment_bytes == here.bytes && !digests_here.empty() &&
         std::ranges::all_of(digests_here, is_known) && digests_there.blocks == digests_here;
}

bool holds_frame(const SegmentExtent& there, std::string_view bytes_there, LogId log,
                 const seglog::FrameHeader& frame) {
  if (frame.base < there.base || frame.end() > there.end) return false;
  if (bytes_there.size() < frame.frame_bytes()) return false;
  const ByteView bytes = as_bytes(bytes_there);
  // The header has the commit time and the payload's checksum, so equal headers mean equal records.
  const seglog::HeaderCheck check = seglog::decode_header(bytes.first(seglog::kHeaderBytes), log);
  if (check.status != seglog::HeaderStatus::good || check.header != frame) return false;
  return seglog::payload_verifies(frame, bytes.subspan(seglog::kHeaderBytes, frame.stored_bytes),
                                  log);
}

void count_stranded(PartReport& report, std::optional<Offset> offset, std::uint64_t bytes) {
  ++report.stranded;
  report.stranded_bytes += bytes;
  if (!offset) return;
  std::vector<OffsetRange>& spans = report.stranded_offsets;
  if (!spans.empty() && spans.back().to == *offset) {
    spans.back().to = offset->plus(1);
  } else if (spans.size() < kCopyRangesMax) {
    spans.push_back({*offset, offset->plus(1)});
  }
}

void count_presumed(PartReport& report) {
  ++report.acked;
  if (std::ranges::count(report.unreadable, kPresumedNote) == 0)
    count_unreadable(report, kPresumedNote, 0);
}

void count_unreadable(PartReport& report, std::string_view what, std::uint64_t records) {
  report.unreadable_records += records;
  if (report.unreadable.size() == kCopyRangesMax) return;
  report.unreadable.push_back(shortened(what, kCopyTextBytesMax));
}

bool may_remove(const RemovalCase& c) {
  if (c.accept_loss || c.salvage == SalvageState::complete) return true;
  // A record whose owner could not be asked has been counted as stranded or acked.
  return c.examined && std::ranges::all_of(*c.examined, is_all_at_owner);
}

}  // namespace narad::quarantine
