#include "internal/placement/moves/destination/staging_directories.h"

#include <algorithm>

#include "internal/storage/datadir/names.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "internal/storage/datadir/work_directories.h"
#include "pkg/base/text.h"
#include "pkg/seglog/control.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"

namespace narad::moves {
namespace {

constexpr std::size_t kHeaderScanWindow = 256u << 10;

Result<std::optional<LogId>> segment_log_id(FileSystem& fs, const std::string& path) {
  NARAD_TRY(const auto check, seglog::read_control(fs, path));
  if (check.status != seglog::HeaderStatus::good) return std::optional<LogId>();
  return std::optional<LogId>(check.control.log);
}

// What the headers of one segment say.
struct Walked {
  Offset end{0};
  bool records = false;
};
Result<Walked> walk_headers(FileSystem& fs, const std::string& path, Offset base,
                            std::uint64_t bytes, LogId log) {
  NARAD_TRY(auto file, fs.open(path, OpenMode::read));
  seglog::FileSource source(*file, kHeaderScanWindow, bytes);
  seglog::ScanOptions options;
  options.log = log;
  options.expected = base;
  options.bytes = bytes;
  options.verify_from = seglog::kNoOffset;
  options.name = path;
  seglog::SegmentScanner scanner(source, options);
  Walked out;
  out.end = base;
  while (true) {
    NARAD_TRY(bool more, scanner.next());
    if (!more) return out;
    if (scanner.item().kind != seglog::ScanItem::Kind::frame) continue;
    out.end = scanner.item().to;
    out.records = out.records || scanner.item().header.records > 0;
  }
}

Result<std::string> free_name(FileSystem& fs, const std::string& wanted) {
  for (int n = 1;; ++n) {
    std::string name = n == 1 ? wanted : cat(wanted, ".", n);
    NARAD_TRY(bool taken, exists(fs, name));
    if (!taken) return name;
  }
}

}  // namespace

Result<StagingFound> inspect_staging(FileSystem& fs, const std::string& directory) {
  StagingFound found;
  auto names = fs.list(directory);
  if (!names && names.error().code() == Errc::not_found) return found;
  if (!names) return names.error();
  found.present = true;
  auto file = read_file(fs, join_path(directory, transfer::kStagingRecordName),
                        transfer::kStagingRecordBytesMax);
  if (file) {
    found.record = transfer::decode_staging_record(as_chars(file.value()));
  } else if (file.error().code() != Errc::not_found) {
    return file.error();
  }
  std::vector<std::pair<Offset, std::uint64_t>> segments;
  for (const std::string& name : names.value()) {
    const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    if (!base) continue;
    NARAD_TRY(FileStat stat, fs.stat(join_path(directory, name)));
    segments.emplace_back(*base, stat.size);
    found.bytes += stat.size;
    if (found.log != LogId(0)) continue;
    NARAD_TRY(auto log, segment_log_id(fs, join_path(directory, name)));
    if (log) found.log = *log;
  }
  if (segments.empty()) return found;
  std::sort(segments.begin(), segments.end());
  found.end = segments.back().first;
  // Without a control frame the frames cannot be verified, so assume that they hold records.
  if (found.log == LogId(0)) found.holds_records = found.bytes > 0;
  if (found.log == LogId(0)) return found;
  for (auto s = segments.rbegin(); s != segments.rend() && !found.holds_records; ++s) {
    const std::string path = join_path(directory, seglog::segment_name(s->first));
    NARAD_TRY(Walked walked, walk_headers(fs, path, s->first, s->second, found.log));
    found.end = std::max(found.end, walked.end);
    found.holds_records = walked.records;
  }
  return found;
}

Result<std::string> locate_staging(FileSystem& fs, const std::string& disk,
                                   const TopicPartition& partition, bool left_behind) {
  const std::string name = transfer::staging_name(partition);
  if (left_behind) {
    NARAD_TRY(const auto places, datadir::work_directories(fs, disk, datadir::WorkKind::staging));
    for (const std::string& place : places) {
      NARAD_TRY(const bool there, exists(fs, join_path(place, name)));
      if (there) return join_path(place, name);
    }
  }
  const std::string topic = join_path(join_path(disk, datadir::kTopicsName), partition.topic);
  NARAD_TRY(const std::string place,
            datadir::work_directory(fs, disk, datadir::WorkKind::staging, topic));
  return join_path(place, name);
}

Result<std::vector<StagingPlace>> find_staging(FileSystem& fs, const std::string& disk) {
  std::vector<StagingPlace> out;
  NARAD_TRY(const auto places, datadir::work_directories(fs, disk, datadir::WorkKind::staging));
  for (const std::string& place : places) {
    auto names = fs.list(place);
    if (!names && names.error().code() == Errc::not_found) continue;
    if (!names) return names.error();
    for (const std::string& name : names.value()) {
      if (name.find(datadir::kQuarantineName) != std::string::npos) continue;
      const std::string directory = join_path(place, name);
      const auto stat = fs.stat(directory);
      if (!stat) {
        out.push_back({directory, stat.error()});
      } else if (stat.value().is_directory) {
        out.push_back({directory, inspect_staging(fs, directory)});
      }
    }
  }
  return out;
}

Result<std::string> quarantine_staging(FileSystem& fs, const std::string& directory) {
  // It may be the only copy now, and its last segments may never have been synced. A disk that
  // fails here must not keep it from the operator.
  if (const auto names = fs.list(directory)) {
    for (const std::string& name : names.value()) {
      auto file = fs.open(join_path(directory, name), OpenMode::read_write);
      if (file) (void)file.value()->datasync();
    }
    (void)fs.sync_dir(directory);
  }
  NARAD_TRY(std::string to, free_name(fs, directory + datadir::kQuarantineName));
  NARAD_TRY(fs.rename(directory, to));
  NARAD_TRY(fs.sync_dir(parent_path(directory)));
  datadir::note_quarantine(fs, to,
                           "its move ended without an ownership change, and it may hold records "
                           "that exist nowhere else");
  return to;
}

Result<void> remove_staging(FileSystem& fs, const std::string& directory) {
  NARAD_TRY(bool there, exists(fs, directory));
  if (!there) return ok();
  // Proof: our REQUIRES.
  NARAD_TRY(remove_tree(fs, directory));
  return fs.sync_dir(parent_path(directory));
}

}  // namespace narad::moves
