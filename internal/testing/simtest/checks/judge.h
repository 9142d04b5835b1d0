#pragma once
// Judge holds the outcome of one run of "swarm": the injected faults, the first broken promise that
// none of them excuses, and the coverage marks. It outlives the nodes and the clients. Pure.
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "internal/testing/simtest/checks/exemptions.h"
#include "pkg/sim/reach.h"

namespace narad::simtest::swarm {

class Judge {
 public:
  explicit Judge(std::function<Time()> clock) : clock_(std::move(clock)) {}

  Time now() const { return clock_(); }
  void fail(const std::string& why);
  // Fails the run, unless an exemption or a known finding covers the breach.
  void report(const Breach& breach, const std::string& description);
  bool is_covered(const Breach& breach) const;
  // Whether a node has failed in that span, or shortly before it.
  bool has_failure_in(Span span) const;
  // Whether any fault or planned stop has overlapped that span.
  bool has_incident_in(Span span) const;
  const std::string& violation() const { return violation_; }

  // Records that a setting, an operation or a fault has acted on a topic with one partition.
  void meet(const std::string& topic, const std::string& feature);
  void forget(const std::string& topic) { met_.erase(topic); }

  std::vector<Incident> incidents;
  sim::Reach reach;

 private:
  std::function<Time()> clock_;
  std::string violation_;
  std::map<std::string, std::set<std::string>> met_;  // by topic
};

// Returns the pairs of those features that Judge::meet() has never seen together.
std::vector<std::string> unmet_pairs(const sim::Reach& reach, std::vector<std::string> features);

}  // namespace narad::simtest::swarm
