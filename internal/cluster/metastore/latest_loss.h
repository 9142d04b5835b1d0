#pragma once
// Identifies the last entry by which a partition may have given up committed records. Pure.
#include <algorithm>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// Returns the index of the partition's latest reset or promotion, or 0. The promotion of a move's
// copy is known only while the history of moves has it.
inline RaftIndex latest_loss(const State& state, const Assignment& row, PartitionId partition) {
  RaftIndex latest = std::max(row.reset_id, row.promoted_epoch);
  state.moves.for_each([&](const auto& move) {
    if (move->outcome == MoveOutcome::promoted && move->incarnation == row.incarnation &&
        move->partition == partition)
      latest = std::max(latest, move->ended_at);
  });
  return latest;
}

}  // namespace narad::metastore
