#include "internal/storage/transfer/staging_history.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/seglog/digest.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"
#include "pkg/seglog/sums.h"

namespace narad::transfer {
namespace {

constexpr std::size_t kBlockScanWindow = 256u << 10;

// The local bytes and the owner's bytes of one block.
struct Readings {
  std::uint64_t from = 0;
  std::string staged, owner;
  // Whether they differ within [begin, end) of the segment.
  bool differ(std::uint64_t begin, std::uint64_t end) const {
    begin = std::max(begin, from);
    end = std::min(end, from + staged.size());
    if (begin >= end) return false;
    const auto at = static_cast<std::size_t>(begin - from);
    const auto n = static_cast<std::size_t>(end - begin);
    return staged.compare(at, n, owner, at, n) != 0;
  }
};

// The frames of one block that verify here.
struct BlockFrames {
  std::optional<seglog::LostRange> all;
  std::optional<seglog::LostRange> differing;  // from the owner's bytes
  bool intact = true;                          // the whole block is here, and none of it is damaged
};

void extend(std::optional<seglog::LostRange>& range, const seglog::ScanItem& frame) {
  range = seglog::LostRange{range ? range->from : frame.from, frame.to};
}

Result<BlockFrames> scan_block(File& file, const seglog::ScanOptions& options,
                               const Readings& readings) {
  seglog::FileSource source(file, kBlockScanWindow, options.bytes);
  seglog::SegmentScanner scanner(source, options);
  BlockFrames found;
  found.intact = readings.staged.size() == readings.owner.size();
  while (true) {
    NARAD_TRY(bool more, scanner.next());
    const seglog::ScanItem& item = scanner.item();
    if (!more || item.at >= readings.from + readings.staged.size()) return found;
    if (item.at + item.bytes <= readings.from) continue;
    if (item.kind != seglog::ScanItem::Kind::frame) {
      found.intact = false;
      continue;
    }
    extend(found.all, item);
    if (readings.differ(item.at, item.at + item.bytes)) extend(found.differing, item);
  }
}

enum class Scan : std::uint8_t { always, if_bytes_differ };

Result<BlockFrames> compare_block(FileSystem& fs, const std::string& directory, LogId log,
                                  const BlockInDoubt& block, const std::string& read, Scan scan) {
  const std::string path = join_path(directory, seglog::segment_name(block.base));
  NARAD_TRY(auto file, fs.open(path, OpenMode::read));
  Bytes mine(std::min<std::uint64_t>(read.size(), block.own_bytes));
  NARAD_TRY(const std::size_t n, read_up_to(*file, mine, block.from));
  mine.resize(n);
  const Readings readings{block.from, to_text(mine), read};
  if (scan == Scan::if_bytes_differ && !readings.differ(block.from, block.from + n)) {
    return BlockFrames{};
  }
  seglog::ScanOptions options;
  options.log = log;
  options.expected = block.base;
  NARAD_TRY(const FileStat stat, fs.stat(path));
  options.bytes = stat.size;
  options.name = path;
  return scan_block(*file, options, readings);
}

}  // namespace

Result<std::optional<seglog::LostRange>> intact_only_here(FileSystem& fs,
                                                          const std::string& directory, LogId log,
                                                          const BlockInDoubt& block,
                                                          const std::string& read) {
  NARAD_TRY(const BlockFrames frames, compare_block(fs, directory, log, block, read, Scan::always));
  // The owner found damage and then sent intact bytes: its disk reads differently each time.
  if (!frames.differing && frames.intact) return frames.all;
  return frames.differing;
}

bool matches_digest(LogId log, const BlockInDoubt& block, const std::string& read) {
  seglog::BlockDigester digester(log);
  digester.update(as_bytes(read));
  return read.size() == block.bytes && !read.empty() && digester.digests().front() == block.digest;
}

Result<std::string> find_divergence(FileSystem& fs, const std::string& directory, LogId log,
                                    const BlockInDoubt& block, const std::string& read) {
  if (!matches_digest(log, block, read)) return std::string();
  NARAD_TRY(const BlockFrames frames,
            compare_block(fs, directory, log, block, read, Scan::if_bytes_differ));
  if (!frames.differing) return std::string();
  return cat("it has other records from offset ", frames.differing->from, " on");
}

Result<StagedSegment> read_staged_segment(FileSystem& fs, const std::string& directory, LogId log,
                                          Offset base) {
  NARAD_TRY(const FileStat stat, fs.stat(join_path(directory, seglog::segment_name(base))));
  const seglog::SegmentInfo segment{base, seglog::kNoOffset, stat.size};
  NARAD_TRY(auto blocks, seglog::block_digests(fs, directory, log, segment));
  return StagedSegment{base, stat.size, std::move(blocks)};
}

Result<std::vector<StagedSegment>> read_staged(FileSystem& fs, const std::string& directory,
                                               LogId log) {
  std::vector<StagedSegment> out;
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  for (const std::string& name : names) {
    const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    if (!base) continue;
    NARAD_TRY(out.emplace_back(), read_staged_segment(fs, directory, log, *base));
  }
  return out;
}

}  // namespace narad::transfer
