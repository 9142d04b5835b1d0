#pragma once
// DelayLimit refuses a delayed message while too many wait in its partition. A produce does not
// involve the partition's owner, so this asks the owners in the background, at most once a second
// and only for topics that get delayed messages. Runs on the node's loop.
#include <map>
#include <memory>
#include <set>

#include "internal/messages/interface/broker.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"

namespace narad::queue_admin {

class DelayLimit {
 public:
  // `broker` outlives this object.
  DelayLimit(Env& env, broker::Interface& broker, std::uint64_t delayed_max)
      : env_(env), broker_(broker), delayed_max_(delayed_max), tasks_(env) {}

  // See messages::Queues::admit_delayed().
  Task<Result<void>> admit(metastore::TopicRowPtr topic, PartitionId partition);
  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Counts {
    explicit Counts(Env& env) : refreshed(env) {}
    std::optional<Nanos> known_at;
    bool refreshing = false;
    std::set<PartitionId> full;
    Event refreshed;
  };

  Task<void> refresh(std::string topic, std::shared_ptr<Counts> counts);

  Env& env_;
  broker::Interface& broker_;
  const std::uint64_t delayed_max_;
  std::map<Incarnation, std::shared_ptr<Counts>> topics_;
  TaskGroup tasks_;
};

}  // namespace narad::queue_admin
