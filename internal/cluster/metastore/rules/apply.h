#pragma once
// apply() is the only function that changes the metastore's state. It is deterministic and accepts
// any command: the same state, index and command give the same state and result on every node. A
// command that is not valid is refused with a result code and changes only the applied index.
//
// During a rolling upgrade two releases apply the same log, so anything that apply() writes into
// the state, including text, must be identical in both.
#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// Sanity bounds of the state itself; the configured limits of the API are tighter.
inline constexpr std::uint32_t kTopicPartitionsMax = 10'000;
inline constexpr std::size_t kSchemaBytesMax = 1 << 20;

// REQUIRES: index > state.applied. Afterwards state.applied == index, whatever the result.
CommandResult apply(State& state, RaftIndex index, const Command& command);

}  // namespace narad::metastore
