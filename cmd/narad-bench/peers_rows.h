#pragma once
// The rows of the peers benchmark: what each one runs, and what it is compared with.
#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cmd/narad-bench/peers_measure.h"
#include "cmd/narad-bench/peers_report.h"

namespace narad::e2e::peers {

struct Case {
  std::string name;  // for --only
  Workload workload;
  std::vector<Comparison> comparisons;  // all come from the same runs
  const char* io_threads = nullptr;     // this build's http.io_threads, if not the default
  std::uint64_t pairs_max = 100;        // for a row whose preparation takes minutes
};

// Some targets depend on the disks.
std::vector<Case> all_cases(Disks disks);
// Returns the names of the rows that run unless --only names others.
std::vector<std::string> default_rows(Disks disks);

// The other servers that a run of the benchmark has.
struct Rivals {
  bool redis = false;
  bool nats = false;
  std::optional<std::string> baseline_version{};  // such as "0.15.0"
};

// Returns the sides that run in `row`, starting with this build. A baseline is left out if its
// release cannot create the row's topic.
std::vector<Side> sides_of(const Case& row, const Rivals& rivals);

// Each side's sample in each pair.
using Samples = std::array<std::vector<Sample>, kSides>;

// Returns the row's comparisons with their values. Each shows this build, its reference and the
// baseline. Only the first is returned even if its reference did not run.
std::vector<Comparison> results_of(const Case& row, const Samples& samples);

// Parses "NAME=VALUE NAME=VALUE". Throws std::runtime_error if a word has another form.
std::map<std::string, std::string> parse_variables(const std::string& text);

}  // namespace narad::e2e::peers
