#pragma once
// Replicas implements operations::Replicas. It asks the replicas of a partition what they hold,
// asks the owner why commits wait, has the replicas compared, and proposes an operator's promotion.
// Owned by a node with peers; runs on its event loop.
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/operations/interface/replicas.h"

namespace narad::peer {
class Caller;
class Server;
}  // namespace narad::peer

namespace narad::replication {
class Service;
}

namespace narad::scrub {
class Verifier;
}

namespace narad::admin {

class Replicas final : public operations::Replicas {
 public:
  // The references outlive this.
  Replicas(Env& env, std::string node_id, metastore::Proposer& metastore,
           replication::Service& service, scrub::Verifier& verifier, peer::Caller& peers);

  // REQUIRES: `server` is not listening yet.
  void add_route(peer::Server& server);

  Task<operations::ReplicaSurvey> survey(TopicPartition id, Assignment row) override;
  Task<Result<wire::ReplicaComparison>> compare(TopicPartition id, std::string page_token) override;
  Task<Result<>> promote(metastore::PromoteReplica entry) override;

 private:
  Task<Result<operations::ReplicaLog>> log_of(PartitionReplica replica, TopicPartition id,
                                              Incarnation incarnation);
  Task<std::string> waiting_at(std::string owner, TopicPartition id);

  Env& env_;
  const std::string self_;
  metastore::Proposer& metastore_;
  replication::Service& service_;
  scrub::Verifier& verifier_;
  peer::Caller& peers_;
};

}  // namespace narad::admin
