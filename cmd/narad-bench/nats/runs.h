#pragma once
// One run of the peers benchmark on NATS JetStream, as peers_runs.h describes for the other
// servers.
#include <string>

#include "cmd/narad-bench/peers_measure.h"

namespace narad::e2e::peers {

// Runs any workload that is not only for Narad, with a server in each directory of `storage`.
Sample run_nats(const std::string& binary, const Storage& storage, const Workload& workload,
                const RunOptions& options);

}  // namespace narad::e2e::peers
