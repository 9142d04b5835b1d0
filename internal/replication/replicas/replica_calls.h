#pragma once
// The calls between the replicas of a partition. messages.h defines their bodies, and each caller
// chooses the deadline.
#include "internal/cluster/peer/rpc.h"

namespace narad::replication::rpc {

inline constexpr peer::Procedure kState{
    .path = "/peer/v1/replica/state",
    .lane = peer::Lane::replica,
    .other_lane = peer::Lane::bulk,
    .options = {.body_bytes_max = peer::call_bytes_max(peer::Lane::replica),
                .runs_to_its_end = true}};

inline constexpr peer::Procedure kAppend{.path = "/peer/v1/replica/append",
                                         .lane = peer::Lane::replica,
                                         .other_lane = peer::Lane::bulk,
                                         .options = kState.options};
// A catch-up appends on the bulk lane, so that it does not delay commits.
inline constexpr peer::Procedure kBulkAppend = kAppend.on_other_lane();

// Neither the request nor the response has a body that is read.
inline constexpr peer::Procedure kDepart{.path = "/peer/v1/replica/depart",
                                         .lane = peer::Lane::replica};

}  // namespace narad::replication::rpc
