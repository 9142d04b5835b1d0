#include "internal/storage/transfer/serve.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/sums.h"

namespace narad::transfer {
namespace {

// Null if it is gone.
const seglog::SegmentInfo* find_segment(const seglog::LogView& view, Offset base) {
  if (view.active.base == base) return &view.active;
  const auto at =
      std::lower_bound(view.sealed->begin(), view.sealed->end(), base,
                       [](const seglog::SegmentInfo& s, Offset b) { return s.base < b; });
  return at != view.sealed->end() && at->base == base ? &*at : nullptr;
}

Error segment_gone(const TopicPartition& partition, Offset base) {
  return Error(Errc::not_found, cat("partition ", to_string(partition), " has no segment ", base,
                                    " any more: list again"));
}

// Succeeds if the read error `why` means that this one sealed segment has vanished, which a copy
// carries along as damage. Otherwise returns the error for the response.
//
// Retention removes a file before the view shows that, so wait for a quiesced view. If the active
// segment is gone too, the disk may merely be unmounted, and the copy has to wait.
Task<Result<void>> confirm_lost(Env& env, ServedLog served, Offset base, Error why) {
  NARAD_CO_TRY(const seglog::LogViewPtr view, co_await served.log.quiesced_view());
  if (find_segment(*view, base) == nullptr) co_return segment_gone(served.partition, base);
  if (why.code() != Errc::not_found) co_return as_unavailable(why);
  auto stat = [&fs = env.fs, path = active_path(served.directory, *view)] { return fs.stat(path); };
  const auto active = co_await blocking(env, "move: the active segment", std::move(stat));
  if (!active) co_return as_unavailable(why);
  co_return ok();
}

}  // namespace

Error as_unavailable(const Error& e) { return e.with_code(Errc::unavailable); }

std::string active_path(const std::string& directory, const seglog::LogView& view) {
  return join_path(directory, seglog::segment_name(view.active.base));
}

void list_segments(Listing& listing, const seglog::LogView& view) {
  listing.log = view.log;
  listing.segments.reserve(view.segments());
  for (const seglog::SegmentInfo& segment : *view.sealed) {
    listing.segments.push_back({segment.base, segment.bytes, true, segment.mtime});
  }
  listing.segments.push_back({view.active.base, view.active.bytes, false, std::nullopt});
}

Task<Result<std::string>> serve_chunk(Env& env, ServedLog served, Offset base, std::uint64_t from,
                                      std::uint64_t length) {
  const seglog::LogViewPtr view = served.log.view();
  const seglog::SegmentInfo* segment = find_segment(*view, base);
  if (segment == nullptr) co_return segment_gone(served.partition, base);
  if (from > segment->bytes) {
    co_return Error(
        Errc::invalid_argument,
        cat("byte ", from, " of segment ", base, " of partition ", to_string(served.partition),
            " is beyond the ", segment->bytes, " that are committed"));
  }
  const std::uint64_t size = std::min({length, kChunkBytesMax, segment->bytes - from});
  // Bytes that the file has lost are sent as zeros. The copy then has the listed size, and its
  // readers skip the same records as readers here.
  auto job = [&fs = env.fs, path = join_path(served.directory, seglog::segment_name(base)), from,
              size]() -> Result<std::string> {
    std::string out(static_cast<std::size_t>(size), '\0');
    NARAD_TRY(auto file, fs.open(path, OpenMode::read));
    NARAD_TRY(read_up_to(*file, std::as_writable_bytes(std::span(out)), from));
    return out;
  };
  auto bytes = co_await blocking(env, "move: read a segment", std::move(job));
  if (bytes) co_return std::move(bytes.value());
  NARAD_CO_TRY(co_await confirm_lost(env, served, base, bytes.error()));
  co_return std::string(static_cast<std::size_t>(size), '\0');
}

Task<Result<SegmentDigests>> serve_digests(Env& env, ServedLog served, Offset base, bool reread) {
  NARAD_CO_TRY(auto active, co_await served.log.active_digests());
  const seglog::SegmentInfo* segment = find_segment(*active.view, base);
  if (segment == nullptr) co_return segment_gone(served.partition, base);
  SegmentDigests out;
  out.segment_bytes = segment->bytes;
  if (!reread && segment == &active.view->active && active.blocks) {
    out.blocks.assign(active.blocks->begin(), active.blocks->end());
    co_return out;
  }
  auto job = [&fs = env.fs, directory = served.directory, log = active.view->log,
              segment = *segment, reread] {
    return (reread ? seglog::reread_digests : seglog::read_digests)(fs, directory, log, segment);
  };
  auto read = co_await blocking(env, "move: digests of a segment", std::move(job));
  if (!read) {
    NARAD_CO_TRY(co_await confirm_lost(env, served, base, read.error()));
    out.blocks.resize((out.segment_bytes + seglog::kBlockBytes - 1) / seglog::kBlockBytes);
    co_return out;
  }
  // Keep the digests, so that a request for which traffic waits does not read the whole file again.
  // A failure here is ignored, and shows up in that request.
  if (read.value().digester) {
    (void)co_await served.log.adopt_digests(base, std::move(*read.value().digester));
  }
  out.blocks = std::move(read.value().blocks);
  co_return out;
}

}  // namespace narad::transfer
