// Applies the commands of tiered storage.
#include <algorithm>

#include "internal/cluster/metastore/rules/apply_commands.h"
#include "internal/cluster/metastore/rules/earlier_levels.h"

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
  // An unused partition can get an empty log, which lets its topic have a manifest.
  const bool may_be_unused = old.active() || (!earlier_levels::remote_logs_need_records(state) &&
                                              c.remote.end == Offset(0));
  if ((!p.now->used && !may_be_unused) || ownership_of(*p.now) != c.ownership) {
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

CommandResult run(State& state, RaftIndex index, const PulseStore& c) {
  StoreWriter& writer = state.store_writer;
  if (state.store_id == 0) return invalid("the cluster has no object store yet");
  if (c.token == 0 || c.serial <= c.after)
    return invalid("a pulse needs a token and a higher serial");
  if (c.doubt.size() > store_fault::kCodeBytesMax) return invalid("the doubt is too long");
  if (c.after != writer.serial()) return refuse(ResultCode::conflict, "another pulse came first");
  if (!c.doubt.empty()) writer.doubt = c.doubt;
  writer.quiet = c.quiet && writer.doubt.empty() && !writer.pulses.empty() ? writer.quiet + 1 : 0;
  if (writer.quiet >= kQuietPulsesNeeded)
    writer.sole_after = writer.pulses[writer.pulses.size() - kQuietPulsesNeeded].index;
  writer.pulses.push_back({c.serial, c.token, index});
  if (writer.pulses.size() > kStorePulsesKept) writer.pulses.erase(writer.pulses.begin());
  return done();
}

CommandResult run(State& state, RaftIndex, const ClaimStore& c) {
  if (c.id == 0) return invalid("the store id must not be 0");
  if (c.id != state.store_id) {
    bool used = false;
    state.topics.for_each([&](const TopicRowPtr& row) {
      used =
          used || row->topic.tiered() ||
          std::ranges::any_of(row->assignments, &RemoteLog::may_have_objects, &Assignment::remote);
    });
    if (used) {
      return refuse(ResultCode::conflict,
                    "this cluster has tiered topics under a store id of its own: delete them, or "
                    "use a new cluster");
    }
    state.store_id = c.id;
    state.store_writer = {};
  }
  state.store_writer.doubt.clear();
  state.store_writer.quiet = 0;
  state.store_writer.excused = c.excused;
  return done();
}

CommandResult run(State& state, RaftIndex index, const AdoptTopic& c) {
  if (state.store_id == 0) return invalid("the cluster has no object store yet");
  const auto is_sound = [](const RemoteLog& log) {
    return log.start <= log.end && log.empty() == (log.last == 0) && log.acked <= log.end;
  };
  if (c.logs.size() != c.topic.partitions || !std::ranges::all_of(c.logs, is_sound))
    return invalid("an adopted topic needs a valid remote log for each partition");
  TopicRow created;
  if (auto refusal = new_topic_row(state, index, c.topic, created)) return std::move(*refusal);
  Topic topic = store_new_topic(state, index, std::move(created), {});
  TopicRow row = *state.topics.find(topic.name);
  for (std::size_t p = 0; p < c.logs.size(); ++p) {
    row.assignments[p].remote = c.logs[p];
    row.assignments[p].remote.version = c.logs[p].end == Offset(0) ? RaftIndex(0) : index;
  }
  store(state, std::move(row), index);
  return done(std::move(topic));
}

}  // namespace narad::metastore::commands
