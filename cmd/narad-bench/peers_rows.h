#pragma once
// The rows of the peers benchmark: what each one runs, and what it is compared with.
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
};

std::vector<Case> all_cases();

}  // namespace narad::e2e::peers
