#pragma once
// One run of the peers benchmark: start Narad or Redis on empty storage, warm it up, measure
// one workload, and check that every accepted message is there. All calls block, and throw
// std::runtime_error on any failure.
#include <map>
#include <string>

#include "cmd/narad-bench/peers_measure.h"

namespace narad::e2e::peers {

struct NaradServer {
  std::string binary;
  std::map<std::string, std::string> env;
};

// Runs one node or a cluster, as `workload` says.
Sample run_narad(const NaradServer& server, const Storage& storage, const Workload& workload,
                 const RunOptions& options);
Sample run_redis(const std::string& binary, const Storage& storage, const Workload& workload,
                 const RunOptions& options);

}  // namespace narad::e2e::peers
