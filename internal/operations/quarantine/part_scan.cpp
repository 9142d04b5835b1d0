#include "internal/operations/quarantine/part_scan.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/core/model/disks/data_missing.h"
#include "internal/core/model/messages/attributes.h"
#include "internal/offline/salvage/compare_copies.h"
#include "internal/offline/salvage/identity.h"
#include "internal/offline/salvage/message_reader.h"
#include "internal/operations/quarantine/copy_files.h"
#include "internal/storage/fanout_cursors/link_files.h"
#include "internal/storage/transfer/copy_history.h"
#include "pkg/base/quoting.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/seglog/read.h"
#include "pkg/seglog/sums.h"

namespace narad::quarantine {
namespace {

constexpr std::size_t kBatchBytesMax = 4u << 20;
constexpr std::size_t kBatchRecordsMax = 16'384;
// The sequence of a record outside the log. A record of the log has its offset plus one.
constexpr Sequence kNoSequence{0};

struct Frame {
  std::uint64_t at = 0;  // byte position in its segment
  seglog::FrameHeader header;
};

// Returns whether the owner responded but could not read that segment, which then proves nothing.
bool is_about_segment(const Error& error) {
  return !is_data_missing(error) && error.code() != Errc::unreachable &&
         error.code() != Errc::not_owner && error.code() != Errc::gone;
}

}  // namespace

// Consecutive items of the copy. The records of the log among them are from one segment, and
// stragglers are from one frame, and have their offsets in one segment of the owner.
struct PartScan::Batch {
  std::vector<salvage::Record> records;
  std::vector<Frame> frames;  // that hold the records of the log, in order
  std::vector<salvage::Gap> gaps;
  salvage::Position next;
  bool last = false;
};

struct PartScan::Files {
  salvage::Copy copy;
  std::unique_ptr<salvage::Reader> reader;  // null, or positioned at the next record
  Frame frame;                              // the one that the reader is in
  std::optional<salvage::Item> unread;      // an item from the reader that begins the next batch
  std::vector<Offset> owners_bases;

  // Returns the base of the owner's segment that would have the straggler's original.
  std::optional<Offset> base_of_original(const salvage::Record& record) const {
    const auto after = std::ranges::upper_bound(owners_bases, Offset(record.number));
    return after == owners_bases.begin() ? std::nullopt : std::optional(*std::prev(after));
  }
  const salvage::Segment& segment_with(Offset offset) const {
    return *std::prev(std::ranges::upper_bound(copy.segments, offset, {}, &salvage::Segment::base));
  }
  // Whether the record is from another part of the files than the batch.
  bool begins_a_batch(const salvage::Record& record, const Batch& batch) const {
    if (record.detached || batch.frames.empty()) return false;
    const Frame& first = batch.frames.front();
    if (first.header.has_stand_ins()) {
      return first.header.base != frame.header.base ||
             base_of_original(batch.records.front()) != base_of_original(record);
    }
    return &segment_with(first.header.base) != &segment_with(frame.header.base);
  }

  // Reads up to the batch limits, and in the log up to the offset `segment_end`. Blocking.
  Batch read(FileSystem& fs, salvage::Position from, Offset segment_end) {
    if (!reader) {
      salvage::CopyReadOptions options;
      options.from = from;
      options.on_frame = [this](const std::string&, std::uint64_t at,
                                const seglog::FrameHeader& header) { frame = {at, header}; };
      reader = salvage::read_messages(fs, copy, std::move(options));
    }
    Batch batch;
    batch.next = from;
    std::size_t bytes = 0;
    while (bytes < kBatchBytesMax && batch.records.size() < kBatchRecordsMax) {
      std::optional<salvage::Item> item = unread ? std::exchange(unread, {}) : reader->next();
      batch.last = !item;
      if (!item) break;
      if (auto* gap = std::get_if<salvage::Gap>(&*item)) {
        const bool in_log = batch.next.part == 0 && gap->numbers.from == batch.next.index &&
                            gap->numbers.count() > 0 && gap->numbers.to <= copy.end.value();
        if (in_log) batch.next.index = gap->numbers.to;
        if (gap->may_hide_records()) batch.gaps.push_back(std::move(*gap));
        // A batch can end only at a position, and other gaps have none.
        if (in_log) break;
        continue;
      }
      auto& record = std::get<salvage::Record>(*item);
      if (begins_a_batch(record, batch)) {
        unread = std::move(item);
        break;
      }
      const bool in_log = !record.detached;
      if (in_log && (batch.frames.empty() || batch.frames.back().at != frame.at)) {
        batch.frames.push_back(frame);
      }
      bytes += record.key.size() + record.payload.size() + record.attributes.size();
      batch.next = record.position.next();
      batch.records.push_back(std::move(record));
      if (in_log && batch.next.index >= segment_end.value()) break;
    }
    return batch;
  }
};

PartScan::PartScan(Env& env, moves::SourceCalls& owners, ScanOrder order,
                   datadir::PartProgress& progress)
    : env_(env),
      owners_(owners),
      order_(std::move(order)),
      progress_(progress),
      stored_(env, order_.remote) {}

MoveRef PartScan::outside_of_moves() const {
  return {order_.to.partition, order_.to.incarnation, RaftIndex(0)};
}

Error PartScan::owner_failed(const Error& error) const {
  const TopicPartition& partition = order_.to.partition;
  if (!is_data_missing(error)) {
    return as_unavailable(error).with_context(
        cat("node ", order_.to.owner, ", the owner of ", to_string(partition)));
  }
  return Error(Errc::conflict,
               cat("node ", order_.to.owner, " cannot find the files of ", to_string(partition),
                   ": restore its disk, or give the partition up with ",
                   shell_command("narad cluster reset-partition",
                                 {partition.topic, cat(partition.partition)})));
}

Result<void> PartScan::do_without_owner(const Error& why) {
  if (!order_.owner_optional) return why;
  progress_.report.unconfirmed = shortened(why.text(), kCopyTextBytesMax);
  listing_ = {};
  return ok();
}

Task<Result<void>> PartScan::open() {
  progress_.report.owner = order_.to.owner;
  if (!order_.to.obstacle.empty()) {
    NARAD_CO_TRY(do_without_owner(Error(Errc::conflict, order_.to.obstacle)));
  } else if (progress_.report.unconfirmed.empty()) {
    MoveRef partition = outside_of_moves();
    auto listing = co_await owners_.listing(order_.to.owner, std::move(partition));
    if (listing) {
      listing_ = std::move(listing.value());
    } else {
      NARAD_CO_TRY(do_without_owner(owner_failed(listing.error())));
    }
  }
  auto describe = [&fs = env_.fs, order = order_, hint = listing_.log] {
    Result<salvage::Copy> copy = salvage::describe_copy(fs, order.directory, hint);
    if (!copy) return copy;
    // The description has presumed the links from the files, but this node knows them.
    const auto files = fanout::read_link_files(fs, order.directory, order.to.incarnation);
    copy.value().uncopied_from =
        fanout::uncopied_from(files ? files.value().records : fanout::LinkRecords(), order.links);
    return copy;
  };
  auto copy = co_await blocking(env_, "describe a quarantined copy", std::move(describe));
  if (!copy && copy.error().code() != Errc::invalid_argument) {
    co_return as_unavailable(copy.error());
  }
  if (!copy) {
    progress_.done = true;  // it has no file that could hold a record
    co_return ok();
  }
  files_ = std::make_shared<Files>();
  files_->copy = std::move(copy.value());
  for (const ListedSegment& s : listing_.segments) files_->owners_bases.push_back(s.base);
  if (files_->copy.first < transfer::kept_range_of(listing_).first || files_->copy.has_stand_ins) {
    auto compare = [&fs = env_.fs, files = files_,
                    theirs = transfer::history_of(listing_, order_.to.owner)] {
      return transfer::read_kinship(fs, files->copy.directory, salvage::log_history_of(files->copy),
                                    theirs);
    };
    kinship_ = co_await blocking(env_, "history of a quarantined copy", std::move(compare));
  }
  if (progress_.next_part == 0 && (!files_->copy.has_stand_ins || files_->copy.segments.empty())) {
    progress_.next_index = std::max(progress_.next_index, files_->copy.first.value());
  }
  co_return ok();
}

std::optional<SegmentExtent> PartScan::segment_with(Offset next) const {
  const salvage::Copy& copy = files_->copy;
  if (next >= copy.end) return std::nullopt;
  const auto after = std::ranges::upper_bound(copy.segments, next, {}, &salvage::Segment::base);
  if (after == copy.segments.begin()) return std::nullopt;
  const salvage::Segment& segment = *std::prev(after);
  return SegmentExtent{segment.base, after == copy.segments.end() ? copy.end : after->base,
                       segment.bytes};
}

// The owner drops the segment from its page cache to compute the digests. They are requested even
// if the sizes differ, so that the bytes that are fetched next come from its device too.
Task<Result<bool>> PartScan::owner_holds_all(SegmentExtent here, SegmentExtent there) {
  MoveRef partition = outside_of_moves();
  const auto theirs = co_await owners_.digests(order_.to.owner, std::move(partition), here.base);
  if (!theirs && !is_about_segment(theirs.error())) {
    NARAD_CO_TRY(do_without_owner(owner_failed(theirs.error())));
  }
  if (!theirs || theirs.value().segment_bytes != here.bytes) co_return false;
  auto digest = [&fs = env_.fs, directory = order_.directory, log = files_->copy.log, here] {
    seglog::SegmentInfo segment;
    segment.base = here.base;
    segment.end = here.end;
    segment.bytes = here.bytes;
    return seglog::block_digests(fs, directory, log, segment);
  };
  const auto ours = co_await blocking(env_, "digest a quarantined segment", std::move(digest));
  co_return ours&& holds_segment(there, theirs.value(), here, ours.value());
}

Task<Result<std::string>> PartScan::fetch(SegmentExtent there, salvage::Range wanted) {
  const std::uint64_t from = wanted.from, to = std::min(there.bytes, wanted.to);
  std::string bytes;
  while (from + bytes.size() < to) {
    const std::uint64_t at = from + bytes.size();
    MoveRef partition = outside_of_moves();
    const auto chunk = co_await owners_.chunk(order_.to.owner, std::move(partition), there.base, at,
                                              std::min(to - at, kChunkBytesMax));
    if (!chunk && !is_about_segment(chunk.error())) {
      NARAD_CO_TRY(do_without_owner(owner_failed(chunk.error())));
    }
    if (!chunk || chunk.value().empty()) break;
    bytes += chunk.value();
  }
  co_return bytes;
}

Task<Result<std::vector<seglog::FrameHeader>>> PartScan::held_frames(
    const Batch& batch, std::optional<SegmentExtent> there) {
  const LogId log = files_->copy.log;
  std::string bytes_there;
  if (there && !batch.frames.empty()) {
    const Frame& last = batch.frames.back();
    const salvage::Range wanted{batch.frames.front().at, last.at + last.header.frame_bytes()};
    NARAD_CO_TRY(bytes_there, co_await fetch(*there, wanted));
  }
  std::vector<seglog::FrameHeader> held;
  for (const Frame& frame : batch.frames) {
    const std::uint64_t skip = frame.at - batch.frames.front().at;
    if (there && skip < bytes_there.size() &&
        holds_frame(*there, std::string_view(bytes_there).substr(skip), log, frame.header)) {
      held.push_back(frame.header);
    } else if (progress_.report.unconfirmed.empty()) {
      const Result<bool> stored = co_await stored_.holds(log, frame.header);
      if (stored && stored.value()) held.push_back(frame.header);
      if (stored) continue;
      NARAD_CO_TRY(do_without_owner(
          as_unavailable(stored.error())
              .with_context(cat("cannot compare the copy with the uploaded records of ",
                                to_string(order_.to.partition)))));
    }
  }
  co_return held;
}

Task<Result<std::set<Offset>>> PartScan::held_originals(const Batch& batch) {
  std::map<Offset, salvage::Fingerprint> wanted;
  for (const salvage::Record& record : batch.records) {
    if (record.stand_in && !record.detached)
      wanted[record.stand_in->first] =
          salvage::fingerprint(record.key, record.payload, record.time);
  }
  const auto base = wanted.empty() ? std::nullopt : files_->base_of_original(batch.records.front());
  const auto there = base ? segment_at_owner(listing_, files_->copy.log, *base) : std::nullopt;
  if (!there || wanted.begin()->first >= there->end) co_return std::set<Offset>();
  if (!originals_ || originals_base_ != there->base) {
    // This makes the owner read its device, as in owner_holds_all(). The fetch reports a failure.
    MoveRef partition = outside_of_moves();
    (void)co_await owners_.digests(order_.to.owner, std::move(partition), there->base);
    const salvage::Range whole{0, there->bytes};
    NARAD_CO_TRY(std::string bytes, co_await fetch(*there, whole));
    originals_base_ = there->base;
    originals_ = std::make_shared<const std::string>(std::move(bytes));
  }
  auto compare = [wanted = std::move(wanted), bytes = originals_, log = files_->copy.log,
                  segment = seglog::SegmentInfo{there->base, there->end, originals_->size()}] {
    std::set<Offset> held;
    const auto sink = [&](Offset offset, UnixMillis time, const seglog::RecordView& record) {
      const auto ours = wanted.find(offset);
      if (ours != wanted.end() &&
          ours->second == salvage::fingerprint(record.key, record.payload, time))
        held.insert(offset);
    };
    const Offset from = wanted.begin()->first;
    const seglog::ReadRequest request{
        from, wanted.rbegin()->first.minus(from) + 1, SIZE_MAX, {}, {}};
    // A record that cannot be read is not held.
    (void)seglog::read_frames(as_bytes(*bytes), log, segment, request, sink);
    return held;
  };
  co_return co_await blocking(env_, "compare stragglers with their originals", std::move(compare));
}

RecordVerdict PartScan::verdict_on(std::optional<Offset> offset, bool is_held) const {
  const KeptRange kept = transfer::kept_range_of(listing_);
  const bool is_gone = offset && *offset < kept.first;
  const OwnerAnswer otherwise = is_gone ? kept.gone(*offset) : OwnerAnswer::lacks;
  return judge(offset, kinship_, is_held ? OwnerAnswer::equal : otherwise);
}

std::vector<CommitRecord> PartScan::classify(Batch& batch,
                                             const std::vector<seglog::FrameHeader>& held,
                                             const std::set<Offset>& originals,
                                             PartReport& report) const {
  const salvage::Copy& copy = files_->copy;
  const auto is_held = [&held](Offset offset) {
    const auto after = std::ranges::upper_bound(held, offset, {}, &seglog::FrameHeader::base);
    return after != held.begin() && offset < std::prev(after)->end();
  };
  std::vector<CommitRecord> stranded;
  for (salvage::Record& record : batch.records) {
    const auto offset = record.detached ? std::nullopt : std::optional(Offset(record.number));
    // That the owner has freed a straggler's original proves nothing: it may lack the stand-in.
    const auto stored_at = offset && record.stand_in ? record.stand_in->own : offset;
    const RecordVerdict verdict = verdict_on(stored_at, stored_at && is_held(*stored_at));
    if (is_accounted_for(verdict) || (offset && originals.contains(*offset))) {
      ++report.at_owner;
    } else if (offset && copy.has_finished(*offset)) {
      ++report.acked;
    } else if (verdict == RecordVerdict::presumed) {
      count_presumed(report);
    } else {
      count_stranded(report, offset, record.key.size() + record.payload.size());
      const TopicPartition& home = order_.to.partition;
      const MessageId place =
          derived_id(order_.to.incarnation, home.partition, Offset(record.number), record.time);
      // A record that was stored without an id keeps the one that its old place gave it.
      if (record.id.empty()) record.id = place;
      record.attributes = salvage::attributes_with_due_time(record, env_.clock.wall_millis());
      if (order_.deduplicated) record.attributes = attributes_of_copy(record.attributes, place);
      stranded.push_back(
          {offset ? Sequence(record.number + 1) : kNoSequence,
           std::make_shared<const Message>(Message{
               order_.to.incarnation, home.topic, home.partition, std::move(record.key),
               record.time, std::move(record.payload), record.id, std::move(record.attributes)})});
    }
  }
  for (const salvage::Gap& gap : batch.gaps) {
    const std::string file = gap.path.substr(gap.path.rfind('/') + 1);
    count_unreadable(report, cat(file, ": ", salvage::describe(gap, "offset")),
                     gap.numbers.count());
  }
  return stranded;
}

// The records of the log come first, and only they can be recognised when they are sent again.
Task<Result<void>> PartScan::commit(std::vector<CommitRecord> records) {
  const auto detached = std::ranges::find(records, kNoSequence, &CommitRecord::sequence);
  std::vector<CommitBatch> batches(2);
  batches[0].origin = progress_.origin;
  batches[0].records.assign(records.begin(), detached);
  batches[1].records.assign(detached, records.end());
  // A commit to another node needs rising sequences. Without an origin, they identify nothing.
  Sequence number{0};
  for (CommitRecord& record : batches[1].records) record.sequence = number = number.next();
  for (CommitBatch& batch : batches) {
    if (batch.records.empty()) continue;
    batch.incarnation = order_.to.incarnation;
    batch.assignment_index = order_.to.assignment_index;
    const auto outcome = co_await order_.target->commit(order_.to.partition, std::move(batch));
    if (!outcome) co_return owner_failed(outcome.error());
  }
  co_return ok();
}

Task<Result<std::uint64_t>> PartScan::step() {
  constexpr std::uint64_t kNoneSent = 0;
  if (!files_) {
    NARAD_CO_TRY(co_await open());
    if (progress_.done) co_return kNoneSent;
  }
  std::optional<SegmentExtent> here;
  if (progress_.next_part == 0) here = segment_with(Offset(progress_.next_index));
  const auto at_owner = [&] {
    return here ? segment_at_owner(listing_, files_->copy.log, here->base) : std::nullopt;
  };
  if (const auto there = at_owner(); there && here->base == Offset(progress_.next_index)) {
    NARAD_CO_TRY(const bool holds_all, co_await owner_holds_all(*here, *there));
    if (holds_all) {
      progress_.report.at_owner += here->end.minus(here->base);
      progress_.next_index = here->end.value();
      files_->reader.reset();
      files_->unread.reset();
      co_return kNoneSent;
    }
  }
  auto read = [&fs = env_.fs, files = files_, end = here ? here->end : files_->copy.end,
               from = salvage::Position{progress_.next_part, progress_.next_index}] {
    return files->read(fs, from, end);
  };
  Batch batch = co_await blocking(env_, "read a quarantined copy", std::move(read));
  if (!batch.frames.empty()) here = segment_with(batch.frames.front().header.base);
  NARAD_CO_TRY(const auto held, co_await held_frames(batch, at_owner()));
  std::set<Offset> originals;
  if (held.empty()) {
    NARAD_CO_TRY(originals, co_await held_originals(batch));
  }
  PartReport report = progress_.report;
  std::vector<CommitRecord> stranded = classify(batch, held, originals, report);
  const std::uint64_t sent = order_.target != nullptr ? stranded.size() : kNoneSent;
  if (sent > 0) {
    NARAD_CO_TRY(co_await commit(std::move(stranded)));
  }
  progress_.report = std::move(report);
  progress_.next_part = batch.next.part;
  progress_.next_index = batch.next.index;
  progress_.done = batch.last;
  co_return sent;
}

}  // namespace narad::quarantine
