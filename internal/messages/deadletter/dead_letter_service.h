#pragma once
// Service moves the messages that have used up their deliveries from this node's partitions to
// their dead-letter topics. It acks a message only after the dead-letter topic has committed it, so
// a crash may duplicate a message but cannot lose it. Owned by the node; runs on its loop. It
// stores nothing itself. See docs/internals/dead-letters.md.
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "internal/messages/deadletter/schedule.h"
#include "internal/messages/dispatch/target.h"
#include "internal/messages/interface/broker.h"
#include "pkg/async/task_group.h"

namespace narad::broker {
class LocalBroker;
}
namespace narad::metastore {
class Proposer;
}
namespace narad::metrics {
class Registry;
}

namespace narad::deadletter {

struct Part;
struct Target;

// Lets the simulation plant bugs in the commits to dead-letter topics. It may return null.
using TargetWrapper =
    std::function<std::unique_ptr<dispatch::CommitTarget>(dispatch::CommitTarget& inner)>;

class Service {
 public:
  // The referenced objects must stay valid until stop() has returned.
  struct Uses {
    metastore::Proposer& metastore;
    broker::LocalBroker& local;
    dispatch::CommitTarget& target;
    metrics::Registry& registry;
  };
  // Starts working at once. `wrap_target` is empty in production.
  Service(Env& env, std::string node_id, Uses uses, const TargetWrapper& wrap_target);

  // Ends all tasks. Close the storage::CopyGate first, or a restart repeats them. Idempotent.
  Task<void> stop();

 private:
  struct Commits;

  void wake();
  Task<void> schedule_loop();
  // Looks at all partitions if that is due or the metadata has changed, and otherwise at
  // `changed_`.
  void refresh_schedule();
  void publish_blocked();
  Task<void> attempt(Source source);
  Result<Target> current_target(const Source& source) const;
  std::vector<PartitionId> partitions_away(const Target& target);
  // Returns false if there was nothing to move.
  Task<Result<bool>> move_batch(Source source);
  // Acks those of the messages that the dead-letter topic has committed.
  Task<Result<void>> move_taken(Source source, std::vector<broker::LeasedMessage> taken);
  Task<void> move_part(Part part, std::shared_ptr<Commits> commits);

  Env& env_;
  const std::string node_id_;
  metastore::Proposer& metastore_;
  broker::LocalBroker& local_;
  metrics::Registry& registry_;
  const std::unique_ptr<dispatch::CommitTarget> wrapped_target_;  // null without a wrapper
  dispatch::CommitTarget& target_;

  Schedule schedule_;
  std::pair<RaftIndex, RaftIndex> followed_;  // the versions of topics and assignments in schedule_
  std::map<std::string, std::uint64_t> published_;  // Schedule::blocked(), as the gauge shows it
  std::set<TopicPartition> changed_;                // in their number of exhausted records
  Nanos full_pass_due_{0};
  bool blocked_changed_ = false;
  struct Failing {
    Nanos since{0};
    Nanos last{0};
  };
  std::map<TopicPartition, Failing> failing_;  // partitions of dead-letter topics
  bool woken_ = false;
  bool stopping_ = false;
  Event wake_;
  TaskGroup tasks_;
};

}  // namespace narad::deadletter
