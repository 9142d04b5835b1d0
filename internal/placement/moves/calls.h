#pragma once
// The interfaces through which moves call other nodes. host/remote_source.h implements them over
// the peer protocol, and calls this node's own Source directly when the other node is this one. All
// calls run on the node's loop.
//
// The errors of every call are those in internal/storage/transfer/read_calls.h. `conflict` also
// means that the named freeze is not in force.
#include <string>

#include "internal/core/wire/move_messages.h"
#include "internal/storage/transfer/read_calls.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"

namespace narad::moves {

inline constexpr Nanos kFreezeDeadline = std::chrono::seconds(20);  // leases, lock wait, and 10 s

// Calls of a destination to the partition's owner.
class SourceCalls : public transfer::ReadCalls {
 public:
  // Starts a freeze. With a token it renews that freeze, and with `expect_hwm` it is the fence.
  virtual Task<Result<wire::FreezeAnswer>> freeze(std::string node,
                                                  wire::FreezeRequest request) = 0;
};

inline constexpr Nanos kStatusDeadline = std::chrono::seconds(1);

// Calls with which a destination decides when and how fast to copy. No record's safety depends on
// their results.
class StatusCalls {
 public:
  virtual ~StatusCalls() = default;
  virtual Task<Result<wire::SourceStatus>> source_status(std::string node, MoveRef move) = 0;
  // `node` was the source of `move`, which has flipped.
  virtual Task<Result<wire::SweepStatus>> sweep_status(std::string node, MoveRef move) = 0;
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
