#include "internal/testing/simtest/checks/judge.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::simtest::swarm {
namespace {

std::string pair_name(const std::string& a, const std::string& b) {
  return cat(std::min(a, b), " + ", std::max(a, b));
}

}  // namespace

void Judge::fail(const std::string& why) {
  if (violation_.empty()) violation_ = cat("at ", show(now()), ": ", why);
}

void Judge::report(const Breach& breach, const std::string& description) {
  if (const BreachRule* rule = find_rule(exemptions(), breach, incidents))
    return reach.hit(cat("excused: ", rule->name));
  if (const BreachRule* rule = find_rule(known_findings(), breach, incidents))
    return reach.hit(cat("known finding: ", rule->name));
  fail(cat(to_string(breach.promise), ": ", description));
}

bool Judge::is_covered(const Breach& breach) const {
  return find_rule(exemptions(), breach, incidents) != nullptr ||
         find_rule(known_findings(), breach, incidents) != nullptr;
}

bool Judge::has_failure_in(Span span) const {
  return std::ranges::any_of(incidents, [&](const Incident& fault) {
    return (fault.cause & kNodeFailure) != 0 && fault.span.from <= span.to &&
           fault.span.to >= span.from - std::chrono::seconds(8);
  });
}

bool Judge::has_incident_in(Span span) const {
  return std::ranges::any_of(incidents, [&](const Incident& fault) {
    return fault.span.from <= span.to && fault.span.to >= span.from;
  });
}

void Judge::meet(const std::string& topic, const std::string& feature) {
  std::set<std::string>& others = met_[topic];
  if (others.contains(feature)) return;
  for (const std::string& other : others) reach.hit(cat('#', pair_name(feature, other)));
  others.insert(feature);
}

std::vector<std::string> unmet_pairs(const sim::Reach& reach, std::vector<std::string> features) {
  std::ranges::sort(features);
  std::vector<std::string> pairs;
  for (std::size_t a = 0; a < features.size(); ++a) {
    for (std::size_t b = a + 1; b < features.size(); ++b) {
      std::string name = pair_name(features[a], features[b]);
      if (reach.count(cat('#', name)) == 0) pairs.push_back(std::move(name));
    }
  }
  return pairs;
}

}  // namespace narad::simtest::swarm
