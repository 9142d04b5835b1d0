#pragma once
// The move lease decides whether the owner may commit to a partition that is being moved. Without
// it, an owner that is cut off from the cluster could keep committing after the destination was
// force-promoted. The lease is renewed by this node's heartbeats, and the leader lets no node take
// the partition until the heartbeat age is twice the length of a lease. Pure.
//
// The only assumption about clocks is that their rates differ by less than a factor of two,
// including suspended time.
#include <chrono>
#include <optional>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::moves {

// This node's last heartbeat that the leader responded to: when it was sent (Clock::boot(), which
// counts suspended time), and the log index in the response.
struct LeaseProof {
  std::chrono::nanoseconds sent_boot{0};
  RaftIndex index{0};
  friend bool operator==(const LeaseProof&, const LeaseProof&) = default;
};

struct LeaseRule {
  std::chrono::nanoseconds length = std::chrono::seconds(15);
};

// This node's clock and applied index at the time of the check.
struct LeaseMoment {
  std::chrono::nanoseconds now_boot{0};
  RaftIndex applied{0};
};

// Returns ok if the heartbeat was sent less than `rule.length` ago and this node has applied the
// index in its response. Otherwise returns `unavailable` with the reason.
Result<void> check_lease(const std::optional<LeaseProof>& proof, LeaseRule rule,
                         LeaseMoment moment);

}  // namespace narad::moves
