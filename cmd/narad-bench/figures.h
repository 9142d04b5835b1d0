#pragma once
// Measurement and reporting helpers for the end-to-end benchmarks. Each figure is printed on one
// line with its target and whether the target is met.
#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "cmd/flags/flags.h"
#include "cmd/narad/e2e/broker.h"

namespace narad::e2e {

double seconds_since(Clock::time_point start);
// Sorts `values` and returns the one below which the fraction `p` of them lies.
double percentile(std::vector<double>& values, double p);

// Prints one figure beside its target.
void report(const std::string& name, double value, const char* unit, double target,
            bool at_most = false);
// Prints a figure that has no target.
void state(const std::string& name, double value, const char* unit);

// Median time of an fdatasync after a 400-byte append in that directory, in microseconds.
double sync_baseline(const std::string& directory);

// The rows that the command line names, or all rows if it names none.
struct Rows {
  std::vector<std::string> named;
  bool names(const std::string& row) const { return std::ranges::find(named, row) != named.end(); }
  bool selects(const std::string& row) const { return named.empty() || names(row); }
};

// Parses the command line, whose operands are some of `rows`, and runs `bench`. Returns the exit
// status: 1 if a target was missed, and 2 for bad arguments or an exception.
int run_rows(Flags& flags, int argc, char** argv, const std::vector<std::string>& rows,
             const std::function<void(const Rows&)>& bench);

}  // namespace narad::e2e
