#pragma once
// UsageCollector measures this node's disks and partitions, and collects those measurements from
// the other members, for the planner and so that a plan's cost can be shown. It opens no partition.
// Owned by the node; runs on its event loop.
#include <string>
#include <vector>

#include "internal/cluster/peer/ask_all.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/server.h"
#include "internal/placement/planner/size_survey.h"
#include "internal/placement/plans/status.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::admin {

class UsageCollector {
 public:
  // The referenced objects must stay valid until stop() returns. `peers` is null on a node without
  // peers.
  UsageCollector(Env& env, const metastore::Proposer& metastore,
                 const storage::Partitions& partitions, peer::Caller* peers);

  // REQUIRES: `server` is not listening yet.
  void add_route(peer::Server& server);
  // Sets what tells how many bytes of a partition can certainly be freed.
  using FreeableIn = std::function<std::uint64_t(const TopicPartition&)>;
  void ask_about_freeing(FreeableIn ask) { freeable_in_ = std::move(ask); }
  // Returns the reports of the live members that respond in time.
  Task<plans::UsageByNode> ask_members();
  // Returns the same reports in the form that the planner takes.
  Task<placement::Surveyed> survey();
  // Cancels the calls to other nodes that are in flight.
  Task<void> stop() { return asking_.stop(); }

 private:
  struct Closed;
  std::vector<Closed> measure_open(plans::NodeUsage& usage) const;
  Task<plans::NodeUsage> measure();
  Task<http::Response> serve();
  Task<Result<plans::NodeUsage>> ask(std::string node, Nanos deadline);

  Env& env_;
  const metastore::Proposer& metastore_;
  const storage::Partitions& partitions_;
  peer::Caller* const peers_;
  const std::string self_;
  FreeableIn freeable_in_ = [](const TopicPartition&) { return std::uint64_t{0}; };
  peer::AskAll<plans::NodeUsage> asking_;
};

}  // namespace narad::admin
