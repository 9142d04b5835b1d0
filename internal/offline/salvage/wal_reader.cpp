#include "internal/offline/salvage/wal_reader.h"

#include <algorithm>

#include "internal/messages/ingress/wal.h"
#include "internal/offline/salvage/mirror_reader.h"
#include "internal/offline/salvage/tolerant_source.h"
#include "pkg/base/text.h"
#include "pkg/base/two_slot.h"

namespace narad::salvage {
namespace {

using ingress::SegmentHeader;

constexpr std::string_view kCheckpointName = "checkpoint";
constexpr std::uint64_t kCheckpointFileBytesMax = 1u << 20;
constexpr std::size_t kFrameBytesMin = ingress::kFrameHeaderBytes + ingress::kFramePayloadBytesMin;
constexpr std::size_t kOriginAt = 8;  // in a segment header
// The sequences that a last segment may span if its header does not say.
constexpr std::uint64_t kSequenceSpanMax = std::uint64_t{1} << 32;

void read_checkpoint(FileSystem& fs, Wal& wal) {
  const std::string path = join_path(wal.directory, kCheckpointName);
  const auto bytes = read_file(fs, path, kCheckpointFileBytesMax);
  if (!bytes) {
    if (bytes.error().code() == Errc::not_found) return;
    wal.remarks.push_back(cat(path, " cannot be read: ", bytes.error().text()));
    return;
  }
  if (two_slot::unknown_version(bytes.value(), ingress::kCheckpointMagic)) {
    wal.remarks.push_back(cat(path, " was written by a newer release"));
    return;
  }
  const auto slot =
      two_slot::decode(bytes.value(), ingress::kCheckpointMagic, ingress::kCheckpointSeed);
  if (slot) wal.checkpoint = ingress::decode_checkpoint(slot->value);
  if (!wal.checkpoint) wal.remarks.push_back(cat(path, " is damaged"));
}

// Each step function does a bounded amount of work and returns an item if it found one.
class WalReader final : public Reader {
 public:
  WalReader(FileSystem& fs, Wal wal, WalReadOptions options) : fs_(fs), wal_(std::move(wal)) {
    if (wal_.checkpoint) {
      lowest_ = wal_.checkpoint->lowest;
      durable_end_ = std::max({lowest_, wal_.checkpoint->durable_end, wal_.checkpoint->clean_end});
    }
    from_ = std::max(Sequence(options.from.index), options.pending_only ? lowest_ : Sequence(0));
    const auto& segments = wal_.segments;
    while (segment_ + 1 < segments.size() && segments[segment_ + 1].first <= from_) ++segment_;
    expected_ = lowest_;
    if (!segments.empty() && (!wal_.checkpoint || segments[segment_].first < lowest_)) {
      expected_ = segments[segment_].first;
    }
    done_ = options.from.part != 0;
  }

  std::optional<Item> next() override {
    while (!done_) {
      std::optional<Item> item = source_ ? step_frame() : step_segment();
      if (item && wanted(*item)) return item;
    }
    return std::nullopt;
  }

 private:
  // Returns whether the item is at or after the first wanted sequence, and trims a gap to it.
  bool wanted(Item& item) const {
    const std::uint64_t from = from_.value();
    if (const auto* record = std::get_if<Record>(&item)) return record->number >= from;
    Gap& gap = std::get<Gap>(item);
    if (gap.numbers.from >= from) return true;
    if (gap.numbers.to <= from && !gap.open_ended) return false;
    gap.numbers = {from, std::max(from, gap.numbers.to)};
    return true;
  }

  bool in_last_segment() const { return segment_ + 1 >= wal_.segments.size(); }
  // Returns the sequence that the current segment is known to have reached.
  Sequence segment_end() const {
    return in_last_segment() ? durable_end_ : wal_.segments[segment_ + 1].first;
  }

  // Returns a gap for the sequences up to `to`, and moves past them.
  Gap skip_to(Sequence to, const std::string& path, Range bytes, std::string detail = {}) {
    Gap gap;
    gap.path = path;
    gap.bytes = bytes;
    gap.numbers = {expected_.value(), std::max(expected_, to).value()};
    gap.detail = std::move(detail);
    if (source_) source_->explain(gap);
    expected_ = Sequence(gap.numbers.to);
    return gap;
  }

  std::optional<Item> step_segment() {
    if (segment_ == wal_.segments.size()) {
      done_ = true;
      if (expected_ >= durable_end_) return std::nullopt;
      return skip_to(durable_end_, wal_.directory, {}, "the WAL ends before its checkpoint says");
    }
    const WalSegment& segment = wal_.segments[segment_];
    // A node deletes dispatched segments, so only missing records above the checkpoint are a loss.
    if (segment.first > expected_)
      expected_ = std::max(expected_, std::min(lowest_, segment.first));
    if (segment.first > expected_) {
      return skip_to(segment.first, segment.path, {}, "the segment before this one is missing");
    }
    expected_ = segment.first;
    if (const auto loaded = load(segment); !loaded) {
      Gap gap = skip_to(segment_end(), segment.path, {}, loaded.error().text());
      gap.kind = Gap::Kind::unreadable;
      gap.open_ended = in_last_segment();
      ++segment_;
      return gap;
    }
    at_ = std::min(ingress::kSegmentHeaderBytes, bytes_.size());
    const ingress::HeaderReading reading = ingress::decode_header(bytes_);
    header_ = reading.header;
    header_known_ = reading.state == ingress::HeaderState::good;
    if (header_known_) return std::nullopt;
    guess_header(segment);
    if (in_last_segment() && used_end(0) == 0) return std::nullopt;  // nothing was written yet
    return skip_to(expected_, segment.path, {0, at_}, "the segment's header");
  }

  Result<void> load(const WalSegment& segment) {
    NARAD_TRY(const FileStat stat, fs_.stat(segment.path));
    if (stat.size > ingress::kSegmentFileBytesMax) {
      return Error(Errc::too_large, "the file is too large to be a segment");
    }
    NARAD_TRY(auto source, TolerantSource::open(fs_, segment.path, stat.size));
    NARAD_TRY(bytes_, source->at(0, static_cast<std::size_t>(stat.size), true));
    source_ = std::move(source);
    return ok();
  }

  // Replaces a damaged header by one that admits gaps, because the segment may be compacted. Its
  // origin is the header's own field or that of a neighbour, whichever verifies a frame.
  void guess_header(const WalSegment& segment) {
    const Sequence end = in_last_segment() ? segment.first.plus(kSequenceSpanMax) : segment_end();
    header_ = SegmentHeader{OriginId(0), segment.first, SegmentHeader::Compacted{end, 0}};
    std::vector<OriginId> guesses;
    if (bytes_.size() >= ingress::kSegmentHeaderBytes) {
      guesses.emplace_back(load_le<std::uint64_t>(bytes_.data() + kOriginAt));
    }
    if (segment_ > 0) guesses.push_back(wal_.segments[segment_ - 1].origin);
    if (!in_last_segment()) guesses.push_back(wal_.segments[segment_ + 1].origin);
    for (const OriginId guess : guesses) {
      header_.origin = guess;
      if (guess != OriginId(0) && find_wal_frame(bytes_, at_, header_, expected_)) return;
    }
  }

  // Returns the position after the last byte that is not zero, or `from` if only zeros follow it.
  std::uint64_t used_end(std::uint64_t from) const {
    std::uint64_t end = bytes_.size();
    while (end > from && bytes_[static_cast<std::size_t>(end - 1)] == std::byte{0}) --end;
    return end;
  }

  // Returns whether damage at the current position is a write that was never acknowledged. Start-up
  // recovery decides in the same way.
  bool is_torn() const {
    if (torn_) return true;
    return in_last_segment() && header_known_ && !header_.compacted && expected_ >= durable_end_ &&
           !ingress::find_witness(bytes_, at_, header_.origin, expected_);
  }

  std::optional<Item> step_frame() {
    const auto found =
        header_.ends_at(at_) ? std::nullopt : find_wal_frame(bytes_, at_, header_, expected_);
    if (!found) {
      std::optional<Item> gap = segment_tail();
      source_.reset();
      ++segment_;
      return gap;
    }
    if (found->at != at_) {
      Gap gap = damage(found->frame.sequence, found->at);
      at_ = found->at;
      return gap;
    }
    const ingress::Frame& frame = found->frame;
    at_ += frame.bytes;
    expected_ = frame.sequence.next();
    Record record = record_of(frame);
    record.position = {0, record.number};
    record.detached = torn_;
    record.dispatched = frame.sequence < lowest_;
    return record;
  }

  Gap damage(Sequence to, std::uint64_t to_at) {
    const bool torn = is_torn();
    const bool sparse = header_known_ && header_.compacted;
    Gap gap = skip_to(to, wal_.segments[segment_].path, {at_, to_at},
                      sparse ? "the segment is compacted and held only some of these records" : "");
    if (gap.kind == Gap::Kind::damaged && torn) {
      gap.kind = Gap::Kind::torn;
      torn_ = true;
    }
    return gap;
  }

  // Accounts for the rest of a segment that has no further intact frame.
  std::optional<Item> segment_tail() {
    if (header_known_ && header_.compacted) {
      if (!header_.ends_at(at_)) return damage(header_.compacted->end, bytes_.size());
      expected_ = std::max(expected_, header_.compacted->end);
      return std::nullopt;
    }
    const std::uint64_t end = used_end(at_);
    // Unreadable blocks look like the zeros of reserved space.
    Gap probe;
    probe.bytes = {at_, bytes_.size()};
    source_->explain(probe);
    const bool unreadable = probe.kind == Gap::Kind::unreadable;
    if (end == at_ && !unreadable) return std::nullopt;
    Gap gap = damage(segment_end(), unreadable ? bytes_.size() : end);
    gap.open_ended = in_last_segment() && gap.kind != Gap::Kind::torn;
    return gap;
  }

  FileSystem& fs_;
  const Wal wal_;
  Sequence lowest_{0};       // records below it have been dispatched
  Sequence durable_end_{0};  // records below it have been stored durably
  Sequence from_{0};
  Sequence expected_{0};  // every sequence below it is accounted for
  bool done_ = false;
  bool torn_ = false;  // a torn write has been passed

  std::size_t segment_ = 0;
  std::unique_ptr<TolerantSource> source_;  // set while a segment is being read
  ByteView bytes_;                          // the whole segment; it points into source_
  SegmentHeader header_;
  bool header_known_ = false;
  std::uint64_t at_ = 0;
};

}  // namespace

bool is_wal(const std::vector<std::string>& names) {
  return std::ranges::any_of(names, [](const std::string& name) {
    return name == kCheckpointName || ingress::parse_segment_name(name);
  });
}

Result<Wal> describe_wal(FileSystem& fs, const std::string& directory) {
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  if (!is_wal(names)) {
    return Error(Errc::invalid_argument,
                 cat(directory, " is not an ingress WAL: it has no segment and no checkpoint"));
  }
  Wal wal;
  wal.directory = directory;
  read_checkpoint(fs, wal);
  // ingress::find_superseded() applies the same rule, but stops at an unreadable segment.
  Sequence covered_end{0};
  for (const std::string& name : names) {
    const auto first = ingress::parse_segment_name(name);
    if (!first || *first < covered_end) continue;
    WalSegment& segment = wal.segments.emplace_back();
    segment.path = join_path(directory, name);
    segment.first = *first;
    const auto file = fs.open(segment.path, OpenMode::read);
    if (!file) continue;  // the reader reports it
    const auto header = ingress::read_header(*file.value());
    if (!header) continue;
    segment.origin = header.value().origin;
    const auto& compacted = header.value().compacted;
    if (compacted && header.value().first == *first) covered_end = compacted->end;
  }
  if (!wal.checkpoint && !wal.segments.empty() && wal.segments.front().first > Sequence(1)) {
    wal.remarks.push_back(cat(directory,
                              " has no usable checkpoint, so nothing shows that the records below ",
                              wal.segments.front().first, " were dispatched"));
  }
  return wal;
}

std::unique_ptr<Reader> read_wal(FileSystem& fs, Wal wal, WalReadOptions options) {
  if (wal.mirror) return read_mirror(fs, std::move(wal), options.from);
  return std::make_unique<WalReader>(fs, std::move(wal), options);
}

Record record_of(const ingress::Frame& frame) {
  Record record;
  record.number = frame.sequence.value();
  // A node negates a time that no other member has confirmed.
  const std::int64_t accepted_ms = std::max(frame.message.accepted_at.value(), -INT64_MAX);
  record.time = UnixMillis(std::max(accepted_ms, -accepted_ms));
  record.key = frame.message.key;
  record.payload = frame.message.payload;
  record.id = frame.message.id;
  record.attributes = frame.message.attributes;
  record.topic = frame.message.topic;
  record.incarnation = frame.message.incarnation;
  record.partition = frame.message.partition;
  return record;
}

std::optional<FoundFrame> find_wal_frame(ByteView segment, std::uint64_t from,
                                         const SegmentHeader& header, Sequence expected) {
  for (std::uint64_t at = from; at + kFrameBytesMin <= segment.size(); ++at) {
    const auto sequence = load_le<std::uint64_t>(segment.data() + at + 8);
    const std::uint64_t between = (at - from) / kFrameBytesMin;
    const bool near = sequence >= expected.value() && sequence - expected.value() <= between;
    if (header.compacted ? !header.admits(Sequence(sequence), expected) : !near) continue;
    if (const auto frame = ingress::decode_frame(segment.subspan(at), header.origin)) {
      return FoundFrame{at, *frame};
    }
  }
  return std::nullopt;
}

}  // namespace narad::salvage
