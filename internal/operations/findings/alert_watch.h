#pragma once
// AlertWatch evaluates the conditions of the shipped alerts on a node's own metrics, so that they
// become findings without Prometheus. It knows only what has happened since the process started.
// Pure; the caller passes in the time.
#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/operations/findings/collector.h"
#include "pkg/base/ids.h"
#include "pkg/metrics/registry.h"

namespace narad::findings {

// Returns packaging/monitoring/alerts.yml.
std::string_view alert_rules();

// Returns the finding for an alert that AlertWatch evaluates, and otherwise null.
const Kind* kind_of_alert(std::string_view name);
// Whether the subjects of that alert are the names of topics.
bool is_about_topics(std::string_view alert);
// Returns the check that reports the condition of an alert, or "" if there is no such alert.
std::string_view check_of_alert(std::string_view name);

class AlertWatch {
 public:
  using Time = std::chrono::nanoseconds;

  // Call it every few seconds.
  void look(const metrics::Registry& registry, Time now, UnixMillis wall);
  // Returns "NAME" or "NAME: SUBJECT" for each condition that held at the last look.
  const std::vector<std::string>& firing() const { return firing_; }

  struct Reading {
    double value = 0;
    double total = 0;  // of which `value` is a share
  };

 private:
  struct Track {
    Reading last;
    std::deque<std::pair<Time, Reading>> increases;
    std::optional<Time> since;  // when the condition began to hold

    // Returns how much the reading has risen within the window.
    Reading rise(Reading reading, Time now, Time window);
  };

  std::map<std::string_view, std::map<std::string, Track>> tracks_;  // by alert and subject
  std::vector<std::string> firing_;
};

}  // namespace narad::findings
