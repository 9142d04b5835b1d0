#pragma once
// JSON request and response bodies of the move and throttle routes. Pure functions. Every *_body()
// result ends with a newline.
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "internal/cluster/metastore/state.h"
#include "internal/frontend/api/broker.h"
#include "internal/frontend/responses/moves.h"
#include "internal/operations/interface/admin.h"

namespace narad::api {

using responses::TooSlow;

// A move whose destination has received no data for this long is stalled and gets no time estimate.
inline constexpr std::uint64_t kStalledAfterMs = 30'000;
// Returns the estimated seconds until the copy is complete, at the current rates. Returns nullopt
// if there is no basis for an estimate: no data is arriving, or the partition is written at least
// as fast as it is copied.
std::optional<std::uint64_t> seconds_left(const wire::MoveReport& report);
// Returns the seconds since data last arrived, if data remains to be copied and the move is
// stalled.
std::optional<std::uint64_t> stalled_seconds(const wire::MoveReport& report);

// Selects the moves and details that moves_body() includes.
struct MovesShown {
  std::string topic, node;  // filter by topic, source or destination; empty: all
  const operations::ReportsByNode* reports =
      nullptr;                         // the destinations' reports, if they were queried
  std::optional<std::size_t> history;  // number of ended moves to include, newest first
};
// Returns `{"moves":[…]}`, plus the cluster-wide pause and throttle if set, and "history" if
// requested.
std::string moves_body(const metastore::State& state, const MovesShown& shown);
// Returns the nodes that report on the running moves that `shown` selects: the destination, or the
// owner of a replicated partition.
std::set<std::string> destinations(const metastore::State& state, const MovesShown& shown);

// Returns the body for one running or ended move, or nullopt if the id is unknown or has been
// dropped from the history.
std::optional<std::string> move_body(const metastore::State& state, RaftIndex move_id,
                                     const operations::ReportsByNode& reports);
// Returns the node that reports on a running move, or "" if the move is not running.
std::string destination_of(const metastore::State& state, RaftIndex move_id);

// These return the response bodies for a start request and an abort request.
std::string start_body(const TopicPartition& partition, const metastore::StartAnswer& answer,
                       const std::optional<TooSlow>& slow);
std::string abort_body(const metastore::State& state, const TopicPartition& partition,
                       const metastore::AbortAnswer& answer);

// Parses `{"max_bytes_per_second":…}` or `{"gentle":true}`. All errors are invalid_argument.
Result<responses::Throttle> parse_throttle(std::string body);

// Returns the response body for a pause or resume request. `state` supplies the pauses that still
// apply to the move. REQUIRES: the request was not refused.
std::string pause_body(const metastore::State& state, const metastore::PauseRequest& request,
                       const metastore::PauseAnswer& answer);

// Parses `{"topic":…,"partition":…,"to":…[,"disk":…][,"max_bytes_per_second":…]}`. All errors are
// invalid_argument.
Result<metastore::MoveRequest> parse_move_request(std::string body);

}  // namespace narad::api
