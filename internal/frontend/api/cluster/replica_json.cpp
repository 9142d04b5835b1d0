#include "internal/frontend/api/cluster/replica_json.h"

#include "internal/core/model/topics/replica_moves.h"
#include "internal/operations/interface/replica_verdicts.h"

namespace narad::api {

bool shown_in_sync(const metastore::State& state, const Assignment& row,
                   const PartitionReplica& replica) {
  return row.is_in_sync(replica) && state.has_disk(replica);
}

void write_nodes(json::Writer& w, std::string_view name, const std::vector<std::string>& nodes) {
  w.key(name).begin_array();
  for (const std::string& node : nodes) w.value(node);
  w.end_array();
}

responses::ReplicaNodes replica_nodes_of(const metastore::State& state, const Assignment& row) {
  responses::ReplicaNodes nodes{nodes_in(row.replicas), {},
                                row.owner_epoch,        row.moving(),
                                adding_nodes(row),      removing_nodes(row)};
  for (const PartitionReplica& replica : row.replicas) {
    if (shown_in_sync(state, row, replica)) nodes.in_sync.push_back(replica.node);
  }
  return nodes;
}

void write_replica_fields(json::Writer& w, const metastore::State& state, const Assignment& row) {
  if (row.replicated()) json::append(w, replica_nodes_of(state, row), responses::describe);
}

void write_replica_logs(json::Writer& w, const metastore::State& state, const Assignment& row,
                        const operations::ReplicaSurvey& survey) {
  w.key("replicas").begin_array();
  for (const PartitionReplica& replica : row.replicas) {
    w.begin_object().member("node", replica.node).member("disk", replica.disk);
    w.member("in_sync", shown_in_sync(state, row, replica));
    if (const operations::ReplicaLog* log = survey.log_on(replica.node)) {
      w.member("last_epoch", log->last_epoch).member("next_offset", log->end);
      w.member("high_watermark", log->committed);
      if (log->failing) w.member("failing", true);
    } else if (const auto at = survey.logs.find(replica.node); at != survey.logs.end()) {
      w.member("error", at->second.error().text());
    }
    w.end_object();
  }
  w.end_array();
}

void write_replication(json::Writer& w, const metastore::State& state, const TopicPartition& id,
                       const operations::ReplicaSurvey& survey) {
  const Assignment& row = *state.assignment(id.topic, id.partition);
  const std::uint32_t min_in_sync = state.topics.find(id.topic)->topic.min_in_sync;
  write_replica_fields(w, state, row);
  w.member("min_in_sync", min_in_sync);
  const std::string why = operations::why_commits_wait(row, min_in_sync, survey);
  if (!why.empty()) w.member("commits_wait", why);
  write_replica_logs(w, state, row, survey);
}

}  // namespace narad::api
