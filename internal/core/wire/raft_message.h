#pragma once
// The binary encoding of a batch of Raft messages, which is the body of POST /peer/v1/raft. Pure.
//
//   batch    version u8 = 1, count u32, then per message length u32 and the message
//   message  kind u8, flags u8 (1 reject, 2 force), from u64, to u64, term u64, then by kind
//
// Numbers are little-endian and fixed in size. Each kind carries the fields that pkg/raft/types.h
// lists for it; the other fields of a decoded message have their default values. The decoder checks
// only the format. Core::step checks whether a message makes sense.
#include <string>
#include <vector>

#include "pkg/base/bytes.h"
#include "pkg/base/result.h"
#include "pkg/raft/types.h"

namespace narad::wire {

// The largest body that a receiver accepts: one entry of the maximum size, plus a margin.
inline constexpr std::size_t kRaftBodyMax = 8u << 20;
inline constexpr std::size_t kRaftBatchMessagesMax = 4096;
// How far a batch is filled before the next one begins.
inline constexpr std::size_t kRaftBatchBytes = 1u << 20;

std::size_t encoded_size(const raft::Message& m);

// Encodes the messages in order, without splitting any. Each body has at most kRaftBatchBytes,
// unless a single message is longer. REQUIRES: entries are consecutive after m.index (as the core
// creates them), and snapshot chunks contain their data.
std::vector<std::string> encode_raft_bodies(const std::vector<raft::Message>& messages);

// Returns invalid_argument, with the reason, if the body is malformed. Never allocates more than a
// small multiple of the size of `body`.
Result<std::vector<raft::Message>> decode_raft_body(ByteView body);

}  // namespace narad::wire
