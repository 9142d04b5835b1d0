#include "cmd/narad-demo/lost_disk.h"

#include "cmd/narad-demo/output.h"
#include "cmd/narad-demo/traffic.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"
#include "pkg/env/real/runtime.h"

namespace narad::demo {
namespace {

using namespace std::chrono_literals;

class LostDisk {
 public:
  LostDisk(Env& env, e2e::Cluster& cluster, const std::vector<Item>& items)
      : env_(env), cluster_(cluster), count_(items.size()), traffic_(env, "", items, false) {
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      traffic_.use(e2e::Cluster::id(i), cluster.node(i).port());
    }
  }

  Task<int> run() {
    outcome_ = co_await play();
    co_await traffic_.stop();
    co_return 0;
  }
  const Result<void>& outcome() const { return outcome_; }

 private:
  Task<Result<void>> play() {
    NARAD_CO_TRY(co_await off_the_loop(&LostDisk::create_topics));
    // The consumers start later, so that no message has been delivered when the disk is lost.
    traffic_.start_producers();
    NARAD_CO_TRY(co_await traffic_.until_accepted(count_ / 2));
    (void)traffic_.take_longest_gap();
    const std::uint64_t before = traffic_.accepted();
    NARAD_CO_TRY(co_await off_the_loop(&LostDisk::destroy));
    say("destroyed", cat("kill -9 of the leader ", victim(), " and rm -r of its data, with ",
                         before, " messages accepted and none consumed"));
    traffic_.start_consumers();
    NARAD_CO_TRY(co_await off_the_loop(&LostDisk::await_failover));
    NARAD_CO_TRY(co_await traffic_.until_accepted(count_));
    say("failover", cat("the other two nodes own every partition; longest gap between accepted "
                        "messages: ",
                        duration_text(traffic_.take_longest_gap())));
    co_await traffic_.finish();

    const Totals t = traffic_.totals();
    say("compared", cat(t.delivered, " of ", t.accepted, " messages, ",
                        format_bytes(t.delivered_bytes), ", delivered without ", victim(), ": ",
                        t.lost, " lost, ", t.damaged, " damaged, ", t.duplicates, " duplicates"));
    if (t.lost + t.damaged > 0) co_return Error(Errc::data_loss, "messages are lost or damaged");

    const Nanos begin = env_.clock.mono();
    NARAD_CO_TRY(co_await off_the_loop(&LostDisk::replace));
    say("replaced", cat(victim(), " started with an empty directory, and had all its copies again ",
                        duration_text(env_.clock.mono() - begin), " later"));
    co_return ok();
  }

  std::string victim() const { return e2e::Cluster::id(victim_); }

  // Runs one of the blocking steps below, while the traffic continues.
  Task<Result<void>> off_the_loop(Result<void> (LostDisk::*step)()) {
    auto job = [this, step] { return (this->*step)(); };
    co_return co_await blocking(env_, "a step of the demo", std::move(job));
  }
  Result<void> await_topics(std::string_view what,
                            const std::function<bool(const char* topic)>& holds) {
    if (e2e::soon([&] { return holds("packages") && holds("files"); }, 180s, 50ms)) return ok();
    return Error(Errc::unavailable, cat("timed out waiting until ", what));
  }

  Result<void> create_topics() {
    const std::string fields = cat(R"("partitions":6,"visibility_timeout_ms":)", kLease / 1ms);
    NARAD_TRY(e2e::create_with_copies(cluster_, "packages", 3, fields));
    NARAD_TRY(e2e::create_with_copies(cluster_, "files", 3, fields));
    say("topics", "packages and files, with a replication factor of 3, on three nodes");
    const auto leader = cluster_.leader();
    if (!leader) return Error(Errc::unavailable, "the cluster has no leader");
    victim_ = *leader;
    return ok();
  }
  Result<void> destroy() {
    cluster_.node(victim_).destroy();
    return ok();
  }
  Result<void> await_failover() {
    e2e::Broker& survivor = cluster_.node((victim_ + 1) % cluster_.size());
    return await_topics("the partitions fail over",
                        [&](const char* topic) { return e2e::has_in_sync(survivor, topic, 2); });
  }
  Result<void> replace() {
    e2e::Broker& node = cluster_.node(victim_);
    if (!node.start()) return Error(Errc::unavailable, cat("a node did not start:\n", node.why()));
    return await_topics("the empty node catches up",
                        [&](const char* topic) { return e2e::can_lose_a_node(cluster_, topic); });
  }

  Env& env_;
  e2e::Cluster& cluster_;
  const std::size_t count_;
  Traffic traffic_;
  std::size_t victim_ = 0;
  Result<void> outcome_ = ok();
};

}  // namespace

Result<void> destroy_a_disk(const std::string& binary, const std::vector<Item>& items) {
  e2e::Cluster cluster(e2e::ClusterOptions{.testing = false, .binary = binary});
  if (!cluster.start()) {
    return Error(Errc::unavailable, cat("the nodes did not start:\n", cluster.why()));
  }
  RuntimeOptions options;
  options.log.level = LogLevel::error;
  options.log.fd = 2;
  Runtime runtime(options);
  LostDisk story(runtime.env(), cluster, items);
  runtime.run(story.run());
  return story.outcome();
}

}  // namespace narad::demo
