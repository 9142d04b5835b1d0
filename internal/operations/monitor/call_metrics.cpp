#include "internal/operations/monitor/call_metrics.h"

#include <algorithm>

namespace narad::monitor {
namespace {

std::string_view path_of(std::string_view target) {
  constexpr std::string_view kPrefix = "/peer/v1/";
  if (target.starts_with(kPrefix)) target.remove_prefix(kPrefix.size());
  return target.substr(0, target.find('?'));
}

}  // namespace

std::string operation_of(std::string_view target) {
  std::string_view rest = path_of(target);
  const bool has_name = rest.starts_with("partitions/") || rest.starts_with("members/");
  std::string name;
  for (int position = 0; !rest.empty(); ++position) {
    const std::string_view part = rest.substr(0, rest.find('/'));
    rest.remove_prefix(std::min(rest.size(), part.size() + 1));
    const bool is_number = part.find_first_not_of("0123456789") == std::string_view::npos;
    if (is_number || (has_name && position == 1)) continue;
    if (!name.empty()) name += '_';
    name += part;
  }
  return name;
}

peer::CallCounter* CallMetrics::counter_of(std::string_view target) {
  // The path of every frequent call is its name, so those need no allocation.
  if (const auto known = operations_.find(path_of(target)); known != operations_.end()) {
    return &known->second;
  }
  const std::string name = operation_of(target);
  return &operations_.try_emplace(name, registry_, name).first->second;
}

CallMetrics::Operation::Operation(metrics::Registry& registry, const std::string& name)
    : seconds_(registry.histogram("narad_cluster_rpc_request_seconds", {name})) {
  static constexpr std::array kOutcomes{"ok", "rejected", "failed", "timeout", "error"};
  for (std::size_t i = 0; i < outcomes_.size(); ++i) {
    outcomes_[i] = &registry.counter("narad_cluster_rpc_requests_total", {name, kOutcomes[i]});
  }
}

void CallMetrics::Operation::ended(peer::CallOutcome outcome, Nanos took) {
  outcomes_[static_cast<std::size_t>(outcome)]->add();
  seconds_.observe(std::chrono::duration<double>(took).count());
}

}  // namespace narad::monitor
