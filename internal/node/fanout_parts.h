#pragma once
// Constructs and connects the parts of a node that copy records from parent topics to their
// children (internal/messages/fanout). It makes no decisions of its own. Owned by Node; runs on its
// loop.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "internal/core/config/config.h"
#include "internal/frontend/api/topics/fanout.h"
#include "internal/messages/fanout/queries.h"

namespace narad::node {

class ClusterPlane;

class FanoutParts final : public api::Fanout {
 public:
  // The referenced objects must outlive this one. `plane` is null on a node without peers, and must
  // not be listening yet.
  struct Uses {
    metastore::Proposer& metastore;
    storage::Partitions& partitions;
    metrics::Registry& registry;
    ClusterPlane* plane;
    messages::Backlogs& backlogs;
  };
  FanoutParts(Env& env, const Config& config, Uses uses, fanout::Hooks hooks,
              std::uint64_t memory_bytes);

  // Starts the cursors. `target` must stay valid until stop() has returned.
  void start(dispatch::CommitTarget& target);
  Task<void> stop();

  void opened(const storage::OpenPartition& partition) { engine_.opened(partition); }
  Task<std::vector<ChildLag>> lag(metastore::ViewPtr view, std::string parent) override {
    return queries_.lag(std::move(view), std::move(parent));
  }
  std::vector<wire::CursorLag> own_lags(const std::string& parent) const {
    return engine_.lags(parent);
  }
  metastore::RangeReader range_reader();

 private:
  const fanout::Hooks hooks_;
  const std::unique_ptr<metastore::Proposer> wrapped_metastore_;  // null without a hook
  std::unique_ptr<dispatch::CommitTarget> wrapped_target_;
  fanout::Engine engine_;
  fanout::Queries queries_;
};

}  // namespace narad::node
