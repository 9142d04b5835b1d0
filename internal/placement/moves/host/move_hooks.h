#pragma once
// MoveHooks lets the simulation replace parts of moves with planted bugs
// (internal/testing/simtest/faults/defects.h). All hooks are empty in production.
#include <functional>
#include <memory>

#include "internal/cluster/metastore/metastore.h"
#include "internal/storage/partition_log/partition.h"

namespace narad::moves::host {

struct MoveHooks {
  using WrapMetastore =
      std::function<std::unique_ptr<metastore::Proposer>(metastore::Proposer& inner)>;
  WrapMetastore source_metastore;  // as the owner's side sees it
  WrapMetastore runner_metastore;  // as the destination's side sees it
  std::function<std::shared_ptr<CommitGate>(std::shared_ptr<CommitGate> inner)> gate;
};

}  // namespace narad::moves::host
