// Applies the commands that change the owner, the replicas and the in-sync set of a partition.
#include <map>

#include "internal/metastore/rules/apply_commands.h"
#include "internal/metastore/rules/replica_rules.h"

namespace narad::metastore::commands {
namespace {

CommandResult refuse_at(const Place& p, const Error& error) {
  if (error.code() == Errc::conflict) return conflict_with(p, error.text());
  return invalid(cat(to_string(p.tp), ": ", error.text()));
}

}  // namespace

CommandResult run(State& state, RaftIndex index, const ChangeReplicas& c) {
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
      } else {
        p.refusal = refuse_at(p, changed.error());
      }
    }
    if (!first_refusal) first_refusal = std::move(p.refusal);
  }
  for (auto& [name, row] : rows) {
    state.versions.assignments = index;
    store(state, std::move(row), index);
  }
  if (first_refusal) return std::move(*first_refusal);
  if (c.changes.size() != 1) return done();
  return unchanged(place_of(state, c.changes.front()));
}

CommandResult run(State& state, RaftIndex index, const PromoteReplica& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  auto promoted = promoted_replica(state, index, p.row->topic, *p.now, c);
  if (!promoted) return refuse_at(p, promoted.error());
  zero_attach_offsets(state, index, p.tp);  // the new owner's log may be shorter
  return put(state, p, index, std::move(promoted).value());
}

}  // namespace narad::metastore::commands
