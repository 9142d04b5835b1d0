#pragma once
// PlanParts connects the service for plans (internal/plans) to a node. It also measures the node's
// disks and partitions, and collects those measurements from the other members, so that a plan's
// cost can be shown. The node owns it, and it runs on the node's event loop.
#include <functional>
#include <memory>
#include <string>

#include "internal/model/topic.h"
#include "pkg/async/task.h"

namespace narad::metastore {
class Proposer;
struct ChildSpec;
}  // namespace narad::metastore
namespace narad::plans {
class Service;
}
namespace narad::storage {
class Partitions;
}

namespace narad::node {

class ClusterPlane;

class PlanParts {
 public:
  // The referenced objects must stay valid until stop() returns.
  struct Parts {
    metastore::Proposer& metastore;
    storage::Partitions& partitions;
    ClusterPlane* plane = nullptr;  // null on a node without peers; must not be listening yet
    std::string node_id;
    std::uint64_t max_in_flight = 0;
    std::function<Task<Result<Topic>>(metastore::ChildSpec)> create_child;
  };
  PlanParts(Env& env, Parts parts);
  ~PlanParts();

  plans::Service& service();
  // Cancels the calls to other nodes that are in flight.
  Task<void> stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::node
