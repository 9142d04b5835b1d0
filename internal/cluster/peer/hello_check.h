#pragma once
// Checks of the peer's hello message: whether to refuse the connection, and which routes the peer
// may use. Also builds the refusal texts. Pure.
#include <optional>
#include <string>
#include <string_view>

#include "internal/cluster/peer/party.h"
#include "internal/core/wire/preamble.h"

namespace narad::peer {

wire::Hello hello_of(const Sender& self, Lane lane, const wire::Nonce& nonce);
Sender sender_of(const wire::Hello& hello);

// Returns true if `other` is a stranger, which may use only the routes that are open to strangers.
// That is the case if either node has no cluster yet, if `other` is in another cluster (this node
// got its cluster id after they connected), or if `other` is not the replica configured for its
// node id.
//
// The replica check is skipped on the Raft lanes. Each Raft message names its replicas, and the
// Raft core ignores messages that are not meant for it. The local configuration may also be stale,
// and only the leader can update it, even a leader that has replaced an earlier replica of its
// node.
bool is_stranger(const Sender& self, const Sender& other, std::optional<ReplicaId> configured,
                 Lane lane);
// Returns the reason as text for operators. REQUIRES: is_stranger().
std::string why_stranger(const Sender& self, const Sender& other,
                         std::optional<ReplicaId> configured);

// Returns a refusal if one node's cluster has replaced the other's through a quorum recovery.
std::optional<wire::Refusal> check_epoch(const Sender& self, const Sender& other);

// Returns the refusal for the peer that sent `hello`, or nullopt to continue with the proofs.
// `meant` is the expected node id; it is empty if that is unknown or the peer is the client. A peer
// that check_epoch() refuses passes here, because the former member may act on that news only after
// the proofs.
std::optional<wire::Refusal> check_hello(const Sender& self, const wire::Hello& hello,
                                         std::optional<ReplicaId> configured,
                                         std::string_view meant);

// In this text, "it" is the peer.
inline constexpr const char* kOnlyPeerHasTls =
    "it uses TLS between nodes, and this node does not: set security.cluster_tls_cert_file, "
    "_key_file and _ca_file on all nodes or on none, and restart those that you change";

wire::Refusal other_version(std::uint16_t version);
wire::Refusal wrong_proof(const Sender& self, const Sender& other);

// Guesses the protocol of bytes that are not a preamble. Returns a suffix such as " (it looks like
// TLS)", or "".
std::string guess_protocol(ByteView first_bytes);
bool looks_like_http_request(ByteView first_bytes);

}  // namespace narad::peer
