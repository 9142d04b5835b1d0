#pragma once
// The calls that several directories make or serve. Every other call is described beside its
// handler.
#include "internal/cluster/peer/rpc.h"
#include "pkg/http/message.h"

namespace narad::peer {

// The response is a wire::WhoAnswer. The call also serves as a ping.
inline constexpr Procedure kWho{.method = http::Method::get,
                                .path = "/peer/v1/who",
                                .lane = Lane::control,
                                .options = {.open_to_strangers = true}};

// The response is a wire::MoveReports, which also has the node's release and general status.
inline constexpr Procedure kNodeReport{
    .method = http::Method::get, .path = "/peer/v1/moves", .lane = Lane::control};

}  // namespace narad::peer
