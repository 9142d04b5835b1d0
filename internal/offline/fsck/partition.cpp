// Checks one partition directory: its segments against each other, against the high watermark, and
// against what start-up recovery would decide (pkg/seglog/recovery.h).
#include <algorithm>

#include "internal/offline/fsck/segment_reader.h"
#include "internal/offline/salvage/log_ends.h"
#include "internal/storage/delivery/consumer_files.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/storage/delivery/stored_state.h"
#include "internal/storage/side_files/side_files.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/text.h"
#include "pkg/seglog/control.h"
#include "pkg/seglog/digest.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/recovery.h"

namespace narad::fsck {
namespace {

constexpr const char* kDamageRemedy =
    "restore the file from a backup, or start the node: consumers skip these records, which are "
    "counted as lost";

constexpr const char* kGoneRemedy =
    "reattach the disk, or restore the directory from a backup. Otherwise, give the partition up "
    "with narad cluster reset-partition TOPIC PARTITION";

constexpr const char* kNothingLost =
    "none needed for the records, but check the disk: it has corrupted data";

// Whether a slot of the `hwm` file was written and does not verify.
bool has_bad_slot(ByteView file) {
  for (std::size_t at = 0; at + two_slot::kSlotBytes <= std::min(file.size(), two_slot::kFileBytes);
       at += two_slot::kSlotBytes) {
    const ByteView slot = file.subspan(at, two_slot::kSlotBytes);
    if (as_chars(slot).find_first_not_of('\0') == std::string_view::npos) continue;
    Bytes alone(two_slot::kFileBytes);
    std::ranges::copy(slot, alone.begin() + static_cast<std::ptrdiff_t>(at));
    if (!seglog::decode_hwm_file(alone).value) return true;
  }
  return false;
}

class PartitionCheck {
 public:
  PartitionCheck(Context& in, Copy& copy) : in_(in), copy_(copy), directory_(copy.path) {}

  bool run() {
    if (!list()) return true;
    ++in_.report.counters.partitions;
    in_.report.counters.segments += segments_.size();
    if (!segments_.empty()) copy_.first_offset = copy_.end_offset = segments_.front().base;
    const auto staging = read_staging_record(in_, copy_);
    if (const auto marker = read_move_marker(in_, copy_)) receipt_ = marker->receipt;
    if (!copy_.incarnation) copy_.incarnation = incarnation_of_consumer_state(in_, directory_);
    if (is_staged(copy_.kind)) {
      SegmentReader reader(in_, segments_, receipt_);
      check_staged_segments(in_, copy_, segments_, staging ? &*staging : nullptr, reader);
      reader.judge_receipt(copy_);
      return !segments_.empty();
    }
    read_hwm();
    if (segments_.empty()) {
      report_no_segment();
      return hwm_file_;
    }
    if (identify()) check_log();
    return true;
  }

 private:
  // A damaged range of the active segment.
  struct Damage {
    Span bytes;
    Span offsets;
    bool open_ended = false;
  };

  void check_log() {
    drop_strays();
    read_consumer_position();
    SegmentReader reader(in_, segments_, receipt_);
    copy_.read_whole = true;
    for (std::size_t n = 0; n + 1 < segments_.size(); ++n) {
      scan_sealed(reader, segments_[n], segments_[n + 1].base);
    }
    const std::optional<Offset> hwm = scan_active(reader, segments_.back());
    copy_.committed_end =
        std::max(hwm_ ? hwm_->hwm : Offset(0), std::min(acked_end_, copy_.end_offset));
    reader.judge_receipt(copy_);
    // The other files can be checked only against a log whose end is known.
    if (!hwm) return;
    check_consumer_state(in_, directory_, copy_.incarnation, *hwm);
    check_cursors(in_, copy_, names_, *hwm);
    check_digest_files();
    check_log_end(*hwm);
  }

  // A stored high watermark above the log's end has been reported with the active segment.
  void check_log_end(Offset end) {
    if (!salvage::ends_with_sealed_segment(names_)) return;
    if (!hwm_) {
      in_.report
          .problem(Code::segments_missing, directory_,
                   cat("lacks its newest segments: the last one was sealed at offset ", end))
          .remedy =
          "take the backup again, or restore the directory from another one. Otherwise start the "
          "node: the records are lost, and their offsets are used again";
    } else if (!hwm_->clean && hwm_->hwm == copy_.end_offset && !copy_.marker) {
      in_.report.note(
          Code::segments_missing, directory_,
          cat("ends with a sealed segment, at offset ", end,
              ": a crash came before the next one was created, or that one is missing"));
    }
  }

  void report_no_segment() {
    copy_.read_whole = true;
    if (hwm_) copy_.log = hwm_->log;
    // The sweep keeps `hwm` with the bytes that recovery cut off, and deletes the segments.
    if (is_quarantined(copy_.kind) && copy_.cut_bytes > 0) return;
    if (hwm_file_) {
      in_.report
          .problem(Code::log_missing, directory_,
                   "has a high watermark but no segment: the log is missing")
          .remedy = kGoneRemedy;
    } else if (!is_quarantined(copy_.kind)) {
      in_.report.note(Code::no_log, directory_, "holds no log");
    }
  }

  bool list() {
    auto names = names_in(in_, directory_);
    if (!names) return false;
    names_ = std::move(*names);
    for (const std::string& name : names_) {
      const std::string path = join_path(directory_, name);
      if (const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix)) {
        auto stat = in_.fs.stat(path);
        if (!stat) {
          in_.report.unchecked(path, stat.error());
          return false;
        }
        segments_.push_back({*base, path, stat.value()});
        copy_.bytes += stat.value().size;
      } else if (const auto sum = seglog::parse_log_file_name(name, seglog::kSumSuffix)) {
        if (std::ranges::binary_search(names_, seglog::segment_name(*sum))) continue;
        in_.report.note(Code::leftover, path, "holds digests of a segment that is gone");
      } else if (seglog::parse_cut_file_name(name)) {
        note_cut_file(
            path,
            "holds bytes that were cut from the log, by start-up recovery or after a failover");
      } else if (seglog::parse_log_file_name(name, seglog::kFreshSuffix)) {
        in_.report.note(Code::temporary_file, path,
                        "is an unfinished copy; the next start removes it");
      } else if (name.find(cat(seglog::kSegmentSuffix, seglog::kStraySuffix)) != name.npos) {
        note_cut_file(path,
                      "was named like a segment but is not one; start-up recovery quarantined it");
      } else if (name == delivery::kUnreadableSnapshotFileName ||
                 name == delivery::kUnreadableLeasesFileName) {
        in_.report.note(Code::leftover, path,
                        "is consumer state that could not be read and was quarantined");
      } else if (!storage::side_file_named(name)) {
        report_stray_name(in_, directory_, name);
      }
    }
    return true;
  }

  void note_cut_file(const std::string& path, const char* what) {
    in_.report.note(Code::cut_bytes, path, what);
    if (const auto stat = in_.fs.stat(path)) copy_.cut_bytes += stat.value().size;
  }

  void read_hwm() {
    const std::string path = join_path(directory_, seglog::kHwmName);
    const SmallFile file = small_file(in_, path, kSmallFileBytesMax);
    if (file.missing && !segments_.empty()) {
      in_.report.note(Code::hwm_missing, path,
                      "is missing; the next start rebuilds it from the last intact frame");
    }
    hwm_file_ = !file.missing;
    if (!file.bytes) return;
    const seglog::HwmState state = seglog::decode_hwm_file(*file.bytes);
    if (state.unsupported) return report_newer_format(in_, path);
    if (!state.value) {
      in_.report.problem(Code::hwm_damaged, path, "has no valid slot").remedy =
          "none needed: the next start rebuilds it from the last intact frame";
      return;
    }
    if (has_bad_slot(*file.bytes)) {
      in_.report.note(
          Code::hwm_slot_damaged, path,
          "has a slot that does not verify (normal after a power cut); the other is used");
    }
    hwm_ = state.value;
  }

  // Finds the log id, which is needed to verify frames.
  bool identify() {
    std::optional<LogId> found;
    if (hwm_) found = hwm_->log;
    for (std::size_t n = segments_.size(); n-- > 0;) {
      const Segment& segment = segments_[n];
      const auto got = seglog::read_control(in_.fs, segment.path);
      if (!got) {
        in_.report.unchecked(segment.path, got.error());
        continue;
      }
      const seglog::ControlCheck& check = got.value();
      if (check.status == seglog::HeaderStatus::unsupported) {
        report_newer_format(in_, segment.path);
        return false;
      }
      if (check.status != seglog::HeaderStatus::good) continue;  // the scan reports the damage
      if (found && *found != check.control.log) {
        in_.report
            .problem(Code::log_id_mixed, segment.path,
                     cat("belongs to log ", to_hex16(check.control.log.value()),
                         ", the rest of the directory to log ", to_hex16(found->value())))
            .remedy = "move the files of the other log out of the directory";
        return false;
      }
      found = check.control.log;
      copy_.replicated |= check.replicated;
    }
    if (!found) {
      if (in_.fs.first_error()) return false;  // an unreadable file may have it
      in_.report
          .problem(Code::log_id_unknown, directory_,
                   "has no valid control frame and no valid high watermark, so nothing in it can "
                   "be verified")
          .remedy = kGoneRemedy;
      return false;
    }
    log_ = *found;
    copy_.log = log_;
    return true;
  }

  // Mirrors start-up recovery (pkg/seglog/open.cpp).
  void drop_strays() {
    for (std::size_t i = 1; i < segments_.size();) {
      if (!is_stray(i)) {
        ++i;
        continue;
      }
      Finding& f = in_.report.problem(Code::segment_stray, segments_[i].path,
                                      "is named like a segment but is not one: the previous "
                                      "segment continues past its base offset");
      f.remedy = "none needed: the next start quarantines it, and no record is lost";
      segments_.erase(segments_.begin() + static_cast<std::ptrdiff_t>(i));
    }
  }

  bool is_stray(std::size_t i) {
    const Segment& segment = segments_[i];
    const bool last = i + 1 == segments_.size();
    if (!last && segment.bytes() >= seglog::kHeaderBytes + 12) return false;
    const auto got = seglog::read_control(in_.fs, segment.path);
    if (!got) {
      in_.report.unchecked(segment.path, got.error());
      return false;
    }
    const seglog::ControlCheck& check = got.value();
    if (check.status == seglog::HeaderStatus::good) return false;
    const Segment& before = segments_[i - 1];
    auto source_file = in_.fs.open(before.path, OpenMode::read);
    if (!source_file) {
      in_.report.unchecked(before.path, source_file.error());
      return false;
    }
    seglog::FileSource source(*source_file.value(), kScanWindowBytes, before.bytes());
    seglog::ScanOptions options = scan_options(before, log_);
    options.verify_from = segment.base;
    seglog::SegmentScanner scanner(source, std::move(options));
    for (;;) {
      auto more = scanner.next();
      if (!more) in_.report.unchecked(before.path, more.error());
      if (!more || !more.value()) return false;
      const seglog::ScanItem& item = scanner.item();
      if (item.kind == seglog::ScanItem::Kind::frame && item.to > segment.base) return true;
    }
  }

  // Every record that consumers have acked was committed.
  void read_consumer_position() {
    if (!copy_.incarnation) return;
    // check_consumer_state() reports the problems of the files.
    const auto stored =
        delivery::read_stored_state(in_.fs, directory_, {copy_.incarnation->value()});
    if (!stored) {
      in_.report.unchecked(directory_, stored.error());
      return;
    }
    copy_.consumer_position = stored.value().positions.frontier;
    for (const delivery::OffsetRun& run : stored.value().positions.acked_ahead)
      copy_.acked_ahead += run.count();
    acked_end_ = stored.value().reach();
    has_damaged_acks_ = !stored.value().ack_problems.empty();
  }

  // A .sum file is not synced, so a crash may tear it.
  void check_digest_files() {
    for (const Segment& segment : segments_) {
      const std::string name = seglog::log_file_name(segment.base, seglog::kSumSuffix);
      if (!std::ranges::binary_search(names_, name)) continue;
      const std::string path = join_path(directory_, name);
      const std::uint64_t limit = seglog::sum_file_bytes(segment.bytes()) + kSmallFileBytesMax;
      const SmallFile file = small_file(in_, path, limit);
      if (!file.bytes || seglog::decode_sum(*file.bytes, log_)) continue;
      in_.report.note(Code::digests_damaged, path,
                      "does not verify (normal after a power cut); the node computes it again");
    }
  }

  void count(const SegmentReader::Outcome& outcome) {
    copy_.read_whole = copy_.read_whole && outcome.whole;
    copy_.records += outcome.records;
    if (outcome.records > 0) copy_.end_offset = outcome.end;
  }

  void scan_sealed(SegmentReader& reader, const Segment& segment, Offset end) {
    seglog::ScanOptions options = scan_options(segment, log_);
    options.end = end;
    if (!in_.options.payloads) options.verify_from = seglog::kNoOffset;
    count(reader.read(segment, std::move(options), [&](const seglog::ScanItem& item) {
      if (item.kind == seglog::ScanItem::Kind::damage) damage(segment, item);
    }));
  }

  void damage(const Segment& segment, const seglog::ScanItem& item) {
    if (item.bytes == 0) {
      Finding& f = in_.report.problem(Code::segment_short, segment.path,
                                      "ends before the next segment begins");
      f.offsets = Span{item.from.value(), item.to.value()};
      f.remedy = kDamageRemedy;
      return;
    }
    if (item.from == item.to && item.at + item.bytes == segment.bytes() && item.at > 0) {
      // Left by a write that failed as the segment was sealed. These bytes were never in the log.
      in_.report
          .note(Code::torn_tail, segment.path,
                "has bytes after its last frame; no record is missing there")
          .bytes = Span{item.at, item.at + item.bytes};
      return;
    }
    if (item.from == item.to) {
      Finding& f = in_.report.problem(Code::segment_corrupt, segment.path,
                                      "has corrupt bytes; no record is missing there");
      f.bytes = Span{item.at, item.at + item.bytes};
      f.remedy = kNothingLost;
      return;
    }
    Finding& f = in_.report.problem(Code::segment_corrupt, segment.path, "has corrupt bytes");
    f.bytes = Span{item.at, item.at + item.bytes};
    f.offsets = Span{item.from.value(), item.to.value()};
    f.remedy = kDamageRemedy;
  }

  // Checks the active segment as start-up recovery would. Returns the high watermark that recovery
  // would arrive at, or nothing if the segment could not be read.
  std::optional<Offset> scan_active(SegmentReader& reader, const Segment& segment) {
    const Offset known = std::max(segment.base, hwm_ ? hwm_->hwm : Offset(0));
    const Offset persisted = std::max(known, acked_end_);
    seglog::ScanOptions options = scan_options(segment, log_);
    options.verify_from = in_.options.payloads ? Offset(0) : persisted;
    seglog::Recovery recovery(segment.base, persisted, seglog::OriginTable(), UnixMillis(0),
                              copy_.replicated);
    if (has_damaged_acks_) recovery.doubt_persisted();
    std::vector<Damage> found;
    auto outcome = reader.read(segment, std::move(options), [&](const seglog::ScanItem& item) {
      const Span bytes{item.at, item.at + item.bytes};
      if (item.kind == seglog::ScanItem::Kind::damage && !recovery.is_padding(item)) {
        found.push_back({bytes, {item.from.value(), item.to.value()}, item.open_ended});
      }
      if (const auto fed = recovery.feed(item, log_); !fed) {
        in_.report.problem(Code::segment_corrupt, segment.path, fed.error().text()).bytes = bytes;
      }
    });
    if (outcome.whole && !found.empty()) {
      const seglog::RecoveryPlan plan = recovery.finish(segment.bytes());
      report_active_damage(segment, plan, found, persisted);
      outcome.end = plan.end;
      outcome.records = plan.end.minus(segment.base);
      for (const seglog::LostRange& hole : plan.holes) {
        if (hole.from < plan.end) outcome.records -= std::min(hole.to, plan.end).minus(hole.from);
      }
    }
    count(outcome);
    if (!outcome.whole) return std::nullopt;
    if (hwm_ && hwm_->hwm > outcome.end && found.empty()) {
      Finding& f = in_.report.problem(
          Code::segment_short, segment.path,
          cat("ends at offset ", outcome.end, ", but the high watermark is ", hwm_->hwm));
      f.offsets = Span{outcome.end.value(), hwm_->hwm.value()};
      f.remedy = kDamageRemedy;
    }
    if (acked_end_ > known && outcome.end < acked_end_) {
      Finding& f = in_.report.problem(
          Code::acked_records_lost, segment.path,
          cat("ends at offset ", outcome.end, ", but consumers have acked records below ",
              acked_end_, ": they were committed, and the disk has lost them"));
      f.offsets = Span{outcome.end.value(), acked_end_.value()};
      f.remedy =
          "restore the file from a backup, or start the node, which counts them as lost and does "
          "not reuse their offsets";
    }
    return std::max(persisted, outcome.end);
  }

  void report_active_damage(const Segment& segment, const seglog::RecoveryPlan& plan,
                            const std::vector<Damage>& found, Offset persisted) {
    bool torn = plan.cut_at.has_value();
    for (const Damage& damage : found) {
      // The control frame was synced before the file got its name, so it is never a torn write.
      const bool control = damage.bytes.from == 0;
      bool cut = plan.cut_at && damage.bytes.from >= *plan.cut_at;
      // A replica also cuts committed records, if no intact frame follows their damage.
      if (cut && copy_.replicated && damage.offsets.from < persisted.value()) cut = torn = false;
      if (cut && !control) continue;
      Finding& f = in_.report.problem(Code::segment_corrupt, segment.path,
                                      "has corrupt bytes in data that had been synced");
      f.bytes = damage.bytes;
      f.remedy = kDamageRemedy;
      if (cut || (!damage.open_ended && damage.offsets.from == damage.offsets.to)) {
        f.what += "; no record is missing there";
        f.remedy = kNothingLost;
      } else if (!damage.open_ended) {
        f.offsets = damage.offsets;
      } else if (const Offset end = std::max(plan.hwm, persisted);
                 damage.offsets.from < end.value()) {
        f.offsets = Span{damage.offsets.from, end.value()};
      }
    }
    if (plan.cut_at) copy_.cut_bytes += plan.cut_end - *plan.cut_at;
    if (!torn) return;
    in_.report
        .note(Code::torn_tail, segment.path,
              "ends with a write that never completed (normal after a power cut); nothing in it "
              "was acknowledged, and the next start moves it to a .cut file")
        .bytes = Span{*plan.cut_at, plan.cut_end};
  }

  Context& in_;
  Copy& copy_;
  const std::string directory_;
  std::vector<std::string> names_;  // sorted
  std::vector<Segment> segments_;   // ascending base
  bool hwm_file_ = false;
  std::optional<seglog::HwmValue> hwm_;
  std::optional<MoveReceipt> receipt_;
  LogId log_{0};
  Offset acked_end_{0};
  bool has_damaged_acks_ = false;
};

}  // namespace

bool check_copy_files(Context& in, Copy& copy) { return PartitionCheck(in, copy).run(); }

}  // namespace narad::fsck
