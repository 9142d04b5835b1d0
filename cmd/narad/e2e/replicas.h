#pragma once
// Creates and observes topics with a copy on every node of a Cluster. All calls block.
#include <cstdint>
#include <string>
#include <vector>

#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/result.h"

namespace narad::e2e {

struct PartitionCopies {
  std::string owner;
  std::uint64_t owner_epoch = 0;
  std::vector<std::string> in_sync;
};
// Returns a topic's partitions in order, as the node reports them; empty if it does not.
std::vector<PartitionCopies> copies_of(Broker& node, const std::string& topic);

// Creates a topic, and waits until every node knows it. `fields` are further members of the
// request's JSON object, such as "partitions":6. Retries while a new cluster still lacks
// the members for its copies.
Result<void> create_with_copies(Cluster& cluster, const std::string& topic, std::size_t copies,
                                const std::string& fields);

// Whether the node reports `count` replicas in sync for every partition of the topic.
bool has_in_sync(Broker& node, const std::string& topic, std::size_t count);

// Whether the cluster can lose a node: every member votes, and is in sync for all of the topic.
bool can_lose_a_node(Cluster& cluster, const std::string& topic);

}  // namespace narad::e2e
