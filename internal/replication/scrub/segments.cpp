#include "internal/replication/scrub/segments.h"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/read.h"

namespace narad::scrub {
namespace {

using seglog::Position;
using seglog::ScanItem;
using seglog::SegmentInfo;

std::string path_of(const std::string& directory, const SegmentInfo& segment) {
  return join_path(directory, seglog::segment_name(segment.base));
}

Position start_of(Offset segment) { return {segment, 0, segment}; }

// Returns the position that follows the segment and any missing ones after it.
Position after(const seglog::LogView& view, const SegmentInfo& segment) {
  return segment.base == view.active.base ? view.end() : start_of(segment.end);
}

// The scan has no end offset, because a marker may follow a segment's last record.
seglog::ScanOptions scan_from(Position from, LogId log, const SegmentInfo& segment) {
  return {.log = log,
          .at = std::min(from.byte, segment.bytes),
          .expected = from.offset,
          .bytes = segment.bytes,
          .name = seglog::segment_name(segment.base)};
}

// Advances `result` as far as it gets, also if it fails.
Result<void> check_file(File& file, const seglog::LogView& view, const SegmentInfo& segment,
                        std::uint64_t bytes_max, Checked& result) {
  const Position from = result.next;
  seglog::FileSource source(file, seglog::kScanWindow, segment.bytes);
  seglog::SegmentScanner scanner(source, scan_from(from, view.log, segment));
  while (result.next.byte - from.byte < bytes_max) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) {
      result.finished = result.next.offset >= segment.end;
      if (!result.finished) result.damage = {result.next, after(view, segment)};
      break;
    }
    const Position end{segment.base, scanner.position(), scanner.expected()};
    if (scanner.item().kind == ScanItem::Kind::damage) {
      result.damage = {result.next, scanner.item().open_ended ? after(view, segment) : end};
      break;
    }
    result.next = end;
  }
  return ok();
}

Result<Fetched> read_intact_in(File& file, LogId log, const SegmentInfo& segment, Position from,
                               const Offer& offered, std::uint64_t bytes_max) {
  seglog::FileSource source(file, seglog::kScanWindow, segment.bytes);
  seglog::SegmentScanner scanner(source, scan_from(from, log, segment));
  std::optional<LogRange> found;
  while (!found || found->to.byte - found->from.byte < bytes_max) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) break;
    const ScanItem& item = scanner.item();
    const LogRange frame{{segment.base, item.at, item.from},
                         {segment.base, scanner.position(), item.to}};
    if (!offered.range.contains(frame) || (offered.committed && item.from >= *offered.committed))
      break;
    if (item.kind == ScanItem::Kind::frame) {
      found = {found ? found->from : frame.from, frame.to};
    } else if (found) {
      break;
    }
  }
  if (!found) return Fetched();
  seglog::Chunk chunk{found->from, found->to.offset, false,
                      Bytes(static_cast<std::size_t>(found->to.byte - found->from.byte))};
  NARAD_TRY(read_exact(file, chunk.bytes, chunk.from.byte));
  return Fetched(std::move(chunk));
}

void note_damage(StepDigest& step, seglog::LostRange offsets) {
  if (!std::exchange(step.damaged, true)) step.damage_from = offsets.from;
  step.damage_to = offsets.to;
}

// Ends the step with the segment, whose intact frames end at the offset `reached`.
void end_segment(StepDigest& step, Offset reached, Offset until) {
  if (const Offset end = std::min(step.segment_end, until); reached < end)
    note_damage(step, {reached, end});
  step.next = start_of(step.segment_end);
}

// A marker at the offset `until` may be uncommitted, so the scan stops before it.
Result<void> digest_file(File& file, LogId log, const SegmentInfo& segment, const Remaining& frames,
                         std::uint64_t bytes_max, StepDigest& step) {
  seglog::FileSource source(file, seglog::kScanWindow, segment.bytes);
  seglog::SegmentScanner scanner(source, scan_from(frames.from, log, segment));
  while (step.bytes < bytes_max && scanner.expected() < frames.until) {
    NARAD_TRY(const bool more, scanner.next());
    const ScanItem& item = scanner.item();
    if (!more || item.open_ended) {
      if (more) note_damage(step, {item.from, item.from});
      end_segment(step, more ? item.from : scanner.expected(), frames.until);
      break;
    }
    if (item.kind == ScanItem::Kind::damage) {
      note_damage(step, {item.from, item.to});
    } else {
      const auto size = static_cast<std::size_t>(item.bytes);
      NARAD_TRY(const ByteView frame, source.at(item.at, size, true));
      step.digest = xxh3(frame.first(std::min(size, frame.size())), step.digest);
    }
    step.bytes += item.bytes;
    step.next = {segment.base, scanner.position(), scanner.expected()};
  }
  return ok();
}

}  // namespace

Result<Checked> check_segment(FileSystem& fs, const std::string& directory,
                              const seglog::LogView& view, Position from, std::uint64_t bytes_max) {
  const SegmentInfo& segment = seglog::segment_of(view, from.segment);
  Checked result{from, false, std::nullopt};
  const auto file = fs.open(path_of(directory, segment), OpenMode::read);
  if (!file) {
    // The log keeps its active file open, so it could not write to a new one of that name.
    if (file.error().code() != Errc::not_found || segment.base == view.active.base)
      return file.error();
    result.next = start_of(segment.base);
    result.damage = {result.next, after(view, segment)};
    return result;
  }
  // One failed read does not show that a sector is bad.
  for (std::optional<Position> failed_at;; failed_at = result.next) {
    const Result<void> checked = check_file(*file.value(), view, segment, bytes_max, result);
    if (checked) return result;
    if (checked.error().os_errno() != EIO) return checked.error();
    if (failed_at == result.next) break;
  }
  result.damage = {result.next, after(view, segment)};
  return result;
}

Result<Fetched> read_intact(FileSystem& fs, const std::string& directory,
                            const seglog::LogView& view, const Offer& offered,
                            std::uint64_t bytes_max) {
  for (Position from = std::max(offered.range.from, view.start()); from < offered.range.to;) {
    const SegmentInfo& segment = seglog::segment_of(view, from.segment);
    if (segment.base == from.segment) {
      const auto file = fs.open(path_of(directory, segment), OpenMode::read);
      if (!file && file.error().code() != Errc::not_found) return file.error();
      if (file) {
        NARAD_TRY(Fetched frames,
                  read_intact_in(*file.value(), view.log, segment, from, offered, bytes_max));
        if (frames) return frames;
      }
    }
    if (segment.base == view.active.base) break;
    from = start_of(segment.end);
  }
  return Fetched();
}

Result<StepDigest> digest_frames(FileSystem& fs, const std::string& directory,
                                 const seglog::LogView& view, const Remaining& frames,
                                 std::uint64_t bytes_max) {
  const SegmentInfo& segment = seglog::segment_of(view, frames.from.segment);
  const bool active = segment.base == view.active.base;
  StepDigest step{.oldest = view.oldest(), .segment_end = active ? frames.until : segment.end};
  const auto file = fs.open(path_of(directory, segment), OpenMode::read);
  if (!file && (active || file.error().code() != Errc::not_found)) return file.error();
  if (!file || segment.base != frames.from.segment) {
    note_damage(step, {frames.from.offset, frames.from.offset});
    end_segment(step, frames.from.offset, frames.until);
    return step;
  }
  // Consumers and followers need the cached end of the log.
  if (!active && frames.from.byte == 0) file.value()->drop_cache();
  NARAD_TRY(digest_file(*file.value(), view.log, segment, frames, bytes_max, step));
  return step;
}

Result<seglog::LogView> view_of_files(FileSystem& fs, const std::string& directory) {
  // The watermark is read first, so that the files which are listed next reach it.
  NARAD_TRY(const Bytes stored, read_file(fs, join_path(directory, seglog::kHwmName), 1u << 20));
  const std::optional<seglog::HwmValue> hwm = seglog::decode_hwm_file(stored).value;
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  std::vector<SegmentInfo> segments;
  Offset start{0};
  for (const std::string& name : names) {
    start = seglog::parse_log_file_name(name, seglog::kStartSuffix).value_or(start);
    const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    if (!base) continue;
    NARAD_TRY(const FileStat stat, fs.stat(join_path(directory, name)));
    if (!segments.empty()) segments.back().end = *base;
    segments.push_back({*base, *base, stat.size});
  }
  if (!hwm || segments.empty())
    return Error(Errc::data_loss, cat(directory, " holds no usable log"));
  if (start < segments.front().base)
    segments.insert(segments.begin(), {start, segments.front().base});
  seglog::LogView view;
  view.log = hwm->log;
  view.active = segments.back();
  view.hwm = view.active.end = std::max({view.active.base, hwm->hwm, hwm->reached});
  segments.pop_back();
  view.sealed = std::make_shared<const std::vector<SegmentInfo>>(std::move(segments));
  return view;
}

}  // namespace narad::scrub
