#pragma once
// Service replicates the partitions of one node. It gives each open replica its role, answers the
// calls of other replicas, and opens idle partitions whose followers have to catch up. Owned by the
// node; runs on its loop. See docs/internals/replication.md.
#include <map>
#include <memory>
#include <set>
#include <string>

#include "internal/cluster/peer/server.h"
#include "internal/core/wire/move_messages.h"
#include "internal/replication/replicas/context.h"
#include "internal/replication/replicas/departures.h"
#include "internal/replication/replicas/follower.h"
#include "internal/replication/replicas/hand_overs.h"
#include "pkg/async/task_group.h"

namespace narad::replication {

class Service final : private storage::ReplicaHost {
 public:
  // The references must outlive the service, and the service must outlive Partitions::close_all().
  Service(Env& env, Options options, metastore::Proposer& metastore,
          storage::Partitions& partitions, peer::Caller& caller);

  void add_routes(peer::Server& server);
  void start();
  // Gives this node's partitions to other replicas. Call it while consumers can still ack.
  Task<void> hand_over_all() { return hand_overs_.before_stop(); }
  // Gives the followers a moment to receive the last acks, announces this node's departure, and
  // then ends all calls to other nodes.
  Task<void> stop();

  // Returns what a replica on this or another node holds. Opens its log if necessary.
  Task<Result<ReplicaState>> ask_state(PartitionReplica replica, TopicPartition id,
                                       Incarnation incarnation);
  // Returns why a partition that is open here as its owner takes no commits, or an empty string.
  std::string why_waiting(const TopicPartition& id) const;
  // Whether that reason is a silent member that the owner may not pass.
  bool awaits_silent_member(const TopicPartition& id) const;
  // Returns the number of this node's partitions that take no commits.
  std::size_t count_waiting() const;
  // Whether an owner has yet to call an in-sync replica on this node since its start (rejoin.h).
  bool is_rejoining() const { return context_.is_rejoining; }
  bool awaits_restarts() const { return context_.awaits_restarts(); }
  // Returns the progress of the moves of the partitions that this node owns.
  std::vector<wire::MoveReport> move_reports() const;
  const Stats& stats() const { return context_.stats; }

 private:
  // A partition that this node owns, with a follower on `node` that is out of sync.
  struct Lagging {
    TopicPartition id;
    Incarnation incarnation{0};
    PartitionReplica follower;
  };

  std::shared_ptr<storage::ReplicaRole> start_role(
      const std::shared_ptr<storage::OpenPartition>& opened) override;
  void owner_creates(const TopicPartition& id, const Assignment& row, LogId log) override;
  Task<void> send_beginning(std::string node, std::string body);
  void owner_cannot_open(const TopicPartition& id, const Error& why) override;
  Task<void> resign(TopicPartition id, std::string why);
  Task<void> wake_successor(TopicPartition id, Incarnation incarnation);
  Task<void> follow_views();
  Task<void> open_lagging();
  std::map<std::string, std::vector<Lagging>> find_lagging() const;
  Task<void> catch_up_node(std::string node, std::vector<Lagging> partitions);
  Task<bool> open_each(std::shared_ptr<std::vector<Lagging>> partitions);

  Context context_;
  Followers followers_;
  HandOvers hand_overs_;
  std::set<TopicPartition> resigning_;
  std::set<std::string> catching_up_;  // nodes
  TaskGroup tasks_;
  Departures departures_;
};

}  // namespace narad::replication
