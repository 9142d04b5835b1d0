#pragma once
// An outage of a service that the workers need. They reject every job until the jobs, their copies
// and their dead letters have filled the disks. After the repair, all of that work must get done
// without more space. It uses topics of its own, and needs a cluster without other work.
#include "internal/testing/simtest/workloads/client.h"

namespace narad::simtest::swarm {

Task<void> recover_from_outage(Cluster& cluster);

}  // namespace narad::simtest::swarm
