#include "internal/moves/host/source_partitions.h"

#include <algorithm>
#include <utility>

#include "internal/fanout/cursors/link_files.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/sums.h"

namespace narad::moves::host {
namespace {

// A disk error here does not prove that the data is gone, so the caller should retry.
Error as_unavailable(const Error& e) { return Error(Errc::unavailable, e.text(), e.os_errno()); }

// Sets the frontier and the acked-ahead runs, cut off at the high watermark.
void set_positions(wire::Listing& listing, const delivery::ConsumerPositions& positions) {
  listing.frontier = std::min(positions.frontier, listing.hwm);
  for (const delivery::OffsetRun& run : positions.acked_ahead) {
    if (run.begin >= listing.hwm || listing.acked_ahead.size() == wire::kAckedRunsMax) break;
    listing.acked_ahead.push_back({run.begin, std::min(run.end, listing.hwm)});
  }
}

static_assert(delivery::kHistoryFileBytesMax <= wire::kDeliveriesBytesMax);

// The flip that follows a freeze ends the leases that are still live, so a frozen listing counts
// them.
void set_deliveries(wire::Listing& listing, const delivery::Delivery& consumers, bool frozen,
                    UnixMillis now) {
  const delivery::DeliveryHistory history =
      consumers.history(frozen ? delivery::LiveLeases::counted : delivery::LiveLeases::not_counted);
  if (history == delivery::DeliveryHistory{}) return;
  listing.deliveries = to_text(delivery::encode_history(listing.incarnation.value(), now, history));
}

void set_segments(wire::Listing& listing, const seglog::LogView& view) {
  listing.log = view.log;
  listing.segments.reserve(view.segments());
  for (const seglog::SegmentInfo& segment : *view.sealed) {
    listing.segments.push_back({segment.base, segment.bytes, true, segment.mtime});
  }
  listing.segments.push_back({view.active.base, view.active.bytes, false, std::nullopt});
}

// Null if it is gone.
const seglog::SegmentInfo* find_segment(const seglog::LogView& view, Offset base) {
  if (view.active.base == base) return &view.active;
  const auto at =
      std::lower_bound(view.sealed->begin(), view.sealed->end(), base,
                       [](const seglog::SegmentInfo& s, Offset b) { return s.base < b; });
  return at != view.sealed->end() && at->base == base ? &*at : nullptr;
}

Error segment_gone(const wire::MoveRef& move, Offset base) {
  return Error(Errc::not_found, cat("partition ", to_string(move.partition), " has no segment ",
                                    base, " any more: list again"));
}

// A segment last written while the clock was behind is younger than its time says, and only this
// node knows that. If the listing has no time, the copy keeps its own write time.
void leave_out_misdated(wire::Listing& listing, const storage::TrustedClock::Misdated& misdated) {
  if (misdated.by == Nanos(0)) return;
  for (wire::ListedSegment& segment : listing.segments) {
    if (segment.mtime && std::chrono::milliseconds(segment.mtime->value()) <= misdated.until) {
      segment.mtime.reset();
    }
  }
}

// The files that a listing needs, read in a single job because traffic waits for each job under a
// freeze.
struct OnDisk {
  fanout::LinkFiles beside;
  Result<FileStat> active;
};

std::string active_path(const storage::Pin& pin, const seglog::LogView& view) {
  return join_path(pin->directory, seglog::segment_name(view.active.base));
}

}  // namespace

Task<Result<storage::Pin>> SourcePartitions::open(wire::MoveRef move) {
  co_return co_await partitions_.open(std::move(move.partition), move.incarnation,
                                      storage::OpenFor::read);
}

Task<Result<wire::Listing>> SourcePartitions::list(wire::MoveRef move, bool quiesced) {
  wire::Listing listing;
  listing.move_id = move.move_id;
  listing.incarnation = move.incarnation;
  const auto view = metastore_.view();
  const Assignment* row = view->assignment(move.partition.topic, move.partition.partition);
  if (row != nullptr && row->incarnation == move.incarnation && !row->used) {
    listing.listed_at = env_.clock.wall_millis();
    co_return listing;
  }
  NARAD_CO_TRY(storage::Pin pin, co_await open(move));
  if (quiesced) {
    NARAD_CO_TRY(co_await pin->log->quiesced_view());
  }
  const auto now = metastore_.view();
  listing.links = fanout::links_of(*now, move.partition.topic);
  const seglog::LogViewPtr earlier = pin->log->view();
  auto beside = [&fs = env_.fs, directory = pin->directory, incarnation = move.incarnation,
                 path = active_path(pin, *earlier)]() -> Result<OnDisk> {
    NARAD_TRY(auto files, fanout::read_link_files(fs, directory, incarnation));
    return OnDisk{std::move(files), fs.stat(path)};
  };
  auto read = co_await blocking(env_, "move: what lies beside the log", std::move(beside));
  if (!read) co_return as_unavailable(read.error());
  fanout::LinkFiles found = std::move(read.value().beside);
  listing.cursors = std::move(found.cursors);
  listing.marker = std::move(found.marker);

  // From memory, without suspending: positions, then the high watermark, then segments.
  const delivery::ConsumerPositions positions = pin->delivery->positions();
  const seglog::LogViewPtr log = pin->log->view();
  listing.hwm = log->hwm;
  listing.opening = std::max<std::uint64_t>(first_opening_ + pin->opening, 1);
  set_positions(listing, positions);
  set_segments(listing, *log);
  listing.bytes_per_second = pin->log->stats().bytes_per_second;
  if (move.move_id != RaftIndex(0)) {
    listing.cursors = fanout::with_anchors(std::move(listing.cursors), found.records,
                                           fanout::partition_links(*now, move.partition),
                                           move.incarnation, log->oldest(), log->hwm);
    if (now->feature_level >= kClientsFeatureLevel) {
      const Assignment* moving = now->assignment(move.partition.topic, move.partition.partition);
      const bool frozen = moving != nullptr && moving->freeze_armed;
      set_deliveries(listing, *pin->delivery, frozen, env_.clock.wall_millis());
    }
  }

  const UnixMillis listed_at = env_.clock.wall_millis();
  listing.listed_at = listed_at;
  if (listing.marker) {
    const std::int64_t age = listed_at.value() - listing.marker->installed_at.value();
    listing.marker_age_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(age, 0));
  }
  Result<FileStat> active = std::move(read.value().active);
  if (log != earlier) {  // its age is to be that of its last listed record
    auto stat = [&fs = env_.fs, path = active_path(pin, *log)] { return fs.stat(path); };
    active = co_await blocking(env_, "move: age of the active segment", std::move(stat));
  }
  if (!active) co_return as_unavailable(active.error());
  listing.segments.back().mtime = active.value().mtime;
  if (misdated_) leave_out_misdated(listing, misdated_());
  co_return listing;
}

Task<Result<Offset>> SourcePartitions::quiesced_hwm(wire::MoveRef move) {
  NARAD_CO_TRY(storage::Pin pin, co_await open(std::move(move)));
  NARAD_CO_TRY(auto view, co_await pin->log->quiesced_view());
  co_return view->hwm;
}

Task<Result<std::string>> SourcePartitions::read(wire::MoveRef move, Offset base,
                                                 std::uint64_t from, std::uint64_t length) {
  NARAD_CO_TRY(storage::Pin pin, co_await open(move));
  const seglog::LogViewPtr view = pin->log->view();
  const seglog::SegmentInfo* segment = find_segment(*view, base);
  if (segment == nullptr) co_return segment_gone(move, base);
  if (from > segment->bytes) {
    co_return Error(
        Errc::invalid_argument,
        cat("byte ", from, " of segment ", base, " of partition ", to_string(move.partition),
            " is beyond the ", segment->bytes, " that are committed"));
  }
  const std::uint64_t size = std::min({length, wire::kChunkBytesMax, segment->bytes - from});
  // Bytes that the file has lost are sent as zeros. The copy then has the listed size, and its
  // readers skip the same records as readers here.
  auto job = [&fs = env_.fs, path = join_path(pin->directory, seglog::segment_name(base)), from,
              size]() -> Result<std::string> {
    std::string out(static_cast<std::size_t>(size), '\0');
    NARAD_TRY(auto file, fs.open(path, OpenMode::read));
    NARAD_TRY(read_up_to(*file, std::as_writable_bytes(std::span(out)), from));
    return out;
  };
  auto bytes = co_await blocking(env_, "move: read a segment", std::move(job));
  if (bytes) co_return std::move(bytes.value());
  NARAD_CO_TRY(co_await confirm_lost(pin, std::move(move), base, bytes.error()));
  co_return std::string(static_cast<std::size_t>(size), '\0');
}

Task<Result<wire::SegmentDigests>> SourcePartitions::digests(wire::MoveRef move, Offset base) {
  NARAD_CO_TRY(storage::Pin pin, co_await open(move));
  NARAD_CO_TRY(auto active, co_await pin->log->active_digests());
  const seglog::SegmentInfo* segment = find_segment(*active.view, base);
  if (segment == nullptr) co_return segment_gone(move, base);
  // Outside of a move the caller is about to delete its own copy, so only the device counts.
  const bool reread = move.move_id == RaftIndex(0);
  wire::SegmentDigests out;
  out.segment_bytes = segment->bytes;
  if (!reread && segment == &active.view->active && active.blocks) {
    out.blocks.assign(active.blocks->begin(), active.blocks->end());
    co_return out;
  }
  auto job = [&fs = env_.fs, directory = pin->directory, log = active.view->log, segment = *segment,
              reread] {
    return (reread ? seglog::reread_digests : seglog::read_digests)(fs, directory, log, segment);
  };
  auto read = co_await blocking(env_, "move: digests of a segment", std::move(job));
  if (!read) {
    NARAD_CO_TRY(co_await confirm_lost(pin, std::move(move), base, read.error()));
    out.blocks.resize((out.segment_bytes + seglog::kBlockBytes - 1) / seglog::kBlockBytes);
    co_return out;
  }
  // Keep the digests, so that a request under the freeze does not read the whole file again. A
  // failure here is ignored, and shows up in that request.
  if (read.value().digester) {
    (void)co_await pin->log->adopt_digests(base, std::move(*read.value().digester));
  }
  out.blocks = std::move(read.value().blocks);
  co_return out;
}

// Retention removes a file before the view shows that, so wait for a quiesced view. If the active
// segment is gone too, the disk may merely be unmounted, and the move has to wait.
Task<Result<void>> SourcePartitions::confirm_lost(const storage::Pin& pin, wire::MoveRef move,
                                                  Offset base, Error why) {
  NARAD_CO_TRY(const seglog::LogViewPtr view, co_await pin->log->quiesced_view());
  if (find_segment(*view, base) == nullptr) co_return segment_gone(move, base);
  if (why.code() != Errc::not_found) co_return as_unavailable(why);
  auto stat = [&fs = env_.fs, path = active_path(pin, *view)] { return fs.stat(path); };
  const auto active = co_await blocking(env_, "move: the active segment", std::move(stat));
  if (!active) co_return as_unavailable(why);
  co_return ok();
}

wire::SourceStatus SourcePartitions::status(const TopicPartition& partition) {
  wire::SourceStatus status;
  const auto open = partitions_.find_open(partition);
  if (!open) return status;
  const seglog::LogViewPtr view = open->log->view();
  status.bytes = view->active.bytes;
  for (const seglog::SegmentInfo& segment : *view->sealed) status.bytes += segment.bytes;
  status.write_bytes_per_second = open->log->stats().bytes_per_second;
  return status;
}

Task<void> SourcePartitions::wait_for_leases(TopicPartition partition, Nanos at_most) {
  const auto open = partitions_.find_open(partition);
  if (!open) co_return;
  const auto delivery = open->delivery;
  (void)co_await delivery->wait_for_leases(Deadline::after(env_, at_most));
}

}  // namespace narad::moves::host
