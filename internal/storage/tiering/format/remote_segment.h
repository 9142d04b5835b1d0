#pragma once
// The keys of Narad's objects. An object's name describes its segment completely, so a listing of
// the store is enough to read a partition. Pure. See docs/internals/tiering.md.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/topics/remote_log.h"
#include "pkg/base/ids.h"
#include "pkg/objstore/sha256.h"

namespace narad::tiering {

// An uploaded segment, or an operator's statement that the offsets [base, end) may be lost. The
// latter has only these two fields.
struct RemoteSegment {
  Offset base{0};
  Offset end{0};  // above `base`
  UnixMillis first_commit{0};
  UnixMillis written{0};  // the time from which retention counts
  LogId log{0};
  std::uint64_t segment_bytes = 0;
  std::uint64_t index_bytes = 0;  // the index follows the segment in the object
  std::uint64_t previous = 0;     // RemoteLog::last when the segment was uploaded
  objstore::Sha256 sha256{};      // of the object

  bool given_up() const { return index_bytes == 0; }
  std::uint64_t object_bytes() const { return segment_bytes + index_bytes; }
  friend bool operator==(const RemoteSegment&, const RemoteSegment&) = default;
};

inline constexpr std::uint64_t kObjectBytesMax = std::uint64_t{1} << 30;

std::string name_of(const RemoteSegment& segment);
// Accepts only what name_of() returns.
std::optional<RemoteSegment> parse_name(std::string_view name);
// Returns a hash of the name. Never 0.
std::uint64_t id_of(const RemoteSegment& segment);
// Returns the end offset in a name that begins like a segment's, such as that of a temporary file.
std::optional<Offset> end_in_name(std::string_view name);
// Returns a text that sorts before the name of every segment from `base` on, and after all others.
std::string name_before(Offset base);

// The object whose presence shows that a store is the cluster's.
std::string marker_key(std::uint64_t store_id);
// The writer object, and the prefix of the pulse objects (pulse.h).
std::string writer_key(std::uint64_t store_id);
std::string pulse_prefix(std::uint64_t store_id);
// A node writes an object with a new key below this prefix to learn whether it can.
std::string probe_prefix(std::uint64_t store_id);
// The name of a topic's manifest, and the end of the names of consumer positions (position.h).
inline constexpr std::string_view kManifestName = "manifest.ndjson";
inline constexpr std::string_view kPositionName = "position.json";
// The prefixes of the keys of a topic and of a partition. They end with a slash.
std::string topic_prefix(std::uint64_t store_id, Incarnation incarnation);
std::string partition_prefix(std::uint64_t store_id, Incarnation incarnation, PartitionId partition,
                             const RemoteLog& remote);

}  // namespace narad::tiering
