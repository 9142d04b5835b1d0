#include "internal/storage/partition_log/stand_in_chain.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "pkg/seglog/file_source.h"
#include "pkg/seglog/names.h"

namespace narad {
namespace {

using seglog::Position;
using seglog::StandInFrame;
using seglog::StandInScan;
using Link = seglog::StandInTable::Link;

constexpr std::size_t kChainFramesOfJob = 1024;
constexpr std::size_t kTableWindowBytes = 16U << 10U;

// A part of the chain, from its newest frame backwards.
struct Walk {
  std::optional<Position> next;
  std::vector<StandInFrame> frames = {};
  bool is_broken = false;

  // `found` is what lies at `next`.
  void take(std::optional<StandInFrame> found) {
    is_broken = !found || found->table.link == Link::search;
    next.reset();
    if (!found) return;
    if (found->table.link == Link::frame) next = found->table.previous;
    frames.push_back(std::move(*found));
  }
};

// Whether another replica or the object store may have what this disk cannot read.
bool is_local_damage(const Error& error) {
  return error.code() == Errc::not_found || error.os_errno() == EIO;
}

Result<Walk> walk_files(FileSystem& fs, const std::string& directory, const seglog::LogView& view,
                        Position from, std::size_t frames_max) {
  Walk walk{from};
  while (walk.next && walk.next->offset >= view.oldest() && walk.frames.size() < frames_max) {
    const seglog::SegmentInfo& segment = segment_of(view, walk.next->offset);
    NARAD_TRY(const auto file,
              fs.open(join_path(directory, seglog::segment_name(segment.base)), OpenMode::read));
    seglog::FileSource source(*file, kTableWindowBytes, segment.bytes);
    do {
      NARAD_TRY(auto found, seglog::read_stand_in_frame(source, view.log, *walk.next));
      walk.take(std::move(found));
    } while (walk.next && walk.next->offset >= segment.base);
  }
  return walk;
}

Result<StandInScan> scan_file(FileSystem& fs, const std::string& directory, LogId log,
                              const seglog::SegmentInfo& segment) {
  const std::string path = join_path(directory, seglog::segment_name(segment.base));
  NARAD_TRY(const auto file, fs.open(path, OpenMode::read));
  seglog::FileSource source(*file, seglog::kScanWindow, segment.bytes);
  return seglog::scan_stand_ins(source, {.log = log,
                                         .expected = segment.base,
                                         .bytes = segment.bytes,
                                         .end = segment.end,
                                         .name = path});
}

struct ScannedChunk {
  Offset base{0}, end{0};
  StandInScan scan;
};

Task<Result<ScannedChunk>> scan_object(Env& env, RemoteRecords& remote, Offset offset) {
  NARAD_CO_TRY(RemoteFrames frames, co_await remote.fetch(offset));
  auto job = [frames = std::move(frames)]() -> Result<ScannedChunk> {
    seglog::MemorySource source(as_bytes(*frames.bytes));
    NARAD_TRY(StandInScan scan, seglog::scan_stand_ins(source, {.log = frames.log,
                                                                .expected = frames.base,
                                                                .bytes = frames.bytes->size(),
                                                                .end = frames.end,
                                                                .name = "an object"}));
    return ScannedChunk{frames.base, frames.end, std::move(scan)};
  };
  co_return co_await blocking(env, "stand-ins: scan an object", std::move(job));
}

// Takes the frames of the chain that the chunk with the next one holds.
Task<Result<void>> walk_object(Env& env, RemoteRecords& remote, Walk& walk) {
  NARAD_CO_TRY(ScannedChunk chunk, co_await scan_object(env, remote, walk.next->offset));
  std::vector<StandInFrame>& frames = chunk.scan.frames;
  do {
    const auto at = std::ranges::find(frames, walk.next->offset,
                                      [](const StandInFrame& frame) { return frame.at.offset; });
    walk.take(at == frames.end() ? std::nullopt : std::optional(std::move(*at)));
  } while (walk.next && walk.next->offset >= chunk.base);
  co_return ok();
}

class ChainReader {
 public:
  ChainReader(Env& env, Partition& log, RemoteRecords* remote)
      : env_(env), log_(log), remote_(remote), start_(log.first_segment().base) {}

  Task<Result<StandInChain>> run() {
    const seglog::LogViewPtr view = log_.view();
    NARAD_CO_TRY(Walk walk, co_await follow(view->last_stand_ins));
    std::ranges::reverse(walk.frames);
    chain_.frames = std::move(walk.frames);
    if (!walk.is_broken && has_needed_end(*view)) co_return std::move(chain_);
    chain_.frames.clear();
    chain_.is_broken = true;
    for (Offset at = start_; at < view->hwm;) {
      NARAD_CO_TRY(at, co_await scan_from(at));
    }
    chain_.may_lack_some = chain_.damage || !has_needed_end(*view);
    co_return std::move(chain_);
  }

 private:
  bool has_needed_end(const seglog::LogView& view) const {
    return view.stand_ins_end <= start_ ||
           std::ranges::count(chain_.frames, view.stand_ins_end, &StandInFrame::end) > 0;
  }
  bool is_in_store(Offset offset) const {
    return remote_ != nullptr && offset < remote_->range().value_or(RemoteRange{}).end;
  }

  Task<Result<Walk>> follow(std::optional<Position> last) {
    Walk walk{last};
    while (walk.next && walk.next->offset >= start_) {
      const seglog::LogViewPtr view = log_.view();
      if (walk.next->offset < view->oldest()) {
        if (remote_ == nullptr) co_return removed_meanwhile();
        NARAD_CO_TRY(co_await walk_object(env_, *remote_, walk));
        continue;
      }
      auto job = [&fs = env_.fs, directory = log_.directory(), view, from = *walk.next] {
        return walk_files(fs, directory, *view, from, kChainFramesOfJob);
      };
      Result<Walk> part = co_await blocking(env_, "stand-ins: follow the chain", std::move(job));
      if (!part && !is_local_damage(part.error())) co_return part.error();
      if (!part) co_return Walk{.next = {}, .is_broken = true};
      std::ranges::move(part.value().frames, std::back_inserter(walk.frames));
      walk.next = part.value().next;
      walk.is_broken = part.value().is_broken;
    }
    co_return walk;
  }

  // Scans the segment or the chunk with that offset. Returns where to go on.
  Task<Result<Offset>> scan_from(Offset at) {
    const seglog::LogViewPtr view = log_.view();
    if (at >= view->oldest()) {
      const seglog::SegmentInfo segment = segment_of(*view, at);
      auto job = [&fs = env_.fs, directory = log_.directory(), id = view->log, segment] {
        return scan_file(fs, directory, id, segment);
      };
      Result<StandInScan> scan = co_await blocking(env_, "stand-ins: scan", std::move(job));
      const bool is_damaged =
          scan ? scan.value().damage.has_value() : is_local_damage(scan.error());
      if (!is_damaged || !is_in_store(at)) {
        Result<bool> repaired = false;
        if (is_damaged) repaired = co_await log_.repair_segment(segment.base);
        if (!repaired) co_return repaired.error();
        if (repaired.value()) co_return at;
        if (!scan) co_return scan.error();
        add(std::move(scan).value(), at);
        co_return segment.end;
      }
    }
    if (remote_ == nullptr) co_return removed_meanwhile();
    NARAD_CO_TRY(ScannedChunk chunk, co_await scan_object(env_, *remote_, at));
    add(std::move(chunk.scan), at);
    co_return chunk.end;
  }

  void add(StandInScan scan, Offset from) {
    if (!chain_.damage) chain_.damage = scan.damage;
    for (StandInFrame& frame : scan.frames) {
      if (frame.at.offset >= from) chain_.frames.push_back(std::move(frame));
    }
  }

  static Error removed_meanwhile() {
    return Error(Errc::unavailable, "segments were removed during the search for stand-ins");
  }

  Env& env_;
  Partition& log_;
  RemoteRecords* const remote_;
  const Offset start_;
  StandInChain chain_;
};

}  // namespace

Task<Result<StandInChain>> read_stand_in_chain(Env& env, Partition& log, RemoteRecords* remote) {
  ChainReader reader(env, log, remote);
  co_return co_await reader.run();
}

Task<Result<std::optional<StandInFrame>>> last_stand_ins_in_store(Env& env, RemoteRecords& remote,
                                                                  RemoteRange range) {
  for (Offset end = range.end; end > range.start;) {
    NARAD_CO_TRY(ScannedChunk chunk, co_await scan_object(env, remote, Offset(end.value() - 1)));
    end = chunk.base;
    if (!chunk.scan.knows_last) continue;
    Walk walk{chunk.scan.last};
    if (!walk.next || walk.next->offset < range.start) break;
    const Offset offset = walk.next->offset;
    NARAD_CO_TRY(co_await walk_object(env, remote, walk));
    // A damaged frame is the last one all the same. Whoever follows the chain then scans the log.
    StandInFrame last = walk.frames.empty() ? StandInFrame() : std::move(walk.frames.front());
    last.at = {offset, 0, offset};  // a frame in the store is found by its offset alone
    co_return std::optional(std::move(last));
  }
  co_return std::optional<StandInFrame>();
}

std::optional<std::vector<StandInFrame>> read_local_chain(FileSystem& fs,
                                                          const std::string& directory,
                                                          const seglog::LogView& view) {
  if (!view.last_stand_ins) return std::nullopt;
  Result<Walk> walk = walk_files(fs, directory, view, *view.last_stand_ins, SIZE_MAX);
  if (!walk || walk.value().is_broken) return std::nullopt;
  std::ranges::reverse(walk.value().frames);
  return std::move(walk.value().frames);
}

}  // namespace narad
