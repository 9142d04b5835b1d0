// Partition's reads: from memory, from the local segments, and from the object store.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "internal/storage/partition_log/errors.h"
#include "internal/storage/partition_log/partition.h"
#include "pkg/base/text.h"

namespace narad {

Error Partition::expired(Offset offset) const {
  return Error(Errc::gone,
               cat("offset ", offset, " of partition ", to_string(name()),
                   offset < freed_below() ? " was settled and has been freed" : " has expired",
                   "; the oldest is ", first_segment().base));
}

Result<void> Partition::try_prefetch(Offset offset) {
  if (offset >= view_->oldest()) return ok();
  const std::optional<Offset> place = place_to_read(offset);
  if (!place || *place >= view_->oldest() || find(*place, {.as_stored = true})) return ok();
  return options_.remote->try_prefetch(*place);
}

Task<Result<void>> Partition::prefetch(Offset offset, Deadline deadline) {
  for (;; co_await options_.remote->wait_for_store()) {
    Result<void> fetched = try_prefetch(offset);
    if (fetched || fetched.error().code() != Errc::busy || closing_ || deadline.passed(env_))
      co_return fetched;
  }
}

std::optional<ReadBatch> Partition::find(Offset from, ReadLimits limits) {
  if (from >= hwm()) {
    ReadBatch nothing;
    nothing.next = from;
    return nothing;
  }
  if (from < first_segment().base) return std::nullopt;
  return cache_.find(from, limits);
}

std::optional<ReadBatch> Partition::read_cached(Offset from, std::size_t max_records,
                                                std::size_t max_bytes) {
  if (closing_) return std::nullopt;
  last_used_ = env_.clock.mono();
  auto found = find(from, ReadLimits{max_records, max_bytes});
  if (found) ++stats_.reads_cached;
  return found;
}

Task<Result<ReadBatch>> Partition::read(Offset from, std::size_t max_records,
                                        std::size_t max_bytes) {
  return read_any(from, {max_records, max_bytes});
}

// A segment can be freed during a read, which then needs a stand-in, or a newer one.
Task<Result<ReadBatch>> Partition::read_any(Offset from, ReadLimits limits) {
  if (closing_) co_return closed_error();
  last_used_ = env_.clock.mono();
  if (auto found = find(from, limits)) {
    ++stats_.reads_cached;
    co_return std::move(*found);
  }
  if (from >= first_segment().base) {
    Result<ReadBatch> read = co_await read_disk(from, limits);
    if (read || from >= first_segment().base) co_return read;
  }
  co_return co_await read_stragglers(from, limits);
}

Task<Result<ReadBatch>> Partition::read_place(Offset from, ReadLimits limits) {
  if (closing_) co_return closed_error();
  if (auto found = find(from, limits)) co_return std::move(*found);
  co_return co_await read_disk(from, limits);
}

namespace {

constexpr std::size_t kReadAheadRecords = 1024;
constexpr std::size_t kReadAheadBytes = 256u << 10;
constexpr std::size_t kScatteredRecordsMax = 4;
constexpr std::size_t kKeyScanRecords = 16'384;
constexpr std::size_t kKeyScanBytes = 8u << 20;

seglog::ReadRequest read_ahead_request(Offset from, const ReadLimits& limits) {
  seglog::ReadRequest request;
  request.from = from;
  request.with_stand_ins = true;
  request.records_soft_max = std::max(limits.records_max, kReadAheadRecords);
  request.bytes_soft_max = std::max(limits.bytes_max, kReadAheadBytes);
  return request;
}

struct DiskRead {
  std::shared_ptr<ReadRun> run = std::make_shared<ReadRun>();
  std::optional<seglog::ReadPosition> position;
  seglog::SegmentIndexPtr index;
};

// Collects the records below `hwm` that `read` passes to its sink. Runs in a blocking job.
template <class Read>
Result<DiskRead> read_run(Offset from, Offset hwm, const Read& read) {
  DiskRead out;
  ReadRun& run = *out.run;
  auto sink = [&run, hwm](Offset offset, UnixMillis time, const seglog::RecordView& record) {
    if (offset >= hwm) return;
    run.records.push_back({offset, time, std::string(record.key), std::string(record.payload),
                           MessageId::from_bytes(record.id), std::string(record.attributes)});
    run.bytes += sizeof(StoredRecord) + record.bytes();
  };
  NARAD_TRY(seglog::ReadOutcome outcome, read(sink));
  run.from = from;
  run.next = std::min(outcome.next, hwm);
  for (const seglog::LostRange& lost : outcome.lost) {
    if (lost.from < hwm) run.lost.push_back({lost.from, std::min(lost.to, hwm)});
  }
  for (const seglog::LostRange& own : outcome.stand_ins) {
    if (own.from < hwm) run.stand_ins.push_back({own.from, std::min(own.to, hwm)});
  }
  out.position = outcome.position;
  out.index = std::move(outcome.index);
  return out;
}

// Returns the offsets that a read found damaged, or among which it met a missing or unreadable
// file.
std::vector<LostRecords> unread_offsets(const Result<DiskRead>& read, const seglog::LogView& view,
                                        const seglog::ReadRequest& request) {
  if (read) return read.value().run->lost;
  if (read.error().code() != Errc::not_found && read.error().os_errno() != EIO) return {};
  Offset end = segment_of(view, request.from).end;
  for (std::uint64_t bytes = 0; end < view.hwm && bytes < request.bytes_soft_max;) {
    const seglog::SegmentInfo& next = segment_of(view, end);
    bytes += next.bytes;
    end = next.end;
  }
  return {{request.from, end}};
}

// Repairs the segments of these offsets until one of them differs from `view`. Returns whether one
// does, so that reading again may find more. Another reader may have repaired it already.
Task<Result<bool>> repair_offsets(Partition& log, seglog::LogViewPtr view,
                                  std::vector<LostRecords> ranges) {
  Offset next{0};
  for (const LostRecords& range : ranges) {
    for (next = std::max(next, range.from); next < range.to;) {
      const seglog::SegmentInfo& segment = segment_of(*view, next);
      NARAD_CO_TRY(const bool repaired, co_await log.repair_segment(segment.base));
      if (repaired || segment.base < log.first_local_segment().base ||
          segment_of(*log.view(), segment.base).generation != segment.generation)
        co_return true;
      next = segment.end;
    }
  }
  co_return false;
}

std::vector<Offset> first_in_each_segment(const seglog::LogView& view,
                                          const std::vector<LostRecords>& ranges) {
  std::vector<Offset> firsts;
  Offset next{0};
  for (const LostRecords& range : ranges) {
    for (Offset at = std::max(next, range.from); at < range.to; at = next) {
      firsts.push_back(at);
      next = segment_of(view, at).end;
    }
  }
  return firsts;
}

// Removes everything from the first lost offset on. REQUIRES: the run has one.
void end_at_first_loss(ReadRun& run) {
  run.next = run.lost.front().from;
  run.lost.clear();
  std::erase_if(run.stand_ins, [&](const LostRecords& own) { return own.from >= run.next; });
  std::erase_if(run.records, [&](const StoredRecord& record) { return record.offset >= run.next; });
}

struct Counted {
  explicit Counted(std::size_t& n) : n(n) { ++n; }
  Counted(const Counted&) = delete;
  ~Counted() { --n; }
  std::size_t& n;
};

}  // namespace

Task<Result<ReadBatch>> Partition::read_disk(Offset from, ReadLimits limits) {
  const Counted counted(readers_);
  ++stats_.reads_disk;
  while (from >= std::max(first_segment().base, view_->oldest())) {
    const seglog::LogViewPtr view = view_;
    seglog::ReadRequest request = read_ahead_request(from, limits);
    request.position = cache_.position_for(from);
    // Delayed records that have become due, and those of keys that take turns, are scattered over
    // the log.
    const bool scattered = !request.position && limits.records_max <= kScatteredRecordsMax;
    if (scattered) request.records_soft_max = limits.records_max;
    request.index = cache_.index_for(segment_of(*view, from).base);
    auto job = [fs = &env_.fs, directory = options_.directory, view, request, hwm = hwm()] {
      return read_run(request.from, hwm, [&](const seglog::RecordSink& sink) {
        return read_records(*fs, directory, *view, request, sink);
      });
    };
    auto read = co_await blocking(env_, "partition.read", std::move(job));
    std::vector<LostRecords> unread = unread_offsets(read, *view, request);
    if (!unread.empty() && unread.front().from < remote_end()) {
      // The store has what this node cannot read.
      if (unread.front().from == from) break;
      end_at_first_loss(*read.value().run);
    } else if (options_.repair) {
      const auto repaired = co_await repair_offsets(*this, view, std::move(unread));
      if (!repaired) co_return as_unavailable(repaired.error());
      if (repaired.value()) continue;
    }
    if (read) {
      const DiskRead& disk = read.value();
      if (disk.index) cache_.keep_index(disk.index);
      if (disk.position) cache_.remember(*disk.position);
      const UnixMillis future = env_.clock.wall_millis().plus(seglog::kClockToleranceMs);
      for (const StoredRecord& record : disk.run->records) {
        if (record.commit_time > future && options_.clock != nullptr)
          co_await learn_last_commit(record.offset);
      }
      for (const Offset offset : first_in_each_segment(*view, disk.run->lost))
        co_await mark_unreadable(offset);
      co_return keep_and_take(disk.run, limits, scattered);
    }
    if (closing_) co_return closed_error();
    if (from < view_->oldest()) break;
    if (read.error().code() == Errc::not_found) {
      // Retention may have removed the file. The view shows that only once its job has ended.
      NARAD_CO_TRY(const seglog::LogViewPtr settled, co_await quiesced_view());
      if (view->oldest() != settled->oldest()) continue;
    }
    ++stats_.read_errors;
    // Operator: The consumer or move was told to retry. Check the disk.
    NARAD_LOG_WARN(env_.log, "read failed", {"partition", to_string(name())}, {"from", from},
                   {"error", read.error()});
    co_return as_unavailable(read.error());
  }
  if (from < first_segment().base) co_return expired(from);
  co_return co_await read_remote(from, limits);
}

Task<Result<ReadBatch>> Partition::read_remote(Offset from, ReadLimits limits) {
  auto fetched = co_await options_.remote->fetch(from);
  if (!fetched) co_return from < first_segment().base ? expired(from) : fetched.error();
  auto job = [frames = std::move(fetched).value(), request = read_ahead_request(from, limits),
              hwm = hwm()] {
    return read_run(request.from, hwm, [&](const seglog::RecordSink& sink) {
      return seglog::read_frames(as_bytes(*frames.bytes), frames.log, {frames.base, frames.end},
                                 request, sink);
    });
  };
  const auto read = co_await blocking(env_, "partition.read_remote", std::move(job));
  if (!read) co_return as_unavailable(read.error());
  co_return keep_and_take(read.value().run, limits);
}

ReadBatch Partition::keep_and_take(const std::shared_ptr<const ReadRun>& run, ReadLimits limits,
                                   bool scattered) {
  for (const LostRecords& lost : run->lost) stats_.lost_records_read += lost.to.minus(lost.from);
  if (!closing_ && scattered) cache_.add_frame(run);
  if (!closing_ && !scattered) cache_.add_run(run);
  return take_from(*run, run->from, limits);
}

void Partition::scan_cached(KeyScan& scan) const {
  if (!closing_) cache_.scan_tail(scan, hwm());
}

Task<Result<KeyScan>> Partition::scan(Offset from) {
  if (closing_) co_return closed_error();
  if (from < view_->oldest()) co_return KeyScan(from);
  const Counted counted(readers_);
  const seglog::ReadRequest request{from, kKeyScanRecords, kKeyScanBytes, cache_.position_for(from),
                                    cache_.index_for(segment_of(*view_, from).base)};
  using Scanned = std::pair<KeyScan, seglog::ReadOutcome>;
  auto job = [fs = &env_.fs, directory = options_.directory, view = view_, request,
              hwm = hwm()]() -> Result<Scanned> {
    KeyScan keys(request.from);
    const auto sink = [&](Offset offset, UnixMillis time, const seglog::RecordView& record) {
      if (offset < hwm) keys.add(offset, time, record.key, record.attributes);
    };
    NARAD_TRY(seglog::ReadOutcome outcome, read_records(*fs, directory, *view, request, sink));
    keys.extend_to(std::min(outcome.next, hwm));
    return Scanned(std::move(keys), std::move(outcome));
  };
  NARAD_CO_TRY(Scanned scanned, co_await blocking(env_, "partition.scan", std::move(job)));
  if (scanned.second.index) cache_.keep_index(scanned.second.index);
  if (scanned.second.position) cache_.remember(*scanned.second.position);
  co_return std::move(scanned.first);
}

}  // namespace narad
