#pragma once
// The leader's loop for replicated partitions. It looks at the Raft responses ten times a second,
// and at once when a node exits, and proposes what failover_rules.h decides. It sets no timer
// unless this node is the leader and a topic is replicated. Every node has one on its loop.
//
// Each change names the version of the assignment that it was derived from. A change that fails is
// derived again, so nothing has to survive a crash or an election.
#include <functional>

#include "internal/cluster/membership/consensus.h"
#include "internal/cluster/membership/failover_rules.h"
#include "internal/cluster/membership/leadership.h"
#include "pkg/async/task_group.h"

namespace narad::cluster {

struct FailoverOptions {
  Nanos look = std::chrono::milliseconds(100);
  PresenceTiming timing;
};

class Failover {
 public:
  // The references outlive this object.
  Failover(Env& env, Consensus& consensus, const Leadership& leadership, FailoverOptions options);

  // Nothing is planned while `in_doubt` says that the members' faults may be out of date.
  void wait_while(std::function<bool()> in_doubt) { in_doubt_ = std::move(in_doubt); }
  // While `awaited` holds, absent nodes stay in sync until every member has rejoined.
  void await_restarts_while(std::function<bool()> awaited) {
    awaits_restarts_ = std::move(awaited);
  }
  void start() { tasks_.spawn("failover", run()); }
  Task<void> stop() { return tasks_.stop(); }
  // Returns the number of partitions that this process has given to a new owner.
  std::uint64_t failovers() const { return failovers_; }

 private:
  // Everything that a plan was derived from.
  struct Basis {
    std::map<std::string, Presence> nodes;
    bool drops_absent = false;
    bool awaits_restarts = false;
    RaftIndex members{0};
    RaftIndex topics{0};
    RaftIndex assignments{0};
    friend bool operator==(const Basis&, const Basis&) = default;
  };
  Task<void> run();
  bool any_topic_is_replicated();
  bool all_have_rejoined() const;
  Basis current_basis(const RaftView& raft) const;
  Task<void> propose(std::vector<PlannedChange> plan);
  void report(const std::vector<PlannedChange>& plan);

  Env& env_;
  Consensus& consensus_;
  const Leadership& leadership_;
  const FailoverOptions options_;
  std::function<bool()> in_doubt_ = [] { return false; };
  std::function<bool()> awaits_restarts_ = [] { return false; };
  metastore::RowMap<metastore::TopicRow> counted_topics_;
  RaftIndex counted_version_{0};
  std::size_t replicated_topics_ = 0;  // among counted_topics_
  FailoverScan scan_;
  Basis planned_;         // of the last plan
  Nanos next_scan_{0};    // until then, only a change of the nodes causes a new plan
  Nanos next_drop_{0};    // until then, no absent follower is dropped
  bool dropped_ = false;  // one was dropped since the last plan that was empty
  std::uint64_t failovers_ = 0;
  TaskGroup tasks_;
};

}  // namespace narad::cluster
