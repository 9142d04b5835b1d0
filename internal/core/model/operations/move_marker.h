#pragma once
// The marker file of a partition's copy, which records the move that installed it. Golden file:
// testdata/wire/move_messages.ndjson.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"

namespace narad::json {
class Table;
}

namespace narad {

// A child link of a fan-out parent.
struct ChildLink {
  std::string child;
  std::string epoch;  // 16 hex digits
  friend bool operator==(const ChildLink&, const ChildLink&) = default;
};

// A summary of what a move transferred, stored with the copy and in the move history.
struct MoveReceipt {
  std::uint64_t records = 0;
  Offset first{0};  // the oldest record
  Offset end{0};    // one past the last
  std::uint64_t bytes = 0;
  std::uint64_t digest = 0;     // over the digests of all blocks, in order
  std::uint64_t frozen_ms = 0;  // from the source's freeze response to the flip
  std::uint32_t passes = 0;
  std::uint32_t retries = 0;
  std::uint64_t damaged_blocks = 0;  // blocks that differ at the source from what was written
  std::uint64_t copy_ms = 0, drain_ms = 0, verify_ms = 0, install_ms = 0, flip_ms = 0;
  friend bool operator==(const MoveReceipt&, const MoveReceipt&) = default;
};
std::string encode_receipt(const MoveReceipt& receipt);  // at most metastore::kReceiptBytesMax

// An operator's decision to promote a copy that may lack records.
struct AcceptedLoss {
  RaftIndex dead_mark{0};  // the decision holds only for this death of the source
  std::string reason;      // for the move history; at most kAcceptedLossBytesMax
  friend bool operator==(const AcceptedLoss&, const AcceptedLoss&) = default;
};
inline constexpr std::size_t kAcceptedLossBytesMax = 1024;

// The contents of `move.marker`, which records the move that installed a copy. In the file, a
// checksum line follows the JSON; see encode_marker_file().
struct MoveMarker {
  RaftIndex move_id{0};
  std::uint64_t epoch = 0;  // freeze epoch of the flip; 0 for a force-promote
  std::string source;       // node id
  std::string self;         // node id of the destination
  Incarnation incarnation{0};
  Offset promoted_hwm{0};
  bool force_promoted = false;
  UnixMillis installed_at{0};
  std::optional<UnixMillis> durable_at;  // absent: written by an older release
  std::vector<ChildLink> links;
  MoveReceipt receipt;
  std::optional<AcceptedLoss> accepted_loss = {};
  friend bool operator==(const MoveMarker&, const MoveMarker&) = default;
};
inline constexpr const char* kMoveMarkerFileName = "move.marker";
inline constexpr std::size_t kMarkerFileBytesMax = 1u << 20;
std::string encode_marker_file(const MoveMarker& marker);
// Returns nullopt if the file is invalid in any way. The copy is then treated as having no marker.
std::optional<MoveMarker> decode_marker_file(std::string_view file);

// The JSON fields of a marker, for the formats that contain one.
void describe_marker(MoveMarker& m, json::Table& t);

}  // namespace narad
