#pragma once
// One run of the peers benchmark on NATS JetStream, as peers_runs.h describes for the other
// servers.
#include <string>

#include "cmd/narad-bench/peers_measure.h"

namespace narad::e2e::peers {

// Runs any workload except Kind::consume, on `workload.nodes` servers.
Sample run_nats(const std::string& binary, const std::string& directory, const Workload& workload,
                const RunOptions& options);

}  // namespace narad::e2e::peers
