#include "internal/offline/salvage/downloads.h"

#include <algorithm>
#include <tuple>

#include "internal/offline/salvage/tolerant_source.h"
#include "internal/storage/tiering/format/object_index.h"
#include "internal/storage/tiering/format/settled.h"
#include "pkg/base/text.h"
#include "pkg/seglog/control.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"

namespace narad::salvage {
namespace {

constexpr std::uint64_t kIndexBytesMax = 64u << 20;

// The end of a file.
struct Trailer {
  std::uint64_t bytes = 0;  // of the index, if there is a footer whose sizes are possible
  Result<tiering::ObjectIndex> index = Error(Errc::data_loss, "it does not end with an index");
};

Trailer read_trailer(FileSystem& fs, const std::string& path, std::uint64_t size) {
  const auto read_last = [&](std::uint64_t count) -> Result<Bytes> {
    NARAD_TRY(const auto file, fs.open(path, OpenMode::read));
    Bytes bytes(count);
    NARAD_TRY(read_exact(*file, bytes, size - count));
    return bytes;
  };
  if (size < tiering::kFooterBytes) return {};
  const auto last = read_last(tiering::kFooterBytes);
  if (!last) return {0, last.error()};
  const std::optional<tiering::Footer> footer = tiering::peek_footer(last.value());
  if (!footer || footer->index_bytes > std::min(size, kIndexBytesMax)) return {};
  const auto bytes = read_last(footer->index_bytes);
  Trailer trailer{footer->index_bytes,
                  bytes ? tiering::decode_index(bytes.value()) : bytes.error()};
  if (!trailer.index && footer->segment_bytes != size - footer->index_bytes) trailer.bytes = 0;
  return trailer;
}

// Sets the end of a download that has neither an index nor its name to that of its last intact
// frame. Returns whether no bytes follow that frame.
bool find_last_frame(FileSystem& fs, Download& file) {
  const auto source = TolerantSource::open(fs, file.path, file.bytes);
  if (!source) return false;
  seglog::SegmentScanner scanner(
      *source.value(),
      {.log = file.log, .expected = file.base, .bytes = file.bytes, .name = file.path});
  std::uint64_t reached = 0;
  for (auto more = scanner.next(); more && more.value(); more = scanner.next()) {
    if (scanner.item().kind != seglog::ScanItem::Kind::frame) continue;
    file.end = scanner.item().to;
    reached = scanner.position();
  }
  return reached == file.bytes;
}

// Adds the file to `copy`, and returns true, if it is a download.
bool add_download(FileSystem& fs, const std::string& path, std::uint64_t size, Copy& copy) {
  const std::string name = path.substr(path.rfind('/') + 1);
  const Trailer trailer = read_trailer(fs, path, size);
  const std::optional<tiering::RemoteSegment> named = tiering::parse_name(name);
  Download file{.path = path, .bytes = size - trailer.bytes};
  if (trailer.index) {
    const tiering::ObjectIndex& index = trailer.index.value();
    file.log = index.log;
    file.base = index.chunks.front().base;
    file.end = index.chunks.back().end;
  } else if (named && !named->given_up()) {
    file = {path, named->log, named->base, named->end, std::min(size, named->segment_bytes)};
  } else {
    // The files of a partition's directory begin with a control frame too.
    if (size == 0 || is_copy({name})) return false;
    const auto first = seglog::read_control(fs, path);
    if (!first || first.value().status != seglog::HeaderStatus::good) return false;
    file.log = first.value().control.log;
    file.base = file.end = first.value().control.base;
    file.end_known = find_last_frame(fs, file) && trailer.bytes > 0;
  }
  if (!trailer.index) {
    const bool is_short = named && size < named->object_bytes();
    copy.remarks.push_back(
        cat(path, " is not a whole object: ",
            is_short ? cat("it has ", size, " of ", named->object_bytes(), " bytes")
                     : trailer.index.error().text(),
            ". Its intact frames are read; download it again if records are missing"));
  }
  copy.downloads.push_back(std::move(file));
  return true;
}

Result<std::optional<Copy>> join_downloads(Copy copy) {
  std::vector<Download>& files = copy.downloads;
  if (files.empty()) return std::optional<Copy>();
  std::ranges::sort(files, {}, [](const Download& file) { return std::tie(file.base, file.path); });
  const Download* furthest = &files.front();
  for (const Download& file : files) {
    if (file.log != furthest->log && file.base < furthest->end) {
      return Error(Errc::invalid_argument,
                   cat(furthest->path, " and ", file.path,
                       " have the same offsets, but belong to different logs; put the segments of "
                       "each partition into a directory of their own"));
    }
    if (std::tie(file.end, file.end_known) > std::tie(furthest->end, furthest->end_known)) {
      furthest = &file;
    }
  }
  copy.log = furthest->log;
  copy.first = files.front().base;
  copy.end = furthest->end;
  copy.end_known = furthest->end_known;
  return std::optional(std::move(copy));
}

// Returns a reader of one file, from the offset `from` on.
std::unique_ptr<Reader> read_download(FileSystem& fs, const Download& file, CopyReadOptions options,
                                      std::uint64_t from) {
  Copy alone;
  alone.log = file.log;
  alone.first = file.base;
  alone.end = file.end;
  alone.segments = {{file.path, file.base, file.bytes}};
  options.from = {0, from};
  return read_copy(fs, std::move(alone), std::move(options));
}

// The consecutive offsets that were taken from one file.
struct Taken {
  std::size_t file = 0;
  Range offsets;
};

// Reads each offset once.
class DownloadReader final : public Reader {
 public:
  DownloadReader(FileSystem& fs, Copy copy, CopyReadOptions options)
      : fs_(fs),
        copy_(std::move(copy)),
        options_(std::move(options)),
        next_(std::max(copy_.first.value(), options_.from.index)),
        done_(options_.from.part != 0),
        last_gaps_(copy_.downloads.size()) {}

  std::optional<Item> next() override {
    while (!done_ && next_ < copy_.end.value()) {
      if (!reader_ && !open_file()) return skip_unreadable();
      std::optional<Item> item = step();
      if (item) return item;
    }
    if (std::exchange(done_, true) || copy_.end_known) return std::nullopt;
    Gap gap;
    gap.path = copy_.directory;
    gap.numbers = {next_, next_};
    gap.open_ended = true;
    gap.detail = "the last download has lost its index, so more records may have followed";
    return gap;
  }

  const std::vector<Taken>& taken() const { return taken_; }

 private:
  // Returns the range of the files that begin at or below next_, without the first finished ones.
  Range candidates() {
    const std::vector<Download>& files = copy_.downloads;
    while (finished_ < files.size() && files[finished_].end.value() <= next_) ++finished_;
    const auto later = std::ranges::upper_bound(files, Offset(next_), {}, &Download::base);
    return {finished_, static_cast<std::uint64_t>(later - files.begin())};
  }

  // Returns the first file that has the offset next_, and is not known to be damaged there.
  std::optional<std::size_t> find_file() {
    const Range range = candidates();
    for (std::size_t n = range.from; n < range.to; ++n) {
      if (last_gaps_[n].numbers.to <= next_ && next_ < copy_.downloads[n].end.value()) return n;
    }
    return std::nullopt;
  }

  bool open_file() {
    const std::optional<std::size_t> found = find_file();
    if (!found) return false;
    current_ = *found;
    reader_ = read_download(fs_, copy_.downloads[current_], options_, next_);
    return true;
  }

  // Returns the gap from next_ to the first offset that some file may have intact.
  Gap skip_unreadable() {
    const Range range = candidates();
    Gap gap;
    gap.path = copy_.directory;
    gap.detail = "no downloaded segment has these offsets";
    std::uint64_t to = copy_.end.value();
    if (range.to < copy_.downloads.size()) to = copy_.downloads[range.to].base.value();
    for (std::size_t n = range.from; n < range.to; ++n) {
      if (last_gaps_[n].numbers.to <= next_) continue;
      gap = last_gaps_[n];
      to = std::min(to, gap.numbers.to);
    }
    gap.numbers = {std::exchange(next_, to), to};
    return gap;
  }

  std::optional<Item> step() {
    const Download& file = copy_.downloads[current_];
    std::optional<Item> item = next_ < file.end.value() ? reader_->next() : std::nullopt;
    if (!item) {
      // A sealed segment ends with its last offset, even if a failed write has left more bytes.
      last_gaps_[current_].numbers = {next_, file.end.value()};
      reader_.reset();
      return std::nullopt;
    }
    if (const auto* record = std::get_if<Record>(&*item)) {
      next_ = record->number + 1;
      if (taken_.empty() || taken_.back().file != current_)
        taken_.push_back({current_, {record->number, 0}});
      taken_.back().offsets.to = next_;
      return item;
    }
    Gap& gap = std::get<Gap>(*item);
    gap.open_ended = false;
    gap.numbers = {next_, std::clamp(gap.numbers.to, next_, file.end.value())};
    if (gap.numbers.count() == 0) return item;
    if (gap.bytes.count() == 0 && gap.kind == Gap::Kind::damaged)
      gap.detail = "the file ends early";
    last_gaps_[current_] = gap;
    if (find_file()) {
      reader_.reset();
      gap.numbers.to = next_;  // the other file decides whether records are lost
      return item;
    }
    const Gap skipped = skip_unreadable();
    if (next_ != gap.numbers.to) reader_.reset();
    return skipped;
  }

  FileSystem& fs_;
  const Copy copy_;
  const CopyReadOptions options_;
  std::uint64_t next_;  // every offset below it is accounted for
  bool done_;
  std::vector<Gap> last_gaps_;  // of each file
  std::size_t finished_ = 0;    // the number of leading files that end at or below next_
  std::size_t current_ = 0;
  std::unique_ptr<Reader> reader_;  // of the current file, positioned at next_
  std::vector<Taken> taken_;
};

// Reads each offset once, and then the records that other files have instead at the same offsets.
// These belong to another history of the partition, and are detached.
class HistoriesReader final : public Reader {
 public:
  HistoriesReader(FileSystem& fs, const Copy& copy, const CopyReadOptions& options)
      : fs_(fs), copy_(copy), from_(options.from), first_(fs, copy, options) {}

  std::optional<Item> next() override {
    if (!pairs_) {
      if (std::optional<Item> item = first_.next()) return item;
      find_overlaps();
    }
    while (std::optional<Record> record = next_difference()) {
      record->position = {1, differences_++};
      record->detached = true;
      if (record->position >= from_) return std::move(*record);
    }
    return std::nullopt;
  }

 private:
  struct Overlap {
    std::size_t taken = 0, other = 0;  // files
    Range offsets;
  };

  void find_overlaps() {
    pairs_.emplace();
    const std::vector<Download>& files = copy_.downloads;
    const auto overlaps = [](const Download& a, const Download& b) { return b.base < a.end; };
    if (std::ranges::adjacent_find(files, overlaps) == files.end()) return;
    // A reader that began in the middle does not know where the earlier records came from.
    DownloadReader whole(fs_, copy_, {});
    const bool resumed = from_ > Position{0, copy_.first.value()};
    while (resumed && whole.next()) {
    }
    for (const Taken& taken : resumed ? whole.taken() : first_.taken()) {
      for (std::size_t n = 0; n < files.size(); ++n) {
        const Range shared{std::max(taken.offsets.from, files[n].base.value()),
                           std::min(taken.offsets.to, files[n].end.value())};
        if (n != taken.file && shared.from < shared.to) pairs_->push_back({taken.file, n, shared});
      }
    }
  }

  static std::optional<Record> next_record(Reader& reader) {
    while (std::optional<Item> item = reader.next()) {
      if (auto* record = std::get_if<Record>(&*item)) return std::move(*record);
    }
    return std::nullopt;
  }

  std::optional<Record> next_difference() {
    for (; pair_ < pairs_->size(); ++pair_, other_.reset()) {
      const Overlap& pair = (*pairs_)[pair_];
      if (!other_) {
        ours_ = read_download(fs_, copy_.downloads[pair.taken], {}, pair.offsets.from);
        other_ = read_download(fs_, copy_.downloads[pair.other], {}, pair.offsets.from);
        own_ = next_record(*ours_);
      }
      for (auto other = next_record(*other_); other && other->number < pair.offsets.to;
           other = next_record(*other_)) {
        while (own_ && own_->number < other->number) own_ = next_record(*ours_);
        const auto content = [](const Record& r) {
          return std::tie(r.number, r.time, r.key, r.payload);
        };
        if (!own_ || content(*own_) != content(*other)) return other;
      }
    }
    return std::nullopt;
  }

  FileSystem& fs_;
  const Copy copy_;
  const Position from_;
  DownloadReader first_;
  std::optional<std::vector<Overlap>> pairs_;  // set once `first_` has ended
  std::size_t pair_ = 0;
  std::unique_ptr<Reader> ours_, other_;  // of that pair
  std::optional<Record> own_;             // the latest of `ours_`
  std::uint64_t differences_ = 0;
};

// Returns whether the first file that is named like a log's is a download under that name.
bool begins_with_download(FileSystem& fs, const std::string& directory,
                          const std::vector<std::string>& names) {
  const auto first = std::ranges::find_if(names, [](const auto& name) { return is_copy({name}); });
  const std::string path = join_path(directory, *first);
  const auto stat = fs.stat(path);
  return stat && read_trailer(fs, path, stat.value().size).index;
}

}  // namespace

Result<std::optional<Copy>> describe_download(FileSystem& fs, const std::string& path) {
  NARAD_TRY(const FileStat stat, fs.stat(path));
  Copy copy;
  copy.directory = path;
  if (!add_download(fs, path, stat.size, copy) && stat.size > 0) {
    NARAD_TRY(fs.open(path, OpenMode::read));  // to tell an unreadable file from a foreign one
  }
  return join_downloads(std::move(copy));
}

Result<std::optional<Copy>> describe_downloads(FileSystem& fs, const std::string& directory,
                                               const std::vector<std::string>& names) {
  if (is_copy(names) && (std::ranges::count(names, seglog::kHwmName) > 0 ||
                         !begins_with_download(fs, directory, names))) {
    return std::optional<Copy>();
  }
  Copy copy;
  copy.directory = directory;
  for (const std::string& name : names) {
    const std::string path = join_path(directory, name);
    const std::optional<tiering::RemoteSegment> named = tiering::parse_name(name);
    if ((named && named->given_up()) || name.ends_with(tiering::kPositionName) ||
        tiering::parse_settled_name(name))
      continue;
    const auto stat = fs.stat(path);
    if (!stat) {
      copy.remarks.push_back(cat(path, " cannot be read: ", stat.error().text()));
    } else if (!stat.value().is_directory && !add_download(fs, path, stat.value().size, copy)) {
      copy.remarks.push_back(cat(path, " cannot be read as a downloaded segment, and is left out"));
    }
  }
  return join_downloads(std::move(copy));
}

std::unique_ptr<Reader> read_downloads(FileSystem& fs, Copy copy, CopyReadOptions options) {
  if (options.detached) return std::make_unique<HistoriesReader>(fs, copy, options);
  return std::make_unique<DownloadReader>(fs, std::move(copy), std::move(options));
}

}  // namespace narad::salvage
