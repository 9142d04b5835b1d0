#pragma once
// Redriver carries out the redrives whose current partition this node owns. Each step reads a batch
// and holds it, commits it to its targets, settles it, and reports to the metastore. So a
// failure at any point may duplicate the batch, but cannot lose a message or use up a delivery.
// Owned by the node; runs on its loop. It stores nothing itself.
#include <memory>
#include <set>
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/core/model/queues/queue.h"
#include "pkg/async/task_group.h"

namespace narad::broker {
class Interface;
class LocalBroker;
}  // namespace narad::broker
namespace narad::dispatch {
class CommitTarget;
}
namespace narad::metrics {
class Registry;
}
namespace narad::security {
class Rates;
}

namespace narad::queue_admin {

class Redriver {
 public:
  // All of these must outlive the object.
  struct Uses {
    metastore::Proposer& metastore;
    broker::Interface& broker;
    broker::LocalBroker& local;
    dispatch::CommitTarget& target;
    security::Rates* rates;  // null on a node without an HTTP API
    metrics::Registry& registry;
  };
  Redriver(Env& env, std::string node_id, Uses uses);
  ~Redriver();

  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Schemas;
  struct Step;

  Task<void> watch();
  Task<void> work(std::string topic, Incarnation incarnation);
  // Fills in `step.report`. On an error, it counts only the messages that were moved.
  Task<Result<void>> take_step(Step& step);
  // Finds out what must stay in an ordered topic. `search` is the step's, and `last` its last
  // record.
  Task<Result<void>> read_order(Step& step, IdSearch search, Offset last);
  Task<Result<void>> sort_out(Step& step, std::vector<PeekedRecord> records);
  // Fails if the topic's schema rejects the payload.
  Task<Result<void>> check_schema(metastore::TopicRowPtr topic, MessagePtr message);
  Task<void> wait_for_rate_limits(const Step& step);
  Task<Result<void>> commit_and_settle(Step& step, TopicPartition to);
  Task<void> report(metastore::AdvanceRedrive command);

  Env& env_;
  const std::string node_id_;
  const Uses uses_;
  const std::unique_ptr<Schemas> schemas_;
  std::set<Incarnation> working_;  // the topics that have a task
  TaskGroup tasks_;
};

}  // namespace narad::queue_admin
