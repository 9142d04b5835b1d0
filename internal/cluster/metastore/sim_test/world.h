#pragma once
// Simulates a cluster of metastores under random faults, with clients that propose and read through
// random nodes. The seed determines the whole run.
//
// Messages and forwarded proposals are encoded with internal/core/wire, and are dropped,
// duplicated, delayed, reordered and cut off. Machines lose power at random times, including during
// disk calls. Processes are killed, syncs fail, and clocks run at different rates.
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/metastore/sim_test/history.h"
#include "pkg/sim/machine.h"

namespace narad::metastore::simtest {

// Planted bugs, which show that the checks would detect them.
enum class Defect : std::uint8_t {
  none,
  stale_read,     // a local read served as a leader read
  early_refusal,  // "leadership lost" reported as "not done"
};

struct Wish {
  Defect defect = Defect::none;
  bool members_change = false;  // during the faults
};

struct Counters {
  std::map<std::string, std::uint64_t> all;
  void hit(const std::string& mark, std::uint64_t n = 1) { all[mark] += n; }
};

struct RunResult {
  std::optional<std::string> finding;
  std::size_t operations = 0;
  std::size_t unknowns = 0;
  std::size_t clients = 0;
  std::uint64_t trace = 0;
};

RunResult run(std::uint64_t seed, Counters& counters, Wish wish = {});

}  // namespace narad::metastore::simtest
