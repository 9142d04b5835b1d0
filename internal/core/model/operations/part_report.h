#pragma once
// What the salvage of a quarantined copy has found. A node stores this in the copy, and reports it.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/core/model/operations/offset_range.h"

namespace narad::json {
class Table;
}

namespace narad {

inline constexpr std::size_t kCopyPartsMax = 1024;
inline constexpr std::size_t kCopyRangesMax = 8;       // in each list of a PartReport
inline constexpr std::size_t kCopyTextBytesMax = 400;  // of each text of a PartReport
inline constexpr std::size_t kCopyReportBytesMax = 12u << 20;
// The limit of a text as it is read: a writer replaces each byte that is not valid UTF-8 with
// three.
inline constexpr std::size_t kCopyJsonTextBytesMax = 3 * kCopyTextBytesMax;

// What has been found so far in one partition directory of a copy. Each readable record counts in
// exactly one of `at_owner`, `acked` and `stranded`.
struct PartReport {
  std::string directory;  // its name inside a topic's copy; empty if it is the copy itself
  PartitionId partition{0};
  std::string owner;                 // the node that was asked; empty if none was
  std::string unconfirmed;           // why the owner could not be asked; empty if it could
  std::uint64_t at_owner = 0;        // the owner holds the same record, or has finished it
  std::uint64_t acked = 0;           // the owner lacks it, but it was acked, or presumably finished
  std::uint64_t stranded = 0;        // all others; a salvage has returned them to the topic
  std::uint64_t stranded_bytes = 0;  // of their keys and payloads
  std::vector<OffsetRange> stranded_offsets;  // the first ranges
  std::uint64_t unreadable_records = 0;       // a lower bound
  std::vector<std::string> unreadable;  // the first ranges that could not be read, or not judged
  friend bool operator==(const PartReport&, const PartReport&) = default;
};
void describe_part_report(PartReport& m, json::Table& t);

}  // namespace narad
