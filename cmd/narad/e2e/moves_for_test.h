#pragma once
// Cluster queries that the move tests share. They all use the topic "orders". `asked` is the node
// whose view is returned.
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "cmd/narad/e2e/cluster.h"

namespace narad::e2e {

// Returns the number of partitions that each member owns; empty if the node does not respond.
std::map<std::string, int> owned_by(Cluster& cluster, std::size_t asked);

// Returns the number of moves in progress; a large number if the node does not respond.
std::size_t moves_under_way(Cluster& cluster, std::size_t asked);

// Returns the owner of each partition; empty if the node does not respond.
std::map<std::int64_t, std::string> owners(Cluster& cluster, std::size_t asked);

// Returns, for each partition, those of `nodes` that have its directory on disk.
std::map<std::int64_t, std::set<std::string>> holders(Cluster& cluster,
                                                      const std::set<std::string>& nodes);
// Returns the paths that moves left on the node's disk: staging directories and quarantined copies.
std::set<std::string> left_behind(Cluster& cluster, const std::string& node);

// Describes members and moves, for failure messages.
std::string describe(Cluster& cluster, std::size_t asked);

// Returns the history of finished moves; empty if the node does not respond.
std::string history(Cluster& cluster, std::size_t asked);

// Waits until `more` further messages are accepted. Returns false on timeout.
bool accepted_more(const Producers& load, std::size_t more);

}  // namespace narad::e2e
