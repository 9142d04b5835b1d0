#include "internal/messages/fanout/files.h"

#include <algorithm>

#include "internal/storage/delivery/stored_state.h"
#include "pkg/base/text.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"

namespace narad::fanout {

// A failover in a tiered log can lose the marks of freeing, so only the position is proof.
bool may_have_stragglers(FileSystem& fs, const std::string& directory, Incarnation incarnation,
                         Offset first_segment, bool is_tiered) {
  if (first_segment == Offset(0)) return false;
  const auto names = fs.list(directory);
  const auto is_mark = [](const std::string& name) {
    return name.ends_with(seglog::kSettledSuffix) || name.ends_with(seglog::kStandInsSuffix);
  };
  if (!is_tiered && names && std::ranges::none_of(names.value(), is_mark)) return false;
  const auto stored = delivery::read_stored_state(fs, directory, {incarnation.value()});
  return !stored || stored.value().positions.frontier < first_segment;
}

std::optional<metastore::OffsetRange> read_closed_range(FileSystem& fs,
                                                        const std::string& directory,
                                                        LogId expected) {
  const auto file = read_file(fs, join_path(directory, seglog::kHwmName), two_slot::kFileBytes);
  if (!file) return std::nullopt;
  const auto value = seglog::decode_hwm_file(file.value()).value;
  if (!value || !value->clean) return std::nullopt;
  if (expected != LogId(0) && value->log != expected) return std::nullopt;
  const auto names = fs.list(directory);
  if (!names) return std::nullopt;
  // Segment names sort by base offset.
  for (const std::string& name : names.value()) {
    if (const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix)) {
      return metastore::OffsetRange{std::min(*base, value->hwm), value->hwm};
    }
  }
  return std::nullopt;
}

Result<void> write_cursor_slot(File& file, const FanoutCursor& cursor, Incarnation parent) {
  const Bytes whole = encode_cursor_file(cursor, parent);
  const std::uint64_t at = two_slot::slot_offset(cursor.sequence);
  NARAD_TRY(write_all(file, ByteView(whole).subspan(at, two_slot::kSlotBytes), at));
  return file.datasync();
}

Result<void> write_temporary_cursor(FileSystem& fs, const std::string& path,
                                    const FanoutCursor& cursor, Incarnation parent) {
  const std::string temporary = cat(path, kCursorTemporarySuffix);
  // Proof: a temporary file that was left behind was never renamed, so nothing relies on it.
  if (auto r = fs.remove(temporary); !r && r.error().code() != Errc::not_found) return r;
  NARAD_TRY(auto file, fs.open(temporary, OpenMode::create_new));
  NARAD_TRY(write_all(*file, encode_cursor_file(cursor, parent), 0));
  return file->sync();
}

Result<void> install_temporary_cursor(FileSystem& fs, const std::string& path) {
  NARAD_TRY(fs.rename(cat(path, kCursorTemporarySuffix), path));
  return fs.sync_dir(parent_path(path));
}

}  // namespace narad::fanout
