#pragma once
// The file `stopped`, in which an orderly stop leaves what its process knew about the WAL. Without
// it, the next process would dispatch again from the checkpoint, and could not claim its records
// from their mirrors. The file only prevents duplicates, so one that is in doubt is ignored.
//
// Format. Fixed-size numbers are little-endian.
//   u32     magic "NRDS"
//   u32     version, 1
//   u64     digest of the names and sizes of the segments, which every repair changes
//   varint  the end of the WAL
//   varint  number of origins; for each, u64 origin and varint end
//           the backlog (claim.h)
//   u64     XXH3-64 over all that precedes
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "internal/messages/ingress/claim.h"
#include "pkg/env/fs.h"

namespace narad::ingress {

inline constexpr std::string_view kStopRecordName = "stopped";

struct StopRecord {
  std::uint64_t segments = 0;  // the digest
  Sequence end{0};
  // The WAL holds or has dispatched every record of each of these origins, up to that sequence.
  std::map<OriginId, Sequence> origins;
  Backlog backlog;
};

Bytes encode_stop_record(const StopRecord& record);
std::optional<StopRecord> decode_stop_record(ByteView file);

// Fills in the digest, and keeps only the latest origins. Blocking. REQUIRES: the WAL is closed.
Result<void> store_stop_record(FileSystem& fs, const std::string& directory, StopRecord record);
// Returns nullopt unless the file is intact, and describes the WAL as it is now, with the clean end
// `end`. Blocking.
std::optional<StopRecord> load_stop_record(FileSystem& fs, const std::string& directory,
                                           Sequence end);

}  // namespace narad::ingress
