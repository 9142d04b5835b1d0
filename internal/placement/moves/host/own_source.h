#pragma once
// OwnSource adapts this node's Source to the SourceCalls interface, so that it can be called like a
// remote one. OwnLeader does the same for LeaderCalls on a node without peers. Both run on the
// node's loop.
#include <string>

#include "internal/placement/moves/calls.h"
#include "internal/placement/moves/source/source.h"

namespace narad::moves::host {

// Ignores the `node` argument of every call.
class OwnSource final : public SourceCalls {
 public:
  // `source` outlives this.
  explicit OwnSource(Source& source) : source_(source) {}
  Task<Result<Listing>> listing(std::string node, MoveRef move) override;
  Task<Result<std::string>> chunk(std::string node, MoveRef move, Offset base, std::uint64_t from,
                                  std::uint64_t length) override;
  Task<Result<SegmentDigests>> digests(std::string node, MoveRef move, Offset base) override;
  Task<Result<wire::FreezeAnswer>> freeze(std::string node, wire::FreezeRequest request) override;

 private:
  Source& source_;
};

// The only member of a cluster is the source of all its moves, so it is never silent.
class OwnLeader final : public LeaderCalls {
 public:
  Task<Result<Nanos>> heartbeat_age(std::string node) override;
};

}  // namespace narad::moves::host
