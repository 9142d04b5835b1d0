#pragma once
// Which partitions should be on different nodes, and where a partition's copies are. Pure.
//
// Partition p of a child holds the messages of partition p of its parent only if both topics have
// the same number of partitions. Topics whose numbers differ are not related here.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/operations/operations.h"

namespace narad::placement {

// A topic whose partitions should not share a node with those of another topic.
struct RelatedTopic {
  const metastore::TopicRow* row = nullptr;  // points into the state
  // True for a parent and its replica, and for two replicas of one parent. False for a parent and a
  // child that is not marked as a replica.
  bool copy = false;
  // Returns the cost of sharing a node with its partition. One copy costs more than all other
  // children together.
  std::size_t cost() const;
};
std::vector<RelatedTopic> related_topics(const metastore::State& state,
                                         const metastore::TopicRow& topic);

// The nodes that hold, or will hold, the partitions related to one partition.
class RelatedNodes {
 public:
  // `node` must outlive this.
  void add(std::string_view node, const RelatedTopic& topic);
  // Returns the cost of putting the partition on `node`, which is 0 if no related partition is
  // there.
  std::size_t cost_of(std::string_view node) const;

 private:
  struct Entry {
    std::string_view node;
    std::size_t cost = 0;
  };
  std::vector<Entry> entries_;
};

// Returns the node that will own the partition once its move, if it has one, has finished.
const std::string& next_owner(const Assignment& assignment);

// Returns the partition's copies on any node, except those whose owner no longer has their disk.
// REQUIRES: the partition exists.
std::vector<PartitionCopy> copies_of(const metastore::State& state,
                                     const TopicPartition& partition);

// Returns those of the node's partitions with messages that have a copy on another node.
ReplicatedPartitions replicated_partitions(const metastore::State& state, const std::string& node);

// Counts the partitions of children that have the same owner as their parent's partition.
std::uint64_t colocated_child_partitions(const metastore::State& state);

}  // namespace narad::placement
