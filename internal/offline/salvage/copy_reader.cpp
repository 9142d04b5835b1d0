#include "internal/offline/salvage/copy_reader.h"

#include <algorithm>

#include "internal/offline/salvage/downloads.h"
#include "internal/offline/salvage/tolerant_source.h"
#include "pkg/base/text.h"
#include "pkg/seglog/control.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/stand_in.h"

namespace narad::salvage {
namespace {

using seglog::FrameHeader;
using seglog::ScanItem;

constexpr std::size_t kSearchBytes = 64u << 10;
constexpr std::string_view kMagicText = "NRDF";
constexpr const char* kNoLogId = "no file reveals the log id, so no frame can be verified";

struct VerifiedFrame {
  std::uint64_t at = 0;
  FrameHeader header;
  ByteView stored;  // valid until the source is used again
};

// Returns the first frame in `bytes` that verifies. Unlike SegmentScanner, it accepts any base
// offset, because a `.cut` file holds the tails of several crashes, whose offsets overlap.
Result<std::optional<VerifiedFrame>> find_frame(seglog::ByteSource& source, Range bytes,
                                                LogId log) {
  for (std::uint64_t at = bytes.from; at + seglog::kHeaderBytes <= bytes.to;) {
    NARAD_TRY(ByteView view, source.at(at, seglog::kHeaderBytes, true));
    if (view.size() < seglog::kHeaderBytes) break;
    view = view.first(std::min(view.size(), kSearchBytes));
    if (const std::size_t skip = as_chars(view).find(kMagicText); skip != 0) {
      at += std::min(skip, view.size() - (kMagicText.size() - 1));
      continue;
    }
    const seglog::HeaderCheck check = seglog::decode_header(view, log);
    if (check.status == seglog::HeaderStatus::unsupported) {
      return Error(Errc::unavailable,
                   cat("the frame at byte ", at, " was written by a newer release"));
    }
    const auto size = static_cast<std::size_t>(check.header.frame_bytes());
    if (check.status == seglog::HeaderStatus::good && size <= bytes.to - at) {
      NARAD_TRY(const ByteView frame, source.at(at, size, true));
      if (frame.size() >= size) {
        const ByteView stored = frame.subspan(seglog::kHeaderBytes, check.header.stored_bytes);
        if (seglog::payload_verifies(check.header, stored, log)) {
          return VerifiedFrame{at, check.header, stored};
        }
      }
    }
    ++at;
  }
  return std::nullopt;
}

Gap make_gap(Gap::Kind kind, const std::string& path, Range bytes, Range numbers = {}) {
  Gap gap;
  gap.kind = kind;
  gap.path = path;
  gap.bytes = bytes;
  gap.numbers = numbers;
  return gap;
}

// Each step_*() function does a bounded amount of work and returns an item if it found one.
class CopyReader final : public Reader {
 public:
  CopyReader(FileSystem& fs, Copy copy, CopyReadOptions options)
      : fs_(fs), copy_(std::move(copy)), options_(std::move(options)), part_(options_.from.part) {
    const auto& segments = copy_.segments;
    while (segment_ + 1 < segments.size() && segments[segment_ + 1].base.value() <= from()) {
      ++segment_;
    }
    reached_ = copy_.first.value();
  }

  std::optional<Item> next() override {
    const std::size_t last_part = options_.detached ? copy_.detached.size() : 0;
    while (part_ <= last_part) {
      std::optional<Item> item = frame_ ? step_frame() : part_ == 0 ? step_log() : step_detached();
      if (item && wanted(*item)) return item;
    }
    return std::nullopt;
  }

 private:
  // The frame whose records are being returned.
  struct OpenFrame {
    const std::string* path;
    Range bytes;
    Range numbers;  // of the records that remain
    UnixMillis time;
    Result<seglog::RecordReader> records;
    Offset base{0};
    std::optional<seglog::StandInTable> stand_ins = {};
  };

  // Returns the first wanted index of the current part.
  std::uint64_t from() const { return part_ == options_.from.part ? options_.from.index : 0; }

  // Returns whether the item is at or after the starting position, and trims a gap to it.
  bool wanted(Item& item) const {
    if (const auto* record = std::get_if<Record>(&item)) return record->position >= options_.from;
    if (part_ != 0) return index_ >= from();
    Gap& gap = std::get<Gap>(item);
    if (gap.numbers.from >= from()) return true;
    if (gap.numbers.to <= from() && !gap.open_ended) return false;
    gap.numbers = {from(), std::max(from(), gap.numbers.to)};
    return true;
  }

  LogId current_log() const { return part_ == 0 ? copy_.log : copy_.detached[part_ - 1].log; }

  // A marker's control frame lists the marker itself, whereas the first frame of a segment lists
  // only markers of earlier segments. In a `.cut` file, either kind can be at any position.
  void report_marker(std::string_view path, const VerifiedFrame& found) const {
    seglog::Markers markers;
    if (!seglog::decode_control_payload(found.stored, current_log(), &markers)) return;
    if (markers.empty()) return;
    const std::string stem = seglog::log_file_name(markers.back().at.segment, "");
    if (path.substr(path.rfind('/') + 1).starts_with(stem)) options_.on_marker(markers.back());
  }

  void open_frame(const std::string& path, const VerifiedFrame& found, Offset end) {
    const FrameHeader& header = found.header;
    if (options_.on_marker && header.is_control()) report_marker(path, found);
    if (options_.on_frame) options_.on_frame(path, found.at, header);
    if (header.is_control()) return;
    const auto raw = seglog::raw_payload(header, found.stored, scratch_);
    using Records = Result<seglog::RecordReader>;
    frame_ = OpenFrame{&path,
                       Range{found.at, found.at + header.frame_bytes()},
                       Range{header.base.value(), end.value()},
                       header.commit_time,
                       raw ? Records(seglog::RecordReader(raw.value())) : Records(raw.error()),
                       header.base};
    if (!header.has_stand_ins()) return;
    frame_->stand_ins = seglog::decode_stand_in_table(header, found.stored, current_log());
    if (!frame_->stand_ins)
      frame_->records = Error(Errc::data_loss, "the frame's table is malformed");
  }

  std::optional<Item> step_frame() {
    OpenFrame& frame = *frame_;
    const auto view = frame.records ? frame.records.value().next() : frame.records.error();
    if (!view || !view.value()) {
      const bool newer = !view && view.error().code() == Errc::unavailable;
      Gap gap = make_gap(newer ? Gap::Kind::unreadable : Gap::Kind::damaged, *frame.path,
                         frame.bytes, frame.numbers);
      gap.detail = view ? "the frame has fewer records than it states" : view.error().text();
      frame_.reset();
      return gap;
    }
    Record record;
    record.number = frame.numbers.from++;
    record.position = {part_, part_ == 0 ? record.number : index_++};
    record.time = frame.time;
    record.key = view.value()->key;
    record.payload = view.value()->payload;
    record.id = MessageId::from_bytes(view.value()->id);
    record.attributes = view.value()->attributes;
    record.detached = part_ != 0;
    record.log = current_log();
    if (frame.stand_ins) {
      const Offset own(record.number);
      const seglog::Original& original = frame.stand_ins->originals[own.minus(frame.base)];
      record.stand_in = {own, original.offset};
      record.time = original.commit_time;
    }
    // The offset of a detached record may have been used again.
    const auto due =
        copy_.rescheduled.find(record.stand_in ? record.stand_in->first : Offset(record.number));
    if (!record.detached && due != copy_.rescheduled.end()) record.rescheduled = due->second;
    if (frame.numbers.count() == 0) frame_.reset();
    return record;
  }

  // ---- the log ----------------------------------------------------------------------------------

  bool in_last_segment() const { return segment_ + 1 == copy_.segments.size(); }
  Offset segment_end() const {
    return in_last_segment() ? copy_.end : copy_.segments[segment_ + 1].base;
  }
  void close_segment() {
    scanner_.reset();
    source_.reset();
    ++segment_;
  }

  // Gives up the rest of the current segment.
  Gap abandon_segment(Gap::Kind kind, std::string why) {
    const Segment& segment = copy_.segments[segment_];
    const std::uint64_t first = (scanner_ ? scanner_->expected() : segment.base).value();
    reached_ = std::max(first, segment_end().value());
    Gap gap = make_gap(kind, segment.path, {scanner_ ? scanner_->position() : 0, segment.bytes},
                       {first, reached_});
    gap.open_ended = in_last_segment() && gap.bytes.count() > 0;
    gap.detail = std::move(why);
    close_segment();
    return gap;
  }

  std::optional<Item> step_log() {
    if (segment_ == copy_.segments.size()) return step_log_end();
    const Segment& segment = copy_.segments[segment_];
    if (!scanner_) {
      if (copy_.log == LogId(0) && segment.bytes > 0) {
        return abandon_segment(Gap::Kind::damaged, kNoLogId);
      }
      auto source = TolerantSource::open(fs_, segment.path, segment.bytes);
      if (!source) return abandon_segment(Gap::Kind::unreadable, source.error().text());
      source_ = std::move(source).value();
      reached_ = segment.base.value();
      const bool resumes = options_.frame && options_.frame->segment == segment.base &&
                           options_.frame->byte <= segment.bytes;
      scanner_.emplace(*source_, seglog::ScanOptions{
                                     .log = copy_.log,
                                     .at = resumes ? options_.frame->byte : 0,
                                     .expected = resumes ? options_.frame->offset : segment.base,
                                     .bytes = segment.bytes,
                                     .end = in_last_segment() ? seglog::kNoOffset : segment_end(),
                                     .verify_from = Offset(from()),
                                     .name = segment.path});
    }
    const auto more = scanner_->next();
    if (!more) return abandon_segment(Gap::Kind::unreadable, more.error().text());
    if (!more.value()) {
      close_segment();
      return std::nullopt;
    }
    const ScanItem& item = scanner_->item();
    reached_ = item.to.value();
    if (item.kind == ScanItem::Kind::damage) return gap_of(segment, item);
    if (item.verified) open_frame(segment.path, {item.at, item.header, item.stored}, item.to);
    return std::nullopt;
  }

  Gap gap_of(const Segment& segment, const ScanItem& item) {
    if (item.open_ended) reached_ = std::max(reached_, copy_.end.value());
    Gap gap = make_gap(Gap::Kind::damaged, segment.path, {item.at, item.at + item.bytes},
                       {item.from.value(), reached_});
    gap.open_ended = item.open_ended;
    const bool whole_frame = item.has_header && item.header.frame_bytes() == item.bytes;
    if (segment.partial && gap.bytes.to == segment.bytes && !whole_frame) {
      gap.kind = Gap::Kind::uncopied;
    } else if (item.bytes == 0) {
      gap.detail = "the segment ends before the next one begins";
    }
    source_->explain(gap);
    return gap;
  }

  std::optional<Item> step_log_end() {
    const std::string& path = copy_.segments.empty() ? copy_.directory : copy_.segments.back().path;
    if (reached_ < copy_.end.value()) {
      Gap gap = make_gap(Gap::Kind::damaged, path, {}, {reached_, copy_.end.value()});
      gap.detail = "the log ends below its high watermark";
      reached_ = copy_.end.value();
      return gap;
    }
    if (const std::uint64_t end = copy_.source_hwm.value_or(Offset(0)).value(); reached_ < end) {
      return make_gap(Gap::Kind::uncopied, copy_.directory, {},
                      {std::exchange(reached_, end), end});
    }
    ++part_;
    return std::nullopt;
  }

  // ---- detached files ---------------------------------------------------------------------------

  // Gives up the rest of the current file.
  Gap abandon_file(const Detached& file, Gap::Kind kind, std::string why) {
    Gap gap = make_gap(kind, file.path, {at_.value_or(file.bytes.from), file.bytes.to});
    gap.open_ended = true;
    gap.detail = std::move(why);
    at_ = file.bytes.to;
    return gap;
  }

  std::optional<Item> step_detached() {
    const Detached& file = copy_.detached[part_ - 1];
    if (at_.value_or(file.bytes.from) == file.bytes.to) {
      source_.reset();
      at_.reset();
      index_ = 0;
      ++part_;
      return std::nullopt;
    }
    if (!at_) {
      if (file.log == LogId(0)) return abandon_file(file, Gap::Kind::damaged, kNoLogId);
      auto source = TolerantSource::open(fs_, file.path, file.bytes.to);
      if (!source) return abandon_file(file, Gap::Kind::unreadable, source.error().text());
      source_ = std::move(source).value();
      at_ = file.bytes.from;
    }
    const auto found = find_frame(*source_, {*at_, file.bytes.to}, file.log);
    if (!found) return abandon_file(file, Gap::Kind::unreadable, found.error().text());
    const std::optional<VerifiedFrame>& frame = found.value();
    if (frame && frame->at == *at_) {
      *at_ += frame->header.frame_bytes();
      open_frame(file.path, *frame, frame->header.end());
      return std::nullopt;
    }
    Gap gap = make_gap(Gap::Kind::torn, file.path, {*at_, frame ? frame->at : file.bytes.to});
    if (file.kind == Detached::Kind::tail && copy_.source_hwm) gap.kind = Gap::Kind::uncopied;
    source_->explain(gap);
    at_ = gap.bytes.to;
    return gap;
  }

  FileSystem& fs_;
  const Copy copy_;
  const CopyReadOptions options_;
  std::uint64_t part_;  // as in Position
  std::unique_ptr<TolerantSource> source_;
  std::optional<OpenFrame> frame_;  // its records point into source_ or scratch_
  Bytes scratch_;

  std::size_t segment_ = 0;
  std::optional<seglog::SegmentScanner> scanner_;
  std::uint64_t reached_ = 0;  // every offset of the log below it is accounted for

  std::optional<std::uint64_t> at_;  // in the current detached file, once it has been opened
  std::uint64_t index_ = 0;          // records found in that file
};

}  // namespace

std::unique_ptr<Reader> read_copy(FileSystem& fs, Copy copy, CopyReadOptions options) {
  if (!copy.downloads.empty()) return read_downloads(fs, std::move(copy), std::move(options));
  return std::make_unique<CopyReader>(fs, std::move(copy), std::move(options));
}

}  // namespace narad::salvage
