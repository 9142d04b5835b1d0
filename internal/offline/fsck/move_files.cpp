// Checks the files that moves and fan-out keep beside a log: move.marker, staging.json and cursors.
#include <algorithm>

#include "internal/offline/fsck/parts.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/text.h"

namespace narad::fsck {

std::optional<MoveMarker> read_move_marker(Context& in, Copy& copy) {
  const std::string path = join_path(copy.path, kMoveMarkerFileName);
  const SmallFile file = small_file(in, path, kMarkerFileBytesMax);
  if (!file.bytes) return std::nullopt;
  constexpr const char* kRemedy =
      "none needed for the records: without a valid marker, the source of the move quarantines its "
      "old copy instead of deleting it";
  auto marker = decode_marker_file(as_chars(*file.bytes));
  if (!marker) {
    in.report.problem(Code::marker_damaged, path, "is damaged").remedy = kRemedy;
    return std::nullopt;
  }
  if (copy.incarnation && marker->incarnation != *copy.incarnation) {
    in.report
        .problem(Code::marker_foreign, path,
                 cat("belongs to incarnation ", to_hex16(marker->incarnation.value()),
                     " of the topic, not to ", to_hex16(copy.incarnation->value())))
        .remedy = "check whether the directory was copied here from another topic";
  }
  if (!copy.incarnation) copy.incarnation = marker->incarnation;
  CopyMarker& shown = copy.marker.emplace();
  shown.move_id = marker->move_id;
  shown.source = marker->source;
  shown.destination = marker->self;
  shown.force_promoted = marker->force_promoted;
  shown.promoted_hwm = marker->promoted_hwm;
  shown.installed_at = marker->installed_at;
  const MoveReceipt& receipt = marker->receipt;
  shown.receipt_offsets = {receipt.first.value(), std::max(receipt.first, receipt.end).value()};
  shown.receipt_bytes = receipt.bytes;
  shown.receipt_why = "the log could not be read";  // until SegmentReader::judge_receipt()
  return marker;
}

std::optional<transfer::StagingRecord> read_staging_record(Context& in, Copy& copy) {
  const std::string path = join_path(copy.path, transfer::kStagingRecordName);
  const SmallFile file = small_file(in, path, transfer::kStagingRecordBytesMax);
  if (!file.bytes) return std::nullopt;
  auto record = transfer::decode_staging_record(as_chars(*file.bytes));
  if (!record) {
    in.report.problem(Code::staging_record_damaged, path, "is damaged").remedy =
        is_staged(copy.kind)
            ? "none needed while the source has the partition: a move copies it again"
            : "none needed: the file is not read after the flip";
    return std::nullopt;
  }
  if (copy.topic.empty()) copy.topic = record->partition.topic;
  if (!copy.partition) copy.partition = record->partition.partition;
  if (!copy.incarnation) copy.incarnation = record->incarnation;
  if (!is_staged(copy.kind)) return record;
  CopyMove& move = copy.move.emplace();
  move.id = record->move_id;
  move.source = record->source;
  if (!record->newest) return record;
  const Listing& listing = record->newest->listing;
  const Offset first = listing.segments.empty() ? listing.hwm : listing.segments.front().base;
  move.records_expected = std::max({first, listing.hwm, record->highest_hwm}).minus(first);
  copy.consumer_position = listing.frontier;
  for (const AckedRun& run : listing.acked_ahead) {
    copy.acked_ahead += run.end.minus(run.begin);
  }
  return record;
}

void check_cursors(Context& in, const Copy& copy, const std::vector<std::string>& names,
                   Offset hwm) {
  for (const std::string& name : names) {
    if (!fanout::is_cursor_file_name(name)) continue;
    const std::string path = join_path(copy.path, name);
    if (!copy.incarnation) {
      in.report
          .unchecked(Code::incarnation_missing, path,
                     "cannot be verified without the incarnation of its topic")
          .remedy = "check the directory of the topic, which holds topic.incarnation";
      continue;
    }
    const SmallFile file = small_file(in, path, kSidecarBytesMax);
    if (!file.bytes) continue;
    const auto cursor = fanout::decode_cursor_file(*file.bytes, *copy.incarnation);
    if (!cursor || fanout::cursor_file_name(cursor->child) != name) {
      in.report
          .problem(Code::cursor_damaged, path,
                   cursor ? cat("holds the cursor of another child topic, ", cursor->child)
                          : std::string("has no valid slot"))
          .remedy = "none needed: the child topic is sent the records since its attach again";
    } else if (cursor->next > hwm) {
      Finding& f = in.report.problem(
          Code::cursor_ahead_of_log, path,
          cat("says that the records below offset ", cursor->next, " were sent to ", cursor->child,
              ", but the high watermark is ", hwm));
      f.offsets = Span{hwm.value(), cursor->next.value()};
      f.remedy = "the records in between were committed and are gone: restore them from a backup";
    }
  }
}

}  // namespace narad::fsck
