#pragma once
// The calls between a WAL's node and its mirrors. format.h defines their bodies.
#include "internal/cluster/peer/rpc.h"

namespace narad::mirror::rpc {

inline constexpr peer::Procedure kWrite{
    .path = "/peer/v1/mirror/write",
    .lane = peer::Lane::replica,
    .options = {.body_bytes_max = peer::call_bytes_max(peer::Lane::replica)}};

// The request has no body. The response is the size of the largest write that the node would store,
// in decimal, or the error that every write would get.
inline constexpr peer::Procedure kRoom{.path = "/peer/v1/mirror/room", .lane = peer::Lane::replica};

inline constexpr peer::Procedure kClaim{.path = "/peer/v1/mirror/claim",
                                        .lane = peer::Lane::control,
                                        .other_lane = peer::Lane::replica};

}  // namespace narad::mirror::rpc
