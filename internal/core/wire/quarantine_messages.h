#pragma once
// JSON bodies of the call that salvages or removes a quarantined copy. Pure. The route is listed in
// internal/core/wire/routes.md.
//
// Decoders check sizes before storing values and ignore unknown fields. Any other problem returns
// invalid_argument naming the field. Golden file: testdata/wire/quarantine_messages.ndjson.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/part_report.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::size_t kCopyPathBytesMax = 8192;

enum class CopyAction : std::uint8_t { salvage, remove };
std::string_view to_string(CopyAction action);

struct CopyRequest {
  CopyAction action = CopyAction::salvage;
  std::string path;  // exactly as the node lists it
  bool dry_run = false;
  bool accept_loss = false;  // for `remove`
  friend bool operator==(const CopyRequest&, const CopyRequest&) = default;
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

std::string encode(const CopyRequest& m);
std::string encode(const CopyReport& m);
Result<CopyRequest> decode_copy_request(std::string_view body);
Result<CopyReport> decode_copy_report(std::string_view body);

}  // namespace narad::wire
