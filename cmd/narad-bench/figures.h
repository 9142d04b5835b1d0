#pragma once
// Measurement and reporting helpers for the end-to-end benchmarks. Each figure is printed on one
// line with its target and whether the target is met.
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cmd/narad/e2e/broker.h"

namespace narad::e2e {

double seconds_since(Clock::time_point start);
// Sorts `values` and returns the one below which the fraction `p` of them lies.
double percentile(std::vector<double>& values, double p);

struct Row {
  std::string name;
  double value;
  double target;
  bool at_most;
  bool good() const { return at_most ? value <= target : value >= target; }
};
// Prints and remembers one figure.
void report(const std::string& name, double value, const char* unit, double target,
            bool at_most = false);
// Prints a figure that has no target.
void state(const std::string& name, double value, const char* unit);
bool all_good();

// Median time of an fdatasync after a 400-byte append in that directory, in microseconds.
double sync_baseline(const std::string& directory);

// Counts fsync and fdatasync calls on paths that contain `file` while `work` runs, and returns the
// highest count of any node. Slows the nodes down. Returns nullopt if strace cannot attach.
std::optional<double> most_syncs_during(const std::vector<Broker*>& nodes,
                                        const std::function<void()>& work,
                                        const std::string& file = "/");

}  // namespace narad::e2e
