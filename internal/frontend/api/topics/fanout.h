#pragma once
// Fanout is the interface through which the HTTP handlers learn how far a parent's children are
// behind. internal/messages/fanout has the answers. All calls are made on the node's event loop.
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/queues/child_lag.h"
#include "pkg/async/task.h"

namespace narad::api {

using narad::ChildLag;

class Fanout {
 public:
  virtual ~Fanout() = default;
  // Returns one entry for each child that `parent` has in `view`, in order of attachment, and none
  // if there is no such topic. Asks the owners in parallel, opens no log, and returns within 2 s.
  virtual Task<std::vector<ChildLag>> lag(metastore::ViewPtr view, std::string parent) = 0;
};

}  // namespace narad::api
