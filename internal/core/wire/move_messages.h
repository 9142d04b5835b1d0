#pragma once
// JSON bodies of the partition transfer between the destination and the source (the owner) of a
// move, and the marker file of an installed copy. Segment bytes are sent raw. Pure. See
// docs/internals/moves.md, and docs/internals/peer-protocol.md for the routes.
//
// Decoders check sizes before storing values and ignore unknown fields, because a newer release may
// send more. Any other problem returns invalid_argument naming the field. Fields that an older
// release does not send are optional, and their comments say what absence means. Golden file:
// testdata/wire/move_messages.ndjson.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/feature_level.h"
#include "internal/core/model/names.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::size_t kMoveMessageBytesMax = 64u << 20;
inline constexpr std::uint64_t kListedSegmentsMax = 1 << 20;
inline constexpr std::uint64_t kSegmentBytesMax = std::uint64_t{1} << 40;
inline constexpr std::uint64_t kSidecarsMax = 1024;
inline constexpr std::uint64_t kSidecarBytesMax = 4096;
inline constexpr std::uint64_t kAckedRunsMax = 1 << 16;
inline constexpr std::uint64_t kPackedRunsMax = 1 << 21;
inline constexpr std::uint64_t kPackedRunBytesMax = 8u << 20;
inline constexpr std::uint64_t kDeliveriesBytesMax = 14u << 20;
inline constexpr std::uint64_t kDigestsMax = 1 << 20;
inline constexpr std::uint64_t kMoveReportsMax = 1 << 14;
inline constexpr std::uint64_t kChunkBytesMax = 8u << 20;
// The bound on offsets, indexes and counts. Adding one to a decoded value cannot overflow.
inline constexpr std::uint64_t kNumberMax = (std::uint64_t{1} << 63) - 2;
// The bound on durations in milliseconds (about 270 years), so that they fit in nanoseconds.
inline constexpr std::uint64_t kSpanMsMax = std::uint64_t{1} << 43;
// The bound on wall times, in milliseconds before or after 1970.
inline constexpr std::int64_t kWallMsMax = std::int64_t{1} << 53;

// Identifies one move of one partition. Every transfer call carries it.
struct MoveRef {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex move_id{0};
  friend bool operator==(const MoveRef&, const MoveRef&) = default;
};

// A child link of a fan-out parent.
struct ChildLink {
  std::string child;
  std::string epoch;  // 16 hex digits
  friend bool operator==(const ChildLink&, const ChildLink&) = default;
};

// A summary of what a move transferred, stored with the copy and in the move history.
struct Receipt {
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
  friend bool operator==(const Receipt&, const Receipt&) = default;
};

// An operator's decision to promote a copy that may lack records (promote_messages.h).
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
  Receipt receipt;
  std::optional<AcceptedLoss> accepted_loss = {};  // written from feature level 3 on
  friend bool operator==(const MoveMarker&, const MoveMarker&) = default;
};
inline constexpr const char* kMoveMarkerFileName = "move.marker";
inline constexpr std::size_t kMarkerFileBytesMax = 1u << 20;
std::string encode_marker_file(const MoveMarker& marker);
// Returns nullopt if the file is invalid in any way. The copy is then treated as having no marker.
std::optional<MoveMarker> decode_marker_file(std::string_view file);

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
  LogId log{0};                         // 0: an older source, or the partition was never used
  std::optional<UnixMillis> listed_at;  // by the owner's clock
  Offset frontier{0};                   // the lowest offset that is not settled
  // Ascending, disjoint runs above the frontier. Those after the first kAckedRunsMax are sent
  // packed, which nodes below feature level 10 ignore. Messages in runs that do not arrive are
  // delivered again.
  std::vector<AckedRun> acked_ahead;
  // The content of `consumer.deliveries`, which the destination verifies. Empty below feature level
  // 5, and if there is nothing to tell.
  std::string deliveries;
  std::vector<ChildLink> links;
  std::vector<Sidecar> cursors;
  Offset hwm{0};
  std::vector<ListedSegment> segments;         // ascending base; the last one is the active one
  std::optional<MoveMarker> marker;            // of the owner's own copy
  std::optional<std::uint64_t> marker_age_ms;  // measured on the source, so skew does not matter
  std::uint64_t bytes_per_second = 0;          // recent write rate
  // Identifies the opening of the log that produced this listing; a later opening may have found a
  // different disk. 0: an older source, or a partition that was never used.
  std::uint64_t opening = 0;
  // Older segments did not fit in this response and must be requested separately.
  bool older_left_out = false;
  friend bool operator==(const Listing&, const Listing&) = default;
};

// Listings are sent in pages, newest segments first, because a partition can have more segments
// than fit in one response. Segments below the active one no longer change, so the assembled pages
// are equivalent to a single listing.
inline constexpr std::size_t kSegmentsPerPage = 1 << 16;
// Returns the page with the last `most` segments or, if `before` is set, the last `most` before
// that offset. In the second case only the segments are meaningful.
Listing page_of(Listing whole, std::optional<Offset> before, std::size_t most = kSegmentsPerPage);
// Prepends the segments of the preceding page to `listing`. Returns unavailable if the page is from
// another opening of the log; the caller must then list again from the start.
Result<void> put_before(Listing& listing, Listing page);

// Identifies one freeze: the assignment's freeze epoch, and a nonce that only the process that
// armed the freeze knows.
struct FreezeToken {
  std::uint64_t epoch = 0;
  std::string nonce;  // 32 hex digits
  friend bool operator==(const FreezeToken&, const FreezeToken&) = default;
};

// Without a token, arms a freeze. With a token, extends that freeze. With expect_hwm as well, it is
// the fence, which also checks the high watermark.
struct FreezeRequest {
  MoveRef move;
  std::optional<FreezeToken> token;
  std::optional<Offset> expect_hwm;
  friend bool operator==(const FreezeRequest&, const FreezeRequest&) = default;
};
struct FreezeAnswer {
  std::optional<FreezeToken> token;  // absent: an older source, which has no fence
  std::uint64_t ttl_ms = 0;
  std::optional<Listing> listing;  // set when arming; taken under the produce lock
  friend bool operator==(const FreezeAnswer&, const FreezeAnswer&) = default;
};

// One digest per block of a segment's committed bytes, as they were written; nullopt where the
// digest is unknown. The last block may be partial.
struct SegmentDigests {
  std::uint64_t segment_bytes = 0;
  std::vector<std::optional<std::uint64_t>> blocks;
  friend bool operator==(const SegmentDigests&, const SegmentDigests&) = default;
};

// A destination's progress report for one move (`narad cluster moves --detail`).
struct MoveReport {
  MoveRef move;
  std::string source;
  std::string phase;  // queued, copying, freezing, draining, fencing, installing, flipping, …
  std::uint64_t bytes_done = 0;   // staged, of the newest listing
  std::uint64_t bytes_total = 0;  // of the newest listing
  std::uint64_t bytes_per_second = 0;
  std::uint64_t write_bytes_per_second = 0;  // into the partition, as the source reports
  std::uint64_t moved_ms_ago = 0;            // since a byte last arrived
  std::uint32_t passes = 0;
  std::uint32_t attempts = 0;
  std::uint64_t frozen_ms = 0;  // of the freeze in force, or the last one
  std::string blocked;          // copy_unverifiable, source_dead_copy_behind, source_went_back, …
  std::string last_error;
  std::string slowed_by = {};  // the node whose commit latency slows the copy now, if any
  friend bool operator==(const MoveReport&, const MoveReport&) = default;
};
// The disk usage of a node's data directory in bytes, as last measured.
struct DiskUse {
  std::uint64_t data = 0;       // of its files
  std::uint64_t available = 0;  // of its file system
  std::uint64_t total = 0;      // size of its file system; 0: unknown
  friend bool operator==(const DiskUse&, const DiskUse&) = default;
};
// The messages that a node has yet to pass on to their partitions.
struct IngressStatus {
  bool draining = false;  // the node knows that it is being decommissioned
  std::uint64_t produce_in_flight = 0;
  std::uint64_t dispatch_backlog = 0;  // records in its ingress WAL
  friend bool operator==(const IngressStatus&, const IngressStatus&) = default;
};
// Of the certificates that a node uses for one purpose, the one that expires first.
struct ExpiringCertificate {
  std::string use;  // "http" or "cluster"
  std::string subject;
  UnixMillis expires{0};
  friend bool operator==(const ExpiringCertificate&, const ExpiringCertificate&) = default;
};
// The clock and the credentials of a node.
struct HostStatus {
  UnixMillis time{0};  // when the report was made
  std::vector<ExpiringCertificate> certificates = {};
  bool previous_secret = false;  // the node still accepts a previous cluster secret
  friend bool operator==(const HostStatus&, const HostStatus&) = default;
};
struct MoveReports {
  std::vector<MoveReport> moves;
  DiskUse disk = {};
  NodeRelease release = {};
  std::uint64_t partitions_missing = 0;  // that the node owns, and whose files it cannot find
  // Absent: a release before feature level 5, or the ingress WAL is not open.
  std::optional<IngressStatus> ingress = {};
  std::optional<HostStatus> host = {};  // absent: a release before 0.12.0
  friend bool operator==(const MoveReports&, const MoveReports&) = default;
};

// The time since a member's last heartbeat, on the leader's clock and counted from its election at
// the earliest.
struct HeartbeatAgeAnswer {
  std::uint64_t silent_ms = 0;
  std::uint64_t term = 0;
  friend bool operator==(const HeartbeatAgeAnswer&, const HeartbeatAgeAnswer&) = default;
};

// The current load of a move's source, which the destination polls. Needs feature level 4.
struct SourceStatus {
  std::uint64_t bytes = 0;                   // of the partition; 0 if it is not open
  std::uint64_t write_bytes_per_second = 0;  // into the partition
  // The commits of the whole node since it started, and those that exceeded its latency target.
  std::uint64_t commits = 0;
  std::uint64_t slow_commits = 0;
  friend bool operator==(const SourceStatus&, const SourceStatus&) = default;
};

// Whether the source of an ended move has yet to sweep its copy. Needs feature level 4.
struct SweepStatus {
  bool pending = false;
  friend bool operator==(const SweepStatus&, const SweepStatus&) = default;
};

std::string encode(const Listing& m);
std::string encode(const FreezeRequest& m);
std::string encode(const FreezeAnswer& m);
std::string encode(const SegmentDigests& m);
std::string encode(const MoveReports& m);
std::string encode(const HeartbeatAgeAnswer& m);
std::string encode(const SourceStatus& m);
std::string encode(const SweepStatus& m);
std::string encode(const Receipt& m);  // at most metastore::kReceiptBytesMax

Result<Listing> decode_listing(std::string_view body);
Result<FreezeRequest> decode_freeze_request(std::string_view body);
Result<FreezeAnswer> decode_freeze_answer(std::string_view body);
Result<SegmentDigests> decode_segment_digests(std::string_view body);
Result<MoveReports> decode_move_reports(std::string_view body);
Result<HeartbeatAgeAnswer> decode_heartbeat_age_answer(std::string_view body);
Result<SourceStatus> decode_source_status(std::string_view body);
Result<SweepStatus> decode_sweep_status(std::string_view body);

}  // namespace narad::wire
