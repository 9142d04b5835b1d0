#pragma once
// Revoker takes back the leases that this node has asked for and passed to no client. It repeats
// each revocation until the current owners have committed it. It stores nothing: if this node
// crashes, the leases run out. Part of a Broker; runs on the node's loop.
#include "internal/messages/broker/failover_watch.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/broker/revocations.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"

namespace narad::broker {

class Revoker {
 public:
  // The referenced objects must outlive this one. `remote` is null on a node without peers.
  Revoker(Env& env, std::string node_id, metastore::Proposer& metastore, LocalBroker& local,
          RemoteOwners* remote, FailoverWatch& failovers);
  // Waits briefly for the pending revocations.
  Task<void> stop();

  // Returns the id for a consume call.
  std::uint64_t next_call();
  // See Revocations::add_call().
  void revoke_call(const ConsumeRequest& request, const std::string& callee, std::uint64_t call,
                   RaftIndex since);
  void revoke(const std::string& topic, Incarnation incarnation,
              const std::vector<ReceiptHandle>& handles);
  // Whether a consume at that node could overtake a revocation, and so change the order.
  bool awaits(const std::string& topic, Incarnation incarnation, const std::string& node) const;
  // Returns once it could not, or at the deadline. Fails with not_owner as soon as that node is
  // replaced as the owner (see FailoverWatch::while_owner()), because a dead one confirms nothing.
  Task<Result<void>> wait_for(std::string topic, Incarnation incarnation,
                              std::optional<PartitionId> partition, std::string node,
                              Deadline deadline);

 private:
  using TopicId = std::pair<std::string, Incarnation>;
  using Outcomes = std::vector<Result<void>>;
  metastore::TopicRowPtr row_of(const TopicId& topic) const;
  Task<Result<void>> until_confirmed(TopicId topic, std::string node, Deadline deadline);
  void wake();
  Task<void> run();
  Task<void> ask(TopicId topic, std::string node);
  Task<Result<Outcomes>> send(std::string node, wire::RevokeCall call);

  Env& env_;
  const std::string node_id_;
  metastore::Proposer& metastore_;
  LocalBroker& local_;
  RemoteOwners* const remote_;
  FailoverWatch& failovers_;
  std::uint64_t last_call_ = 0;
  std::map<TopicId, Revocations> topics_;
  std::set<std::pair<TopicId, std::string>> asking_;
  bool running_ = false;
  Event changed_;
  TaskGroup tasks_;
};

}  // namespace narad::broker
