#pragma once
// The calls with which Operations reaches the metadata leader. Their bodies are in
// internal/core/wire/operation_messages.h, and their deadlines in OperationsOptions.
#include "internal/cluster/peer/rpc.h"
#include "pkg/http/message.h"

namespace narad::placement::rpc {

inline constexpr peer::Procedure kLeaderFacts{
    .method = http::Method::get, .path = "/peer/v1/leader/facts", .lane = peer::Lane::control};

inline constexpr peer::Procedure kRebalance{.path = "/peer/v1/rebalance",
                                            .lane = peer::Lane::control,
                                            .options = {.runs_to_its_end = true}};

inline constexpr peer::Procedure kForget{
    .path = "/peer/v1/forget", .lane = peer::Lane::control, .options = {.runs_to_its_end = true}};

}  // namespace narad::placement::rpc
