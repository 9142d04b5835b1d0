// Applies the commands of tiered storage.
#include "internal/cluster/metastore/rules/apply_commands.h"

namespace narad::metastore::commands {

CommandResult run(State& state, RaftIndex, const SetStoreId& c) {
  if (c.id == 0) return invalid("the store id must not be 0");
  if (state.store_id == 0) state.store_id = c.id;
  return done();
}

CommandResult run(State& state, RaftIndex index, const SetRemoteLog& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  const RemoteLog& old = p.now->remote;
  if (state.store_id == 0) return invalid("the cluster has no object store yet");
  if (c.remote.start > c.remote.end || c.remote.empty() != (c.remote.last == 0)) {
    return invalid("the offsets and the last object of a remote log contradict each other");
  }
  if ((!p.now->used && !old.active()) || ownership_of(*p.now) != c.ownership) {
    return conflict_with(p, "its owner has changed");
  }
  if (c.remote.version != old.version || c.remote.series != old.series) {
    return conflict_with(p, "its remote log has changed");
  }
  if (c.remote.start < old.start || c.remote.end < old.end) {
    return invalid("the offsets of a remote log cannot fall");
  }
  if (c.remote.start > old.start && c.retention_ms != p.row->topic.retention_ms) {
    return conflict_with(p, "the topic's retention has changed");
  }
  // Versions::assignments stays too. Everything that watches it would scan all partitions.
  TopicRow row = *p.row;
  Assignment& a = row.assignments[c.partition.value()];
  a.remote = c.remote;
  a.remote.version = index;
  AssignmentRow result{p.tp, a};
  store(state, std::move(row), index);
  return done(std::move(result));
}

CommandResult run(State& state, RaftIndex, const ForgetObjects& c) {
  if (const DeletedTopic* old = state.deleted.find(c.deleted_id); old != nullptr) {
    state.deleted.put(std::make_shared<const DeletedTopic>(DeletedTopic{old->id, old->deleted_at}));
  }
  return done();
}

}  // namespace narad::metastore::commands
