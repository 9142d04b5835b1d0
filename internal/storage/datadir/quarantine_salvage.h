#pragma once
// The salvage record: a file in a quarantined copy that says how far
// `narad cluster quarantine salvage` has got and what it has found. It is one line of JSON, then a
// line with that line's checksum. It is replaced atomically, and only after the records that it
// counts are durable at their owner. Golden file: testdata/fuzz/quarantine_salvage_fuzz/complete.
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/operations.h"
#include "internal/core/model/operations/part_report.h"
#include "pkg/env/fs.h"

namespace narad::datadir {

inline constexpr std::string_view kSalvageRecordName = "salvaged";
inline constexpr std::uint64_t kSalvageRecordSeed = 0x5341'4c56;  // of the checksum

// The progress in one partition directory of the copy.
struct PartProgress {
  PartReport report;
  // The records are committed under this origin, so that the owner recognises a repeated batch.
  OriginId origin{0};
  RaftIndex reset_id{0};  // metastore::latest_loss() of the partition that `report` is about
  // The next record to read, as a salvage::Position.
  std::uint64_t next_part = 0;
  std::uint64_t next_index = 0;
  bool done = false;
  friend bool operator==(const PartProgress&, const PartProgress&) = default;
};

struct SalvageRecord {
  std::uint64_t contents = 0;  // a hash of the names and sizes of the copy's other files
  UnixMillis completed_at{0};  // 0 until every part is done
  std::vector<PartProgress> parts;

  SalvageState state() const;
  std::uint64_t returned() const;  // the number of records that went back to the topic
  friend bool operator==(const SalvageRecord&, const SalvageRecord&) = default;
};

std::string encode_salvage_record(const SalvageRecord& record);
// Returns nothing if the file is invalid in any way, or has an unknown version.
std::optional<SalvageRecord> decode_salvage_record(std::string_view file);

// Returns nothing if the copy has no valid record, which means that it counts as not salvaged.
// Fails with the disk's error. Blocking.
Result<std::optional<SalvageRecord>> read_salvage_record(FileSystem& fs, const std::string& copy);
// The record is durable on success. Blocking.
Result<void> write_salvage_record(FileSystem& fs, const std::string& copy,
                                  const SalvageRecord& record);

}  // namespace narad::datadir
