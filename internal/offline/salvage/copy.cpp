#include "internal/offline/salvage/copy.h"

#include <algorithm>
#include <array>

#include "internal/offline/salvage/tolerant_source.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/datadir/names.h"
#include "internal/storage/delivery/stored_state.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/text.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/recovery.h"

namespace narad::salvage {
namespace {

using seglog::ScanItem;

constexpr std::uint64_t kHwmFileBytesMax = 64u << 10;
// How many segments are searched for a frame that confirms a guessed log id.
constexpr std::size_t kGuessSegmentsMax = 4;

bool is_stray_name(std::string_view name) {
  return name.find(cat(seglog::kSegmentSuffix, seglog::kStraySuffix)) != name.npos;
}

std::string_view base_name(std::string_view path) {
  while (path.ends_with('/')) path.remove_suffix(1);
  return path.substr(path.rfind('/') + 1);
}

class Describer {
 public:
  Describer(FileSystem& fs, std::string directory, LogId hint) : fs_(fs), hint_(hint) {
    while (directory.size() > 1 && directory.back() == '/') directory.pop_back();
    copy_.directory = std::move(directory);
  }

  Result<Copy> run() {
    NARAD_TRY(list());
    read_small_files();
    identify_log();
    sort_files();
    identify_partition();
    read_consumer_state();
    read_cursors();
    find_end();
    find_missing_segments();
    find_settled_mark();
    return std::move(copy_);
  }

 private:
  // A file that can hold frames.
  struct FrameFile {
    std::string path;
    std::uint64_t bytes = 0;
    std::optional<Offset> base;  // set if it is named like a segment
    bool cut = false;
    std::optional<LogId> log;  // of its control frame
  };

  std::string path_of(std::string_view name) const { return join_path(copy_.directory, name); }
  void remark(const std::string& path, std::string_view what) {
    copy_.remarks.push_back(cat(path, " ", what));
  }

  Result<void> list() {
    NARAD_TRY(names_, fs_.list(copy_.directory));
    if (!is_copy(names_)) {
      return Error(Errc::invalid_argument,
                   cat(copy_.directory, " is not a copy of a partition: it has no segment files"));
    }
    for (const std::string& name : names_) {
      FrameFile file;
      file.path = path_of(name);
      file.base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
      file.cut = seglog::parse_cut_file_name(name).has_value();
      if (!file.base && !file.cut && !is_stray_name(name)) continue;
      NARAD_TRY(const FileStat stat, fs_.stat(file.path));
      file.bytes = stat.size;
      // The reader reports a file that cannot be read.
      const auto check = seglog::read_control(fs_, file.path);
      if (check && check.value().status == seglog::HeaderStatus::good) {
        file.log = check.value().control.log;
        copy_.replicated |= check.value().replicated;
      }
      files_.push_back(std::move(file));
    }
    return ok();
  }

  std::optional<Bytes> small_file(std::string_view name, std::uint64_t limit) {
    auto bytes = read_file(fs_, path_of(name), limit);
    if (bytes) return std::move(bytes).value();
    if (bytes.error().code() != Errc::not_found) {
      remark(path_of(name), cat("cannot be read: ", bytes.error().text()));
    }
    return std::nullopt;
  }

  void read_small_files() {
    if (const auto bytes = small_file(seglog::kHwmName, kHwmFileBytesMax)) {
      const seglog::HwmState state = seglog::decode_hwm_file(*bytes);
      hwm_ = state.value;
      if (!hwm_) {
        remark(path_of(seglog::kHwmName),
               state.unsupported ? "was written by a newer release" : "is damaged");
      }
    }
    if (const auto bytes =
            small_file(transfer::kStagingRecordName, transfer::kStagingRecordBytesMax)) {
      staging_ = transfer::decode_staging_record(as_chars(*bytes));
      if (!staging_) remark(path_of(transfer::kStagingRecordName), "is damaged");
    }
    if (const auto bytes = small_file(kMoveMarkerFileName, kMarkerFileBytesMax)) {
      marker_ = decode_marker_file(as_chars(*bytes));
      if (!marker_) remark(path_of(kMoveMarkerFileName), "is damaged");
    }
  }

  // Returns the source's last listing if this is an unfinished copy.
  const Listing* listing() const {
    return copy_.source_hwm && staging_->newest ? &staging_->newest->listing : nullptr;
  }

  void identify_log() {
    std::optional<LogId> found;
    for (const FrameFile& file : files_) {
      const bool settled = found && hwm_ && *found == hwm_->log;
      if (file.base && file.log && !settled) found = file.log;
    }
    if (!found && hwm_) found = hwm_->log;
    if (!found && staging_ && staging_->newest) found = staging_->newest->listing.log;
    copy_.log = found.value_or(LogId(0));
    if (copy_.log == LogId(0)) copy_.log = guess_log();
    if (hwm_ && hwm_->log != copy_.log) {
      remark(path_of(seglog::kHwmName), "belongs to another log");
      hwm_.reset();
    }
    if (hwm_) copy_.stored_hwm = copy_.committed_end = hwm_->hwm;
    if (staging_ && !hwm_) copy_.source_hwm = staging_->highest_hwm;
  }

  // Returns the id with which a frame of the copy verifies, or 0.
  LogId guess_log() {
    std::vector<LogId> guesses{hint_};
    std::vector<Segment> searched;
    for (const FrameFile& file : files_) {
      if (file.log) guesses.push_back(*file.log);
      if (!file.base || searched.size() == kGuessSegmentsMax) continue;
      searched.push_back({file.path, *file.base, file.bytes});
      guesses.push_back(damaged_control_log(file.path));
    }
    for (const LogId guess : guesses) {
      if (guess == LogId(0)) continue;
      for (const Segment& segment : searched) {
        const auto is_frame = [](const ScanItem& item) { return item.verified; };
        if (scan(segment, guess, Offset(0), is_frame).value_or(false)) return guess;
      }
    }
    return searched.empty() ? hint_ : LogId(0);
  }

  // Returns the log id field of a control frame that does not verify. If the header verifies after
  // one byte of the field is changed, returns the corrected id.
  LogId damaged_control_log(const std::string& path) {
    std::array<std::byte, seglog::kHeaderBytes + 8> head{};
    auto file = fs_.open(path, OpenMode::read);
    if (!file || !read_exact(*file.value(), head, 0)) return LogId(0);
    const auto stored = load_le<std::uint64_t>(head.data() + seglog::kHeaderBytes);
    for (int shift = 0; shift < 64; shift += 8) {
      for (std::uint64_t change = 0; change < 256; ++change) {
        const LogId id(stored ^ (change << shift));
        if (seglog::decode_header(head, id).status == seglog::HeaderStatus::good) return id;
      }
    }
    return LogId(stored);
  }

  // Passes each item of a segment to `found` until it returns true. Returns whether it did, or
  // nothing, after adding a remark, if the segment cannot be scanned.
  template <class Found>
  std::optional<bool> scan(const Segment& segment, LogId log, Offset verify_from, Found found) {
    const auto failed = [&](const Error& error) {
      remark(segment.path, cat("cannot be read: ", error.text()));
      return std::nullopt;
    };
    auto source = TolerantSource::open(fs_, segment.path, segment.bytes);
    if (!source) return failed(source.error());
    seglog::SegmentScanner scanner(*source.value(), {.log = log,
                                                     .expected = segment.base,
                                                     .bytes = segment.bytes,
                                                     .verify_from = verify_from,
                                                     .name = segment.path});
    for (;;) {
      const auto more = scanner.next();
      if (!more) return failed(more.error());
      read_failed_ = source.value()->failed();
      if (!more.value()) return false;
      if (found(scanner.item())) return true;
    }
  }

  // Returns whether a file named like a segment is not one. As in start-up recovery, that is so if
  // it has no control frame and the previous segment continues past its base offset.
  bool is_stray(const FrameFile& file) {
    if (file.log) return *file.log != copy_.log;
    if (copy_.segments.empty()) return false;
    const auto passes_base = [&](const ScanItem& item) {
      return item.kind == ScanItem::Kind::frame && item.to > *file.base;
    };
    return scan(copy_.segments.back(), copy_.log, *file.base, passes_base).value_or(false);
  }

  const ListedSegment* listed(Offset base) const {
    if (listing() == nullptr) return nullptr;
    const auto& all = listing()->segments;
    const auto it = std::ranges::lower_bound(all, base, {}, &ListedSegment::base);
    return it != all.end() && it->base == base ? &*it : nullptr;
  }

  void sort_files() {
    for (const FrameFile& file : files_) {
      if (file.base && !is_stray(file)) {
        const ListedSegment* source = listed(*file.base);
        const bool partial = copy_.source_hwm && (source == nullptr || source->bytes != file.bytes);
        copy_.segments.push_back({file.path, *file.base, file.bytes, partial});
      } else {
        copy_.detached.push_back({file.cut ? Detached::Kind::cut : Detached::Kind::stray, file.path,
                                  Range{0, file.bytes}, file.log.value_or(copy_.log)});
      }
    }
  }

  void identify_partition() {
    if (staging_) {
      copy_.topic = staging_->partition.topic;
      copy_.partition = staging_->partition.partition;
      copy_.incarnation = staging_->incarnation;
      return;
    }
    const std::string_view name = base_name(copy_.directory);
    copy_.partition = parse_partition_directory_name(name.substr(0, name.find('.')));
    if (marker_) copy_.incarnation = marker_->incarnation;
    const std::string parent = parent_path(copy_.directory);
    const auto of_parent = datadir::read_topic_incarnation(fs_, parent);
    if (!of_parent || (marker_ && marker_->incarnation != of_parent.value())) return;
    copy_.incarnation = of_parent.value();
    // The parent's name is the topic only if the parent is still where a node put it.
    const std::string above = parent_path(parent);
    const std::string_view topic = base_name(parent);
    if (base_name(above) == datadir::kTopicsName) {
      copy_.topic = topic;
    } else if (base_name(above) == datadir::kQuarantineName && topic.find('@') != topic.npos) {
      copy_.topic = topic.substr(0, topic.rfind('@'));
    }
  }

  // Returns whether `consumer.offset` verifies. It names the topic's incarnation if nothing else
  // does.
  bool identify_by_acks() {
    const auto bytes =
        read_file(fs_, path_of(delivery::kSnapshotFileName), delivery::kConsumerFileBytesMax);
    if (!bytes) return false;
    const delivery::DecodedSnapshot snapshot = delivery::decode_snapshot(bytes.value());
    const bool intact = snapshot.readability == delivery::Readability::intact;
    if (intact && !copy_.incarnation) copy_.incarnation = Incarnation(snapshot.id.identity);
    if (!copy_.incarnation) remark(path_of(delivery::kSnapshotFileName), snapshot.problem);
    return intact && copy_.incarnation->value() == snapshot.id.identity;
  }

  void read_consumer_state() {
    const Listing* source = listing();
    const bool has_snapshot = source == nullptr && identify_by_acks();
    // With this present time, all waits count from the history's own date.
    const delivery::StoredStateQuery query{
        .identity = copy_.incarnation.value_or(Incarnation(0)).value(),
        .now = UnixMillis(0),
        .tolerant = true};
    const delivery::StoredState stored =
        delivery::read_stored_state(fs_, copy_.directory, query).value();
    copy_.remarks.insert(copy_.remarks.end(), stored.ack_problems.begin(),
                         stored.ack_problems.end());
    copy_.committed_end = std::max(copy_.committed_end, stored.reach());
    has_damaged_acks_ = !stored.ack_problems.empty();
    const bool journal_is_damaged = stored.journal.readability != delivery::Readability::intact;
    for (const std::string& problem :
         {stored.history.problem, journal_is_damaged ? stored.journal.problem : std::string()}) {
      if (!problem.empty())
        copy_.remarks.push_back(
            cat(problem, "; rescheduled records may get their earlier due times"));
    }
    if (source != nullptr) {
      set_acks(source->frontier, source->acked_ahead);
    } else if (has_snapshot || stored.positions != delivery::ConsumerPositions()) {
      set_acks(stored.positions.frontier, stored.positions.acked_ahead);
    }
    const UnixMillis dated = stored.history.written_at;
    for (const delivery::DeliveryCount& count : stored.history.history.counts) {
      if (count.rescheduled)
        copy_.rescheduled[count.offset] = {dated,
                                           dated.plus(static_cast<std::int64_t>(count.wait_ms))};
    }
  }

  void read_cursors() {
    fanout::LinkRecords records;
    for (const std::string& name : names_) {
      if (!fanout::is_cursor_file_name(name)) continue;
      const auto bytes = small_file(name, kHwmFileBytesMax);
      const auto cursor = bytes && copy_.incarnation
                              ? fanout::decode_cursor_file(*bytes, *copy_.incarnation)
                              : std::nullopt;
      if (cursor) {
        records.cursors.push_back(*cursor);
      } else {
        records.damaged.push_back(name);
      }
    }
    copy_.uncopied_from = fanout::uncopied_from(records, fanout::presumed_links(records));
  }

  void set_acks(Offset frontier, const auto& runs) {
    copy_.acks = Acks{frontier, {}};
    for (const auto& run : runs) copy_.acks->ahead.push_back({run.begin.value(), run.end.value()});
  }

  // Returns the offset below which this directory is known to have held every record.
  Offset durable_end(const Segment& last) const {
    Offset end = std::max(last.base, copy_.stored_hwm.value_or(Offset(0)));
    if (copy_.source_hwm) {
      const ListedSegment* source = listed(last.base);
      if (source == nullptr || source->bytes == 0 || last.bytes < source->bytes) return end;
      const bool newest = source == &listing()->segments.back();
      return std::max(end, newest ? listing()->hwm : (source + 1)->base);
    }
    return std::max(end, copy_.committed_end);
  }

  void find_settled_mark() {
    const auto names = fs_.list(copy_.directory);
    if (!names) return;
    for (const std::string& name : names.value()) {
      if (const auto mark = seglog::parse_log_file_name(name, seglog::kSettledSuffix))
        copy_.settled_below = std::max(copy_.settled_below, std::min(*mark, copy_.first));
      if (const auto mark = seglog::parse_log_file_name(name, seglog::kStandInsSuffix))
        copy_.stand_ins_end = *mark;
    }
    copy_.has_stand_ins = copy_.has_stand_ins || copy_.stand_ins_end > Offset(0);
  }

  void find_end() {
    if (copy_.segments.empty()) {
      // When a node removes a stale copy, it keeps `hwm` with the detached files. Without such
      // files, the segments are missing.
      copy_.end = copy_.stored_hwm.value_or(Offset(0));
      if (!copy_.detached.empty()) copy_.first = copy_.end;
      return;
    }
    Segment& last = copy_.segments.back();
    copy_.first = copy_.segments.front().base;
    copy_.end = durable_end(last);
    copy_.end_known = last.bytes == 0;
    if (copy_.log == LogId(0)) return;
    seglog::Recovery recovery(last.base, copy_.end, seglog::OriginTable(), UnixMillis(0),
                              copy_.replicated);
    if (has_damaged_acks_) recovery.doubt_persisted();
    const auto refused = [&](ScanItem item) {
      if (read_failed_) item.zeros = 0;  // unreadable blocks read as zeros, and are no padding
      return !recovery.feed(item, copy_.log);
    };
    const bool whole = !scan(last, copy_.log, Offset(0), refused).value_or(true);
    const seglog::RecoveryPlan plan = recovery.finish(last.bytes);
    copy_.end = std::max(copy_.end, plan.hwm);
    copy_.markers = plan.markers;
    copy_.may_lack_markers = plan.may_lack_markers || !whole || read_failed_;
    copy_.end_known = whole && !read_failed_;
    copy_.has_stand_ins = plan.last_stand_ins || plan.damaged || !copy_.end_known;
    if (!whole) return;
    last.bytes = plan.keep_bytes;
    if (!plan.cut_at) return;
    copy_.detached.insert(copy_.detached.begin(), {Detached::Kind::tail, last.path,
                                                   Range{*plan.cut_at, plan.cut_end}, copy_.log});
  }

  void find_missing_segments() {
    if (staging_ && !marker_) return;  // a move begins wherever its source does, and may stop early
    copy_.missing_start = find_missing_start(fs_, copy_.directory, names_,
                                             marker_ ? marker_->receipt.first : Offset(0));
    copy_.missing_end = !hwm_ && !staging_ && ends_with_sealed_segment(names_);
  }

  FileSystem& fs_;
  const LogId hint_;
  Copy copy_;
  std::vector<std::string> names_;
  std::vector<FrameFile> files_;  // by name
  bool read_failed_ = false;      // in the latest scan
  bool has_damaged_acks_ = false;
  std::optional<seglog::HwmValue> hwm_;
  std::optional<transfer::StagingRecord> staging_;
  std::optional<MoveMarker> marker_;
};

}  // namespace

bool Acks::contains(Offset offset) const {
  if (offset < frontier) return true;
  const auto run = std::ranges::upper_bound(ahead, offset.value(), {}, &Range::to);
  return run != ahead.end() && run->from <= offset.value();
}

std::uint64_t Copy::bytes() const {
  std::uint64_t sum = 0;
  for (const Segment& segment : segments) sum += segment.bytes;
  for (const Download& file : downloads) sum += file.bytes;
  return sum;
}

bool is_copy(const std::vector<std::string>& names) {
  return std::ranges::any_of(names, [](const std::string& name) {
    return seglog::parse_log_file_name(name, seglog::kSegmentSuffix) ||
           seglog::parse_cut_file_name(name) || is_stray_name(name) || name == seglog::kHwmName ||
           name == transfer::kStagingRecordName;
  });
}

Result<Copy> describe_copy(FileSystem& fs, const std::string& directory, LogId log_hint) {
  return Describer(fs, directory, log_hint).run();
}

}  // namespace narad::salvage
