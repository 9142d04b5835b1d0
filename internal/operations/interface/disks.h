#pragma once
// Disks is the interface through which the HTTP handlers list and drain the disks of the cluster's
// nodes. internal/operations/admin implements it. All calls are made on the node's event loop, on
// any node.
#include <map>
#include <string>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/core/wire/disk_messages.h"
#include "pkg/async/task.h"

namespace narad::operations {

// For each node id, the node's report, or the error that prevented one.
using DisksByNode = std::map<std::string, Result<wire::DiskReports>>;

class Disks {
 public:
  virtual ~Disks() = default;

  // Queries all of `nodes` in parallel and returns within `deadline`.
  virtual Task<DisksByNode> reports(std::vector<std::string> nodes, Nanos deadline) = 0;

  // Commits the entry to the metastore. Errors: not_found (member), conflict (the disk cannot be
  // drained), unavailable, unknown_outcome.
  virtual Task<Result<>> set_draining(metastore::SetDiskDraining entry) = 0;
};

}  // namespace narad::operations
