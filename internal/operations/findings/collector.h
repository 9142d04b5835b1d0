#pragma once
// Collector gathers what is affected by the same problem into one finding.
#include <algorithm>

#include "internal/operations/findings/findings.h"

namespace narad::findings {

struct Kind {
  Severity severity = Severity::warning;
  std::string_view check = {}, problem = {}, remedy = {};
};

class Collector {
 public:
  void add(const Kind& kind, std::string affected) {
    auto at = std::ranges::find_if(all_, [&](const Finding& f) {
      return f.severity == kind.severity && f.problem == kind.problem;
    });
    if (at == all_.end()) {
      at = all_.insert(at, {kind.severity,
                            std::string(kind.check),
                            std::string(kind.problem),
                            {},
                            std::string(kind.remedy)});
    }
    if (!affected.empty()) at->affected.push_back(std::move(affected));
  }

  std::vector<Finding> take() && { return std::move(all_); }

 private:
  std::vector<Finding> all_;
};

}  // namespace narad::findings
