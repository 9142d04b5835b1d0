#pragma once
// FanoutWatch observes the nodes after every step of the simulation, and reports links, commits,
// expiry and clocks to its FanoutOracle. It reads records from the simulated disks directly, so it
// does not change the run. It is owned by the World and survives every crash of the nodes.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/testing/simtest/checks/fanout_oracle.h"

namespace narad::node {
class Node;
}
namespace narad::sim {
class Machine;
}
namespace narad::storage {
struct OpenPartition;
}

namespace narad::simtest {

class FanoutWatch {
 public:
  // Both arguments must outlive this.
  FanoutWatch(Oracle& oracle, sim::Reach& reach) : oracle_(oracle, reach) {}
  FanoutOracle& oracle() { return oracle_; }

  // Takes the newest state that any node has applied.
  void shown(const metastore::ViewPtr& state);
  // Call this after each step of the machine. `node` is null while it starts or stops; only the
  // logs that were open before are observed then.
  // `partitions` is null unless the node may commit, which it does while it stops.
  void stepped(sim::Machine& machine, node::Node* node, storage::Partitions* partitions);
  // A cursor on the machine has skipped [from, to). It is reported at the end of the step.
  void dropped(int machine, const TopicPartition& parent, const std::string& child, Offset from,
               Offset to);
  void went_down(sim::Machine& machine);

 private:
  // A log that a node has opened. It is kept until the log is closed and has another owner.
  struct Followed {
    LogName log;
    std::weak_ptr<storage::OpenPartition> open;
    std::uint64_t opening = 0;
    std::string directory;
    Offset reported{0};  // the end of the reported records
    Offset oldest{0};
    UnixMillis* owner_clock = nullptr;
    std::optional<std::int64_t> steady_ms = {};  // when that was last advanced
  };
  struct Observed {
    metastore::ViewPtr view;
    std::vector<Followed> logs;
    std::vector<std::pair<TopicPartition, FanoutOracle::Drop>> drops;
  };

  bool is_owner(const sim::Machine& machine, const storage::OpenPartition& open) const;
  void follow(sim::Machine& machine, const std::shared_ptr<storage::OpenPartition>& open);
  void report(sim::Machine& machine, Followed& followed, bool fresh);
  void report_drops(const sim::Machine& machine, node::Node* node);

  FanoutOracle oracle_;
  metastore::ViewPtr newest_;
  std::map<int, Observed> machines_;
};

}  // namespace narad::simtest
