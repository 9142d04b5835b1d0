#pragma once
// The calls with which a node joins the cluster and reports to its leader. Their bodies are in
// internal/core/wire/member_messages.h, and their deadlines are in the options of their callers.
#include "internal/cluster/peer/rpc.h"
#include "internal/core/wire/member_messages.h"

namespace narad::cluster::rpc {

inline constexpr peer::Procedure kHeartbeat{
    .path = "/peer/v1/heartbeat",
    .lane = peer::Lane::control,
    .options = {.body_bytes_max = wire::kMemberMessageBytesMax, .open_to_strangers = true}};

inline constexpr peer::Procedure kJoin{.path = "/peer/v1/join",
                                       .lane = peer::Lane::control,
                                       .options = {.body_bytes_max = wire::kMemberMessageBytesMax,
                                                   .open_to_strangers = true,
                                                   .runs_to_its_end = true}};

// A member passes a stranger's request on to the leader.
inline constexpr peer::Procedure kJoinForwarded{
    .path = "/peer/v1/join/forwarded",
    .lane = peer::Lane::control,
    .options = {.body_bytes_max = wire::kMemberMessageBytesMax, .runs_to_its_end = true}};

}  // namespace narad::cluster::rpc
