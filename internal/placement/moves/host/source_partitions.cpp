#include "internal/placement/moves/host/source_partitions.h"

#include <algorithm>
#include <utility>

#include "internal/storage/delivery/journal/stored_leases.h"
#include "internal/storage/fanout_cursors/link_files.h"
#include "internal/storage/transfer/copy_history.h"
#include "internal/storage/transfer/serve.h"
#include "pkg/async/timeout.h"
#include "pkg/seglog/retention.h"

namespace narad::moves::host {
namespace {

// Sets the frontier and the acked-ahead runs, cut off at the high watermark.
void set_positions(Listing& listing, const delivery::ConsumerPositions& positions,
                   std::size_t most) {
  listing.frontier = std::min(positions.frontier, listing.hwm);
  for (const delivery::OffsetRun& run : positions.acked_ahead) {
    if (run.begin >= listing.hwm || listing.acked_ahead.size() == most) break;
    listing.acked_ahead.push_back({run.begin, std::min(run.end, listing.hwm)});
  }
}

static_assert(delivery::kHistoryFileBytesMax <= kDeliveriesBytesMax);

// A full history can be large, so only the listing under the freeze has it.
void set_deliveries(Listing& listing, const delivery::Delivery& consumers, bool frozen,
                    UnixMillis now) {
  const delivery::DeliveryHistory history =
      consumers.history(frozen ? delivery::HistoryScope::full : delivery::HistoryScope::basic);
  if (history == delivery::DeliveryHistory{}) return;
  listing.deliveries = to_text(delivery::encode_history(listing.incarnation.value(), now, history));
}

// A segment may be younger than its time says, if the clock was behind or has stepped ahead, and
// only this node knows that. If the listing has no time, the copy keeps its own write time.
void leave_out_misdated(Listing& listing, const storage::TrustedClock::Misdated& misdated) {
  if (misdated.by == Nanos(0)) return;
  for (ListedSegment& segment : listing.segments) {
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
  std::vector<Offset> unreadable;
  Offset unexplained_below;
};

// `first` is the log's oldest offset, and `active` the path of its active segment. Blocking.
Result<OnDisk> read_on_disk(FileSystem& fs, const std::string& directory, const MoveRef& move,
                            Offset first, const std::string& active) {
  NARAD_TRY(auto files, fanout::read_link_files(fs, directory, move.incarnation));
  NARAD_TRY(auto unreadable, seglog::unreadable_marks(fs, directory));
  Offset unexplained{0};
  if (move.move_id == RaftIndex(0)) {
    NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
    unexplained = transfer::unexplained_below(names, first, files.marker);
  }
  return OnDisk{std::move(files), fs.stat(active), std::move(unreadable), unexplained};
}

// Takes the cursor files and the marker out of `found`.
void set_side_files(Listing& listing, OnDisk& found) {
  listing.cursors = std::move(found.beside.cursors);
  listing.marker = std::move(found.beside.marker);
  listing.unexplained_below = found.unexplained_below;
  for (const Offset offset : found.unreadable) {
    if (listing.unreadable.size() < Listing::kUnreadableMarksMax)
      listing.unreadable.push_back(offset.value());
  }
}

// `first` is the base of the log's first segment, which may be in the object store.
void set_log_marks(Listing& listing, const seglog::LogView& log, Offset first) {
  listing.hwm = log.hwm;
  listing.settled_below = std::min(log.settled_below, first);
  listing.stand_ins_end = log.stand_ins_end;
  if (listing.move_id == RaftIndex(0) && !log.may_lack_markers)
    listing.epochs = transfer::epochs_of(*log.markers);
}

void set_times(Listing& listing, UnixMillis now) {
  listing.listed_at = now;
  if (!listing.marker) return;
  const std::int64_t age = now.value() - listing.marker->installed_at.value();
  listing.marker_age_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(age, 0));
}

}  // namespace

Task<Result<storage::Pin>> SourcePartitions::open(MoveRef move) {
  co_return co_await partitions_.open(std::move(move.partition), move.incarnation,
                                      storage::OpenFor::read);
}

Task<Result<Listing>> SourcePartitions::list(MoveRef move, bool quiesced) {
  Listing listing;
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
  // Whoever judges an old copy must know whether this log still has its unsettled messages.
  bool has_stragglers = true;
  if (move.move_id == RaftIndex(0)) {
    if (pin->log->view()->stand_ins_end > Offset(0)) {
      NARAD_CO_TRY(co_await pin->log->await_stragglers(Deadline::after(env_, kStoreWaitMax)));
    }
    NARAD_CO_TRY(has_stragglers,
                 co_await pin->log->verify_stand_ins(Deadline::after(env_, kStoreWaitMax)));
  }
  const auto now = metastore_.view();
  listing.links = fanout::links_of(*now, move.partition.topic);
  const seglog::LogViewPtr earlier = pin->log->view();
  auto beside = [&fs = env_.fs, directory = pin->directory, move, first = earlier->oldest(),
                 active = transfer::active_path(pin->directory, *earlier)] {
    return read_on_disk(fs, directory, move, first, active);
  };
  auto read = co_await blocking(env_, "move: what lies beside the log", std::move(beside));
  if (!read) co_return transfer::as_unavailable(read.error());
  set_side_files(listing, read.value());

  // From memory, without suspending: positions, then the high watermark, then segments.
  const delivery::ConsumerPositions positions = pin->delivery->positions();
  const seglog::LogViewPtr log = pin->log->view();
  set_log_marks(listing, *log, pin->log->first_segment().base);
  if (!has_stragglers) listing.unexplained_below = log->oldest();
  listing.opening = std::max<std::uint64_t>(first_opening_ + pin->opening, 1);
  // The freeze may have ended during the read, and nothing would then undo the seal.
  const auto latest = metastore_.view();
  const Assignment* moving = latest->assignment(move.partition.topic, move.partition.partition);
  const bool frozen = moving != nullptr && moving->freeze_armed;
  set_positions(listing, positions, frozen ? SIZE_MAX : kAckedRunsMax);
  transfer::list_segments(listing, *log);
  listing.bytes_per_second = pin->log->stats().bytes_per_second;
  if (move.move_id != RaftIndex(0)) {
    listing.cursors = fanout::with_anchors(std::move(listing.cursors), read.value().beside.records,
                                           fanout::partition_links(*now, move.partition),
                                           move.incarnation, pin->log->oldest(), log->hwm);
    if (frozen) pin->delivery->stored_leases().seal();
    set_deliveries(listing, *pin->delivery, frozen, env_.clock.wall_millis());
    if (frozen) listing.leases = to_text(pin->delivery->stored_leases().journal().snapshot());
  }

  set_times(listing, env_.clock.wall_millis());
  Result<FileStat> active = std::move(read.value().active);
  if (log != earlier) {  // its age is to be that of its last listed record
    auto stat = [&fs = env_.fs, path = transfer::active_path(pin->directory, *log)] {
      return fs.stat(path);
    };
    active = co_await blocking(env_, "move: age of the active segment", std::move(stat));
  }
  if (!active) co_return transfer::as_unavailable(active.error());
  listing.segments.back().mtime = active.value().mtime;
  if (misdated_) leave_out_misdated(listing, misdated_());
  co_return listing;
}

void SourcePartitions::unseal_after_freeze(const TopicPartition& partition) {
  const auto open = partitions_.find_open(partition);
  if (!open || !open->standing().sealed) return;
  const auto view = metastore_.view();
  const Assignment* row = view->assignment(partition.topic, partition.partition);
  // The owner of a replicated partition seals it for its own reasons.
  if (row == nullptr || row->freeze_armed || open->role || row->owned_by_move != open->by_move)
    return;
  open->delivery->stored_leases().unseal();
  wake(partition);
}

Task<Result<Offset>> SourcePartitions::quiesced_hwm(MoveRef move) {
  NARAD_CO_TRY(storage::Pin pin, co_await open(std::move(move)));
  NARAD_CO_TRY(auto view, co_await pin->log->quiesced_view());
  co_return view->hwm;
}

Task<Result<std::string>> SourcePartitions::read(MoveRef move, Offset base, std::uint64_t from,
                                                 std::uint64_t length) {
  NARAD_CO_TRY(storage::Pin pin, co_await open(move));
  const transfer::ServedLog log{move.partition, *pin->log, pin->directory};
  co_return co_await transfer::serve_chunk(env_, log, base, from, length);
}

Task<Result<SegmentDigests>> SourcePartitions::digests(MoveRef move, Offset base) {
  NARAD_CO_TRY(storage::Pin pin, co_await open(move));
  const transfer::ServedLog log{move.partition, *pin->log, pin->directory};
  // Outside of a move the caller is about to delete its own copy, so only the device counts.
  const bool reread = move.move_id == RaftIndex(0);
  co_return co_await transfer::serve_digests(env_, log, base, reread);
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
