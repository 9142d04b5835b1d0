// Finds the intact frames of every segment of the ingress WAL, one segment in memory at a time.
#include <algorithm>
#include <set>

#include "internal/messages/ingress/wal.h"
#include "internal/offline/repair/read_disks.h"
#include "internal/offline/salvage/wal_reader.h"
#include "internal/storage/datadir/data_dir.h"
#include "pkg/base/two_slot.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/names.h"

namespace narad::repair {
namespace {

using ingress::HeaderState;
using ingress::kSegmentHeaderBytes;
using ingress::SegmentHeader;

// The positions of two fields in a segment's header.
constexpr std::size_t kVersionAt = 4;
constexpr std::size_t kOriginAt = 8;

std::optional<ingress::Checkpoint> decode_checkpoint_file(ByteView file) {
  const auto slot = two_slot::decode(file, ingress::kCheckpointMagic, ingress::kCheckpointSeed);
  return slot ? ingress::decode_checkpoint(slot->value) : std::nullopt;
}

Stored<ingress::Checkpoint> examine_checkpoint(const Bytes& content) {
  const Bytes corrected = correct_slot_versions(
      content, [](ByteView slot) { return decode_checkpoint_file(slot).has_value(); });
  if (two_slot::unknown_version(corrected, ingress::kCheckpointMagic)) return {Health::newer};
  const auto value = decode_checkpoint_file(corrected);
  if (!value) return {Health::damaged};
  if (corrected != content) return {Health::damaged, value, corrected};
  return {Health::intact, value};
}

// Returns the header if its checksum verifies with another version, or with one other byte in the
// origin. Damage elsewhere leaves the origin readable, which is all that the frames need.
std::optional<SegmentHeader> correct_header(ByteView segment) {
  if (segment.size() < kSegmentHeaderBytes) return std::nullopt;
  const Bytes stored(segment.begin(), segment.begin() + kSegmentHeaderBytes);
  const auto with = [&](std::size_t at, auto value) {
    Bytes header = stored;
    store_le(header.data() + at, value);
    const ingress::HeaderReading reading = ingress::decode_header(header);
    return reading.state == HeaderState::good ? std::optional(reading.header) : std::nullopt;
  };
  for (const std::uint32_t version : {ingress::kSegmentVersion, ingress::kCompactedVersion}) {
    if (auto header = with(kVersionAt, version)) return header;
  }
  for (std::size_t at = kOriginAt; at < kOriginAt + sizeof(OriginId); ++at) {
    for (unsigned value = 0; value <= UINT8_MAX; ++value) {
      if (auto header = with(at, static_cast<std::uint8_t>(value))) return header;
    }
  }
  return std::nullopt;
}

std::vector<WalPiece> find_pieces(ByteView segment, const SegmentHeader& header) {
  std::vector<WalPiece> pieces;
  Sequence expected = header.first;
  for (std::uint64_t at = kSegmentHeaderBytes; at < segment.size() && !header.ends_at(at);) {
    const auto found = salvage::find_wal_frame(segment, at, header, expected);
    if (!found) break;
    if (pieces.empty() || found->at != at) {
      pieces.push_back({found->frame.sequence, expected, 0, {found->at, found->at}});
    }
    expected = found->frame.sequence.next();
    at = found->at + found->frame.bytes;
    pieces.back().end = expected;
    pieces.back().bytes.to = at;
    ++pieces.back().records;
  }
  return pieces;
}

// Adds the origins that the newest segment of a partition names.
Result<void> add_origins(FileSystem& fs, const std::string& directory, const SegmentFacts& segment,
                         std::set<OriginId>& origins) {
  constexpr std::size_t kWindowBytes = 256u << 10;
  seglog::ScanOptions options;
  options.name = join_path(directory, seglog::segment_name(segment.base));
  NARAD_TRY(const auto control, seglog::read_control(fs, options.name));
  for (const seglog::OriginEntry& entry : control.control.origins) origins.insert(entry.origin);
  NARAD_TRY(const auto file, fs.open(options.name, OpenMode::read));
  NARAD_TRY(options.bytes, file->size());
  options.log = control.control.log;
  options.expected = segment.base;
  options.verify_from = seglog::kNoOffset;
  seglog::FileSource source(*file, kWindowBytes, options.bytes);
  for (seglog::SegmentScanner scanner(source, options);;) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) return ok();
    if (scanner.item().has_header) origins.insert(scanner.item().header.origin);
  }
}

class WalReader {
 public:
  WalReader(FileSystem& fs, Survey& survey)
      : fs_(fs),
        survey_(survey),
        directory_(join_path(survey.disks.front().path, datadir::kIngressName)) {}

  Result<void> run() {
    NARAD_TRY(const auto checkpoint,
              read_if_present(fs_, join_path(directory_, "checkpoint"), kSmallFileBytesMax));
    if (checkpoint) survey_.wal.checkpoint = examine_checkpoint(*checkpoint);
    NARAD_TRY(const auto names, list_if_present(fs_, directory_));
    for (const std::string& name : names) {
      if (const auto first = ingress::parse_segment_name(name)) {
        NARAD_TRY(read_segment(*first));
      }
    }
    for (WalSegmentFacts& segment : survey_.wal.segments) {
      if (segment.health != Health::damaged || segment.blank || !segment.pieces.empty()) continue;
      NARAD_TRY(search_origin(segment));
    }
    return ok();
  }

 private:
  Result<Bytes> content_of(Sequence name) {
    return read_file(fs_, ingress::segment_path(directory_, name), ingress::kSegmentFileBytesMax);
  }

  static bool has_data(ByteView bytes, std::uint64_t from) {
    return as_chars(bytes).find_first_not_of('\0', from) != std::string_view::npos;
  }

  static void note_tail(ByteView bytes, WalSegmentFacts& segment) {
    segment.trailing_damage = has_data(
        bytes, segment.pieces.empty() ? kSegmentHeaderBytes : segment.pieces.back().bytes.to);
  }

  Result<void> read_segment(Sequence name) {
    NARAD_TRY(const Bytes bytes, content_of(name));
    WalSegmentFacts& segment = survey_.wal.segments.emplace_back();
    segment.name = name;
    const ingress::SegmentScan scan = ingress::scan_segment(bytes);
    segment.readable_end = scan.end;
    segment.blank = scan.header.state == HeaderState::damaged && scan.zeros_behind;
    std::optional<SegmentHeader> header = scan.header.header;
    if (scan.header.state != HeaderState::good) {
      header = correct_header(bytes);
      const bool newer = !header && scan.header.state == HeaderState::unknown_version;
      segment.health = newer ? Health::newer : Health::damaged;
    }
    segment.header = header.value_or(SegmentHeader{OriginId(0), name});
    if (header) {
      origins_.insert(header->origin);
      segment.pieces = find_pieces(bytes, *header);
      segment.durable_damage = !scan.zeros_behind && segment.health == Health::intact &&
                               ingress::find_witness(bytes, scan.end_at, header->origin, scan.end);
    }
    note_tail(bytes, segment);
    return ok();
  }

  // Frames verify only with their origin. It is looked for in the damaged header, in the other
  // segments, and in the partitions that have received records from this WAL.
  Result<void> search_origin(WalSegmentFacts& segment) {
    if (segment.header.origin != OriginId(0)) return ok();
    NARAD_TRY(const Bytes bytes, content_of(segment.name));
    if (bytes.size() <= kSegmentHeaderBytes) return ok();
    // Whether it was compacted is unknown, so any sequence that is not far ahead may follow.
    const SegmentHeader::Compacted unknown{segment.name.plus(UINT32_MAX), 0};
    const auto verifies_with = [&](OriginId origin) {
      if (origin == OriginId(0)) return false;
      segment.pieces = find_pieces(bytes, {origin, segment.name, unknown});
      if (segment.pieces.empty()) return false;
      segment.header.origin = origin;
      note_tail(bytes, segment);
      return true;
    };
    if (verifies_with(OriginId(load_le<std::uint64_t>(bytes.data() + kOriginAt)))) return ok();
    if (std::ranges::any_of(origins_, verifies_with)) return ok();
    NARAD_TRY(const std::set<OriginId> dispatched, origins_in_partitions());
    for (const OriginId origin : dispatched) {
      if (verifies_with(origin)) break;
    }
    return ok();
  }

  Result<std::set<OriginId>> origins_in_partitions() {
    std::set<OriginId> origins;
    for (const DiskFacts& disk : survey_.disks) {
      for (const TopicFacts& topic : disk.topics) {
        for (const PartitionFacts& partition : topic.partitions) {
          if (partition.newer || partition.segments.empty() || !partition.segments.back().log) {
            continue;
          }
          const std::string directory =
              datadir::partition_path({"", disk.path, ""}, {topic.name, partition.id});
          NARAD_TRY(add_origins(fs_, directory, partition.segments.back(), origins));
        }
      }
    }
    return origins;
  }

  FileSystem& fs_;
  Survey& survey_;
  const std::string directory_;
  std::set<OriginId> origins_;  // of the segments whose headers verify
};

}  // namespace

Result<void> read_wal(FileSystem& fs, Survey& survey) { return WalReader(fs, survey).run(); }

}  // namespace narad::repair
