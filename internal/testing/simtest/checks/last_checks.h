#pragma once
// The checks at the end of a run of "swarm", when all topics have drained.
#include <vector>

#include "internal/testing/simtest/checks/queue.h"
#include "internal/testing/simtest/workloads/client.h"

namespace narad::simtest::swarm {

// Names a replica that takes more space than an idle one may, or returns an empty string.
std::string why_it_keeps_space(Cluster& cluster, const Queue& queue);
// Moves must end, finished work must be freed, and the doctor and a verify must find nothing.
Task<void> check_idle_cluster(Cluster& cluster, Client& client, std::vector<Queue*> queues);
// fsck must find nothing on the disks of the stopped nodes.
void check_stopped_disks(Cluster& cluster);

}  // namespace narad::simtest::swarm
