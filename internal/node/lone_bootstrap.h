#pragma once
// Creates the cluster of a node that has no peers.
#include "internal/cluster/metastore/metastore.h"
#include "internal/core/config/config.h"
#include "internal/storage/datadir/data_dir.h"

namespace narad::node {

// Makes this node the only member. If node.json has no cluster id yet and the metastore has one,
// that id is used. The references outlive the task.
Task<Result<void>> bootstrap_alone(Env& env, const Config& config, NodeRelease release,
                                   datadir::DataDir& data, metastore::Metastore& metastore);

}  // namespace narad::node
