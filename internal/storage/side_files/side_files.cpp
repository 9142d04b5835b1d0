#include "internal/storage/side_files/side_files.h"

#include <utility>

#include "internal/core/model/operations/move_marker.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "internal/storage/datadir/quarantine_salvage.h"
#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "internal/storage/tiering/format/list_file.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/two_slot.h"
#include "pkg/seglog/copied_file.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"

namespace narad::storage {

std::optional<SideFile> side_file_named(std::string_view name) {
  using enum SideFileKind;
  static constexpr std::pair<std::string_view, SideFile> kFixedNames[] = {
      {seglog::kHwmName, {high_watermark, two_slot::kFileBytes}},
      {seglog::kCopiedName, {copied}},
      {delivery::kSnapshotFileName, {consumer_snapshot, delivery::kConsumerFileBytesMax}},
      {delivery::kJournalFileName, {consumer_journal, delivery::kConsumerFileBytesMax}},
      {delivery::kHistoryFileName, {consumer_history, delivery::kHistoryFileBytesMax}},
      {delivery::kLeasesFileName, {consumer_leases, delivery::kConsumerFileBytesMax}},
      {kMoveMarkerFileName, {move_marker, kMarkerFileBytesMax}},
      {transfer::kStagingRecordName, {staging_record, transfer::kStagingRecordBytesMax}},
      {tiering::kListName, {remote_list}},
      {datadir::kQuarantineNoteName, {quarantine_note}},
      {datadir::kSalvageRecordName, {salvage_record}},
  };
  for (const auto& [fixed, file] : kFixedNames) {
    if (name == fixed) return file;
  }
  if (fanout::is_cursor_file_name(name)) return SideFile{cursor, two_slot::kFileBytes};
  if (seglog::parse_log_file_name(name, seglog::kStartSuffix)) return SideFile{log_start};
  if (seglog::parse_log_file_name(name, seglog::kSettledSuffix)) return SideFile{settled_mark};
  if (seglog::parse_log_file_name(name, seglog::kStandInsSuffix)) return SideFile{stand_ins_mark};
  if (seglog::parse_log_file_name(name, seglog::kUnreadableSuffix))
    return SideFile{unreadable_mark};
  return std::nullopt;
}

}  // namespace narad::storage
