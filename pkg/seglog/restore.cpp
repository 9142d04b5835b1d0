// SegmentedLog::restore(): writes another replica's frames over damaged or missing bytes. A crash
// in the middle leaves damage again, which the next repair finds.
#include <algorithm>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/log.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/read.h"

namespace narad::seglog {
namespace {

// Reads the frames back from the device, so that a sector which stays bad is an error.
Result<void> check_restored(File& file, const Chunk& frames) {
  file.drop_cache();
  Bytes stored(frames.bytes.size());
  NARAD_TRY(read_exact(file, stored, frames.from.byte));
  if (stored == frames.bytes) return ok();
  return Error(Errc::unavailable,
               cat(segment_name(frames.from.segment),
                   ": the data read back differs from the data written; the disk or the memory of "
                   "this node is failing"));
}

// Quarantines a file that is a segment of another log. Returns whether it was one.
Result<bool> quarantine_foreign(FileSystem& fs, const std::string& path, LogId log) {
  const auto check = read_control(fs, path);
  if (!check || check.value().status != HeaderStatus::good || check.value().control.log == log)
    return false;
  const std::string name =
      cat(path, kStraySuffix, '.', to_hex16(check.value().control.log.value()));
  NARAD_TRY(const bool taken, exists(fs, name));
  if (taken)
    return Error(Errc::conflict, cat(path, " belongs to another log, and ", name,
                                     " exists; move one of them away"));
  NARAD_TRY(fs.rename(path, name));
  NARAD_TRY(fs.sync_dir(parent_path(path)));
  return true;
}

}  // namespace

Result<void> SegmentedLog::restore(const Chunk& frames) {
  NARAD_ASSERT(replicated_ && !staged_);
  if (closed_) return Error(Errc::unavailable, "the log is closed");
  if (open_report_.read_only) return *latched_;
  const Position from = frames.from;
  if (from.segment < view_->oldest()) return Error(Errc::gone, "retention has removed the segment");
  const SegmentInfo& segment = segment_of(*view_, from.segment);
  const bool active = segment.base == active_.base;
  const bool inside = active ? from.segment == active_.base && from.byte <= active_.bytes &&
                                   frames.to() <= view_->end()
                             : from.segment < segment.end;
  if (!inside || frames.end > segment.end || from.offset < from.segment || frames.damaged) {
    return Error(Errc::invalid_argument, "the frames to restore lie outside the log");
  }
  NARAD_TRY(scan_chunk(frames, id_));
  // Proof: digests are recomputed when they are missing. These may describe the damaged bytes.
  const auto removed = fs_.remove(path(from.segment, kSumSuffix));
  if (!removed && removed.error().code() != Errc::not_found) return removed;
  const Result<void> restored = active ? restore_active(frames) : restore_sealed(frames);
  remake_view();
  return restored;
}

Result<void> SegmentedLog::restore_sealed(const Chunk& frames) {
  const Offset base = frames.from.segment;
  const std::string name = path(base, kSegmentSuffix);
  std::vector<SegmentInfo> list = *sealed_;
  auto segment = std::prev(std::ranges::upper_bound(list, base, {}, &SegmentInfo::base));
  segment->generation = ++generations_;
  if (segment->base != base) {
    // The file was missing when the log was opened, so its offsets went to the previous segment.
    const auto next = std::next(segment);
    const SegmentInfo found{base, std::exchange(segment->end, base), 0,
                            (next == list.end() ? active_ : *next).mtime, ++generations_};
    segment = list.insert(next, found);
  }
  NARAD_TRY(const bool foreign, quarantine_foreign(fs_, name, id_));
  NARAD_TRY(const auto file, fs_.open(name, OpenMode::create));
  // From here on the file exists, so the log lists it whatever else fails.
  const auto write = [&]() -> Result<void> {
    NARAD_TRY(write_all(*file, frames.bytes, frames.from.byte));
    // Retention goes by the file's time.
    if (segment->mtime != UnixMillis(0)) (void)fs_.set_mtime(name, segment->mtime);
    NARAD_TRY(file->sync());
    NARAD_TRY(fs_.sync_dir(directory_));
    return check_restored(*file, frames);
  };
  const Result<void> written = write();
  if (foreign) segment->bytes = 0;
  if (written) segment->bytes = std::max(segment->bytes, frames.to().byte);
  sealed_bytes_ = 0;
  for (const SegmentInfo& sealed : list) sealed_bytes_ += sealed.bytes;
  sealed_ = std::make_shared<const std::vector<SegmentInfo>>(std::move(list));
  return written;
}

Result<void> SegmentedLog::restore_active(const Chunk& frames) {
  if (clean_on_disk_) {
    NARAD_TRY(write_hwm(false));
  }
  digester_.reset();
  active_.generation = ++generations_;
  NARAD_TRY(write_all(*file_, frames.bytes, frames.from.byte));
  if (auto synced = file_->datasync(); !synced) {
    latch(synced.error(), "a sync failed");
    return synced;
  }
  NARAD_TRY(check_restored(*file_, frames));
  return may_lack_markers_ || !open_report_.lost.empty() ? reread_active() : ok();
}

// Recovers the markers and origins that damage hid from open(), once all headers are intact.
Result<void> SegmentedLog::reread_active() {
  FileSource source(*file_, kScanWindow, active_.bytes);
  SegmentScanner scanner(source, {.log = id_,
                                  .expected = active_.base,
                                  .bytes = active_.bytes,
                                  .verify_from = kNoOffset,
                                  .name = path(active_.base, kSegmentSuffix)});
  Recovery recovery(active_.base, hwm_, OriginTable(), last_commit_, true);
  for (;;) {
    const auto more = scanner.next();
    if (more && !more.value()) break;
    if (!more || scanner.item().kind == ScanItem::Kind::damage) return ok();
    NARAD_TRY(recovery.feed(scanner.item(), id_));
  }
  RecoveryPlan plan = recovery.finish(active_.bytes);
  dropped_at_open_ = plan.table.dropped() - (table_.dropped() - dropped_at_open_);
  table_ = std::move(plan.table);
  markers_ = std::make_shared<const Markers>(std::move(plan.markers));
  may_lack_markers_ = false;
  last_stand_ins_ = plan.last_stand_ins;
  return ok();
}

}  // namespace narad::seglog
