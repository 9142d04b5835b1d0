#include "internal/api/cluster/replica_json.h"

namespace narad::api {

bool shown_in_sync(const metastore::State& state, const Assignment& row,
                   const PartitionReplica& replica) {
  return row.is_in_sync(replica) && state.has_disk(replica);
}

void write_replica_fields(json::Writer& w, const metastore::State& state, const Assignment& row) {
  if (!row.replicated()) return;
  w.key("replica_nodes").begin_array();
  for (const PartitionReplica& replica : row.replicas) w.value(replica.node);
  w.end_array().key("in_sync_nodes").begin_array();
  for (const PartitionReplica& replica : row.replicas) {
    if (shown_in_sync(state, row, replica)) w.value(replica.node);
  }
  w.end_array().member("owner_epoch", row.owner_epoch);
}

}  // namespace narad::api
