#include "internal/messages/freeing/survey.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "internal/core/model/disks/disk_space.h"
#include "internal/messages/freeing/places.h"
#include "internal/storage/delivery/journal/stored_leases.h"
#include "internal/storage/delivery/stored_state.h"
#include "internal/storage/fanout_cursors/link_files.h"
#include "internal/storage/partition_log/stand_in_chain.h"
#include "pkg/seglog/closed_log.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/read.h"
#include "pkg/seglog/retention.h"

namespace narad::freeing {
namespace {

constexpr std::uint64_t kCheckedBytesOfJob = 4U << 20U;

// Returns the latest time of a file that is `age_ms` old by the trusted clock.
UnixMillis time_before(storage::ClockWatch& clock, std::int64_t age_ms) {
  if (age_ms == 0) return kAnyTime;
  const std::optional<UnixMillis> now = clock.expiry_time(age_ms);
  return now && now->value() > age_ms ? UnixMillis(now->value() - age_ms - 1) : kNoTime;
}

void take_view(LogFacts& log, const seglog::LogView& view, Offset committed) {
  log.segments = *view.sealed;
  log.segments.push_back(view.active);
  // A new owner may not know yet that its sealed segments are committed. No ack is beyond them.
  log.segments.back().end = std::max(committed, view.active.base);
  log.committed = committed;
  log.settled_below = std::min(view.settled_below, view.oldest());
}

LogFacts facts_in_memory(storage::OpenPartition& owned) {
  LogFacts log;
  take_view(log, *owned.log->view(), owned.log->hwm());
  log.segments.back().mtime = owned.log->stats().log.last_commit;
  log.active_since = owned.log->active_since().value_or(log.segments.back().mtime);
  log.acks = places_in(*owned.log, owned.delivery->settled());
  log.late_commits = owned.delivery->stored_leases().window_marks().late;
  return log;
}

// `followed` is the view of the log if it is open, which alone knows where its stand-ins are.
Result<LogFacts> facts_in_files(FileSystem& fs, const std::string& directory, Incarnation topic,
                                const seglog::LogViewPtr& followed) {
  NARAD_TRY(const seglog::ClosedLog closed, seglog::view_closed(fs, directory));
  LogFacts log;
  take_view(log, closed.view, closed.view.hwm);
  log.active_since = closed.view.active.mtime;
  const bool has_stragglers = closed.view.stand_ins_end > Offset(0);
  // The next opening reports damaged files.
  NARAD_TRY(auto stored,
            delivery::read_stored_state(
                fs, directory, {topic.value(), has_stragglers ? Offset(0) : log.settled_below}));
  log.acks = std::move(stored.positions);
  if (!followed || log.acks.frontier >= log.oldest()) return log;
  if (const auto frames = read_local_chain(fs, directory, *followed)) {
    StandInIndex stand_ins;
    for (const seglog::StandInFrame& frame : *frames) stand_ins.add(frame);
    log.acks = by_place(log.acks, stand_ins);
  }
  return log;
}

Result<void> add_obstacles(FileSystem& fs, const std::string& directory, Incarnation topic,
                           const std::vector<fanout::PartitionLink>& links, Survey& found) {
  LogFacts& log = found.log;
  NARAD_TRY(const std::vector<Offset> marks, seglog::unreadable_marks(fs, directory));
  found.marks.insert(marks.begin(), marks.end());
  if (const auto first = found.marks.lower_bound(log.oldest()); first != found.marks.end())
    log.unreadable = *first;
  if (links.empty()) return ok();
  NARAD_TRY(const fanout::LinkFiles files, fanout::read_link_files(fs, directory, topic));
  for (const fanout::PartitionLink& link : links) {
    const Offset next = fanout::cursor_start(files.records, link, log.oldest(), log.end()).next;
    if (!log.slowest_child || next < log.slowest_child->next)
      log.slowest_child = {link.id.child, next};
    log.copied_from = std::min(log.copied_from, link.copied_from);
  }
  return ok();
}

// A log remembers its files' times, which may have been changed or be wrong.
Result<void> check_ages(FileSystem& fs, const std::string& directory, const Terms& terms,
                        UnixMillis now, LogFacts& log) {
  if (terms.kept_after == kAnyTime && terms.window_after == kAnyTime) return ok();
  const Offset floor = floor_of(log);
  for (std::size_t i = 0; i + 1 < log.segments.size() && log.segments[i].end <= floor; ++i) {
    seglog::SegmentInfo& segment = log.segments[i];
    NARAD_TRY(const seglog::SegmentTimes times, seglog::times_of(fs, directory, segment));
    segment.mtime = seglog::written_at(times, now);
    if (!is_old_enough(segment, log, terms)) break;
  }
  return ok();
}

// Returns the uncompressed size of each record of a frame, or nothing if it is damaged.
Result<std::vector<std::uint64_t>> record_sizes(seglog::ByteSource& source, LogId log,
                                                const seglog::ScanItem& frame) {
  NARAD_TRY(const ByteView bytes, source.at(frame.at, frame.bytes, true));
  seglog::ReadRequest request;
  request.from = frame.from;
  request.with_stand_ins = true;
  std::vector<std::uint64_t> sizes;
  const auto sink = [&sizes](Offset, UnixMillis, const seglog::RecordView& record) {
    sizes.push_back(seglog::record_bytes(record));
  };
  NARAD_TRY(seglog::read_frames(bytes.first(std::min<std::size_t>(bytes.size(), frame.bytes)), log,
                                {frame.from, frame.to}, request, sink));
  return sizes;
}

Result<std::vector<Piece>> read_pieces(FileSystem& fs, const std::string& path,
                                       const seglog::SegmentInfo& segment, PieceBuilder builder) {
  NARAD_TRY(const seglog::ControlCheck control, seglog::read_control(fs, path));
  if (control.status != seglog::HeaderStatus::good)
    return Error(Errc::data_loss, "the segment has no valid control frame");
  NARAD_TRY(const auto file, fs.open(path, OpenMode::read));
  seglog::FileSource source(*file, seglog::kScanWindow, segment.bytes);
  const LogId log = control.control.log;
  seglog::SegmentScanner scanner(
      source, {log, 0, segment.base, segment.bytes, segment.end, seglog::kNoOffset, path});
  for (std::uint64_t begin = 0; scanner.expected() < builder.end();) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) break;
    const seglog::ScanItem& item = scanner.item();
    if (item.to <= item.from) continue;
    std::vector<std::uint64_t> sizes;
    if (item.kind == seglog::ScanItem::Kind::frame && builder.divides({item.from, item.to})) {
      NARAD_TRY(sizes, record_sizes(source, log, item));
    }
    builder.add({item.from, item.to}, scanner.position() - begin, sizes);
    begin = scanner.position();
  }
  return builder.pieces();
}

}  // namespace

delivery::ConsumerPositions places_in(Partition& log, const delivery::ConsumerPositions& settled) {
  // Until then, a straggler holds every segment, because no place is below its message's offset.
  if (!log.knows_stragglers()) return settled;
  return by_place(settled, log.stand_ins());
}

Terms terms_of(const Topic& topic, storage::ClockWatch& clock, std::uint64_t gain_min) {
  Terms terms{.fanout_only = topic.fanout_only};
  if (topic.max_size_bytes > 0)
    terms.limit = static_cast<std::uint64_t>(topic.max_size_bytes) / topic.partitions;
  // What the partitions keep for being small must not add up to the topic's limit.
  terms.gain_min = std::min(gain_min, terms.limit / 4 + 1);
  if (const std::optional<std::int64_t> kept_ms = topic.freed_after_ms()) {
    terms.frees = true;
    terms.kept_after = time_before(clock, *kept_ms);
  }
  terms.window_after = time_before(clock, topic.ordering.window_ms);
  return terms;
}

Terms with_ages(Terms terms, const Topic& topic, const SteadyAges& ages, Nanos now) {
  const auto older_than = [&](std::int64_t age_ms) {
    constexpr std::int64_t kAgeMaxMs = Nanos::max() / std::chrono::milliseconds(1);
    return ages.older_than(std::chrono::milliseconds(std::min(age_ms, kAgeMaxMs)), now);
  };
  if (const std::optional<std::int64_t> kept_ms = topic.freed_after_ms())
    terms.kept_from = older_than(*kept_ms);
  terms.window_from = older_than(topic.ordering.window_ms);
  return terms;
}

Task<Result<Survey>> survey(Env& env, storage::Partitions& partitions, metastore::ViewPtr view,
                            TopicPartition id, std::optional<Terms> deleting) {
  const Assignment* row = view->assignment(id.topic, id.partition);
  const std::string* disk_id = row ? row->disk_on(partitions.data().identity().node_id) : nullptr;
  const datadir::Disk* disk = disk_id != nullptr ? partitions.data().disk(*disk_id) : nullptr;
  if (disk == nullptr || !partitions.why_unusable(*disk).empty())
    co_return Error(Errc::unavailable, "the replica's disk cannot be used");
  std::shared_ptr<storage::OpenPartition> owned = partitions.find_open(id);
  if (owned && (owned->incarnation != row->incarnation || owned->by_move != row->owned_by_move))
    co_return Error(Errc::not_owner, "the partition has changed its owner");
  const auto replica = partitions.find_replica(id);
  auto job = [&fs = env.fs, directory = datadir::partition_path(*disk, id),
              followed = replica ? replica->log->view() : nullptr, topic = row->incarnation,
              links = fanout::partition_links(*view, id),
              known = owned ? std::optional(facts_in_memory(*owned)) : std::nullopt, deleting,
              unmarked = owned ? owned->log->unmarked() : std::set<Offset>(),
              now = env.clock.wall_millis()]() -> Result<Survey> {
    Survey found;
    found.directory = directory;
    found.marks = unmarked;
    NARAD_TRY(found.log,
              known ? Result<LogFacts>(*known) : facts_in_files(fs, directory, topic, followed));
    NARAD_TRY(add_obstacles(fs, directory, topic, links, found));
    if (deleting) {
      NARAD_TRY(check_ages(fs, directory, *deleting, now, found.log));
    }
    NARAD_TRY(const FileStat stat, fs.stat(directory));
    found.volume = stat.volume;
    if (const auto space = fs.space(directory)) {
      found.available = space.value().available;
      found.spare = DiskRoom{space.value().total, found.available}.spare();
    }
    return found;
  };
  NARAD_CO_TRY(Survey found, co_await blocking(env, "freeing: survey", std::move(job)));
  found.owned = std::move(owned);
  co_return found;
}

Task<Result<std::vector<Piece>>> measure_segment(Env& env, const Survey& found,
                                                 seglog::SegmentInfo segment) {
  auto job = [&fs = env.fs, path = join_path(found.directory, seglog::segment_name(segment.base)),
              segment, acks = found.log.acks, cuts = cuts_of(found.log)] {
    return read_pieces(fs, path, segment, PieceBuilder(segment, acks, cuts));
  };
  co_return co_await blocking(env, "freeing: measure a segment", std::move(job));
}

namespace {

Task<Result<std::optional<Offset>>> find_damage(Env& env, std::shared_ptr<Partition> log,
                                                seglog::SegmentInfo segment) {
  seglog::ReadRequest request;
  request.from = segment.base;
  request.bytes_soft_max = kCheckedBytesOfJob;
  for (std::optional<Offset> failed_at; request.from < segment.end;) {
    request.records_soft_max = segment.end.minus(request.from);
    auto job = [&fs = env.fs, directory = log->directory(), view = log->view(), request] {
      return seglog::read_records(fs, directory, *view, request, [](auto&&...) {});
    };
    auto read = co_await blocking(env, "freeing: check a segment", std::move(job));
    if (!read) {
      if (read.error().code() != Errc::not_found && read.error().os_errno() != EIO)
        co_return read.error();
      // One failure does not show that a sector is bad, or that retention has not taken the file.
      if (std::exchange(failed_at, request.from) == request.from) co_return failed_at;
      continue;
    }
    seglog::ReadOutcome& outcome = read.value();
    if (!outcome.lost.empty() && outcome.lost.front().from < segment.end)
      co_return std::optional(outcome.lost.front().from);
    request.from = outcome.next;
    request.position = outcome.position;
    request.index = std::move(outcome.index);
  }
  co_return std::optional<Offset>();
}

}  // namespace

Task<Result<std::optional<Offset>>> find_unreadable(Env& env, std::shared_ptr<Partition> log,
                                                    seglog::SegmentInfo segment) {
  NARAD_CO_TRY(const std::optional<Offset> damage, co_await find_damage(env, log, segment));
  if (!damage) co_return damage;
  // A consumer's read repairs too, so it skips only what no replica has.
  NARAD_CO_TRY(co_await log->repair_segment(segment.base));
  co_return co_await find_damage(env, log, segment);
}

}  // namespace narad::freeing
