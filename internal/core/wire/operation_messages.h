#pragma once
// JSON bodies of the calls behind operator commands: the facts that only the leader has (each
// member's heartbeat age, drain status and capacity), the outcome of a rebalance pass, a node's
// quarantined copies, and the removal of a Raft server. Pure. The routes are listed in
// internal/core/wire/routes.md.
//
// Decoders check sizes before storing values and ignore unknown fields, because a newer release may
// send more. Any other problem returns invalid_argument naming the field. Golden file:
// testdata/wire/operation_messages.ndjson.
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/operations.h"
#include "internal/core/wire/member_messages.h"
#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::size_t kOperationMessageBytesMax = 4 << 20;

struct MemberFacts {
  std::string id;
  std::uint64_t silent_ms = 0;       // heartbeat age, from the leader's election at the earliest
  std::optional<DrainStatus> drain;  // nullopt: no heartbeat in this term
  MemberCapacity capacity = {};
  std::string lack_of_room = {};  // cluster::Leadership::lacks_of_room
  friend bool operator==(const MemberFacts&, const MemberFacts&) = default;
};

struct LeaderFacts {
  std::string leader;
  std::uint64_t term = 0;
  std::vector<MemberFacts> members;

  const MemberFacts* find(std::string_view id) const;
  friend bool operator==(const LeaderFacts&, const LeaderFacts&) = default;
};

std::string encode(const LeaderFacts& m);
std::string encode(const RebalanceOutcome& m);
std::string encode(const QuarantinedCopies& m);
std::string encode(const ForgottenServer& m);

Result<LeaderFacts> decode_leader_facts(std::string_view body);
Result<RebalanceOutcome> decode_rebalance_outcome(std::string_view body);
Result<QuarantinedCopies> decode_quarantined_copies(std::string_view body);
// This is both the request, in which `voter` means nothing, and the response.
Result<ForgottenServer> decode_forgotten_server(std::string_view body);

}  // namespace narad::wire
