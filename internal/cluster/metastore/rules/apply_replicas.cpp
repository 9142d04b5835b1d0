// Applies the commands that change the owner, the replicas and the in-sync set of a partition.
#include <map>

#include "internal/cluster/metastore/rules/apply_commands.h"
#include "internal/cluster/metastore/rules/move_history.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/plan_tracking.h"
#include "internal/cluster/metastore/rules/replica_move_rules.h"
#include "internal/cluster/metastore/rules/replica_rules.h"

namespace narad::metastore::commands {
namespace {

CommandResult refuse_at(const Place& p, const Error& error) {
  if (error.code() == Errc::conflict) return conflict_with(p, error.text());
  return invalid(cat(to_string(p.tp), ": ", error.text()));
}

// Ends the move if it has reached its goal, and returns whether it did.
bool end_if_arrived(State& state, RaftIndex index, UnixMillis now, Assignment& a) {
  if (!a.moving() || !has_reached_goal(state, a)) return false;
  end_move_record(state, a.move_id,
                  {index, a.used ? MoveOutcome::moved : MoveOutcome::given, now, {}, {}});
  a.pinned = a.pin_on_arrival;
  clear_move(a);
  return true;
}

}  // namespace

CommandResult move_replicas(State& state, RaftIndex index, const SetTarget& c) {
  const Place p = place_of(state, c);
  if (c.replicas.empty())
    return conflict_with(p, "it is replicated, so its move needs a list of replicas");
  if (p.now->owner_node != c.owner_node || p.now->move_id != c.move_id) {
    return conflict_with(p, "its owner or its move has changed");
  }
  auto planned = with_goal(state, index, p.row->topic, *p.now, c.replicas);
  if (!planned) return refuse_at(p, planned.error());
  Assignment a = std::move(planned).value();
  // An unused partition is at its goal already, so its ends are found as if it had records.
  Assignment shown = *p.now;
  shown.used = true;
  const MoveEnds ends =
      ends_of(a.used ? a : with_goal(state, index, p.row->topic, shown, c.replicas).value());
  begin_move_record(state, *p.now,
                    {index, c.name, c.partition, ends.to.node, ends.to.disk, c.reason, c.now,
                     ends.from, nodes_in(c.replicas)});
  a.move_id = index;
  a.paused = false;
  a.move_rate = c.max_bytes_per_second;
  a.pin_on_arrival = a.pinned || c.reason == kByOperator;
  end_if_arrived(state, index, c.now, a);
  put(state, p, index, std::move(a));
  follow_move(state, index, c.now, p.tp, MoveEvent::placed, c.reason);
  return unchanged(place_of(state, c));
}

void follow_factor(State& state, RaftIndex index, const std::string& topic) {
  PlanEdit edit(state, index, UnixMillis(0));
  const TopicRowPtr before = state.topics.get(topic);
  for (std::uint32_t p = 0; p < before->assignments.size(); ++p) {
    if (before->assignments[p].target_node.empty()) continue;
    edit.stop_move({topic, PartitionId(p)}, "its topic became replicated");
  }
  edit.commit();
  TopicRow row = *state.topics.find(topic);
  for (Assignment& a : row.assignments) {
    const bool converts = !a.replicated();
    if (!converts && (a.used || a.pinned)) continue;  // the leader moves its replicas
    if (a.used) {
      a.in_sync = a.replicas = {a.owner()};
      a.owner_epoch = index;
    } else {
      place_replicas(state, index, row.topic, a);
      ++state.placed;
    }
    if (converts) a.owned_by_move = index;  // the owner opens its log again, as a replica
    a.changed_at = index;
  }
  state.versions.assignments = index;
  raise_pending_min_in_sync(state, index, row);
  store(state, std::move(row), index);
}

CommandResult run(State& state, RaftIndex index, const ChangeReplicas& c) {
  std::vector<TopicPartition> arrived;
  std::optional<CommandResult> first_refusal;
  // A failover changes many partitions, so each topic's row is copied only once.
  std::map<std::string_view, TopicRow> rows;
  for (const ReplicaChange& change : c.changes) {
    Place p = place_of(state, change);
    if (!p.refusal) {
      const std::uint32_t partition = change.partition.value();
      if (const auto row = rows.find(change.name); row != rows.end()) {
        p.now = &row->second.assignments[partition];
      }
      if (auto changed = changed_replicas(state, index, p.row->topic, *p.now, change)) {
        TopicRow& row = rows.try_emplace(change.name, *p.row).first->second;
        row.assignments[partition] = std::move(changed).value();
        if (end_if_arrived(state, index, c.now, row.assignments[partition]))
          arrived.push_back(p.tp);
      } else {
        p.refusal = refuse_at(p, changed.error());
      }
    }
    if (!first_refusal) first_refusal = std::move(p.refusal);
  }
  for (auto& [name, row] : rows) {
    state.versions.assignments = index;
    raise_pending_min_in_sync(state, index, row);
    store(state, std::move(row), index);
  }
  for (const TopicPartition& id : arrived)
    follow_move(state, index, c.now, id, MoveEvent::flipped, {});
  if (first_refusal) return std::move(*first_refusal);
  if (c.changes.size() != 1) return done();
  return unchanged(place_of(state, c.changes.front()));
}

CommandResult run(State& state, RaftIndex index, const PromoteReplica& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  auto promoted = promoted_replica(state, index, p.row->topic, *p.now, c);
  if (!promoted) return refuse_at(p, promoted.error());
  zero_attach_offsets(state, index, p.tp, OldRecords::kept);  // the new owner's log may be shorter
  return put(state, p, index, std::move(promoted).value());
}

}  // namespace narad::metastore::commands
