#pragma once
// The rows of the peers benchmark: what each one runs, and what it is compared with.
#include <optional>
#include <string>
#include <vector>

#include "cmd/narad-bench/peers_measure.h"
#include "cmd/narad-bench/peers_report.h"

namespace narad::e2e::peers {

struct Case {
  std::string name;  // for --only
  Workload workload;
  Comparison comparison;
  const char* io_threads = nullptr;  // this build's http.io_threads, if not the default
  std::uint64_t pairs_max = 100;     // for a row whose preparation takes minutes
};

std::vector<Case> all_cases();

// The other servers that a run of the benchmark has.
struct Rivals {
  bool redis = false;
  bool nats = false;
  std::optional<std::string> baseline_version{};  // such as "0.6.0"
};

// Returns the sides that run in `row`, starting with this build. A baseline from before replication
// is left out of the rows with several nodes, whose topic has a copy on each. No baseline runs
// on a topic with a deduplication window.
std::vector<Side> sides_of(const Case& row, const Rivals& rivals);

}  // namespace narad::e2e::peers
