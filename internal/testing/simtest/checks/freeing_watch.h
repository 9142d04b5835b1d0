#pragma once
// FreeingWatch notices each record that a replica gives up, which a client could see only after a
// change of owner. The model then judges the Removal by the true time.
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "internal/node/node.h"
#include "internal/testing/simtest/checks/job.h"
#include "pkg/sim/sim_fs.h"

namespace narad::simtest::swarm {

class FreeingWatch {
 public:
  // `newest` is the newest state that any node has applied.
  void look(node::Node& node, const sim::SimFs& disk, const metastore::State& newest, Time now);
  // Call it just before the node frees the records below `below`.
  void before_freeing(node::Node& node, const sim::SimFs& disk, const TopicPartition& id,
                      Offset below, Time now);
  // Returns what has happened to the topic with that id since the last call.
  std::vector<Removal> take(const std::string& topic_id) {
    return std::exchange(removals_[topic_id], {});
  }

 private:
  struct Log {
    Offset gone_below{0};
    // The messages whose stand-ins any replica has shown, with the own offset of the newest. The
    // watch reads them from the files, and relies on the index only for those that it has missed.
    std::map<Offset, Offset> stand_ins;
    std::map<std::string, Offset> read_to;  // by node
    Offset local_from{0};                   // at its owner, when that was last seen
  };

  void note_stand_ins(const std::string& node, const sim::SimFs& disk,
                      const storage::OpenPartition& open);

  std::map<std::pair<Incarnation, PartitionId>, Log> logs_;
  std::map<std::string, std::vector<Removal>> removals_;
};

}  // namespace narad::simtest::swarm
