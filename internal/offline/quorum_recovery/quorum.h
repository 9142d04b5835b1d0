#pragma once
// Quorum recovery: makes a stopped node the only voter of a new cluster epoch, after a majority of
// the voters is permanently lost. docs/internals/membership.md describes the design.
//
// The call blocks. It changes only node.json and the metastore, and never a partition or the WAL.
// After a crash at any point, the node is as before, is recovered, or refuses to start until the
// recovery is run again.
#include <functional>
#include <optional>
#include <string>

#include "internal/offline/quorum_recovery/quorum_plan.h"
#include "pkg/env/fs.h"
#include "pkg/env/random.h"

namespace narad::quorum_recovery {

struct QuorumRequest {
  std::string data_dir;
  UnixMillis now{0};
  // Called with the directory locked, before anything is changed. Returning false ends the
  // recovery. If it is empty, the recovery goes ahead.
  std::function<bool(const QuorumPlan&)> confirm = {};
};

struct Recovered {
  QuorumPlan plan;
  std::uint64_t cluster_id = 0;  // of the new epoch
  std::string backup;            // the directory with the earlier node.json and metastore
};

// Returns nullopt, with nothing changed, if `confirm` declines. Errors: unavailable if the
// directory is in use; not_found if it is not a data directory; those of plan_quorum_recovery();
// data_loss if node.json or the Raft log is damaged; otherwise the disk's error.
Result<std::optional<Recovered>> recover_quorum(FileSystem& fs, Random& random,
                                                const QuorumRequest& request);

}  // namespace narad::quorum_recovery
