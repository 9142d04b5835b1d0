#pragma once
// ProposalForwarder carries a follower's metastore proposals to the leader, over the control lane.
// Runs on the node's loop.
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/server.h"

namespace narad::cluster {

class ProposalForwarder final : public metastore::Forwarder {
 public:
  // `peers` must outlive this object.
  explicit ProposalForwarder(peer::Caller& peers) : peers_(peers) {}

  // Adds the leader's side. `metastore` must stay valid until `server` has stopped.
  static void add_route(peer::Server& server, metastore::Metastore& metastore);

  Task<Result<std::string>> forward(std::string leader, std::string body, Nanos deadline) override;

 private:
  peer::Caller& peers_;
};

}  // namespace narad::cluster
