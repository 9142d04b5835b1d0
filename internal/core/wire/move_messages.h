#pragma once
// JSON bodies of the partition transfer between the destination and the source (the owner) of a
// move. Segment bytes are sent raw. Pure. See docs/internals/moves.md, and
// internal/core/wire/routes.md for the routes.
//
// Decoders check sizes before storing values and ignore unknown fields, because a newer release may
// send more. Any other problem returns invalid_argument naming the field. Some fields are
// optional, and their comments say what absence means. Golden file:
// testdata/wire/move_messages.ndjson.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/feature_level.h"
#include "internal/core/model/operations/listing.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::size_t kMoveMessageBytesMax = 64u << 20;
inline constexpr std::uint64_t kDigestsMax = 1 << 20;
inline constexpr std::uint64_t kMoveReportsMax = 1 << 14;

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
  std::optional<FreezeToken> token;  // absent: the source has no fence
  std::uint64_t ttl_ms = 0;
  std::optional<Listing> listing;  // set when arming; taken under the produce lock
  friend bool operator==(const FreezeAnswer&, const FreezeAnswer&) = default;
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
// The clock, the credentials and the problems of a node.
struct HostStatus {
  UnixMillis time{0};  // when the report was made
  std::vector<ExpiringCertificate> certificates = {};
  bool previous_secret = false;                // the node still accepts a previous cluster secret
  std::vector<std::string> broken_links = {};  // one sentence for each
  std::vector<std::string> troubles = {};      // as in /readyz
  std::vector<std::string> alerts = {};    // "NAME: DETAIL", for each alert whose condition holds
  std::vector<std::string> settings = {};  // "KEY=VALUE", for those that all nodes should share
  friend bool operator==(const HostStatus&, const HostStatus&) = default;
};
struct MoveReports {
  std::vector<MoveReport> moves;
  DiskUse disk = {};
  NodeRelease release = {};
  std::uint64_t partitions_missing = 0;  // that the node owns, and whose files it cannot find
  // Absent: the ingress WAL is not open.
  std::optional<IngressStatus> ingress = {};
  std::optional<HostStatus> host = {};  // absent: the node waits for the feature level
  bool lacks_metadata = false;  // it has yet to join a cluster, and so knows no feature level
  friend bool operator==(const MoveReports&, const MoveReports&) = default;
};

// The time since a member's last heartbeat, on the leader's clock and counted from its election at
// the earliest.
struct HeartbeatAgeAnswer {
  std::uint64_t silent_ms = 0;
  std::uint64_t term = 0;
  friend bool operator==(const HeartbeatAgeAnswer&, const HeartbeatAgeAnswer&) = default;
};

// The current load of a move's source, which the destination polls.
struct SourceStatus {
  std::uint64_t bytes = 0;                   // of the partition; 0 if it is not open
  std::uint64_t write_bytes_per_second = 0;  // into the partition
  // The commits of the whole node since it started, and those that exceeded its latency target.
  std::uint64_t commits = 0;
  std::uint64_t slow_commits = 0;
  friend bool operator==(const SourceStatus&, const SourceStatus&) = default;
};

// Whether the source of an ended move has yet to sweep its copy.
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

Result<Listing> decode_listing(std::string_view body);
Result<FreezeRequest> decode_freeze_request(std::string_view body);
Result<FreezeAnswer> decode_freeze_answer(std::string_view body);
Result<SegmentDigests> decode_segment_digests(std::string_view body);
Result<MoveReports> decode_move_reports(std::string_view body);
Result<HeartbeatAgeAnswer> decode_heartbeat_age_answer(std::string_view body);
Result<SourceStatus> decode_source_status(std::string_view body);
Result<SweepStatus> decode_sweep_status(std::string_view body);

}  // namespace narad::wire
