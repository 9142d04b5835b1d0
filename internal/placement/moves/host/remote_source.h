#pragma once
// The client side of the peer routes for moves. RemoteSource and RemoteLeader encode a call, send
// it to a partition's owner or to the leader, decode the response, and map its status to an error
// code. Calls to this node bypass the network. The server side is move_routes.h. Runs on the node's
// loop.
//
// Errors: `unreachable` if no complete response arrived in time (the call may have taken effect);
// `internal` if the response is invalid; otherwise as listed in internal/placement/moves/calls.h.
#include <functional>
#include <string>

#include "internal/cluster/peer/peers.h"
#include "internal/core/wire/disk_messages.h"
#include "internal/core/wire/operation_messages.h"
#include "internal/core/wire/quarantine_messages.h"
#include "internal/placement/moves/calls.h"

namespace narad::moves::host {

class RemoteSource final : public SourceCalls {
 public:
  // Calls to `self` go to `own`. Both references must outlive this object. `page` is the number of
  // segments requested per page of a listing.
  RemoteSource(peer::Caller& caller, std::string self, SourceCalls& own,
               std::size_t page = wire::kSegmentsPerPage)
      : caller_(caller), self_(std::move(self)), own_(own), page_(page) {}
  Task<Result<Listing>> listing(std::string node, MoveRef move) override;
  Task<Result<std::string>> chunk(std::string node, MoveRef move, Offset base, std::uint64_t from,
                                  std::uint64_t length) override;
  Task<Result<SegmentDigests>> digests(std::string node, MoveRef move, Offset base) override;
  Task<Result<wire::FreezeAnswer>> freeze(std::string node, wire::FreezeRequest request) override;

 private:
  peer::Caller& caller_;
  const std::string self_;
  SourceCalls& own_;
  const std::size_t page_;
};

class RemoteStatus final : public StatusCalls {
 public:
  // Calls to `self` go to `own`. Both references must outlive this object.
  RemoteStatus(peer::Caller& caller, std::string self, StatusCalls& own)
      : caller_(caller), self_(std::move(self)), own_(own) {}
  Task<Result<wire::SourceStatus>> source_status(std::string node, MoveRef move) override;
  Task<Result<wire::SweepStatus>> sweep_status(std::string node, MoveRef move) override;

 private:
  peer::Caller& caller_;
  const std::string self_;
  StatusCalls& own_;
};

// Asks the current leader for a node's heartbeat age.
class RemoteLeader final : public LeaderCalls {
 public:
  using HeartbeatAge = std::function<Task<Result<wire::HeartbeatAgeAnswer>>(std::string node)>;
  // `leader` returns the leader as known to this node, or an empty string. `own` is called when
  // that is this node. `caller` must outlive this object.
  RemoteLeader(peer::Caller& caller, std::string self, std::function<std::string()> leader,
               HeartbeatAge own)
      : caller_(caller), self_(std::move(self)), leader_(std::move(leader)), own_(std::move(own)) {}
  // unavailable while no leader is known.
  Task<Result<Nanos>> heartbeat_age(std::string node) override;

 private:
  Task<Result<wire::HeartbeatAgeAnswer>> ask(std::string leader, std::string node);

  peer::Caller& caller_;
  const std::string self_;
  const std::function<std::string()> leader_;
  const HeartbeatAge own_;
};

// Returns the listing of a partition that `node` owns (move_id 0: outside of any move).
Task<Result<Listing>> ask_for_listing(peer::Caller& caller, std::string node, MoveRef move,
                                      Nanos deadline = transfer::kListingDeadline,
                                      std::size_t page = wire::kSegmentsPerPage);

// Returns the reports of the moves that `node` is receiving.
Task<Result<wire::MoveReports>> ask_for_moves(peer::Caller& caller, std::string node,
                                              Nanos deadline = std::chrono::seconds(5));

// Returns every copy that `node` does not serve: staged, stale or quarantined.
Task<Result<QuarantinedCopies>> ask_for_copies(peer::Caller& caller, std::string node,
                                               Nanos deadline);

// Returns the report of `node` on its disks.
Task<Result<wire::DiskReports>> ask_for_disks(peer::Caller& caller, std::string node,
                                              Nanos deadline);

// Returns the copies that `node` has in quarantine.
Task<Result<QuarantinedCopies>> ask_for_quarantine(peer::Caller& caller, std::string node,
                                                   Nanos deadline);

// Asks `node` to continue the salvage or removal of one of its quarantined copies.
Task<Result<wire::CopyReport>> ask_to_work_on_copy(peer::Caller& caller, std::string node,
                                                   wire::CopyRequest request, Nanos deadline);

}  // namespace narad::moves::host
