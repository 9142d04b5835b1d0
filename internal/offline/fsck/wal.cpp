// Checks the ingress WAL: reports what start-up would decide (internal/messages/ingress), and
// locates every corrupt byte range.
#include <algorithm>

#include "internal/messages/ingress/stop_record.h"
#include "internal/messages/ingress/wal.h"
#include "internal/offline/fsck/parts.h"
#include "internal/offline/salvage/wal_reader.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/two_slot.h"

namespace narad::fsck {
namespace {

using ingress::Frame;
using ingress::HeaderState;
using ingress::SegmentHeader;

class WalCheck {
 public:
  WalCheck(Context& in, const std::string& directory) : in_(in), directory_(directory) {}

  void run() {
    const auto names = names_in(in_, directory_);
    if (!names) return;
    for (const std::string& name : *names) {
      if (const auto first = ingress::parse_segment_name(name)) {
        segments_.push_back({*first, join_path(directory_, name)});
      } else if (name != "checkpoint" && name != ingress::kStopRecordName) {
        report_stray_name(in_, directory_, name);
      }
    }
    drop_superseded();
    read_checkpoint();
    check_startup();
    for (std::size_t n = 0; n < segments_.size(); ++n) check_segment(n);
    if (!refused_) return;
    check_end();
    explain();
  }

 private:
  // How many records of a span are lost. Only a segment's header says whether it is compacted.
  enum class Extent : std::uint8_t { all, some, unknown };
  struct Segment {
    Sequence first;
    std::string path;
  };

  void drop_superseded() {
    std::vector<Sequence> names;
    names.reserve(segments_.size());
    for (const Segment& segment : segments_) names.push_back(segment.first);
    const auto superseded = ingress::find_superseded(in_.fs, directory_, names);
    if (!superseded) {
      in_.report.unchecked(directory_, superseded.error());
      return;
    }
    for (const Sequence name : superseded.value()) {
      const auto segment = std::ranges::find(segments_, name, &Segment::first);
      in_.report.note(Code::leftover, segment->path,
                      "was compacted into an earlier segment; the next start removes it");
      segments_.erase(segment);
    }
  }

  void read_checkpoint() {
    const std::string path = join_path(directory_, "checkpoint");
    const SmallFile file = small_file(in_, path, 1u << 20);
    if (file.missing && !segments_.empty() && segments_.front().first > Sequence(1)) {
      in_.report.problem(Code::wal_checkpoint_missing, path, "is missing").remedy =
          "none needed: all records are dispatched again, and known duplicates are skipped";
    }
    if (!file.bytes) return;
    const Bytes& bytes = *file.bytes;
    if (two_slot::unknown_version(bytes, ingress::kCheckpointMagic)) {
      report_newer_format(in_, path);
      return;
    }
    const auto slot = two_slot::decode(bytes, ingress::kCheckpointMagic, ingress::kCheckpointSeed);
    const auto value = slot ? ingress::decode_checkpoint(slot->value) : std::nullopt;
    if (!value) {
      in_.report.problem(Code::wal_checkpoint_damaged, path, "has no valid slot").remedy =
          "none needed: all records are dispatched again, and known duplicates are skipped";
      return;
    }
    checkpoint_ = value;
  }

  // Reports what start-up would do with this WAL.
  void check_startup() {
    auto inspection = ingress::inspect_wal(in_.fs, directory_);
    if (!inspection) {
      const Error& error = inspection.error();
      if (error.code() == Errc::data_loss) {
        refused_ = true;  // explained once the damage is known
      } else if (error.code() == Errc::invalid_argument) {
        report_newer_format(in_, directory_, error.text());
      } else {
        in_.report.unchecked(directory_, error);
      }
      return;
    }
    for (const std::string& remark : inspection.value().remarks) {
      const bool reported = remark.find("is not part of the WAL") != std::string::npos ||
                            remark.find("/checkpoint is ") != std::string::npos;
      if (!reported) in_.report.note(Code::wal_remark, directory_, remark);
    }
    if (const auto& cut = inspection.value().cut) {
      cut_at_ = cut->at;
      in_.report
          .note(Code::torn_tail, cut->path,
                cat("ends with writes that never completed (normal after a power cut): "
                    "nothing from record ",
                    cut->first_lost,
                    " on was acknowledged, and the next start truncates the file there"))
          .bytes = Span{cut->at, cut->at + cut->bytes};
    }
  }

  bool was_dispatched(Sequence sequence) const {
    return checkpoint_ && sequence < checkpoint_->lowest;
  }
  void count(Sequence sequence) {
    ++in_.report.counters.wal_records;
    reached_ = std::max(reached_, sequence.next());
    if (!was_dispatched(sequence)) ++in_.report.counters.wal_records_pending;
  }

  void check_segment(std::size_t n) {
    const Segment& segment = segments_[n];
    ++in_.report.counters.wal_segments;
    auto read = read_file(in_.fs, segment.path, ingress::kSegmentFileBytesMax);
    if (!read) {
      in_.report.unchecked(segment.path, read.error());
      expected_.reset();
      return;
    }
    const ByteView bytes = read.value();
    in_.worker.advance(bytes.size(), true);
    const ingress::HeaderReading header = ingress::decode_header(bytes);
    if (header.state == HeaderState::unknown_version) {
      report_newer_format(in_, segment.path);
      expected_.reset();
      return;
    }
    // Preallocated space, or a new segment to which nothing was written.
    const bool blank =
        std::all_of(bytes.begin(), bytes.end(), [](std::byte b) { return b == std::byte{0}; });
    if (blank && n + 1 == segments_.size()) {
      in_.report.note(Code::wal_remark, segment.path, "holds nothing yet");
      return;
    }
    check_beginning(segment);
    OriginId origin = header.header.origin;
    Extent extent = header.header.compacted ? Extent::some : Extent::all;
    if (header.state == HeaderState::damaged) {
      extent = Extent::unknown;
      origin = origin_before_;
      Finding& f =
          in_.report.problem(Code::wal_header_damaged, segment.path, "has a corrupt header");
      f.bytes = Span{0, ingress::kSegmentHeaderBytes};
      if (origin != OriginId(0)) {
        f.what += "; its records are checked with the origin id of the previous segment";
      }
    } else if (header.header.first != segment.first) {
      in_.report
          .problem(Code::wal_header_damaged, segment.path,
                   cat("says in its header that it begins with record ", header.header.first))
          .bytes = Span{0, ingress::kSegmentHeaderBytes};
    }
    origin_before_ = origin;
    walk(n, bytes, SegmentHeader{origin, segment.first, header.header.compacted}, extent);
  }

  // Checks that the segment begins where the previous one ended.
  void check_beginning(const Segment& segment) {
    if (expected_ && segment.first > *expected_) {
      lost(segment.path, std::nullopt, {expected_->value(), segment.first.value()},
           "begins later than the previous segment ends");
    } else if (!expected_ && checkpoint_ && segment.path == segments_.front().path &&
               segment.first > checkpoint_->lowest) {
      lost(segment.path, std::nullopt, {checkpoint_->lowest.value(), segment.first.value()},
           "is the first segment, but begins later than the checkpoint");
    }
  }

  // Reads the frames in order. After a corrupt one, continues at the next intact frame.
  void walk(std::size_t n, ByteView bytes, const SegmentHeader& header, Extent extent) {
    const Segment& segment = segments_[n];
    const bool last = n + 1 == segments_.size();
    Sequence expected = segment.first;
    std::uint64_t at = ingress::kSegmentHeaderBytes;
    while (at < bytes.size() && !header.ends_at(at)) {
      const auto frame = ingress::decode_frame(bytes.subspan(at), header.origin);
      const bool behind_gap = frame && extent == Extent::unknown && frame->sequence > expected;
      if (frame && (behind_gap || header.admits(frame->sequence, expected))) {
        count(frame->sequence);
        expected = frame->sequence.next();
        at += frame->bytes;
        continue;
      }
      if (last && cut_at_ && at >= *cut_at_) break;  // already reported
      const auto next = salvage::find_wal_frame(bytes, at, header, expected);
      if (!next) {
        if (header.compacted) break;
        tail(n, bytes, at, expected, extent);
        return;
      }
      lost(segment.path, Span{at, next->at}, {expected.value(), next->frame.sequence.value()},
           "has corrupt bytes", extent);
      expected = next->frame.sequence;
      at = next->at;
    }
    expected_ = header.compacted ? header.compacted->end : expected;
    if (extent == Extent::unknown) tail(n, bytes, at, expected, extent);  // it may end with a gap
    if (header.compacted && !header.ends_at(at)) {
      lost(segment.path, Span{at, std::max(at, header.compacted->bytes)},
           {expected.value(), expected_->value()},
           "has no intact record after this point, although it was written with more",
           Extent::some);
    }
  }

  // Reports the rest of a segment that has no intact frame from `at` on.
  void tail(std::size_t n, ByteView bytes, std::uint64_t at, Sequence expected, Extent extent) {
    const Segment& segment = segments_[n];
    std::uint64_t end = bytes.size();
    while (end > at && bytes[static_cast<std::size_t>(end - 1)] == std::byte{0}) --end;
    if (n + 1 < segments_.size()) {
      const Sequence next = segments_[n + 1].first;
      if (next > expected) {
        lost(segment.path, Span{at, std::max(end, at + 1)}, {expected.value(), next.value()},
             "has no intact record after this point, although the next segment begins later",
             extent);
      } else if (end > at) {
        in_.report
            .note(Code::wal_remark, segment.path,
                  "has stray bytes at its end; no record is missing there")
            .bytes = Span{at, end};
      }
      expected_.reset();
      return;
    }
    if (end == at) return;  // reserved space
    Finding& f = in_.report.problem(Code::wal_corrupt, segment.path,
                                    cat("has corrupt bytes, from record ", expected, " on"));
    f.bytes = Span{at, end};
  }

  void lost(const std::string& path, std::optional<Span> bytes, Span sequences, std::string what,
            Extent extent = Extent::all) {
    if (extent == Extent::some) what += " (it is compacted: it held only some of these records)";
    if (extent == Extent::unknown) {
      what += " (if it was compacted, it held only some of these records, or none)";
    }
    Finding& f = in_.report.problem(Code::wal_corrupt, path, std::move(what));
    f.bytes = bytes;
    f.sequences = sequences;
    reached_ = std::max(reached_, Sequence(sequences.to));
    if (was_dispatched(Sequence(sequences.to - 1))) {
      f.remedy = "none needed for these records: they were dispatched to their partitions";
      return;
    }
    const std::uint64_t from =
        checkpoint_ ? std::max(sequences.from, checkpoint_->lowest.value()) : sequences.from;
    if (extent == Extent::all) lost_pending_ += sequences.to - from;
  }

  // Checks that the records reach as far as the checkpoint says.
  void check_end() {
    if (!checkpoint_) return;
    const Sequence from = std::max({reached_, expected_.value_or(reached_), checkpoint_->lowest});
    const Sequence end = std::max(checkpoint_->durable_end, checkpoint_->clean_end);
    if (from < end)
      lost(directory_, std::nullopt, {from.value(), end.value()},
           "ends earlier than its checkpoint says");
  }

  void explain() {
    const Counters& counters = in_.report.counters;
    Finding& f = in_.report.problem(
        Code::wal_refused, directory_,
        cat("acknowledged records are damaged or missing, so a node does not start on this WAL",
            lost_pending_ > 0
                ? cat("; at least ", lost_pending_, " of them had not been dispatched")
                : std::string()));
    f.remedy = "restore the damaged files from a backup";
    if (counters.wal_records_pending == 0) return;
    f.remedy +=
        cat("; narad fsck salvage ", shell_path(directory_), " --unacked --to FILE exports the ",
            counters.wal_records_pending, " intact records that may not be in any partition yet");
  }

  Context& in_;
  const std::string directory_;
  std::vector<Segment> segments_;  // ascending
  std::optional<ingress::Checkpoint> checkpoint_;
  bool refused_ = false;
  std::optional<std::uint64_t> cut_at_;  // where start-up truncates the last segment; harmless
  std::optional<Sequence> expected_;     // where the previous segment ended, if known
  OriginId origin_before_{0};
  Sequence reached_{0};  // one past the last record that was found or reported as lost
  std::uint64_t lost_pending_ = 0;
};

}  // namespace

void check_wal_files(Context& in, const std::string& directory) { WalCheck(in, directory).run(); }

}  // namespace narad::fsck
