#pragma once
// The calls that several directories make or serve. Every other call is described beside its
// handler.
#include "internal/cluster/peer/rpc.h"
#include "internal/core/wire/move_messages.h"
#include "pkg/http/message.h"

namespace narad::peer {

// The response is a wire::WhoAnswer. The call also serves as a ping.
inline constexpr Procedure kWho{.method = http::Method::get,
                                .path = "/peer/v1/who",
                                .lane = Lane::control,
                                .options = {.open_to_strangers = true}};

// The response has the moves that the node is receiving, its release and its general status. Every
// release has this route, and a response without a release is from 0.1.0.
inline constexpr Rpc<Empty, wire::MoveReports> kNodeReport{
    {.method = http::Method::get, .path = "/peer/v1/moves", .lane = Lane::control},
    kEmptyBody,
    {wire::encode, wire::decode_move_reports, kJsonBody}};

}  // namespace narad::peer
