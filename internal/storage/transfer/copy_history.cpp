#include "internal/storage/transfer/copy_history.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"
#include "pkg/seglog/sums.h"

namespace narad::transfer {
namespace {

// Computes Staging::digest() of the first `receipt.bytes` bytes from the receipt's first offset on.
Result<std::uint64_t> digest_over(FileSystem& fs, const std::string& directory, LogId log,
                                  const MoveReceipt& receipt) {
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  std::map<Offset, std::string> segments;
  for (const std::string& name : names) {
    const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    if (base && *base >= receipt.first) segments.emplace(*base, join_path(directory, name));
  }
  const Error incomplete(Errc::not_found, "the copy lacks bytes of the receipt");
  if (!segments.contains(receipt.first)) return incomplete;
  Bytes all;
  ByteWriter out(all);
  std::uint64_t left = receipt.bytes;
  for (auto at = segments.begin(); left > 0 && at != segments.end(); ++at) {
    NARAD_TRY(const FileStat stat, fs.stat(at->second));
    const seglog::SegmentInfo segment{at->first, seglog::kNoOffset, std::min(stat.size, left)};
    NARAD_TRY(const auto blocks, seglog::block_digests(fs, directory, log, segment));
    for (const std::optional<std::uint64_t>& block : blocks) {
      if (!block) return incomplete;
      out.u64(*block);
    }
    left -= segment.bytes;
  }
  if (left > 0) return incomplete;
  return xxh3(all, 0);
}

}  // namespace

std::vector<EpochStart> epochs_of(const seglog::Markers& markers) {
  std::vector<EpochStart> epochs;
  for (const seglog::Marker& marker : markers) epochs.push_back({marker.epoch, marker.at.offset});
  return epochs;
}

LogHistory history_of(const Listing& listing, std::string node) {
  return {.log = listing.log,
          .end = listing.hwm,
          .epochs = listing.epochs,
          .marker = listing.marker,
          .node = std::move(node),
          .opening = listing.opening};
}

KeptRange kept_range_of(const Listing& listing) {
  const Offset first = listing.segments.empty() ? Offset(0) : listing.segments.front().base;
  const bool lacks_stand_ins = listing.stand_ins_end > listing.hwm;
  return {first, listing.settled_below, lacks_stand_ins ? first : listing.unexplained_below};
}

Offset unexplained_below(const std::vector<std::string>& names, Offset first,
                         const std::optional<MoveMarker>& marker) {
  // A move does not bring along why the source had removed its earlier records.
  const Offset installed = marker ? marker->receipt.first : Offset(0);
  Offset start{0};
  std::optional<Offset> mark, earlier_mark;
  for (const std::string& name : names) {
    start = seglog::parse_log_file_name(name, seglog::kStartSuffix).value_or(start);
    if (const auto next = seglog::parse_log_file_name(name, seglog::kSettledSuffix))
      earlier_mark = std::exchange(mark, *next);
  }
  if (first > std::max(start, installed)) return first;
  return std::min(first, std::max(installed, earlier_mark ? earlier_mark->next() : Offset(0)));
}

std::string why_needed(OffsetRange gone, const Kinship& kinship, const KeptRange& kept) {
  if (gone.from >= gone.to) return {};
  // No record between the first and the last has a worse verdict than both.
  for (const Offset offset : {gone.from, Offset(gone.to.value() - 1)}) {
    if (!is_redundant(judge(offset, kinship, kept.gone(offset))))
      return cat("nothing proves that it has finished the same records below offset ", gone.to);
  }
  return {};
}

LogHistory read_history(FileSystem& fs, const std::string& directory, LogHistory log) {
  const auto marker = read_file(fs, join_path(directory, kMoveMarkerFileName), kMarkerFileBytesMax);
  if (marker) log.marker = decode_marker_file(as_chars(marker.value()));
  // Under a freeze, a copy grows beyond its record until it is finished, which writes its marker.
  const bool is_unfinished = !marker && marker.error().code() == Errc::not_found;
  const auto file = read_file(fs, join_path(directory, kStagingRecordName), kStagingRecordBytesMax);
  const auto record = file ? decode_staging_record(as_chars(file.value())) : std::nullopt;
  // A copy that has flipped may keep its record, and then has records of its own.
  if (record && record->newest && (is_unfinished || log.end <= record->highest_hwm))
    log.staged = {record->source, record->move_id, record->newest->listing.opening};
  return log;
}

Kinship read_kinship(FileSystem& fs, const std::string& directory, LogHistory copy,
                     const LogHistory& owner) {
  copy = read_history(fs, directory, std::move(copy));
  if (owner.marker && copy.log == owner.log && copy.log != LogId(0)) {
    if (const auto digest = digest_over(fs, directory, copy.log, owner.marker->receipt))
      copy.receipt_digest = digest.value();
  }
  return kinship_of(copy, owner);
}

}  // namespace narad::transfer
