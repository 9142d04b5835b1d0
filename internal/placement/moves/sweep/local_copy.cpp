#include "internal/placement/moves/sweep/local_copy.h"

#include <algorithm>
#include <functional>

#include "internal/placement/moves/destination/install.h"
#include "internal/storage/delivery/stored_state.h"
#include "internal/storage/transfer/copy_history.h"
#include "pkg/base/text.h"
#include "pkg/seglog/control.h"
#include "pkg/seglog/copied_file.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/recovery.h"
#include "pkg/seglog/replica.h"
#include "pkg/seglog/segment_age.h"

namespace narad::moves {
namespace {

constexpr std::size_t kScanWindow = 1u << 20;

Result<void> find_segments(FileSystem& fs, const std::string& directory, LocalCopy& copy) {
  NARAD_TRY(auto names, fs.list(directory));
  copy.empty_directory = seglog::is_unfinished_replica(names);
  for (const std::string& name : names) {  // sorted, and so are the bases
    const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    copy.has_cut_files = copy.has_cut_files || name.ends_with(seglog::kCutSuffix);
    if (!base) continue;
    NARAD_TRY(FileStat stat, fs.stat(join_path(directory, name)));
    copy.segments.push_back({*base, stat.size, true, stat.mtime});
  }
  if (!copy.segments.empty()) copy.segments.back().sealed = false;
  return ok();
}

Result<void> read_hwm(FileSystem& fs, const std::string& directory, LocalCopy& copy) {
  auto bytes = read_file(fs, join_path(directory, seglog::kHwmName), two_slot::kFileBytes);
  if (!bytes && bytes.error().code() == Errc::not_found) return ok();
  if (!bytes) return bytes.error();
  const seglog::HwmState state = seglog::decode_hwm_file(bytes.value());
  if (state.unsupported) {
    return Error(Errc::unavailable,
                 cat(directory, ": `hwm` was written by a newer release; upgrade this node"));
  }
  if (!state.value) return ok();
  copy.log = state.value->log;
  copy.end = std::max(copy.end, state.value->hwm);
  return ok();
}

// Each control frame names the log, and the last commit of the segment before it.
// Returns whether one of them lists a marker.
Result<bool> read_controls(FileSystem& fs, const std::string& directory, LocalCopy& copy) {
  bool has_marker = false;
  for (std::size_t i = copy.segments.size(); i-- > 0;) {
    const std::string path = join_path(directory, seglog::segment_name(copy.segments[i].base));
    NARAD_TRY(const auto check, seglog::read_control(fs, path));
    if (check.status == seglog::HeaderStatus::unsupported) {
      return Error(Errc::unavailable, cat(path, " was written by a newer release; upgrade"));
    }
    const bool good = check.status == seglog::HeaderStatus::good;
    if (good && !copy.log) copy.log = check.control.log;
    if (good && i > 0) copy.segments[i - 1].last_commit = check.control.commit_time;
    has_marker = has_marker || (good && !check.control.markers.empty());
  }
  return has_marker;
}

// Returns the number of zero bytes at the end of the file that belong to no frame.
Result<std::uint64_t> for_each_frame(FileSystem& fs, const std::string& directory, LogId log,
                                     const LocalSegment& segment,
                                     const std::function<void(const seglog::ScanItem&)>& visit,
                                     seglog::Recovery* recovery = nullptr) {
  const std::string path = join_path(directory, seglog::segment_name(segment.base));
  NARAD_TRY(auto file, fs.open(path, OpenMode::read));
  seglog::ScanOptions options;
  options.log = log;
  options.expected = segment.base;
  options.bytes = segment.bytes;
  options.name = path;
  seglog::FileSource source(*file, kScanWindow, segment.bytes);
  seglog::SegmentScanner scanner(source, options);
  for (std::uint64_t zeros = 0;;) {
    NARAD_TRY(bool more, scanner.next());
    if (!more) return zeros;
    const seglog::ScanItem& item = scanner.item();
    if (item.kind == seglog::ScanItem::Kind::frame) visit(item);
    if (recovery != nullptr && !recovery->feed(item, log))
      return Error(Errc::unavailable, cat(path, " cannot be recovered"));
    zeros = item.zeros;
  }
}

// `is_replica`: the log is known to be one. So far, copy.end is the stored high watermark.
Result<void> find_ends(FileSystem& fs, const std::string& directory, bool is_replica,
                       Incarnation incarnation, LocalCopy& copy) {
  Offset committed = std::max(copy.end, copy.segments.front().base);
  LocalSegment& last = copy.segments.back();
  copy.end = std::max(copy.end, last.base);
  if (!copy.log) return ok();
  std::uint64_t frames_end = 0;
  const auto take = [&](const seglog::ScanItem& item) {
    copy.end = std::max(copy.end, item.to);
    last.last_commit = item.header.commit_time;
    frames_end = item.at + item.bytes;
    is_replica = is_replica || (item.at > 0 && item.header.is_control());
  };
  NARAD_TRY(const std::uint64_t padding, for_each_frame(fs, directory, *copy.log, last, take));
  last.mtime = seglog::latest_write_to({last.mtime, last.bytes, frames_end});
  last.bytes -= padding;
  if (!is_replica) return ok();
  if (incarnation != Incarnation(0)) {
    // The `hwm` file may lag behind the acks. Damaged ones may have reached the end.
    NARAD_TRY(const auto state,
              delivery::read_stored_state(fs, directory,
                                          {.identity = incarnation.value(), .tolerant = true}));
    const Offset acked = state.ack_problems.empty() ? std::min(state.reach(), copy.end) : copy.end;
    committed = std::max(committed, acked);
  }
  // A segment that begins at the high watermark may belong to an epoch that never committed.
  const auto after = std::ranges::lower_bound(copy.segments, committed, {}, &LocalSegment::base);
  const LocalSegment& holder = after == copy.segments.begin() ? *after : *std::prev(after);
  seglog::Position end{holder.base, 0, committed};
  NARAD_TRY(for_each_frame(fs, directory, *copy.log, holder, [&](const seglog::ScanItem& item) {
    if (item.from < committed) end.byte = item.at + item.bytes;
  }));
  copy.committed = end;
  return ok();
}

// A segment that cannot be read gives no epochs, which then prove nothing.
void read_epochs(FileSystem& fs, const std::string& directory, LocalCopy& copy) {
  const LocalSegment& last = copy.segments.back();
  seglog::Recovery recovery(last.base, copy.end, seglog::OriginTable(), UnixMillis(0), true);
  if (!for_each_frame(fs, directory, *copy.log, last, [](const seglog::ScanItem&) {}, &recovery))
    return;
  const seglog::RecoveryPlan plan = recovery.finish(last.bytes);
  copy.epochs = transfer::epochs_of(plan.markers);
  copy.may_lack_epochs = plan.may_lack_markers;
}

}  // namespace

Result<LocalCopy> read_local_copy(FileSystem& fs, const std::string& directory,
                                  Incarnation incarnation) {
  LocalCopy copy;
  NARAD_TRY(find_segments(fs, directory, copy));
  NARAD_TRY(read_hwm(fs, directory, copy));
  if (copy.segments.empty()) return copy;
  NARAD_TRY(const bool has_marker, read_controls(fs, directory, copy));
  NARAD_TRY(const bool copied, exists(fs, join_path(directory, seglog::kCopiedName)));
  NARAD_TRY(find_ends(fs, directory, has_marker || copied, incarnation, copy));
  NARAD_TRY(const auto installed, read_marker(fs, directory));
  if (installed) copy.copied_from = installed->source;
  if (copy.committed && copy.log) read_epochs(fs, directory, copy);
  return copy;
}

}  // namespace narad::moves
