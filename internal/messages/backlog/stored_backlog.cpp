#include "internal/messages/backlog/stored_backlog.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "internal/core/model/messages/attributes.h"
#include "internal/storage/delivery/stored_state.h"
#include "pkg/base/text.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/read.h"

namespace narad::backlog {
namespace {

constexpr std::size_t kScanWindowBytes = 256u << 10;

struct Segment {
  Offset base{0};
  std::string path;
  FileStat stat;
};

// As in seglog::LogView.
struct FreeingMarks {
  Offset settled_below{0}, stand_ins_end{0};
};

// Returns the segments in order of their offsets. Fails if there are none. `marks` may be null.
Result<std::vector<Segment>> list_segments(FileSystem& fs, const std::string& directory,
                                           FreeingMarks* marks = nullptr) {
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  std::vector<Segment> segments;
  for (const std::string& name : names) {
    if (marks != nullptr) {
      *marks = {
          seglog::parse_log_file_name(name, seglog::kSettledSuffix).value_or(marks->settled_below),
          seglog::parse_log_file_name(name, seglog::kStandInsSuffix)
              .value_or(marks->stand_ins_end)};
    }
    const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    if (!base) continue;
    std::string path = join_path(directory, name);
    NARAD_TRY(const FileStat stat, fs.stat(path));
    segments.push_back({*base, std::move(path), stat});
  }
  if (segments.empty()) return Error(Errc::data_loss, cat(directory, " has no segment"));
  return segments;
}

seglog::LogView view_of(const std::vector<Segment>& segments, Offset end) {
  std::vector<seglog::SegmentInfo> sealed;
  for (std::size_t i = 0; i + 1 < segments.size(); ++i)
    sealed.push_back({segments[i].base, segments[i + 1].base, segments[i].stat.size});
  return {.sealed = std::make_shared<const std::vector<seglog::SegmentInfo>>(std::move(sealed)),
          .active = {segments.back().base, end, segments.back().stat.size},
          .hwm = end};
}

// Returns the last segment that starts at or below `offset`, or else the first.
const Segment& segment_of(const std::vector<Segment>& segments, Offset offset) {
  const auto after = std::ranges::upper_bound(segments, offset, {}, &Segment::base);
  return after == segments.begin() ? segments.front() : *(after - 1);
}

// Passes the segment's frames and damaged ranges to `visit` until it returns false. Payloads are
// read only from the offset `verify_from` on. Visits nothing if the control frame is damaged.
Result<void> scan(FileSystem& fs, const Segment& segment, Offset verify_from,
                  const std::function<bool(const seglog::ScanItem&)>& visit) {
  NARAD_TRY(const seglog::ControlCheck control, seglog::read_control(fs, segment.path));
  if (control.status != seglog::HeaderStatus::good) return ok();
  seglog::ScanOptions options;
  options.log = control.control.log;
  options.expected = segment.base;
  options.bytes = segment.stat.size;
  options.verify_from = verify_from;
  options.name = segment.path;
  NARAD_TRY(auto file, fs.open(segment.path, OpenMode::read));
  seglog::FileSource source(*file, kScanWindowBytes, segment.stat.size);
  seglog::SegmentScanner scanner(source, options);
  for (;;) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more || !visit(scanner.item())) return ok();
  }
}

// Returns 0 if the record has no delay, or is damaged.
Result<UnixMillis> read_due_time(FileSystem& fs, const Segment& segment,
                                 const seglog::ScanItem& frame, Offset offset) {
  NARAD_TRY(const seglog::ControlCheck control, seglog::read_control(fs, segment.path));
  NARAD_TRY(auto file, fs.open(segment.path, OpenMode::read));
  seglog::FileSource source(*file, kScanWindowBytes, segment.stat.size);
  NARAD_TRY(const ByteView bytes, source.at(frame.at, frame.bytes, true));
  seglog::ReadRequest request;
  request.from = offset;
  UnixMillis due{0};
  const auto sink = [&](Offset at, UnixMillis committed, const seglog::RecordView& record) {
    if (at == offset) due = due_time(record.attributes, committed).value_or(due);
  };
  NARAD_TRY(seglog::read_frames(bytes.first(std::min<std::size_t>(bytes.size(), frame.bytes)),
                                control.control.log, {frame.from, frame.to}, request, sink));
  return due;
}

// Returns the end of the intact frames that follow the stored high watermark without a gap.
// Deducts the padding from the segment's size.
Result<Offset> scan_tail(FileSystem& fs, Segment& active, Offset stored) {
  Offset end = stored;
  std::uint64_t padding = 0;
  NARAD_TRY(scan(fs, active, stored, [&](const seglog::ScanItem& item) {
    padding = item.zeros;
    if (item.kind == seglog::ScanItem::Kind::damage) return item.from < stored;
    end = std::max(end, item.to);
    return true;
  }));
  active.stat.size -= padding;
  return end;
}

Result<std::optional<seglog::HwmValue>> read_hwm(FileSystem& fs, const std::string& directory) {
  const auto file = read_file(fs, join_path(directory, seglog::kHwmName), two_slot::kFileBytes);
  if (file) return seglog::decode_hwm_file(file.value()).value;
  const Errc code = file.error().code();
  if (code != Errc::not_found && code != Errc::too_large) return file.error();
  return std::optional<seglog::HwmValue>();
}

BacklogFigures count_unacked(const delivery::ConsumerPositions& acks, delivery::OffsetRun log) {
  const auto acked_below = [&](Offset end) {
    std::uint64_t count = 0;
    for (const delivery::OffsetRun& run : acks.acked_ahead) {
      if (run.begin < end) count += std::min(run.end, end).minus(run.begin);
    }
    return count;
  };
  const Offset frontier = std::min(acks.frontier, log.end);
  BacklogFigures figures;
  figures.first_unacked = std::max(frontier, log.begin);
  figures.lag = log.end.minus(frontier);
  figures.acked_ahead = acked_below(log.end);
  figures.dropped = figures.first_unacked.minus(frontier) - acked_below(figures.first_unacked);
  figures.backlog = figures.lag - figures.acked_ahead - figures.dropped;
  return figures;
}

// Returns when the record's last wait ended, or 0 if it had none.
UnixMillis end_of_wait(const delivery::LoadedHistory& history, Offset offset, UnixMillis now) {
  std::optional<std::uint64_t> ago_ms;
  for (const auto* ended : {&history.undelayed_ms_ago, &history.ended_ms_ago}) {
    for (const auto& [record, ago] : *ended) {
      if (record == offset) ago_ms = ago;
    }
  }
  const auto since_epoch = static_cast<std::uint64_t>(now.value());
  return ago_ms ? now.plus(-static_cast<std::int64_t>(std::min(*ago_ms, since_epoch)))
                : UnixMillis(0);
}

// Divides the backlog, which ends at `end`, by the states of its records, and finds the first due
// one.
void count_states(const delivery::StoredState& state, const Counting& how, Offset end,
                  StoredBacklog& stored) {
  BacklogFigures& figures = stored.figures;
  if (figures.backlog == 0) return;
  const auto is_in_backlog = [&](Offset offset) {
    return offset >= figures.first_unacked && offset < end && !state.is_settled(offset);
  };
  const delivery::DeliveryHistory& history = state.history.history;
  Offset first_due = state.next_unsettled(figures.first_unacked);
  for (const delivery::DeliveryCount& count : history.counts) {
    if (!is_in_backlog(count.offset)) continue;
    const bool is_rejected = std::ranges::binary_search(history.rejections, count.offset, {},
                                                        &delivery::Rejection::offset);
    if (how.max_deliveries != 0 && (count.deliveries >= how.max_deliveries || is_rejected)) {
      ++figures.exhausted;
    } else if (count.wait_ms > 0) {
      ++figures.delayed;
      const UnixMillis due = how.now.plus(static_cast<std::int64_t>(count.wait_ms));
      stored.next_due = std::min(due, stored.next_due.value_or(due));
      if (count.offset == first_due) first_due = state.next_unsettled(first_due.next());
    }
  }
  if (figures.delayed < figures.backlog) {
    figures.first_due = first_due;
    stored.delayed_until = end_of_wait(state.history, first_due, how.now);
  }
  stored.has_leases = state.has_leases();
  stored.is_approximate = !state.problems().empty() || figures.exhausted > 0 ||
                          (how.ordered && figures.delayed > 0) ||
                          std::ranges::any_of(state.history.ended_ms_ago, is_in_backlog,
                                              &std::pair<Offset, std::uint64_t>::first);
}

void estimate_finished(BacklogFigures& figures) {
  const std::uint64_t records = figures.later_places;
  const double unfinished = figures.backlog >= records ? 1
                                                       : static_cast<double>(figures.backlog) /
                                                             static_cast<double>(records);
  figures.finished_bytes =
      figures.size_bytes -
      static_cast<std::uint64_t>(unfinished * static_cast<double>(figures.frontier_bytes));
}

}  // namespace

void divide_size(BacklogFigures& figures, const seglog::LogView& view, Offset first_place,
                 Offset end) {
  figures.first_place = first_place;
  figures.later_places = end.minus(std::min(first_place, end));
  figures.frontier_bytes = std::min(view.bytes_from(first_place), figures.size_bytes);
  // A log without records has neither kind.
  if (end <= view.oldest()) return;
  estimate_finished(figures);
  if (first_place <= view.oldest() || first_place >= end) return;
  figures.divided = seglog::segment_of(view, first_place);
  figures.later_bytes =
      figures.divided.base == view.active.base ? 0 : view.bytes_from(figures.divided.end);
}

void correct_division(BacklogFigures& figures, std::uint64_t passed_bytes) {
  if (figures.divided.bytes == 0) return;
  const std::uint64_t rest = figures.divided.bytes - std::min(figures.divided.bytes, passed_bytes);
  figures.frontier_bytes = std::min(rest + figures.later_bytes, figures.size_bytes);
  estimate_finished(figures);
}

Result<StoredBacklog> read_stored_backlog(FileSystem& fs, const std::string& directory,
                                          const Assignment& row, std::optional<Offset> start,
                                          Tail tail, const Counting& how) {
  FreeingMarks marks;
  NARAD_TRY(std::vector<Segment> segments, list_segments(fs, directory, &marks));
  NARAD_TRY(const auto hwm, read_hwm(fs, directory));
  if (hwm && row.log != LogId(0) && hwm->log != row.log) {
    return Error(Errc::data_loss, cat(directory, " holds another log than the metadata names"));
  }
  StoredBacklog stored;
  const bool is_clean = hwm && hwm->clean;
  stored.complete = is_clean;
  Offset end = std::max(hwm ? hwm->hwm : Offset(0), segments.back().base);
  if (!stored.complete && tail == Tail::scan) {
    NARAD_TRY(end, scan_tail(fs, segments.back(), end));
    stored.complete = true;
  }
  const Offset first_segment = std::min(start.value_or(segments.front().base), end);
  // A failover in a tiered log can lose both marks.
  const bool may_have_stragglers =
      marks.stand_ins_end > first_segment ||
      (how.leaves_stragglers && (start || marks.settled_below > Offset(0)));
  const Offset oldest = may_have_stragglers ? Offset(0) : first_segment;
  const delivery::StoredStateQuery query{
      row.incarnation.value(), std::min(marks.settled_below, oldest), how.now, how.setback};
  NARAD_TRY(const delivery::StoredState state, delivery::read_stored_state(fs, directory, query));
  // The `hwm` file may lag behind the acks.
  if (!stored.complete) end = std::max(end, state.reach());
  stored.figures = count_unacked(state.positions, {oldest, end});
  count_states(state, how, end, stored);
  if (!is_clean && stored.figures.backlog > 0) stored.is_approximate = true;
  const Offset first = stored.figures.first_due.value_or(stored.figures.first_unacked);
  stored.has_stragglers = stored.figures.first_unacked < first_segment;
  stored.first_is_remote = first < segments.front().base;
  stored.figures.segments = segments.size();
  for (const Segment& segment : segments) stored.figures.size_bytes += segment.stat.size;
  divide_size(stored.figures, view_of(segments, end),
              std::max(stored.figures.first_unacked, first_segment), end);
  stored.segment_written = segment_of(segments, first).stat.mtime;
  return stored;
}

Result<std::optional<RecordTimes>> read_record_times(FileSystem& fs, const std::string& directory,
                                                     Offset offset) {
  NARAD_TRY(const std::vector<Segment> segments, list_segments(fs, directory));
  const Segment& segment = segment_of(segments, offset);
  std::optional<seglog::ScanItem> frame;
  NARAD_TRY(scan(fs, segment, seglog::kNoOffset, [&](const seglog::ScanItem& item) {
    if (item.has_header && item.to > offset) frame = item;
    return !frame;
  }));
  if (!frame) return std::optional<RecordTimes>();
  RecordTimes times{frame->header.commit_time};
  if (frame->kind == seglog::ScanItem::Kind::frame) {
    NARAD_TRY(times.due, read_due_time(fs, segment, *frame, std::max(offset, frame->from)));
  }
  return std::optional(times);
}

}  // namespace narad::backlog
