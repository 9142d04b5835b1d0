#pragma once
// Both ends of the relay lane. After the handshake, the caller names a member: a u8 length and the
// node id. The relay connects to that member, responds with one byte, and from then on copies bytes
// in both directions. Runs on one loop.
#include <memory>
#include <string>

#include "internal/cluster/peer/handshake.h"
#include "internal/cluster/peer/peers.h"

namespace narad::peer {

// The values are part of the wire format.
enum class RelayAnswer : std::uint8_t { connected = 0, nothing_listens = 1, failed = 2 };

// Runs the caller's end up to the response. It has no timeout.
Task<RelayAnswer> ask_relay(StreamHolder relay, std::string node);

// Runs the relay's end, until either connection ends or both have long been silent. It connects
// only to addresses from `book`, which must outlive the task.
Task<void> serve_relay(Env& env, const AddressBook& book, std::shared_ptr<Stream> caller);

}  // namespace narad::peer
