#pragma once
// Replicas implements api::Replicas. It asks the replicas of a partition what they hold, asks the
// owner why commits wait, has the replicas compared, and proposes an operator's promotion. Owned by
// a node with peers; runs on its event loop.
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/frontend/api/cluster/replicas.h"

namespace narad::peer {
class Caller;
class Server;
}  // namespace narad::peer

namespace narad::replication {
class Service;
}

namespace narad::replica_repair {
class Verifier;
}

namespace narad::admin {

class Replicas final : public api::Replicas {
 public:
  // The references outlive this.
  Replicas(Env& env, std::string node_id, metastore::Proposer& metastore,
           replication::Service& service, replica_repair::Verifier& verifier, peer::Caller& peers);

  // REQUIRES: `server` is not listening yet.
  void add_route(peer::Server& server);

  Task<api::ReplicaSurvey> survey(TopicPartition id, Assignment row) override;
  Task<Result<wire::ReplicaComparison>> compare(TopicPartition id, std::string page_token) override;
  Task<Result<>> promote(metastore::PromoteReplica entry) override;

 private:
  Task<Result<api::ReplicaLog>> log_of(PartitionReplica replica, TopicPartition id,
                                       Incarnation incarnation);
  Task<std::string> waiting_at(std::string owner, TopicPartition id);

  Env& env_;
  const std::string self_;
  metastore::Proposer& metastore_;
  replication::Service& service_;
  replica_repair::Verifier& verifier_;
  peer::Caller& peers_;
};

}  // namespace narad::admin
