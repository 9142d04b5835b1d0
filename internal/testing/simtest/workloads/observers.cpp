// Family: what is observed while its operations run. The model judges that between two of them.
#include <utility>

#include "internal/testing/simtest/workloads/family.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

// Peeks at the first topic throughout each stop and fault, and so meets every new owner.
Task<void> Family::run_dashboard() {
  Client dashboard(cluster_, name_ + "-dashboard");
  const std::uint64_t pause_ms_max = has("large_payloads") ? 3'000 : 100;  // such pages cost much
  for (; phase_ == Phase::traffic; co_await dashboard.wait(1ms * random_.below(pause_ms_max))) {
    if (cluster_.healthy_since() < now() - 1s || top_ == nullptr || top().open().size() > 50)
      continue;
    const Reply page = co_await dashboard.once({"GET", path(top()) + "/messages?limit=100"});
    if (top_ == nullptr) continue;  // the family is recreating its topics
    if (page.status != 200 || !page.body["unavailable_partitions"].items().empty() ||
        !page.body["next_page_token"].text().empty())
      continue;
    if (top().settings().partitions == 1) cluster_.judge.meet(top().name(), "use:dashboard");
    std::set<std::size_t> listed;
    for (const Json& message : page.body["messages"].items())
      listed.insert(sighting_of(message).number);
    peeks_.emplace_back(std::move(listed), page.span);
  }
}

void Family::judge_observations() {
  for (const auto& [listed, span] : std::exchange(peeks_, {}))
    top().compare_concurrent(listed, span);
  for (Queue& queue : queues_) {
    for (const Removal& removal : cluster_.freeing.take(reported_[&queue]["id"].text()))
      queue.removed(removal);
  }
}

}  // namespace narad::simtest::swarm
