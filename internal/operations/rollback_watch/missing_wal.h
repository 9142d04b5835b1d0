#pragma once
// The check at start-up for an ingress WAL that has been lost.
#include <string>

#include "internal/cluster/metastore/metastore.h"

namespace narad::rollback_watch {

// Every record of a partition came through the WAL, and a WAL that was once opened always has a
// file. If it is absent beside used partitions, its undispatched records are lost. Starting makes
// nothing worse, so the node logs an error and continues. Returns whether the WAL is lost.
// REQUIRES: the WAL in `directory` has not been opened yet.
Task<bool> report_missing_wal(Env& env, const metastore::Proposer& metastore, std::string node_id,
                              std::string directory);

}  // namespace narad::rollback_watch
