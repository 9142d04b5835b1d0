// The scenario "congestion": links of low bandwidth, and producers that send more than they carry.
// Nothing fails, so no message may be stored twice, and no produce may have an unknown outcome.
#include <set>

#include "internal/testing/simtest/world/parts.h"
#include "pkg/base/text.h"

namespace narad::simtest {

using namespace std::chrono_literals;

sim::Plan congestion_plan_of(std::uint64_t seed) {
  Rng random(sim::derive(seed, "congestion"));
  const auto one_of = [&random](std::initializer_list<std::int64_t> values) {
    return values.begin()[random.below(values.size())];
  };
  sim::Plan plan;
  plan.scenario = kReplicationScenario;
  plan.seed = seed;
  plan.options = {{"lasting", 1},
                  {"nodes", one_of({3, 3, 3, 4})},
                  {"factor", 3},
                  {"min_in_sync", one_of({2, 2, 3})},
                  {"seconds", 30},
                  {"founded", 1},
                  {"last_stop", 0},
                  {"link_rate", one_of({100'000, 150'000, 250'000})},
                  {"link_spread", one_of({1, 1, 3})},
                  {"bulk_producers", one_of({2, 4, 12})},
                  {"bulk_batch", one_of({1, 10, 40})}};
  return plan;
}

std::vector<std::string> congestion_marks() {
  return {"congestion: producer slowed", "congestion: producer refused"};
}

void App::start_congestion() {
  const auto option = [this](const char* name) {
    return static_cast<std::uint64_t>(world_.plan_.option(name, 1));
  };
  // These would cut a window that is always full into ever smaller chunks.
  world_.net_.faults.split_read = world_.net_.faults.partial_write = 0;
  Rng random = stream("link rates", 0);
  for (int to = 0; to < world_.knobs_.nodes; ++to) {
    sim::Link link;
    link.bytes_per_second = option("link_rate") * random.range(1, option("link_spread"));
    world_.net_.set_link(index_, to, link);
  }
  for (std::uint32_t i = 0; i < option("bulk_producers"); ++i)
    clients_.spawn("bulk producer", operate(bulk_producer(i)));
  clients_.spawn("duplicate watch", watch_duplicates());
}

// This covers the copies to the child too, which the oracle allows to repeat. The crash that ends
// the run may cause some, and so may the balancer, if it gives the child another owner.
Task<void> App::watch_duplicates() {
  std::set<std::string> child_owners;
  for (; world_.phase_ == Phase::faults; co_await sleep_for(env_, 10ms)) {
    const auto view = node_.broker().view();
    const Assignment* child = view->assignment("feed", PartitionId(0));
    if (child != nullptr && !child->owner_node.empty()) child_owners.insert(child->owner_node);
    node_.metrics().for_each("narad_possible_duplicates_total", [&](const auto& sample) {
      if (sample.value == 0 || (sample.label("cause") == "retry" && child_owners.size() > 1))
        return;
      world_.oracle_.violation(
          cat("load alone may have caused duplicates by a ", sample.label("cause")));
    });
  }
}

Task<void> App::bulk_producer(std::uint32_t index) {
  constexpr std::size_t kPayloadBytes = 10'000;
  Rng random = stream("bulk producer", index);
  for (; world_.phase_ == Phase::faults; co_await sleep_for(env_, 50ms)) {
    const metastore::TopicRowPtr row = node_.broker().view()->topics.get("orders");
    if (!row) continue;
    std::vector<std::uint64_t> ids(static_cast<std::size_t>(world_.plan_.option("bulk_batch", 1)));
    std::vector<MessagePtr> batch;
    for (std::uint64_t& id : ids) {
      auto message = std::make_shared<Message>(*make_message(random, row->topic, id));
      message->payload = Oracle::payload(id, kPayloadBytes);
      batch.push_back(std::move(message));
    }
    const Nanos sent_at = world_.sim_.now();
    const Result<void> sent = co_await node_.broker().produce_batch(std::move(batch));
    if (!sent && sent.error().code() != Errc::unavailable) {
      world_.oracle_.violation(cat("load alone has failed a produce: ", sent.error().text()));
      co_return;
    }
    for (const std::uint64_t id : ids)
      sent ? world_.oracle_.accepted(id, sent_at) : world_.oracle_.refused(id);
    world_.reach_.hit(sent ? "congestion: producer slowed" : "congestion: producer refused",
                      world_.sim_.now() - sent_at > 2s);
  }
}

}  // namespace narad::simtest
