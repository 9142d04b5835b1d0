#include "internal/offline/salvage/mirror_reader.h"

#include <algorithm>
#include <bitset>
#include <deque>
#include <map>
#include <utility>

#include "internal/offline/salvage/mirror_scan.h"
#include "internal/offline/salvage/tolerant_source.h"
#include "internal/replication/mirror/format.h"
#include "internal/storage/datadir/names.h"

namespace narad::salvage {
namespace {

Gap mirror_gap(const std::string& path, const BadRange& bad) {
  Gap gap;
  gap.kind = bad.damaged ? Gap::Kind::damaged : Gap::Kind::torn;
  gap.path = path;
  gap.bytes = bad.bytes;
  gap.open_ended = bad.damaged;
  if (!bad.damaged) gap.detail = "in a mirror file, damage can look the same";
  return gap;
}

class MirrorReader final : public Reader {
 public:
  MirrorReader(FileSystem& fs, Wal mirror, Position from)
      : fs_(fs), files_(std::move(mirror.segments)), from_(from) {}

  std::optional<Item> next() override {
    for (;;) {
      if (!gaps_.empty()) {
        Gap gap = std::move(gaps_.front());
        gaps_.pop_front();
        if (Position{at_.part, 0} >= from_) return gap;
      } else if (at_.index < frames_.size()) {
        const Position position = std::exchange(at_, at_.next());
        const ingress::Frame& frame = frames_[position.index];
        const OriginId origin = files_[position.part - 1].origin;
        if (!is_new(origin, frame.sequence) || position < from_) continue;
        Record record = record_of(frame);
        record.position = position;
        record.origin = origin;
        return record;
      } else if (at_.part < files_.size()) {
        open_next();
      } else {
        return std::nullopt;
      }
    }
  }

 private:
  static constexpr std::size_t kPageSequences = 512;

  bool is_new(OriginId origin, Sequence sequence) {
    auto seen =
        seen_[{origin, sequence.value() / kPageSequences}][sequence.value() % kPageSequences];
    if (seen) return false;
    seen = true;
    return true;
  }

  void open_next() {
    const WalSegment& file = files_[at_.part];
    at_ = {at_.part + 1, 0};
    frames_.clear();
    const Result<void> loaded = load(file);
    // A running node removes a file once its records are dispatched.
    if (loaded || loaded.error().code() == Errc::not_found) return;
    Gap& gap = gaps_.emplace_back();
    gap.kind = Gap::Kind::unreadable;
    gap.path = file.path;
    gap.open_ended = true;
    gap.detail = loaded.error().text();
  }

  Result<void> load(const WalSegment& file) {
    NARAD_TRY(const FileStat stat, fs_.stat(file.path));
    if (stat.size > kMirrorFileBytesMax) {
      return Error(Errc::too_large, "the file is too large to be a mirror file");
    }
    NARAD_TRY(source_, TolerantSource::open(fs_, file.path, stat.size));
    NARAD_TRY(const ByteView bytes, source_->at(0, static_cast<std::size_t>(stat.size), true));
    NARAD_TRY(MirrorScan scan, scan_mirror_file(file.origin, bytes));
    for (const BadRange& bad : scan.bad)
      source_->explain(gaps_.emplace_back(mirror_gap(file.path, bad)));
    // Unreadable blocks at the end look like the zeros that a node writes ahead.
    Gap rest = mirror_gap(file.path,
                          {.bytes = {scan.bad.empty() ? 0 : scan.bad.back().bytes.to, stat.size}});
    source_->explain(rest);
    if (rest.kind == Gap::Kind::unreadable) gaps_.push_back(std::move(rest));
    frames_ = std::move(scan.frames);
    std::ranges::sort(frames_, {}, &ingress::Frame::sequence);
    return ok();
  }

  FileSystem& fs_;
  const std::vector<WalSegment> files_;
  const Position from_;
  std::map<std::pair<OriginId, std::uint64_t>, std::bitset<kPageSequences>> seen_;

  Position at_;  // of the next frame
  std::unique_ptr<TolerantSource> source_;
  std::vector<ingress::Frame> frames_;  // of the current file; they point into source_
  std::deque<Gap> gaps_;                // of the current file
};

}  // namespace

bool is_mirror(std::string_view directory, const std::vector<std::string>& names) {
  const auto is_file = [](const std::string& n) { return mirror::parse_file_name(n).has_value(); };
  if (std::ranges::any_of(names, is_file)) return true;
  while (directory.ends_with('/')) directory.remove_suffix(1);
  return directory.substr(directory.rfind('/') + 1) == datadir::kMirrorName &&
         std::ranges::all_of(names,
                             [](const std::string& n) { return n.ends_with(".mirror.tmp"); });
}

Wal describe_mirror(const std::string& directory, const std::vector<std::string>& names) {
  std::vector<mirror::FileName> files;
  for (const std::string& name : names) {
    if (const auto parsed = mirror::parse_file_name(name)) files.push_back(*parsed);
  }
  std::ranges::sort(files, {}, &mirror::FileName::number);
  Wal wal;
  wal.directory = directory;
  wal.mirror = true;
  for (const mirror::FileName& file : files) {
    wal.segments.push_back(
        {join_path(directory, mirror::file_name(file)), Sequence(0), file.origin});
  }
  return wal;
}

std::unique_ptr<Reader> read_mirror(FileSystem& fs, Wal mirror, Position from) {
  return std::make_unique<MirrorReader>(fs, std::move(mirror), from);
}

}  // namespace narad::salvage
