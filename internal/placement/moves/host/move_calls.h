#pragma once
// The calls between nodes for moves and for the copies that they leave. remote_source.cpp makes
// them, and move_routes.cpp serves them.
#include <chrono>

#include "internal/cluster/peer/rpc.h"
#include "internal/core/wire/disk_messages.h"
#include "internal/core/wire/operation_messages.h"
#include "internal/core/wire/quarantine_messages.h"
#include "internal/placement/moves/calls.h"
#include "pkg/http/message.h"

namespace narad::moves::host::rpc {

using http::Method;
using peer::Lane;
using peer::Procedure;
using peer::Rpc;

// ---- Calls whose request is in the path and the query. Both ends handle the bodies themselves.

inline constexpr Procedure kListing{.method = Method::get,
                                    .path = "/peer/v1/partitions/{topic}/{partition}/listing",
                                    .lane = Lane::data,
                                    .deadline = transfer::kListingDeadline};

inline constexpr Procedure kSegment{
    .method = Method::get,
    .path = "/peer/v1/partitions/{topic}/{partition}/segments/{base}",
    .lane = Lane::bulk,
    .deadline = transfer::kChunkDeadline};

inline constexpr Procedure kDigests{
    .method = Method::get,
    .path = "/peer/v1/partitions/{topic}/{partition}/segments/{base}/digests",
    .lane = Lane::data,
    .deadline = transfer::kListingDeadline};

// An armed freeze must not be left half-way: it ends by its time, or by an entry of the log.
inline constexpr Procedure kFreeze{.path = "/peer/v1/partitions/{topic}/{partition}/freeze",
                                   .lane = Lane::control,
                                   .deadline = kFreezeDeadline,
                                   .options = {.runs_to_its_end = true}};

inline constexpr Procedure kSourceStatus{.method = Method::get,
                                         .path = "/peer/v1/partitions/{topic}/{partition}/status",
                                         .lane = Lane::data,
                                         .deadline = kStatusDeadline};

inline constexpr Procedure kSweepStatus{.method = Method::get,
                                        .path = "/peer/v1/partitions/{topic}/{partition}/sweep",
                                        .lane = Lane::data,
                                        .deadline = kStatusDeadline};

inline constexpr Procedure kHeartbeatAge{.method = Method::get,
                                         .path = "/peer/v1/members/{id}/silence",
                                         .lane = Lane::control,
                                         .deadline = std::chrono::seconds(5)};

// ---- Calls about a node's copies and disks

inline constexpr Rpc<peer::Empty, QuarantinedCopies> kQuarantine{
    {.method = Method::get, .path = "/peer/v1/quarantine", .lane = Lane::control},
    peer::kEmptyBody,
    {wire::encode, wire::decode_quarantined_copies, peer::kJsonBody}};

inline constexpr Rpc<peer::Empty, QuarantinedCopies> kCopies{
    {.method = Method::get, .path = "/peer/v1/copies", .lane = Lane::control},
    peer::kEmptyBody,
    {wire::encode, wire::decode_quarantined_copies, peer::kJsonBody}};

inline constexpr Rpc<wire::CopyRequest, wire::CopyReport> kWorkOnCopy{
    {.path = "/peer/v1/quarantine/copy", .lane = Lane::data},
    {wire::encode, wire::decode_copy_request},
    {wire::encode, wire::decode_copy_report, peer::kJsonBody}};

// admin::Disks serves this call.
inline constexpr Rpc<peer::Empty, wire::DiskReports> kDisks{
    {.method = Method::get, .path = "/peer/v1/disks", .lane = Lane::control},
    peer::kEmptyBody,
    {wire::encode, wire::decode_disk_reports, peer::kJsonBody}};

}  // namespace narad::moves::host::rpc
