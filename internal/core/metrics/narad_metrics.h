#pragma once
// The list of all metrics that a node publishes. Their names and labels are part of the public
// interface. The caller reads the numbers for `process_*` through Env and passes them in.
#include "pkg/metrics/registry.h"

namespace narad::metrics {

// Returns every family.
std::vector<Family> narad_families();
void declare_narad_metrics(Registry& registry);

// Drops every series of a deleted topic, as topic, parent or child.
void remove_topic(Registry& registry, std::string_view topic);

struct ProcessNumbers {
  double cpu_seconds = 0;
  double resident_bytes = 0;
  double virtual_bytes = 0;
  double open_fds = 0;
  double max_fds = 0;
  double start_time_seconds = 0;  // Unix time
};
void set_process_metrics(Registry& registry, const ProcessNumbers& numbers);

}  // namespace narad::metrics
