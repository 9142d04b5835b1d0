#pragma once
// Lessors remembers the nodes that have leased messages through this one although, by this node's
// metadata, they do not own the partition. One of the two has then missed a failover, and the acks
// must follow the leases. Pure.
#include <map>
#include <string>

#include "internal/cluster/metastore/state.h"

namespace narad::broker {

class Lessors {
 public:
  // Records that `node` has leased a message of that partition.
  void note(const metastore::State& state, const TopicPartition& id, const std::string& node) {
    const Assignment* row = state.assignment(id.topic, id.partition);
    if (row != nullptr && row->owner_node != node) known_[id] = {node, row->owned_by_move};
  }

  // Forgets the partitions whose owner has changed since. Returns whether any is left.
  bool prune(const metastore::State& state) {
    std::erase_if(known_, [&](const auto& item) {
      const Assignment* row = state.assignment(item.first.topic, item.first.partition);
      return row == nullptr || row->owned_by_move != item.second.ownership;
    });
    return !known_.empty();
  }

  // Returns an empty string if only the owner has leased the partition's messages.
  std::string of(const TopicPartition& id) const {
    const auto found = known_.find(id);
    return found == known_.end() ? std::string() : found->second.node;
  }

 private:
  struct Lessor {
    std::string node;
    RaftIndex ownership{0};  // the one that this node knew of
  };
  std::map<TopicPartition, Lessor> known_;
};

}  // namespace narad::broker
