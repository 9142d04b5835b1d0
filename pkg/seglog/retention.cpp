#include "pkg/seglog/retention.h"

#include <algorithm>

#include "pkg/seglog/file_source.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"
#include "pkg/seglog/segment_age.h"

namespace narad::seglog {
namespace {

Result<void> remove_if_there(FileSystem& fs, const std::string& path) {
  auto r = fs.remove(path);
  if (!r && r.error().code() != Errc::not_found) return r.error();
  return ok();
}

bool has_expired(UnixMillis mtime, const RetentionRule& rule) {
  // A file with a time in the future has not expired.
  return mtime <= rule.now && rule.now.value() - mtime.value() > rule.retention_ms;
}

// The commit time of a sealed segment's last frame, which the next segment's control frame repeats.
// If that is damaged the segment's own headers are read. 0 if neither can be read.
Result<UnixMillis> last_commit_of(FileSystem& fs, const std::string& directory,
                                  const SegmentInfo& segment, std::uint64_t bytes) {
  const auto next = read_control(fs, join_path(directory, segment_name(segment.end)));
  if (!next && next.error().code() != Errc::not_found) return next.error();
  if (next && next.value().status == HeaderStatus::good) return next.value().control.commit_time;
  ScanOptions options;
  options.name = join_path(directory, segment_name(segment.base));
  NARAD_TRY(const ControlCheck own, read_control(fs, options.name));
  if (own.status != HeaderStatus::good) return UnixMillis(0);
  options.log = own.control.log;
  options.expected = segment.base;
  options.bytes = bytes;
  options.verify_from = kNoOffset;
  NARAD_TRY(auto file, fs.open(options.name, OpenMode::read));
  FileSource source(*file, kScanWindow, bytes);
  SegmentScanner scanner(source, options);
  for (UnixMillis last{0};;) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) return last;
    if (scanner.item().kind == ScanItem::Kind::frame) last = scanner.item().header.commit_time;
  }
}

// Records that the log is about to begin after `segment`, so that an offline check can tell
// retention from a lost file. A node uses the file only when it opens a replicated log. Retention
// must work on a full or failing disk, so the file is empty and errors are ignored.
void record_start(FileSystem& fs, const std::string& directory, const SegmentInfo& segment) {
  const std::string path = join_path(directory, log_file_name(segment.end, kStartSuffix));
  if (fs.rename(join_path(directory, log_file_name(segment.base, kStartSuffix)), path)) return;
  (void)fs.open(path, OpenMode::create);
}

Result<void> remove_segments(FileSystem& fs, const std::string& directory,
                             const std::vector<SegmentInfo>& sealed, const RetentionRule& rule,
                             RetentionOutcome& outcome, std::optional<Offset> committed) {
  for (const SegmentInfo& segment : sealed) {
    if (committed && segment.end > *committed) return ok();
    if (rule.keep_from && segment.end > *rule.keep_from) return ok();
    const bool obsolete = segment.end <= std::max(rule.obsolete_below, rule.settled_below);
    if (!obsolete && (rule.retention_ms <= 0 || !rule.trusted)) return ok();
    const std::string path = join_path(directory, segment_name(segment.base));
    NARAD_TRY(FileStat stat, fs.stat(path));
    if (!obsolete) {
      if (!has_expired(stat.mtime, rule)) return ok();
      NARAD_TRY(const UnixMillis last_commit, last_commit_of(fs, directory, segment, stat.size));
      if (!has_expired(written_at({stat.mtime, last_commit}, rule.now), rule)) return ok();
    }
    if (rule.records_start || rule.replicated) record_start(fs, directory, segment);
    if (rule.replicated) (void)fs.sync_dir(directory);
    // Proof: the segment is sealed and is the oldest remaining one. By a clock that the cluster
    // agrees on, its last write is older than the topic's retention period. Or it is obsolete:
    // the caller has that proof from elsewhere, knows that its records are settled, or has
    // found them in the object store.
    NARAD_TRY(remove_if_there(fs, path));
    ++outcome.segments;
    outcome.bytes += stat.size;
    outcome.records += segment.end.minus(segment.base);
    outcome.oldest = segment.end;
    // Proof: this file belongs only to the removed segment.
    NARAD_TRY(remove_if_there(fs, join_path(directory, log_file_name(segment.base, kSumSuffix))));
    NARAD_TRY(fs.sync_dir(directory));
  }
  return ok();
}

Result<void> remove_cuts_and_marks(FileSystem& fs, const std::string& directory, Offset cuts_end,
                                   Offset marks_end) {
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  for (const std::string& name : names) {
    if (parse_cut_file_name(name).value_or(cuts_end) >= cuts_end &&
        parse_log_file_name(name, kUnreadableSuffix).value_or(marks_end) >= marks_end)
      continue;
    // Proof: the segment is gone, and its records have expired. Or this is only a mark, and the
    // owner has freed its record.
    NARAD_TRY(remove_if_there(fs, join_path(directory, name)));
  }
  return ok();
}

}  // namespace

Result<void> remove_expired(FileSystem& fs, const std::string& directory,
                            const std::vector<SegmentInfo>& sealed, const RetentionRule& rule,
                            RetentionOutcome& outcome, std::optional<Offset> committed) {
  NARAD_TRY(remove_segments(fs, directory, sealed, rule, outcome, committed));
  if (outcome.segments == 0 && !rule.keep_cuts_from) return ok();
  const Offset expired = std::min(outcome.oldest, rule.keep_cuts_from.value_or(outcome.oldest));
  return remove_cuts_and_marks(fs, directory, expired,
                               std::clamp(rule.settled_below, expired, outcome.oldest));
}

Result<void> mark_settled(FileSystem& fs, const std::string& directory, Offset old, Offset end) {
  const std::string path = join_path(directory, log_file_name(end, kSettledSuffix));
  if (!fs.rename(join_path(directory, log_file_name(old, kSettledSuffix)), path)) {
    NARAD_TRY(fs.open(path, OpenMode::create));
  }
  return fs.sync_dir(directory);
}

Result<void> mark_stand_ins(FileSystem& fs, const std::string& directory, Offset end) {
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  const std::string path = join_path(directory, log_file_name(end, kStandInsSuffix));
  bool is_missing = end != Offset(0);
  for (const std::string& name : names) {
    const std::optional<Offset> old = parse_log_file_name(name, kStandInsSuffix);
    if (!old) continue;
    // Proof: this is only a mark, and the caller has the one that replaces it.
    if (old != end) {
      NARAD_TRY(is_missing ? fs.rename(join_path(directory, name), path)
                           : remove_if_there(fs, join_path(directory, name)));
    }
    is_missing = false;
  }
  if (is_missing) {
    NARAD_TRY(fs.open(path, OpenMode::create));
  }
  return fs.sync_dir(directory);
}

Result<void> mark_unreadable(FileSystem& fs, const std::string& directory, Offset offset) {
  // A follower may be told again of a record that has been freed. Nothing would remove that mark.
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  for (const std::string& name : names) {
    if (parse_log_file_name(name, kSettledSuffix) > offset) return ok();
  }
  NARAD_TRY(
      fs.open(join_path(directory, log_file_name(offset, kUnreadableSuffix)), OpenMode::create));
  return fs.sync_dir(directory);
}

Result<std::vector<Offset>> unreadable_marks(FileSystem& fs, const std::string& directory) {
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  std::vector<Offset> offsets;
  for (const std::string& name : names) {
    if (const auto offset = parse_log_file_name(name, kUnreadableSuffix))
      offsets.push_back(*offset);
  }
  return offsets;
}

Result<SegmentTimes> times_of(FileSystem& fs, const std::string& directory,
                              const SegmentInfo& segment) {
  NARAD_TRY(const FileStat stat, fs.stat(join_path(directory, segment_name(segment.base))));
  NARAD_TRY(const UnixMillis last_commit, last_commit_of(fs, directory, segment, stat.size));
  return SegmentTimes{stat.mtime, last_commit};
}

Result<RetentionOutcome> retain_cold(FileSystem& fs, const std::string& directory,
                                     const RetentionRule& rule) {
  NARAD_TRY(std::vector<std::string> names, fs.list(directory));
  std::vector<SegmentInfo> segments;
  for (const std::string& name : names) {
    const auto base = parse_log_file_name(name, kSegmentSuffix);
    if (!base) continue;
    if (!segments.empty()) segments.back().end = *base;  // names are sorted, and so are bases
    SegmentInfo segment;
    segment.base = *base;
    segments.push_back(segment);
  }
  RetentionOutcome outcome;
  if (segments.empty()) return outcome;
  outcome.oldest = segments.front().base;
  segments.pop_back();  // the active one
  std::optional<Offset> committed;
  if (rule.replicated && !segments.empty()) {
    NARAD_TRY(const Bytes stored, read_file(fs, join_path(directory, kHwmName), 1u << 20));
    committed = decode_hwm_file(stored).value.value_or(HwmValue{}).hwm;
  }
  NARAD_TRY(remove_expired(fs, directory, segments, rule, outcome, committed));
  return outcome;
}

}  // namespace narad::seglog
