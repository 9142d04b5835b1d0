#pragma once
// Queries asks the owners of a topic's partitions for the offsets that a new link needs and for the
// lag of their cursors, and answers the same calls from other nodes. Owned by the node; runs on its
// loop. It has no durable state.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "internal/cluster/peer/ask_all.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/server.h"
#include "internal/core/model/queues/child_lag.h"
#include "internal/messages/fanout/engine.h"

namespace narad::fanout {

class Queries {
 public:
  // The referenced objects must outlive this one. `peers` is null on a node without peers.
  Queries(Env& env, std::string node_id, metastore::Proposer& metastore,
          storage::Partitions& partitions, Engine& engine, peer::Caller* peers);

  // REQUIRES: the server does not listen yet, and stops before this object is destroyed.
  void add_routes(peer::Server& server);
  Task<void> stop() { return all_.stop(); }

  // See api::Fanout::lag().
  Task<std::vector<ChildLag>> lag(metastore::ViewPtr view, std::string parent);

  // Implements metastore::RangeReader. Each owner first applies what this node has applied, so it
  // knows of every earlier detach before it names a watermark. Returns `unavailable` if an owner
  // does not respond, or no longer holds the ownership that `topic` shows.
  Task<Result<std::vector<metastore::OffsetRange>>> ranges(metastore::TopicRowPtr topic);

 private:
  enum class Kind : std::uint8_t { ranges, lag };
  using Reports = std::map<std::string, Result<wire::FanoutReport>>;  // by node

  // Returns an entry for each owner of a used partition.
  Task<Reports> ask_owners(Kind kind, metastore::TopicRowPtr topic);
  Task<Result<wire::FanoutReport>> call(std::string node, Kind kind, wire::FanoutQuery query);
  Task<Result<wire::FanoutReport>> answer(Kind kind, wire::FanoutQuery query);
  static const peer::Rpc<wire::FanoutQuery, wire::FanoutReport>& rpc_of(Kind kind);

  Env& env_;
  const std::string node_id_;
  metastore::Proposer& metastore_;
  storage::Partitions& partitions_;
  Engine& engine_;
  peer::Caller* const peers_;
  peer::AskAll<wire::FanoutReport> all_;
};

}  // namespace narad::fanout
