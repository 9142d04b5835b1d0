#pragma once
// Cluster is the simulated world of "swarm": the nodes, an object store, and the machine on which
// the clients and the operator run. It survives the crashes of the nodes.
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/feature_level.h"
#include "internal/testing/simtest/checks/freeing_watch.h"
#include "internal/testing/simtest/checks/judge.h"
#include "internal/testing/simtest/faults/defects.h"
#include "pkg/async/task_group.h"
#include "pkg/objstore/sim/bucket.h"
#include "pkg/sim/machine.h"
#include "pkg/sim/plan.h"

namespace narad::simtest::swarm {

inline constexpr std::uint16_t kHttpPort = 7942, kSqsPort = 7944;

class Cluster {
 public:
  struct Member {
    std::unique_ptr<sim::Machine> machine;
    NodeRelease release;       // of its next start
    bool joined = false;       // it has been started, and has not been removed
    bool in_rotation = false;  // a load balancer would send requests to it
    bool leaves = false;
    Time short_since = Time::max();        // its disk has had less than 4 % free
    Time scarce_since = Time::max();       // and less than a redrive must leave
    Time spent_since = Time::max();        // and less than the copies to a drained child must leave
    std::size_t accepted_while_short = 0;  // bytes
  };

  Cluster(const sim::Plan& plan, Defect defect, bool echo_log);
  Cluster(const Cluster&) = delete;
  ~Cluster();

  // Creates the empty directories on which the node's disks are mounted.
  void prepare_disks(int node) const;
  // Starts the node after `delay`.
  void start(int node, Time delay = Time(0));
  // Makes the node run this release from its next start on.
  void upgrade(int node);
  // Begins an orderly stop, after which the process exits.
  void stop(int node);
  // Kills the clients and the nodes. Call it before anything that their tasks use is destroyed.
  void power_off();
  // Call it ten times a second.
  void observe();

  // Returns the index of a new incident. The cluster is not healthy until it ends or is tolerated.
  std::size_t begin_incident(Cause cause, std::set<int> nodes);
  void end_incident(std::size_t index);
  // The fault stays, but work must go on.
  void tolerate() { healthy_since_ = sim.now(); }
  void interrupt() { healthy_since_ = Time::max(); }
  // Is Time::max() during a fault.
  Time healthy_since() const { return healthy_since_; }

  // Returns the last time at which a partition of the topic was moving, or had no ready owner.
  Time has_owners_since(const std::string& topic) const;

  std::vector<int> joined() const;
  // Whether a fault with that cause is in force.
  bool suffers(Cause cause) const;
  // Whether the members run different releases.
  bool is_mixed() const;
  // Whether a node is in rotation.
  bool serves() const;
  bool is_ready(int node) const;
  // Whether the node is ready, and knows the metadata up to that entry.
  bool has_applied(int node, RaftIndex index) const;
  // Whether its replica ends with records that wait for their commit.
  bool has_uncommitted(int node, const TopicPartition& id) const;
  // Whether some node is copying a message to a child, to a dead-letter topic or by a redrive.
  bool is_copying() const;
  bool is_stopping(int node) const;
  // Whether every replica is in sync, apart from those that a move is adding.
  bool is_in_sync() const;
  sim::Machine& machine(int node) const {
    return *members.at(static_cast<std::size_t>(node)).machine;
  }
  Member& member(int node) { return members.at(static_cast<std::size_t>(node)); }
  // Returns the newest state that any node has applied, or null.
  const metastore::ViewPtr& newest() const { return newest_; }
  std::vector<std::string> disks() const;
  Env& client_env() { return clients_.env(); }
  TaskGroup& client_tasks() { return clients_.component<TaskGroup>(); }

  const sim::Plan& plan;
  sim::Sim sim{plan.seed};
  sim::SimNet net{sim};
  Judge judge{[this] { return sim.now(); }};
  objstore::sim::Bucket bucket;
  FreeingWatch freeing;
  std::set<std::string> rotted;  // the directories in which a fault has damaged the consumer state
  bool has_faults_to_come = true;
  std::vector<Member> members;       // the founders, and one more that may join
  bool all_disks_stay_full = false;  // so no record can be stored
  bool a_full_node_is_down = false;  // so an ordered topic may stop
  std::string last_target;           // of the latest request of any client
  Time awaited_until{0};             // a client waits for progress, so no fault may begin

 private:
  struct Process;
  std::shared_ptr<Process> make_process(int node, Env& env);
  Task<void> run(Process& process, int node);
  Task<void> run_stop(Process& process, int node);
  void on_down(int node);
  void note_partitions(Incident& incident);
  void note_owners();

  const Defect defect_;
  const int founders_ = static_cast<int>(plan.option("nodes", 3));
  sim::Machine store_{sim, net, 8, "s3"}, clients_{sim, net, 9, "clients"};
  metastore::ViewPtr newest_;
  Time healthy_since_{0}, watched_at_{0};
  std::map<std::string, Time> lacked_owner_at_;  // by topic
};

}  // namespace narad::simtest::swarm
