#pragma once
// JSON bodies of the call that salvages or removes a quarantined copy. Pure. The route is listed in
// docs/internals/peer-protocol.md.
//
// Decoders check sizes before storing values and ignore unknown fields. Any other problem returns
// invalid_argument naming the field. Golden file: testdata/wire/quarantine_messages.ndjson.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::json {
class Fields;
class Writer;
}  // namespace narad::json

namespace narad::wire {

inline constexpr std::size_t kCopyPathBytesMax = 8192;
inline constexpr std::size_t kCopyPartsMax = 1024;
inline constexpr std::size_t kCopyRangesMax = 8;       // in each list of a PartReport
inline constexpr std::size_t kCopyTextBytesMax = 400;  // of each text of a PartReport
inline constexpr std::size_t kCopyReportBytesMax = 12u << 20;

enum class CopyAction : std::uint8_t { salvage, remove };

struct CopyRequest {
  CopyAction action = CopyAction::salvage;
  std::string path;  // exactly as the node lists it
  bool dry_run = false;
  bool accept_loss = false;  // for `remove`
  friend bool operator==(const CopyRequest&, const CopyRequest&) = default;
};

// The offsets [from, to).
struct OffsetSpan {
  Offset from{0};
  Offset to{0};
  friend bool operator==(const OffsetSpan&, const OffsetSpan&) = default;
};

// What has been found so far in one partition directory of a copy. Each readable record counts in
// exactly one of `at_owner`, `acked` and `stranded`.
struct PartReport {
  std::string directory;  // its name inside a topic's copy; empty if it is the copy itself
  PartitionId partition{0};
  std::string owner;                 // the node that was asked; empty if none was
  std::string unconfirmed;           // why the owner could not be asked; empty if it could
  std::uint64_t at_owner = 0;        // the owner holds the same record
  std::uint64_t acked = 0;           // the owner lacks it, but the copy shows that it was acked
  std::uint64_t stranded = 0;        // all others; a salvage has returned them to the topic
  std::uint64_t stranded_bytes = 0;  // of their keys and payloads
  std::vector<OffsetSpan> stranded_offsets;  // the first ranges
  std::uint64_t unreadable_records = 0;      // a lower bound
  std::vector<std::string> unreadable;       // describes the first ranges that could not be read
  friend bool operator==(const PartReport&, const PartReport&) = default;
};

struct CopyReport {
  std::string topic;
  bool complete = false;      // if false, repeat the request to continue
  std::uint64_t sent = 0;     // records that this request returned to the topic
  UnixMillis salvaged_at{0};  // when the salvage on record was completed; 0 if there is none
  bool removable = false;     // the copy may be removed without accept_loss; false until complete
  bool removed = false;
  std::vector<PartReport> parts;  // empty if the copy was removed without being examined
  friend bool operator==(const CopyReport&, const CopyReport&) = default;
};

// Write and read the members of a PartReport, inside an object that the caller has opened.
void write_part(json::Writer& w, const PartReport& part);
void read_part(json::Fields& f, PartReport& part);

std::string encode(const CopyRequest& m);
std::string encode(const CopyReport& m);
Result<CopyRequest> decode_copy_request(std::string_view body);
Result<CopyReport> decode_copy_report(std::string_view body);

}  // namespace narad::wire
