#pragma once
// The interfaces through which moves call other nodes. host/remote_source.h implements them over
// the peer protocol, and calls this node's own Source directly when the other node is this one. All
// calls run on the node's loop.
//
// Errors of every call:
//  - unreachable: no complete response in time; the call may or may not have taken effect.
//  - conflict (409): the named freeze or move is not in force there.
//  - not_owner: that node does not own the partition.
//  - not_found: the segment is gone, or there is no such partition.
//  - gone: the topic has another incarnation.
//  - unavailable: try again.
//  - invalid_argument.
#include <string>

#include "internal/wire/move_messages.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"

namespace narad::moves {

inline constexpr Nanos kListingDeadline = std::chrono::seconds(10);
inline constexpr Nanos kChunkDeadline = std::chrono::seconds(30);
inline constexpr Nanos kFreezeDeadline = std::chrono::seconds(20);  // leases, lock wait, and 10 s

// Calls to a partition's owner, from a destination or a sweep. `node` is resolved for each call.
class SourceCalls {
 public:
  virtual ~SourceCalls() = default;
  // Returns the owner's segments, high watermark and consumer state. Here and in chunk() and
  // digests(), move_id 0 reads outside of any move; the sweep and staging disposal use that.
  virtual Task<Result<wire::Listing>> listing(std::string node, wire::MoveRef move) = 0;
  // Returns up to `length` committed bytes from `from`; fewer at the end of the committed data.
  virtual Task<Result<std::string>> chunk(std::string node, wire::MoveRef move, Offset base,
                                          std::uint64_t from, std::uint64_t length) = 0;
  // Returns a segment's block digests: within a move, of the bytes as they were written; with
  // move_id 0, of the bytes as the owner reads them from its device now.
  virtual Task<Result<wire::SegmentDigests>> digests(std::string node, wire::MoveRef move,
                                                     Offset base) = 0;
  // Starts a freeze. With a token it renews that freeze, and with `expect_hwm` it is the fence.
  virtual Task<Result<wire::FreezeAnswer>> freeze(std::string node,
                                                  wire::FreezeRequest request) = 0;
};

inline constexpr Nanos kStatusDeadline = std::chrono::seconds(1);

// Calls with which a destination decides when and how fast to copy. No record's safety depends on
// their results. Calls to another node need feature level 4.
class StatusCalls {
 public:
  virtual ~StatusCalls() = default;
  virtual Task<Result<wire::SourceStatus>> source_status(std::string node, wire::MoveRef move) = 0;
  // `node` was the source of `move`, which has flipped.
  virtual Task<Result<wire::SweepStatus>> sweep_status(std::string node, wire::MoveRef move) = 0;
};

// Calls for facts that only the leader knows. Proposals and leader reads go through
// metastore::Proposer (a barrier is a leader read on any node).
class LeaderCalls {
 public:
  virtual ~LeaderCalls() = default;
  // Returns how long ago the leader last heard from `node`.
  virtual Task<Result<Nanos>> heartbeat_age(std::string node) = 0;
};

}  // namespace narad::moves
