#pragma once
// BacklogQueries implements messages::Backlogs: it asks each owner for the backlog of its
// partitions and adds the figures up by topic. It also responds to that query from other nodes.
// Owned by Monitor; runs on the node's loop.
#include <functional>
#include <string>
#include <vector>

#include "internal/cluster/peer/ask_all.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/server.h"
#include "internal/core/wire/backlog_messages.h"
#include "internal/core/wire/fanout_messages.h"
#include "internal/messages/backlog/backlog_tracker.h"
#include "internal/messages/backlog/consumer_table.h"
#include "internal/messages/backlog/topic_limits.h"
#include "internal/messages/interface/backlogs.h"

namespace narad::backlog {

class BacklogQueries final : public messages::Backlogs {
 public:
  // The references must outlive this object. `peers` is null on a node without peers.
  BacklogQueries(Env& env, std::string node_id, const metastore::Proposer& metastore,
                 const BacklogTracker& tracker, const ConsumerTable& consumers,
                 peer::Caller* peers);

  void add_route(peer::Server& server);
  // `lags` returns those of this node's fan-out cursors for a parent.
  using Lags = std::function<std::vector<wire::CursorLag>(const std::string& parent)>;
  void ask_about_children(Lags lags) { lags_ = std::move(lags); }
  Task<messages::BacklogSummary> summarize(std::vector<metastore::TopicRowPtr> topics) override;
  Task<Result<void>> admit(metastore::TopicRowPtr topic, Nanos interval) override;
  // Cancels the calls to other nodes that are in flight.
  Task<void> stop();

 private:
  wire::BacklogReport report(const wire::BacklogQuery& query) const;
  Task<Result<wire::BacklogReport>> call(std::string node, wire::BacklogQuery query);

  Env& env_;
  const std::string node_id_;
  const metastore::Proposer& metastore_;
  const BacklogTracker& tracker_;
  const ConsumerTable& consumers_;
  peer::Caller* const peers_;
  Lags lags_;  // may be empty
  TopicLimits limits_;
  peer::AskAll<wire::BacklogReport> all_;
};

}  // namespace narad::backlog
