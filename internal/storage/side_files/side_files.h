#pragma once
// The list of the files that a partition's directory holds beside its segments and their digests.
// Pure.
#include <cstdint>
#include <optional>
#include <string_view>

namespace narad::storage {

enum class SideFileKind : std::uint8_t {
  high_watermark,
  log_start,
  settled_mark,
  stand_ins_mark,
  unreadable_mark,
  copied,
  consumer_snapshot,
  consumer_journal,
  consumer_history,
  consumer_leases,
  cursor,
  move_marker,
  staging_record,
  remote_list,
  quarantine_note,
  salvage_record,
};

struct SideFile {
  SideFileKind kind = SideFileKind::high_watermark;
  std::uint64_t bytes_max = 0;  // 0 if only its own reader knows the limit
};

// Returns nullopt for any other name.
std::optional<SideFile> side_file_named(std::string_view name);

}  // namespace narad::storage
