#pragma once
// Runs a simulation scenario over many seeds. It adds up counters and reach marks, and reports each
// failing seed with its plan. By default one seed in twenty runs twice, to detect behaviour that
// does not depend on the seed alone.
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "pkg/sim/plan.h"
#include "pkg/sim/reach.h"
#include "pkg/sim/sim.h"

namespace narad::sim {

// How one run ended.
struct Outcome {
  std::string violation;  // the violation that a checker found; empty on success
  std::uint64_t trace = 0;
  std::uint64_t events = 0;
  std::uint64_t handlers = 0;
  Reach reach;                           // counts are reach marks too: crashes, torn writes, ...
  std::vector<std::string> trace_lines;  // if requested
  std::vector<Sim::Step> steps;          // if requested

  // Takes trace, events, handlers, reach, trace lines and recorded steps from a finished run.
  void take(Sim& sim);
};

// The diagnostics that a Scenario is asked to collect.
struct RunRequest {
  std::size_t trace_lines = 0;  // for Sim::set_tracing
  bool record = false;          // for Sim::set_recording
};
// A scenario builds a Sim from plan.seed, injects the plan's faults, runs its checks and returns
// the outcome. The run must depend only on the plan.
using Scenario = std::function<Outcome(const Plan& plan, const RunRequest& request)>;

struct RunOptions {
  std::uint64_t first_seed = 1;
  std::uint64_t seeds = 100;
  // Called before each seed; false ends the run. Use it for a time budget (there is no real clock
  // here).
  std::function<bool()> go_on;
  std::uint64_t double_every = 20;           // one seed in this many, chosen at random, runs twice
  std::uint64_t double_events_min = 10'000;  // with fewer events, it counts in short_doubles
  std::vector<std::string> must_reach;       // reach marks that must not stay at zero
  std::uint64_t failures_max = 5;            // stop after this many failures
  bool shrink_first = true;                  // shrink the plan of the first failure
  std::size_t trace_lines = 60;              // lines to print for the first failure
  std::function<void(const std::string&)> print;  // progress and failures; default: nothing
};

struct Failure {
  Plan plan;
  std::string violation;
};

struct Report {
  std::uint64_t seeds = 0;
  std::uint64_t events = 0, handlers = 0;
  std::uint64_t doubles = 0, short_doubles = 0;  // seeds run twice; those with too few events
  std::vector<Failure> failures;                 // the first is shrunk if shrink_first is set
  std::uint64_t failed_elsewhere = 0;            // in processes that have printed them
  std::vector<std::string> never_reached;
  Reach reach;
  std::uint64_t failed() const { return failures.size() + failed_elsewhere; }
  bool ok() const { return failed() == 0 && never_reached.empty(); }
  // Returns one line per counter, followed by the failures and their plans.
  std::string text() const;
};

Report run_seeds(const std::function<Plan(std::uint64_t seed)>& make_plan, const Scenario& scenario,
                 const RunOptions& options);

// Runs a plan twice. Returns an empty string if the runs match, or else where they diverged.
std::string compare_runs(const Plan& plan, const Scenario& scenario,
                         std::uint64_t* events = nullptr);

}  // namespace narad::sim
