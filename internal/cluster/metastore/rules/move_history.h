#pragma once
// Updates the move history (State::moves) as entries are applied. Private to apply(), which bases
// no decision on the history.
#include <string>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// Describes a move that the entry `index` started.
struct MoveStart {
  RaftIndex index{0};
  std::string topic;
  PartitionId partition{0};
  std::string to_node, to_disk;
  std::string reason;
  UnixMillis now{0};
  // Only for a move of replicas: the replica that stands for its source, and the nodes of its goal.
  PartitionReplica from = {};
  std::vector<std::string> to_replicas = {};
};
// Adds a running record, and marks the partition's previous move as replaced. `before` is the
// assignment before the entry was applied.
void begin_move_record(State& state, const Assignment& before, MoveStart start);

struct MoveEnd {
  RaftIndex index{0};
  MoveOutcome outcome = MoveOutcome::cleared;
  UnixMillis now{0};
  std::string why;
  std::string receipt;  // left out if it is longer than kReceiptBytesMax
};
// Does nothing if no record of that move is running.
void end_move_record(State& state, RaftIndex move_id, MoveEnd end);

// Ends the records of all running moves of a deleted topic. `row` is the topic before its deletion.
void end_move_records(State& state, const TopicRow& row, RaftIndex index);

}  // namespace narad::metastore
