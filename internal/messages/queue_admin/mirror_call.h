#pragma once
// The call that asks a mirror to vouch for a member that does not respond. WalWait serves it. It
// needs feature level 15.
#include <chrono>

#include "internal/cluster/peer/rpc.h"
#include "internal/core/wire/mirror_messages.h"

namespace narad::queue_admin {

inline constexpr peer::Rpc<wire::MirrorQuery, wire::MirrorReport> kMirrorWait{
    {.path = "/peer/v1/mirror/wait", .lane = peer::Lane::data, .deadline = std::chrono::seconds(7)},
    {wire::encode, wire::decode_mirror_query},
    {wire::encode, wire::decode_mirror_report, peer::kJsonBody}};

}  // namespace narad::queue_admin
