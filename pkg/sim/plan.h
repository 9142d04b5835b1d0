#pragma once
// A Plan lists the faults of one simulated run as plain data. It is generated from a seed before
// the run or read from a file. A failing plan is printed, and shrink() reduces it to a small
// reproduction. The file format:
//
//   narad-sim plan 1
//   scenario moves
//   seed 123
//   option workload 60
//   fault 294 power-cut 1 34      at (virtual ms), kind, node, number
//
// Each scenario defines the meaning of its fault kinds and numbers.
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "pkg/base/result.h"
#include "pkg/sim/rng.h"

namespace narad::sim {

struct Fault {
  std::int64_t at_ms = 0;
  std::string kind;
  int node = 0;
  std::int64_t number = 0;
  friend bool operator==(const Fault&, const Fault&) = default;
};

struct Plan {
  std::string scenario;
  std::uint64_t seed = 0;
  std::map<std::string, std::int64_t> options;
  std::vector<Fault> faults;  // by time
  friend bool operator==(const Plan&, const Plan&) = default;

  // Returns the option's value, or `otherwise` if it is not set.
  std::int64_t option(const std::string& name, std::int64_t otherwise) const;
};

std::string plan_text(const Plan& plan);
// Returns invalid_argument, with the line number, if `text` is not a valid plan.
Result<Plan> parse_plan(std::string_view text);

// A kind of fault that draw_plan() may choose, with its relative weight.
struct FaultKind {
  std::string kind;
  std::uint32_t weight = 1;
  std::int64_t number_max = 0;  // numbers are drawn from 0 to this, both included
};
struct PlanShape {
  std::string scenario;
  std::vector<FaultKind> kinds;
  std::vector<int> nodes;
  std::int64_t duration_ms = 8'000;
  std::uint64_t faults_max = 24;  // 0 to this many
};
// Generates a plan. Each fault has its own random stream, so it does not depend on their number.
Plan draw_plan(const PlanShape& shape, std::uint64_t seed);

// shrink() minimizes a failing plan by delta debugging. It removes ever smaller slices of faults
// and halves the options named in `halve` (workload sizes), until the plan would pass if any single
// fault were removed. The faults' numbers and nodes are not changed. It calls fails() at most
// `runs_max` times. REQUIRES: fails(plan).
struct Shrunk {
  Plan plan;
  std::uint64_t runs = 0;
  bool complete = true;  // false if runs_max was reached first
};
Shrunk shrink(Plan plan, const std::function<bool(const Plan&)>& fails,
              const std::vector<std::string>& halve = {"workload"}, std::uint64_t runs_max = 2'000);

}  // namespace narad::sim
