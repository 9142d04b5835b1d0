#pragma once
// What the source of a move says about its partition. The destination stores this with its staged
// copy. See docs/internals/moves.md.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/names.h"
#include "internal/core/model/operations/move_marker.h"
#include "internal/core/model/operations/offset_range.h"
#include "internal/core/model/operations/record_verdict.h"

namespace narad {

inline constexpr std::uint64_t kListedSegmentsMax = 1 << 20;
inline constexpr std::uint64_t kSegmentBytesMax = std::uint64_t{1} << 40;
inline constexpr std::uint64_t kSidecarsMax = 1024;
inline constexpr std::uint64_t kSidecarBytesMax = 4096;
inline constexpr std::uint64_t kAckedRunsMax = 1 << 16;
inline constexpr std::uint64_t kPackedRunsMax = 1 << 21;
inline constexpr std::uint64_t kPackedRunBytesMax = 8u << 20;
inline constexpr std::uint64_t kDeliveriesBytesMax = 14u << 20;
inline constexpr std::uint64_t kLeasesBytesMax = 14u << 20;
inline constexpr std::uint64_t kChunkBytesMax = 8u << 20;
inline constexpr std::size_t kMissingRangesMax = 1000;

// Identifies one move of one partition. Every transfer call carries it.
struct MoveRef {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex move_id{0};
  friend bool operator==(const MoveRef&, const MoveRef&) = default;
};

struct ListedSegment {
  Offset base{0};
  std::uint64_t bytes = 0;  // committed: whole frames below the high watermark
  bool sealed = false;
  std::optional<UnixMillis> mtime;  // absent: the copied file keeps the time it was written
  friend bool operator==(const ListedSegment&, const ListedSegment&) = default;
};

// A cursor file of a fan-out parent. The source verifies it before sending it.
struct Sidecar {
  std::string child;
  std::string bytes;  // the file
  friend bool operator==(const Sidecar&, const Sidecar&) = default;
};

struct AckedRun {
  Offset begin{0};
  Offset end{0};
  friend bool operator==(const AckedRun&, const AckedRun&) = default;
};

// The source's description of a partition. The source reads the fields in this order, so that no
// consumer position or cursor is ahead of the high watermark and segments listed after it.
struct Listing {
  RaftIndex move_id{0};
  Incarnation incarnation{0};
  LogId log{0};                         // 0: not named, or the partition was never used
  std::optional<UnixMillis> listed_at;  // by the owner's clock
  Offset frontier{0};                   // the lowest offset that is not settled
  // Ascending, disjoint runs above the frontier. Those after the first kAckedRunsMax are sent
  // packed. Messages in runs that do not arrive are delivered again.
  std::vector<AckedRun> acked_ahead;
  // The content of `consumer.deliveries`, which the destination verifies. Empty if there is
  // nothing to tell.
  std::string deliveries;
  // The content of `consumer.leases`, during the freeze. Otherwise empty.
  std::string leases;
  std::vector<ChildLink> links;
  std::vector<Sidecar> cursors;
  Offset hwm{0};
  std::vector<ListedSegment> segments;         // ascending base; the last one is the active one
  std::optional<MoveMarker> marker;            // of the owner's own copy
  std::optional<std::uint64_t> marker_age_ms;  // measured on the source, so skew does not matter
  std::uint64_t bytes_per_second = 0;          // recent write rate
  // Identifies the opening of the log that produced this listing; a later opening may have found a
  // different disk. 0: the source does not say, or a partition that was never used.
  std::uint64_t opening = 0;
  // Older segments did not fit in this response and must be requested separately.
  bool older_left_out = false;
  Offset settled_below{0};  // seglog::LogView::settled_below
  Offset stand_ins_end{0};  // seglog::LogView::stand_ins_end
  // The offsets of the first kUnreadableMarksMax files with seglog::kUnreadableSuffix.
  std::vector<std::uint64_t> unreadable = {};
  static constexpr std::size_t kUnreadableMarksMax = 100;
  // Of a replicated log, unless damage may hide one. Only in a listing outside of moves, which is
  // never stored.
  std::vector<EpochStart> epochs = {};
  Offset unexplained_below{0};  // see KeptRange; only outside of moves too
  friend bool operator==(const Listing&, const Listing&) = default;
};
// The JSON fields of a listing. REQUIRES: a reader has a move_format().
void describe_listing(Listing& m, json::Table& t);

// One digest per block of a segment's committed bytes, as they were written; nullopt where the
// digest is unknown. The last block may be partial.
struct SegmentDigests {
  std::uint64_t segment_bytes = 0;
  std::vector<std::optional<std::uint64_t>> blocks;
  friend bool operator==(const SegmentDigests&, const SegmentDigests&) = default;
};

// What a staged copy holds and lacks, compared with the source's last listing.
struct CopyContents {
  Offset first{0};            // the base of its first segment
  Offset end{0};              // after its last intact record; new records start here
  std::uint64_t records = 0;  // intact
  Offset source_hwm{0};       // the highest high watermark that the source reported
  Offset acked_below{0};      // the source's consumer position in its last listing
  std::uint64_t missing_records = 0;
  std::vector<OffsetRange> missing = {};  // ascending; only the first kMissingRangesMax
  Offset older_lost_below{0};  // unsettled records below it may have their stand-ins there; or 0
  friend bool operator==(const CopyContents&, const CopyContents&) = default;
};

}  // namespace narad
