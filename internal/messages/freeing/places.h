#pragma once
// A message's place is its newest committed stand-in, or else its own offset. Freeing plans with
// places, so that a message whose stand-in is committed holds that segment and no other. Pure.
#include <cstddef>
#include <vector>

#include "internal/storage/delivery/lease_types.h"
#include "internal/storage/partition_log/stand_in_index.h"

namespace narad::freeing {

// Returns positions in which exactly the places of the unsettled messages are not settled. The own
// offsets of stand-ins count as settled in `settled`, whatever it says.
delivery::ConsumerPositions by_place(const delivery::ConsumerPositions& settled,
                                     const StandInIndex& stand_ins);

// Returns the messages at the first `most` unsettled places below `end`, by ascending offset.
std::vector<Offset> messages_below(Offset end, const delivery::ConsumerPositions& places,
                                   const StandInIndex& stand_ins, std::size_t most);

}  // namespace narad::freeing
