#pragma once
// The replicas of a partition as the API shows them. Pure functions.
#include "internal/cluster/metastore/state.h"
#include "internal/frontend/responses/moves.h"
#include "pkg/json/writer.h"

namespace narad::operations {
struct ReplicaSurvey;
}

namespace narad::api {

// Whether the replica holds every committed record. A member of the in-sync set whose disk is lost
// does not: it stays listed only until another replica takes its place.
bool shown_in_sync(const metastore::State& state, const Assignment& row,
                   const PartitionReplica& replica);

// Adds a list of node ids to an open object.
void write_nodes(json::Writer& w, std::string_view name, const std::vector<std::string>& nodes);

responses::ReplicaNodes replica_nodes_of(const metastore::State& state, const Assignment& row);
// Adds replica_nodes, in_sync_nodes and owner_epoch to an open object, if the partition is
// replicated. During a move, it also adds adding_nodes and removing_nodes.
void write_replica_fields(json::Writer& w, const metastore::State& state, const Assignment& row);

// Adds `replicas`, which lists what each replica holds, to an open object.
void write_replica_logs(json::Writer& w, const metastore::State& state, const Assignment& row,
                        const operations::ReplicaSurvey& survey);

// Adds the fields that an explanation has for a replicated partition. REQUIRES: `state` has it.
void write_replication(json::Writer& w, const metastore::State& state, const TopicPartition& id,
                       const operations::ReplicaSurvey& survey);

}  // namespace narad::api
