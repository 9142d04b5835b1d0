// Checks the segments of a staging directory. A move fetches several segments at once and syncs
// them late, so each may end anywhere, and a crash can leave anything after the synced part. Only
// damage in the bytes that staging.json records as synced is a problem.
#include <algorithm>

#include "internal/offline/fsck/segment_reader.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/seglog/file_source.h"

namespace narad::fsck {
namespace {

std::uint64_t synced_bytes(const transfer::StagingRecord* record, Offset base) {
  if (record == nullptr) return 0;
  const auto found = std::ranges::find(record->synced, base, &transfer::SyncedSegment::base);
  return found == record->synced.end() ? 0 : found->bytes;
}

std::optional<LogId> find_log_id(Context& in, const std::vector<Segment>& segments,
                                 const transfer::StagingRecord* record) {
  if (record != nullptr && record->newest && record->newest->listing.log != LogId(0)) {
    return record->newest->listing.log;
  }
  for (const Segment& segment : segments) {
    const auto check = seglog::read_control(in.fs, segment.path);
    if (!check) in.report.unchecked(segment.path, check.error());
    if (check && check.value().status == seglog::HeaderStatus::good) {
      return check.value().control.log;
    }
  }
  return std::nullopt;
}

void report_damage(Context& in, const Segment& segment, std::uint64_t synced,
                   const seglog::ScanItem& item) {
  const Span bytes{item.at, item.at + item.bytes};
  const std::uint64_t needed = item.has_header ? item.header.frame_bytes() : seglog::kHeaderBytes;
  if (item.at + needed > std::min(synced, segment.bytes())) {
    const bool at_end = bytes.to == segment.bytes();
    in.report
        .note(Code::torn_tail, segment.path,
              at_end ? "ends with a frame that was only partly copied"
                     : "has bytes that were not yet synced and do not verify")
        .bytes = bytes;
    return;
  }
  Finding& f = in.report.problem(Code::segment_corrupt, segment.path, "has corrupt bytes");
  f.bytes = bytes;
  if (item.from < item.to) f.offsets = Span{item.from.value(), item.to.value()};
  f.remedy = "check the source's copy too, because a move copies damage unchanged";
}

}  // namespace

void check_staged_segments(Context& in, Copy& copy, const std::vector<Segment>& segments,
                           const transfer::StagingRecord* record, SegmentReader& reader) {
  copy.read_whole = true;
  copy.log = find_log_id(in, segments, record);
  if (!copy.log) {
    if (copy.bytes == 0) return;
    in.report.note(Code::log_id_unknown, copy.path,
                   "has no valid control frame and no listing, so nothing in it can be verified");
    return;
  }
  for (const Segment& segment : segments) {
    const std::uint64_t synced = synced_bytes(record, segment.base);
    if (segment.bytes() < synced) {
      in.report
          .problem(Code::segment_short, segment.path, "is shorter than the part that was synced")
          .bytes = Span{segment.bytes(), synced};
    }
    seglog::ScanOptions options = scan_options(segment, *copy.log);
    if (!in.options.payloads && segment.bytes() <= synced) options.verify_from = seglog::kNoOffset;
    const auto outcome =
        reader.read(segment, std::move(options), [&](const seglog::ScanItem& item) {
          if (item.kind == seglog::ScanItem::Kind::damage) report_damage(in, segment, synced, item);
        });
    copy.read_whole = copy.read_whole && outcome.whole;
    copy.records += outcome.records;
    if (outcome.records > 0) copy.end_offset = std::max(copy.end_offset, outcome.end);
  }
}

}  // namespace narad::fsck
