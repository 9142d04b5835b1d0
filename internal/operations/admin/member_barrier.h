#pragma once
// MemberBarrier waits until the other members have applied a change of the metadata. Followers
// usually do so a few milliseconds after the response, which is too late for a revoked key. Runs on
// the node's loop.
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/peer/ask_all.h"
#include "internal/cluster/peer/peers.h"

namespace narad::peer {
class Server;
}

namespace narad::admin {

class MemberBarrier {
 public:
  // `metastore` and `peers` outlive this object. `peers` is null on a node without peers.
  MemberBarrier(Env& env, std::string node_id, metastore::Proposer& metastore, peer::Caller* peers);

  // Lets the other members wait for this one. `metastore` outlives the server.
  static void add_route(peer::Server& server, metastore::Proposer& metastore);
  // See operations::Admin::await_members().
  Task<std::vector<std::string>> wait();
  Task<void> stop() { return asking_.stop(); }

 private:
  const std::string node_id_;
  metastore::Proposer& metastore_;
  peer::Caller* const peers_;
  peer::AskAll<http::Response> asking_;
};

}  // namespace narad::admin
