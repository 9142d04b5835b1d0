#pragma once
// ConsumerQueries implements messages::Consumers. It keeps this node's ConsumerTable, merges it
// with the holders of its partitions' leases and with the other members' lists, and responds to
// them. Owned by Monitor; runs on the node's loop.
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/server.h"
#include "internal/core/wire/backlog_messages.h"
#include "internal/messages/backlog/consumer_table.h"
#include "internal/messages/interface/consumers.h"

namespace narad::backlog {

class BacklogTracker;

class ConsumerQueries final : public messages::Consumers {
 public:
  // The references must outlive this object. `peers` is null on a node without peers.
  ConsumerQueries(Env& env, std::string node_id, const metastore::Proposer& metastore,
                  const BacklogTracker& tracker, peer::Caller* peers)
      : env_(env),
        node_id_(std::move(node_id)),
        metastore_(metastore),
        tracker_(tracker),
        peers_(peers) {}

  void add_route(peer::Server& server);
  Task<messages::ConsumerList> list(Incarnation topic) override;
  ConsumerTable& table() { return table_; }

 private:
  std::uint64_t begin(Incarnation topic, const messages::Poller& who, HolderPtr& holder) override {
    return table_.begin_poll(env_.clock.mono(), topic, who.user, who.client, who.address,
                             who.uses_sqs, &holder);
  }
  void end(Incarnation topic, std::uint64_t key, std::uint64_t deliveries) override {
    table_.end_poll(env_.clock.mono(), topic, key, deliveries);
  }
  wire::ConsumerReport report(Incarnation topic) const;
  Task<http::Response> serve(http::Request request) const;
  Task<Result<wire::ConsumerReport>> ask(std::string node, Incarnation topic);

  Env& env_;
  const std::string node_id_;
  const metastore::Proposer& metastore_;
  const BacklogTracker& tracker_;
  peer::Caller* const peers_;
  ConsumerTable table_;
};

}  // namespace narad::backlog
