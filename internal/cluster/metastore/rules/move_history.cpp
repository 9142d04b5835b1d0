#include "internal/cluster/metastore/rules/move_history.h"
#include "internal/core/model/topics/replica_moves.h"

#include <utility>

namespace narad::metastore {
namespace {

void put_record(State& state, MoveRecord record) {
  state.moves.put(std::make_shared<const MoveRecord>(std::move(record)));
}

// If the history is over its limit, drops the oldest ended record, or the oldest of all if none has
// ended.
void forget_oldest(State& state) {
  if (state.moves.size() <= kMovesKept) return;
  // The first record has nearly always ended, so the history is not listed as a whole.
  const std::shared_ptr<const MoveRecord> first = state.moves.after("", 1).front();
  std::shared_ptr<const MoveRecord> oldest = first;
  while (oldest != nullptr && oldest->outcome == MoveOutcome::running) {
    const auto next = state.moves.after(oldest->id, 1);
    oldest = next.empty() ? nullptr : next.front();
  }
  state.moves.erase((oldest != nullptr ? oldest : first)->id);
}

}  // namespace

void begin_move_record(State& state, const Assignment& before, MoveStart start) {
  if (before.move_id != RaftIndex(0)) {
    MoveEnd replaced;
    replaced.index = start.index;
    replaced.outcome = MoveOutcome::replaced;
    replaced.now = start.now;
    end_move_record(state, before.move_id, std::move(replaced));
  }
  MoveRecord record;
  record.id = move_key(start.index);
  record.move_id = start.index;
  record.topic = std::move(start.topic);
  record.incarnation = before.incarnation;
  record.partition = start.partition;
  record.from_node = before.owner_node;
  record.from_disk = before.owner_disk;
  if (!start.to_replicas.empty()) {
    record.from_node = std::move(start.from.node);
    record.from_disk = std::move(start.from.disk);
    record.from_replicas = nodes_in(original_replicas(before));
    record.to_replicas = std::move(start.to_replicas);
  }
  record.to_node = std::move(start.to_node);
  record.to_disk = std::move(start.to_disk);
  record.reason = std::move(start.reason);
  record.started = start.now;
  put_record(state, std::move(record));
  forget_oldest(state);
}

void end_move_record(State& state, RaftIndex move_id, MoveEnd end) {
  const MoveRecord* old = state.moves.find(move_key(move_id));
  if (old == nullptr || old->outcome != MoveOutcome::running) return;
  MoveRecord record = *old;
  record.outcome = end.outcome;
  record.ended_at = end.index;
  record.ended = end.now;
  record.why = std::move(end.why);
  if (end.receipt.size() <= kReceiptBytesMax) record.receipt = std::move(end.receipt);
  put_record(state, std::move(record));
}

void end_move_records(State& state, const TopicRow& row, RaftIndex index) {
  for (const Assignment& a : row.assignments) {
    if (a.move_id == RaftIndex(0)) continue;
    MoveEnd end;
    end.index = index;
    end.outcome = MoveOutcome::topic_deleted;
    end_move_record(state, a.move_id, std::move(end));
  }
}

}  // namespace narad::metastore
