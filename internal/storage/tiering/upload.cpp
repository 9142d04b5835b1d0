#include "internal/storage/tiering/upload.h"

#include <algorithm>

#include "internal/core/model/disks/store_errors.h"
#include "pkg/metrics/registry.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/segment_age.h"

namespace narad::tiering {
namespace {

constexpr std::uint64_t kReadBackBytes = 4u << 20;

struct BuildJob {
  FileSystem& fs;
  std::string path;
  RemoteSegment range;
  std::size_t chunk_bytes = 0;
  UnixMillis now{0};
  storage::TrustedClock::Misdated misdated;
  bool from_device = false;

  Result<BuiltObject> operator()() const {
    NARAD_TRY(const FileStat stat, fs.stat(path));
    if (stat.size > kObjectBytesMax / 2)
      return Error(Errc::too_large, cat(path, " is too large for a segment"));
    NARAD_TRY(auto file, fs.open(path, OpenMode::read));
    if (from_device) file->drop_cache();
    std::string bytes;
    bytes.reserve(stat.size + stat.size / 1024 + 1024);  // with room for the index
    bytes.resize(stat.size);
    NARAD_TRY(read_exact(*file, std::as_writable_bytes(std::span(bytes)), 0));
    NARAD_TRY(const IndexedSegment indexed, index_segment(as_bytes(bytes), range, chunk_bytes));
    bytes += encode_index(indexed.index);

    RemoteSegment segment = range;
    // A name never changes, so it gets the latest time at which the file can have been written.
    const UnixMillis written =
        misdated.latest(seglog::written_at({stat.mtime, indexed.last_commit}, now));
    segment.written = std::max(std::min(written, now), UnixMillis(0));
    segment.first_commit =
        indexed.first_commit > UnixMillis(0) ? indexed.first_commit : segment.written;
    segment.segment_bytes = stat.size;
    segment.index_bytes = bytes.size() - stat.size;
    segment.sha256 = objstore::sha256(as_bytes(bytes));
    return BuiltObject{segment,
                       {std::make_shared<const std::string>(std::move(bytes)), segment.sha256},
                       indexed.damaged,
                       indexed.lost_records};
  }
};

}  // namespace

Task<Result<BuiltObject>> build_object(Context& context, Place place, LogId log,
                                       seglog::SegmentInfo segment) {
  BuildJob job{context.env.fs,
               join_path(place.directory, seglog::segment_name(segment.base)),
               {.base = segment.base, .end = segment.end, .log = log},
               context.options.chunk_bytes,
               context.clock.latest_time(),
               context.clock.misdated()};
  if (auto built = co_await blocking(context.env, "tiering: read a segment", job);
      built && !built.value().damaged)
    co_return built;
  // Opening the partition also confirms its log id and the segment's end.
  NARAD_CO_TRY(
      const storage::Pin pin,
      co_await context.partitions.open(place.id, place.row().incarnation, storage::OpenFor::read));
  const seglog::LogViewPtr view = pin->log->view();
  if (view->log != log || segment.base < view->oldest() ||
      seglog::segment_of(*view, segment.base).end != segment.end) {
    co_return Error(Errc::conflict, "the segment has changed");
  }
  NARAD_CO_TRY(co_await pin->log->repair_segment(segment.base));
  job.from_device = true;
  co_return co_await blocking(context.env, "tiering: read a segment", std::move(job));
}

Task<Result<void>> write_object(Context& context, std::string key, objstore::Content content) {
  NARAD_CO_TRY(co_await context.store.put(key, content));
  const std::string_view written = *content.bytes;
  for (std::uint64_t at = 0; at < written.size(); at += kReadBackBytes) {
    const std::string_view part = written.substr(at, kReadBackBytes);
    NARAD_CO_TRY(const std::string read, co_await context.store.get(key, {at, part.size()}));
    if (read != part)
      co_return store_failure(cat(key, " reads back differently than it was written"));
  }
  context.registry.counter("narad_tiering_uploaded_bytes_total")
      .add(static_cast<double>(written.size()));
  co_return ok();
}

}  // namespace narad::tiering
